package sim

import (
	"fmt"
	"slices"

	"baton/repl/election"
	"baton/repl/quorum"
	"baton/store/record"
)

// checker tracks the global state of the cluster and reports violated invariants.
type checker struct {
	sim          *Sim
	log          []uint64                  // chain hashes of the committed entries
	ends         []record.Position         // end position of each committed entry
	commitEpochs []record.Epoch            // epoch in which each entry was first committed
	acked        int                       // number of confirmed proposals
	content      map[entryKey]uint64       // chain hash of every entry ever appended, by epoch and end position
	leaders      map[record.Epoch]*process // process that led each epoch
	commits      map[record.Epoch]*process // process that committed in each epoch
	decided      map[string]bool           // ballots that have had a winner
	seals        map[string]record.Epoch   // highest sealed epoch by incarnation
	epoch        record.Epoch
	leaderships  int    // number of leaderships started
	changed      uint64 // version of the newest completed membership change
	changes      int

	copies       map[uint64]int  // size of the quorum that committed each entry, by chain hash
	mayLose      map[uint64]bool // chain hashes of the entries whose loss the fault model allows
	forced       forcedRecovery  // most recent forced recovery
	forcedEpochs []record.Epoch  // first epochs of all forced recoveries, ascending
	history      record.Epoch    // first epoch of the newest forced recovery that has committed an entry
	undetectable int
}

// forcedRecovery is the expected result of a forced recovery.
type forcedRecovery struct {
	epoch          record.Epoch
	log            []entry // intact entries of the chosen log
	node           *node   // node that has the chosen log
	faultsAtChoice int     // number of storage faults on that node when its log was chosen
}

type entryKey struct {
	epoch record.Epoch
	end   record.Position
}

func newChecker(s *Sim) *checker {
	return &checker{
		sim:     s,
		content: map[entryKey]uint64{},
		leaders: map[record.Epoch]*process{},
		commits: map[record.Epoch]*process{},
		decided: map[string]bool{},
		seals:   map[string]record.Epoch{},
		copies:  map[uint64]int{},
		mayLose: map[uint64]bool{},
	}
}

// failf records the first violated invariant, which ends the run.
func (s *Sim) failf(format string, args ...any) {
	if s.violation == "" {
		s.tracef("VIOLATION: "+format, args...)
		s.violation = fmt.Sprintf(format, args...)
	}
}

// onAppend checks that entries with equal epoch and position have equal content and history.
func (c *checker) onAppend(n *node, e entry) {
	key := entryKey{epoch: e.epoch, end: e.end}
	if old, ok := c.content[key]; ok && old != e.chain {
		c.sim.failf("%s: (%d, %d) differs from the same entry on another node", n.id, e.epoch, e.end)
	}
	c.content[key] = e.chain
}

// onAccept checks that a follower accepts no frame from an epoch below its seal.
func (c *checker) onAccept(n *node, epoch record.Epoch) {
	if epoch < n.disk.sealed {
		c.sim.failf("%s accepts a frame of epoch %d after it sealed %d", n.id, epoch, n.disk.sealed)
	}
}

// onSeal checks that a disk's sealed epoch never decreases.
func (c *checker) onSeal(n *node, epoch record.Epoch) {
	old := c.seals[n.disk.incarnation]
	if epoch < old && c.sim.cfg.Bug != BugWipedVotes {
		c.sim.failf("%s sealed %d after %d", n.id, epoch, old)
	}
	c.seals[n.disk.incarnation] = max(epoch, c.seals[n.disk.incarnation])
}

// onStart checks that a disk's seal has survived the restart.
func (c *checker) onStart(n *node) {
	old := c.seals[n.disk.incarnation]
	if n.disk.sealed < old && c.sim.cfg.Bug != BugWipedVotes {
		c.sim.failf("%s restarts with epoch %d sealed, but it had sealed epoch %d", n.id, n.disk.sealed, old)
	}
}

