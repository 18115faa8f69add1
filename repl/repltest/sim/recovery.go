package sim

import (
	"slices"
	"time"

	"baton/store/record"
)

// markSyncInterval is the interval at which the flush mark is made durable.
const markSyncInterval = 200 * time.Millisecond

// flushMark models the file in which package wal records its flushed position. The unit is entries.
type flushMark struct {
	written int // value that survives a process crash
	synced  int // value that survives a power loss
	syncAt  time.Duration
}

func (m *flushMark) syncIfDue(now time.Duration) {
	if now >= m.syncAt {
		m.synced = m.written
		m.syncAt = now + markSyncInterval
	}
}

func (m *flushMark) advance(entries int, now time.Duration) {
	m.syncIfDue(now)
	m.written = entries
}

func (m *flushMark) reset(entries int) {
	m.written = entries
	m.synced = entries
}

// losePower drops or tears unflushed entries, and makes the flush mark stale.
func (n *node) losePower() {
	s := n.sim
	d := n.disk
	unflushed := len(d.log) - d.flushed
	keep := d.flushed + s.rng.IntN(unflushed+1)
	d.log = slices.Clip(d.log[:keep])
	if keep > d.flushed && s.chance(1, 2) {
		tornIndex := d.flushed + s.rng.IntN(keep-d.flushed)
		d.log[tornIndex].torn = true
	}

	d.mark.syncIfDue(s.now) // applies a periodic sync that was due before the power loss
	unsynced := d.mark.written - d.mark.synced
	survivingMark := d.mark.synced + s.rng.IntN(unsynced+1)
	d.mark.reset(survivingMark)
	if s.chance(1, 16) { // the mark file itself is torn
		d.mark.reset(0)
	}
	s.tracef("%s loses power: %d entries stay, %d were flushed, the mark is at %d", n.id, keep, d.flushed, d.mark.written)
	d.flushed = keep
	n.boot++
	n.logRewrites++
	n.flushing = false
}

// openStore models store.Open. It verifies only the last segment, so corruption
// in earlier segments remains latent.
func (n *node) openStore() {
	s := n.sim
	d := n.disk
	if d.sealing != 0 && s.chance(1, 2) { // an interrupted seal may have reached the disk
		d.sealed = max(d.sealed, d.sealing)
	}
	d.sealing = 0
	if d.metaLost {
		d.sealed = 0
		d.cluster = ""
		d.loss = record.Loss{}
	}

	validEntries := n.verifyLastSegment()
	// The log is unusable if a segment is missing, or if an entry below the flush mark is invalid.
	unusable := d.gap != nil || validEntries < d.mark.written
	if !unusable && validEntries < len(d.log) {
		unusable = !n.truncateInvalidTail(validEntries)
	}
	if unusable {
		n.quarantineAtStart(validEntries)
	}

	if d.metaLost {
		n.recreateMeta(unusable)
	}
	if s.cfg.Bug == BugLossForgotten {
		d.loss = record.Loss{}
	}
	d.metaLost = false
	d.flushed = len(d.log)
	d.mark.reset(len(d.log))
}

// verifyLastSegment returns the index of the first corrupt or torn entry in the last segment, or the length of
// the log if there is none. If the disk is not intact, the last segment starts at a random entry.
func (n *node) verifyLastSegment() int {
	d := n.disk
	lastSegment := min(d.entriesUpTo(d.start), d.mark.written) // first entry of the last segment
	if !d.isIntact() {
		lastSegment += n.sim.rng.IntN(d.mark.written - lastSegment + 1)
	}
	invalid := func(e entry) bool { return d.isCorrupt(e) || e.torn }
	if i := slices.IndexFunc(d.log[lastSegment:], invalid); i >= 0 {
		return lastSegment + i
	}
	return len(d.log)
}

// recreateMeta gives a disk without META a new incarnation. A usable log supplies the seal and the cluster ID.
// If the log was unusable, the recorded loss is kept.
func (n *node) recreateMeta(unusable bool) {
	d := n.disk
	loss := d.loss
	n.newIncarnation()
	if unusable {
		d.loss = loss
	} else if len(d.log) > 0 {
		d.sealed = d.lastEpoch()
		d.cluster = d.log[len(d.log)-1].cluster
	}
}

