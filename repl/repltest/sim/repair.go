package sim

import (
	"slices"
	"time"

	"baton/repl/election"
	"baton/store/record"
)

// Identity implements election.Repairer, as do the next four methods.
func (r *role) Identity() (string, record.Loss) {
	return r.proc.node.disk.incarnation, r.proc.node.disk.loss
}

func (r *role) Commit() record.Position { return min(r.proc.target, r.proc.node.disk.end()) }

// ClearLoss waits for a flush of the log and a write of META, and then resets the recorded loss.
func (r *role) ClearLoss(then func(ok bool)) {
	n := r.proc.node
	r.awaitFlush(n.disk.end(), func() {
		r.proc.afterDiskWrite(func() {
			n.sim.tracef("%s: clears its loss at %v", n.id, n.disk.endOf(len(n.disk.log)))
			n.disk.clearLoss()
			then(true)
			r.runLoop()
		})
	})
}

// Quarantine records the end of the log as a loss and begins an empty log. If newDisk is true, the disk
// gets a new incarnation without that loss. It always succeeds.
func (r *role) Quarantine(why string, newDisk bool) bool {
	n := r.proc.node
	d := r.proc.node.disk
	n.sim.tracef("%s: quarantines its log: %s", n.id, why)
	n.sim.check.onQuarantine(n, why, newDisk)
	end := d.endOf(len(d.log))
	d.addLoss(record.Loss{Known: end, Possible: end})
	if newDisk {
		n.newIncarnation()
	}
	d.moveLogAside()
	r.proc.logReplaced(0)
	return true
}

// Salvage restores the newest quarantined log. It is a fatal error if the current log is not empty.
func (r *role) Salvage() bool {
	n := r.proc.node
	d := r.proc.node.disk
	if len(d.log) > 0 {
		r.proc.exitWithError("salvage: the current log is not empty")
		return false
	}
	n.sim.tracef("%s: salvages its log up to %v", n.id, d.quarantined.end())
	d.replaceLog(d.quarantined.log, d.quarantined.start)
	r.proc.logReplaced(0)
	return true
}

// deleteLog models store.Clear.
func (r *role) deleteLog() {
	n := r.proc.node
	r.ReplaceLog(func() bool {
		n.recordDeletion()
		n.disk.replaceLog(nil, 0)
		r.proc.logReplaced(0)
		n.sim.deletedLogs++
		return true
	})
}

// recordDeletion records the end of the log as a loss, which is the first step of its deletion.
func (n *node) recordDeletion() {
	end := n.disk.logEnd()
	n.sim.tracef("%s: deletes its log, which ends at %v", n.id, end)
	if n.sim.cfg.Bug != BugDeletionForgotten {
		n.disk.addLoss(record.Loss{Known: end, Possible: end})
	}
}

// logReplaced resets the applied position for a new log, and caps the known commit position.
func (p *process) logReplaced(commit record.Position) {
	p.node.logRewrites++
	p.logGeneration++
	p.applied = 0
	p.target = min(p.target, commit)
}

// onCorruptEntry handles a read of a corrupt entry. Like a real node, a leader first lets its
// followers catch up.
func (p *process) onCorruptEntry() {
	generation := p.logGeneration
	d := p.node.disk
	var damagedAt record.Position // just past the start of the corruption; 0 if unknown
	if i := slices.IndexFunc(d.log, d.isCorrupt); i >= 0 {
		damagedAt = d.log[i].at + 1
	}
	markCorrupt := func() {
		p.role.post(func(r *role) {
			if p.logGeneration == generation { // the log was not replaced meanwhile
				r.MarkCorrupt("an entry is corrupt", damagedAt)
			}
		})
	}
	p.after(time.Microsecond, func() {
		l := p.role.lead
		if l == nil || l.donor {
			markCorrupt()
			return
		}
		if !l.draining {
			l.draining = true
			l.awaitFollowers(l.followers().InSync, p.node.sim.now+electionTimeout, markCorrupt)
		}
	})
}

// awaitFollowers calls done when the followers have flushed the whole log, or at the deadline.
func (l *leadership) awaitFollowers(followers []string, deadline time.Duration, done func()) {
	behind := func(id string) bool {
		follower := l.peers[id]
		return follower != nil && follower.Prog.Flushed() < l.proc.node.disk.end()
	}
	if l.ended || l.proc.node.sim.now >= deadline || !slices.ContainsFunc(followers, behind) {
		done()
		return
	}
	l.proc.after(20*time.Millisecond, func() { l.awaitFollowers(followers, deadline, done) })
}

// scrubLog checks the whole log of a running node for corruption.
func (n *node) scrubLog() {
	p := n.proc
	if p != nil && p.role.Self.Damaged == "" && !n.disk.isIntact() {
		p.onCorruptEntry()
	}
}

// recoveryOffer returns the newest log that the node can contribute to a forced recovery, and the
// entries of that log that are really intact.
func (n *node) recoveryOffer() (election.Offer, []entry) {
	d := n.disk
	intact := d.intactPrefix()
	offer := election.Offer{End: d.endOf(len(d.log))}
	if n.proc.role.Self.Damaged != "" {
		offer = election.Offer{End: intact.end(), Salvage: len(intact.log) > 0}
	}
	if quarantined := d.quarantined; offer.End.Before(quarantined.end()) {
		return election.Offer{End: quarantined.end(), Salvage: true}, quarantined.log
	}
	return offer, intact.log
}