// onQuarantine checks that a running node quarantines its log only after a rollback or a forced
// recovery. A corrupt batch header above the flush mark can look like a rollback by one batch.
func (c *checker) onQuarantine(n *node, why string, rollbackDetected bool) {
	var justified bool
	if rollbackDetected {
		// With BugWipedVotes, a replaced disk keeps its incarnation and so looks like a rollback.
		justified = n.disk.isRolledBack() || n.disk.headerLost || c.sim.cfg.Bug == BugWipedVotes
	} else { // the node applies a forced recovery
		justified = n.disk.sealed < c.forced.epoch
	}
	if !justified {
		c.sim.failf("%s quarantines its log without cause: %s", n.id, why)
	}
}

// onPublish checks that a rolled-back disk never joins under its old incarnation, unless a forced
// recovery has invalidated the evidence.
func (c *checker) onPublish(n *node) {
	if !n.disk.isRolledBack() || c.sim.cfg.Bug == BugRollbackIgnored {
		return
	}
	evidenceValid := n.disk.rolledBack >= c.forced.epoch
	if evidenceValid {
		c.sim.failf("%s joins with a data directory that was rolled back", n.id)
	}
}

// onCandidacy checks that the log end that a node publishes for an election is on stable storage. The position
// is negative if the node is not a candidate.
func (c *checker) onCandidacy(n *node, position int64) {
	if flushed := n.disk.flushEnd(); position > int64(flushed) {
		c.sim.failf("%s publishes the log end %d, but has flushed only %d", n.id, position, flushed)
	}
}

// onElect checks that a ballot is decided only once, even if a ZooKeeper rollback restores its seals.
func (c *checker) onElect(cluster election.Cluster) {
	if c.decided[cluster.Ballot] {
		c.sim.failf("ballot %s of epoch %d is decided again, for %s", cluster.Ballot, cluster.Epoch, cluster.Leader)
	}
	c.decided[cluster.Ballot] = true
}

// onLead checks that an epoch is led only once, and that its leader has all committed entries.
func (c *checker) onLead(p *process, epoch record.Epoch) {
	c.leaderships++
	c.epoch = max(c.epoch, epoch)
	if old := c.leaders[epoch]; old != nil {
		c.sim.failf("epoch %d is led by %s and again by %s", epoch, old.node.id, p.node.id)
	}
	c.leaders[epoch] = p
	c.checkForcedLog(p, epoch)
	if c.sim.strict {
		c.checkLeaderCompleteness(p, "the leader of epoch %d, %s, lacks committed position %d", epoch)
	}
}

// checkForcedLog checks that the leader of epoch e has the log that the operator chose in a pending
// forced recovery, unless the chosen disk has had another fault since then.
func (c *checker) checkForcedLog(p *process, e record.Epoch) {
	f := c.forced
	pending := c.history < f.epoch && e >= f.epoch
	if !pending || len(f.log) == 0 {
		return
	}
	hadAnotherFault := f.faultsAtChoice != f.node.storageFaults
	if hadAnotherFault {
		return
	}
	last := len(f.log) - 1
	log := p.node.disk.log
	if last >= len(log) || log[last].chain != f.log[last].chain {
		c.sim.failf("the leader of epoch %d, %s, lacks position %d of the log that the operator chose",
			e, p.node.id, f.log[last].end)
	}
}

// historyOf returns the epoch of the last forced recovery at or before epoch e, or 0.
func (c *checker) historyOf(e record.Epoch) (start record.Epoch) {
	for _, forced := range c.forcedEpochs {
		if forced <= e {
			start = forced
		}
	}
	return start
}

// discardCommitsFrom forgets the committed entries from index i on.
func (c *checker) discardCommitsFrom(i int) {
	c.log = c.log[:i]
	c.ends = c.ends[:i]
	c.commitEpochs = c.commitEpochs[:i]
}

// onCorruption records the entries that a disk has lost beyond its known durable position. If a
// quorum of disks loses a committed entry in this way, the loss is indistinguishable from torn
// writes, and the fault model allows it.
func (c *checker) onCorruption(d *disk, entries []entry, known record.LogEnd) {
	for _, e := range entries {
		if !known.Before(record.LogEnd{Epoch: e.epoch, Position: e.end}) {
			continue
		}
		d.unproven = append(d.unproven, e.chain)
		disks := 0
		for _, n := range c.sim.nodes {
			if slices.Contains(n.disk.unproven, e.chain) {
				disks++
			}
		}
		copies, committed := c.copies[e.chain]
		if committed && disks >= smallestQuorum(c.sim.zk.tree.cluster.Membership(), copies) {
			c.mayLose[e.chain] = true
		}
	}
}