// maxLostLogEnd returns an upper bound for the former end of a log, given the index of its first
// invalid entry. It models wal.Tail.Reach. In a quarter of the cases in which only the last entry is
// invalid, it marks that entry's header as lost.
func (n *node) maxLostLogEnd(firstInvalid int) record.LogEnd {
	d := n.disk
	onlyLastInvalid := firstInvalid == len(d.log)-1
	if onlyLastInvalid && n.sim.chance(1, 4) {
		// Without its header, the entry is only known to end after its start.
		d.headerLost = true
		return record.LogEnd{Epoch: record.UnknownEpoch, Position: d.log[firstInvalid].at + 1}
	}
	return d.endOf(len(d.log))
}

// truncateInvalidTail removes the invalid entries above the flush mark. If they may have been acknowledged, it
// records a loss, like store.recordSuspectTail. If a committed entry looks corrupt, it returns
// false and removes nothing.
func (n *node) truncateInvalidTail(firstInvalid int) bool {
	s := n.sim
	d := n.disk
	validEnd := d.endOf(firstInvalid)
	commit := record.Position(0)
	for _, e := range d.log[firstInvalid:] {
		commit = max(commit, e.commit)
	}
	corrupt := !d.log[firstInvalid].torn
	complete := corrupt || s.chance(1, 2) // a torn batch can look complete
	commitInTail := commit > validEnd.Position
	mayBeAcknowledged := complete || commitInTail
	if mayBeAcknowledged {
		loss := record.Loss{Possible: n.maxLostLogEnd(firstInvalid)}
		committed := s.cfg.Policy.Durable() && commitInTail
		if committed {
			loss.Known = record.LogEnd{Epoch: validEnd.Epoch, Position: commit}
		}
		d.addLoss(loss)
		if committed && complete {
			return false
		}
		if corrupt {
			s.check.onCorruption(d, d.log[firstInvalid:], d.loss.Known)
		}
	}
	s.tracef("%s cuts its tail at %v, corrupt: %v, loss %+v", n.id, validEnd, corrupt, d.loss)
	d.truncateTo(validEnd.Position)
	return true
}

// quarantineAtStart quarantines a log that cannot be opened. It computes the loss like
// wal.Damaged.Loss.
func (n *node) quarantineAtStart(firstInvalid int) {
	d := n.disk
	loss := record.Loss{Known: d.endOf(max(firstInvalid, d.mark.written)), Possible: n.maxLostLogEnd(firstInvalid)}
	// If the last segment is missing, nothing shows where the log ended.
	if missing := d.gap; missing != nil && missing.last {
		loss.Known = d.endOf(max(missing.from, d.mark.written))
		loss.Possible = record.LogEnd{Epoch: record.UnknownEpoch, Position: record.UnknownPosition}
		if d.mark.written == 0 {
			loss.Known = loss.Possible
		}
	}
	if loss.Possible.Epoch == record.UnknownEpoch {
		loss.Possible.Position = max(loss.Possible.Position, loss.Known.Position)
	}
	d.addLoss(loss)
	if d.gap != nil || !d.isIntact() {
		n.sim.check.onCorruption(d, d.log, d.loss.Known)
	}
	if d.gap != nil {
		d.log = d.log[:d.gap.from]
	}
	n.sim.tracef("%s quarantines its log at start, loss %+v", n.id, d.loss)
	d.moveLogAside()
}

func (d *disk) addLoss(loss record.Loss) { d.loss = d.loss.Add(loss, d.sealed) }

func (d *disk) clearLoss() {
	d.loss = record.Loss{}
	d.unproven = nil
	d.headerLost = false
}

// intactLogPrefix is the intact prefix of a corrupt or quarantined log.
type intactLogPrefix struct {
	log   []entry
	start record.Position
}

func (c intactLogPrefix) end() record.LogEnd { return (&disk{log: c.log}).endOf(len(c.log)) }

// intactPrefix returns the log up to its first invalid entry, or the zero value if no retained
// entry is usable.
func (d *disk) intactPrefix() intactLogPrefix {
	first := d.entriesUpTo(d.start)
	end := first
	for _, e := range d.log[first:] {
		if e.damaged || e.torn {
			break
		}
		end++
	}
	if end == first {
		return intactLogPrefix{}
	}
	return intactLogPrefix{slices.Clone(d.log[:end]), d.start}
}

// moveLogAside quarantines the log and begins an empty one. Only the newest
// quarantined log is kept, because Salvage uses no other.
func (d *disk) moveLogAside() {
	prefix := d.intactPrefix()
	if d.quarantined.end().Before(prefix.end()) {
		d.quarantined = prefix
	}
	d.gap = nil
	d.replaceLog(nil, 0)
}