// smallestQuorum returns the smaller quorum size of the old and new members, capped at the limit.
func smallestQuorum(membership election.Membership, limit int) int {
	smallest := limit
	for _, replicas := range []int{membership.Replicas, membership.Outgoing.Replicas} {
		if replicas > 0 {
			smallest = min(smallest, quorum.Size(replicas))
		}
	}
	return smallest
}

// checkLeaderCompleteness checks that the leader of epoch e has all entries committed in earlier
// epochs. It ignores later epochs, because the leader may be stale. The format reports a violation,
// and takes the epoch, the node ID and the position. If the fault model allows the loss of a missing
// entry, the checker discards the commits from there on.
func (c *checker) checkLeaderCompleteness(p *process, format string, e record.Epoch) {
	if c.historyOf(e) != c.history {
		return // a forced recovery may have discarded the committed entries
	}
	log := p.node.disk.log
	for i := range c.log {
		hasEntry := i < len(log) && log[i].chain == c.log[i]
		if c.commitEpochs[i] >= e || hasEntry {
			continue
		}
		if c.mayLose[c.log[i]] {
			c.sim.tracef("position %d is lost undetectably", c.ends[i])
			c.undetectable++
			c.discardCommitsFrom(i)
		} else {
			c.sim.failf(format, e, p.node.id, c.ends[i])
		}
		return
	}
}

// onCommit records the newly committed entries. It checks that all leaders agree on the committed
// prefix and that it only grows.
func (c *checker) onCommit(l *leadership, commit record.Position) {
	p := l.proc
	epoch := l.epoch
	if old := c.commits[epoch]; old != nil && old != p {
		c.sim.failf("%s and %s both commit in epoch %d", old.node.id, p.node.id, epoch)
	}
	c.commits[epoch] = p
	if commit < l.epochEnd {
		c.sim.failf("%s commits %d before its epoch-start record, which ends at %d", p.node.id, commit, l.epochEnd)
	}
	c.checkAcknowledged(l, c.sim.cfg.Policy, commit)
	c.checkReplication(p, epoch, max(l.membership.Replicas, l.membership.Outgoing.Replicas), commit)

	if history := c.historyOf(epoch); history > c.history {
		c.history = history
		c.discardCommitsFrom(0) // the history continues from the chosen log
	}
	// Record the quorum size of each entry that is committed for the first time.
	d := p.node.disk
	for _, e := range slices.Backward(d.log[:d.entriesUpTo(commit)]) {
		committedBefore := c.copies[e.chain] != 0
		if committedBefore {
			break
		}
		c.copies[e.chain] = smallestQuorum(l.membership, l.membership.Replicas)
	}

	supersededByRecovery := epoch < c.history
	if !c.sim.strict || supersededByRecovery {
		return
	}
	if !c.extendCommittedLog(p, epoch, commit) {
		return
	}

	// A leader of a later epoch may already exist. It must also have the newly committed entries.
	for _, n := range c.sim.nodes {
		later := n.leadership()
		if later != nil && !later.ended && later.epoch > epoch {
			c.checkLeaderCompleteness(n.proc, "the leader of epoch %d, %s, lacks position %d, which a stale leader committed", later.epoch)
		}
	}
}

// extendCommittedLog adds the entries of p up to commit to the committed log. If an entry differs from the one
// that was committed at its position, it reports a violation and returns false.
func (c *checker) extendCommittedLog(p *process, epoch record.Epoch, commit record.Position) bool {
	for i, entry := range p.node.disk.log {
		if entry.end > commit {
			break
		}
		switch {
		case i < len(c.log) && c.log[i] != entry.chain:
			c.sim.failf("%s commits (%d, %d), but a different entry was committed there", p.node.id, entry.epoch, entry.end)
			return false
		case i >= len(c.log):
			c.log = append(c.log, entry.chain)
			c.ends = append(c.ends, entry.end)
			c.commitEpochs = append(c.commitEpochs, epoch)
		}
	}
	return true
}

// checkReplication checks that a committed entry really is on as many disks as the sync mode
// requires. It skips runs in which disks can lose data, and leaders whose entries a later epoch may
// have truncated.
func (c *checker) checkReplication(p *process, epoch record.Epoch, replicas int, commit record.Position) {
	faults := c.sim.swarm
	disksLoseData := faults.wipe || faults.power || faults.blackout || c.sim.cfg.Storage
	if disksLoseData || c.epoch > epoch {
		return
	}

	last := p.node.disk.log[p.node.disk.entriesUpTo(commit)-1]
	var followers copies
	for _, n := range c.sim.nodes {
		d := n.disk
		i := d.entriesUpTo(last.end) - 1 // index of the entry, if the log has it
		hasEntry := i >= 0 && d.log[i].chain == last.chain
		if n != p.node && hasEntry {
			followers.add(commit, d.end(), d.flushEnd())
		}
	}
	unmet := c.sim.cfg.Policy &^ satisfiedModes(replicas, p.node.ownCopy(commit), followers, true)
	if unmet != 0 {
		c.sim.failf("%s commits %d, but the disks of its followers (%+v) do not satisfy %s", p.node.id, commit, followers, unmet)
	}
}

// onApply checks that only committed entries are applied.
func (c *checker) onApply(n *node, e entry) {
	committed := c.copies[e.chain] != 0
	if c.sim.strict && !committed {
		c.sim.failf("%s applies (%d, %d), which is not committed", n.id, e.epoch, e.end)
	}
}

// onZooKeeperChange counts completed membership changes and records the registered incarnations. It
// checks that no more disks are registered than the cluster size allows.
func (c *checker) onZooKeeperChange(t tree) {
	joint := t.cluster.Outgoing.Replicas != 0
	if t.exists && !joint && t.cluster.MembershipVersion > c.changed {
		c.changed = t.cluster.MembershipVersion
		c.changes++
	}
	disks := 0
	for id, incarnation := range t.cluster.Members {
		c.sim.counted[id] = incarnation
		if incarnation != "" {
			disks++
		}
	}
	if t.exists && disks > t.cluster.Replicas {
		c.sim.failf("%d disks are registered for %d replicas", disks, t.cluster.Replicas)
	}
}

// unhealthyReason returns "" if a leader serves and all members are in sync with it. Otherwise it
// names the first problem.
func (s *Sim) unhealthyReason() string {
	newest := s.newestServingLeadership()
	if newest == nil {
		return "no leader serves"
	}

	c := s.zk.tree.cluster
	if !s.zk.tree.exists || c.Epoch != newest.epoch || c.Phase != election.PhaseElected {
		return "ZooKeeper does not show the leader"
	}
	if len(c.Target) > 0 || c.Outgoing.Replicas > 0 {
		return "the membership change is incomplete"
	}

	for _, n := range s.memberNodes() {
		hasLoss := n.disk.loss != record.Loss{}
		markedDamaged := n.isRunning() && n.proc.role.Self.Damaged != ""
		if !n.disk.isIntact() || hasLoss || markedDamaged {
			return n.id + " has a damaged log"
		}
	}
	for _, id := range newest.order {
		n := s.byID[id]
		if n == nil || n.isNonMember() {
			continue
		}
		if !newest.isConnectedVoter(id) || newest.peers[id].Prog.Flushed() < newest.epochEnd {
			return fmt.Sprintf("%s is not in sync with %s", id, newest.proc.node.id)
		}
	}
	return ""
}

// newestServingLeadership returns the serving leadership with the highest epoch, or nil if there is none.
func (s *Sim) newestServingLeadership() *leadership {
	var newest *leadership
	for _, n := range s.nodes {
		l := n.leadership()
		if l == nil || !l.serving {
			continue
		}
		if newest == nil || l.epoch > newest.epoch {
			newest = l
		}
	}
	return newest
}

// describeForeignDisk describes a disk that belongs to another cluster, or returns "". The check of the
// recovery is skipped if there is such a disk.
func (s *Sim) describeForeignDisk() string {
	for _, n := range s.nodes {
		t := s.zk.tree
		if t.exists && n.disk.cluster != "" && n.disk.cluster != t.cluster.ID {
			return n.id + " belongs to a cluster that had committed nothing when ZooKeeper lost its data"
		}
	}
	return ""
}
