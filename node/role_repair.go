package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/internal/inspection"
	"baton/node/pkg/sleep"
	"baton/repl"
	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/wal"
)

// The exported methods in this file implement [election.Repairer].

func (r *role) Identity() (string, record.Loss) {
	m := r.n.store.Meta()
	return m.Incarnation, m.Loss
}

func (r *role) Commit() record.Position { return r.n.knownCommit() }

// ClearLoss flushes the repaired log, and then removes the record of the data loss from the disk.
func (r *role) ClearLoss(done func(ok bool)) {
	log := r.n.store.Log()
	err := log.WaitFlushed(r.ctx, log.Positions().Append)
	if err == nil {
		err = r.n.store.ClearLoss()
	}
	if err != nil && r.ctx.Err() == nil {
		r.n.cfg.Logger.Warn("cannot record the completed log repair", "error", err)
	}
	done(err == nil)
}

// Quarantine moves the current log to a quarantine directory, and reports whether it succeeded. An error
// stops the node.
func (r *role) Quarantine(why string, newDisk bool) bool {
	var dir string
	ok := r.replaceLog(func() (err error) {
		dir, err = r.n.store.Quarantine(newDisk)
		return err
	})
	if ok {
		text := fmt.Sprintf("quarantined the log in %s: %s", dir, why)
		log := r.n.events.Add(adminapi.KindCorruption, uint64(r.n.sealedEpoch()), text)
		log.Warn("log quarantined", "dir", dir, "reason", why)
	}
	return ok
}

// Salvage replaces the log with the intact part of a quarantined log, and reports whether it succeeded. An
// error stops the node.
func (r *role) Salvage() bool {
	return r.replaceLog(func() error {
		from, err := r.n.store.Salvage(r.ctx)
		if from.Name != "" {
			text := fmt.Sprintf("salvaged the intact part of the quarantined log %s, up to %v", from.Name, from.Usable)
			r.n.events.Add(adminapi.KindRecovered, uint64(r.n.sealedEpoch()), text)
		}
		return err
	})
}

// replaceLog pauses the applier, calls the function that replaces the log, and reports whether it
// succeeded. An error stops the node.
func (r *role) replaceLog(replace func() error) bool {
	n := r.n
	if err := n.applier.ReplaceLog(0, replace); err != nil {
		if r.ctx.Err() == nil {
			n.fail(err)
		}
		return false
	}
	r.tail = unappliedTail{}
	sleep.Wake(n.replaced)
	n.logs.SetDamage(inspection.NoDamage)
	return true
}

// isRepairable reports whether err is log corruption that a peer's copy can repair.
func (n *Node) isRepairable(err error) bool {
	var c *wal.CorruptionError
	return n.clusterSize() > 1 && errors.As(err, &c)
}

// handleCorruption makes the node give up its role until its log is replaced. A leader first lets
// its followers catch up, so that a node with an intact log can be elected.
func (r *role) handleCorruption(err error) {
	if errors.Is(r.n.store.Log().Lost(), store.ErrDirLost) {
		return // a repair would write to a directory that the node does not own
	}
	l := r.leadership
	if l == nil || r.Self.Donor {
		r.markDamaged(err)
		return
	}
	if !l.draining.CompareAndSwap(false, true) {
		return
	}
	log := r.n.store.Log()
	r.n.wg.Go(func() {
		l.drainToFollowers()
		l.n.mail.post(func(r *role) {
			if r.n.store.Log() == log { // the log was not replaced in the meantime
				r.markDamaged(err)
			}
		})
	})
}

// markDamaged reports corruption of the log, and passes it to the election loop.
func (r *role) markDamaged(err error) {
	firstReport := r.Self.Damaged == ""
	if firstReport {
		text := fmt.Sprintf("log corruption detected; requesting a snapshot from the leader: %v", err)
		log := r.n.events.Add(adminapi.KindCorruption, uint64(r.Self.Sealed), text)
		log.Error("log corruption detected; requesting a snapshot", "error", err)
		r.n.logs.SetDamage(err.Error())
	}
	var damagedAt record.Position // just past the start of the corruption; 0 if unknown
	if c, ok := errors.AsType[*wal.CorruptionError](err); ok {
		damagedAt = c.Position + 1
	}
	r.MarkCorrupt(err.Error(), damagedAt)
}

// drainToFollowers rejects new proposals and waits until every in-sync follower has flushed the
// whole log. It waits at most one election timeout.
func (l *leadership) drainToFollowers() {
	ctx, cancel := context.WithTimeout(l.ctx, l.n.cfg.ElectionTimeout)
	defer cancel()
	inSync := l.followerSummary().InSync
	if len(inSync) == 0 {
		return
	}
	if _, err := l.leader.Transfer(ctx, bestFollower); err != nil {
		return
	}
	l.announceEnd(adminapi.EndCorruptLog)
	end := l.n.store.Log().Positions().Append
	behind := func(f repl.FollowerStatus) bool { return f.Flushed < end && slices.Contains(inSync, f.Node) }
	for slices.ContainsFunc(l.leader.Status().Followers, behind) {
		if !sleep.For(ctx, time.Millisecond) {
			return
		}
	}
}

// handleLogError handles a log error reported by replication. It starts a repair if a peer's log
// can replace the local one, and stops the node otherwise.
func (n *Node) handleLogError(err error) {
	if errors.Is(err, store.ErrDirLost) {
		return // runPresenceCheck reports the loss; the node's open files may hold the only copy
	}
	if n.isRepairable(err) {
		n.mail.post(func(r *role) { r.handleCorruption(err) })
		return
	}
	if errors.Is(err, repl.ErrBelowCommit) {
		n.fail(fmt.Errorf(
			"this node has confirmed messages that the leader does not have: %w. "+
				"Keep %s to recover them (see baton help disaster-recovery), and restart the node with a new, empty data directory",
			err, n.cfg.DataDir))
		return
	}
	n.fail(fmt.Errorf("cannot write the log: %w", err))
}

// handleScrubError starts the repair of a corrupt log. If the node has no peers, it only reports
// the corruption.
func (n *Node) handleScrubError(log *wal.Log, err error) {
	if n.isRepairable(err) {
		n.mail.post(func(r *role) {
			if n.store.Log() == log { // the log was not replaced in the meantime
				r.handleCorruption(err)
			}
		})
		return
	}
	n.logs.SetDamage(err.Error())
	if n.repeats.Allow(err.Error()) {
		text := fmt.Sprintf("the log is corrupt, and no other node has a copy: %v", err)
		logger := n.events.Add(adminapi.KindCorruption, uint64(n.sealedEpoch()), text)
		logger.Error("log corruption detected; no other node has a copy", "error", err)
	}
}

// handleReadError handles the broker's failure to read the index or the log. A corrupt log is
// repaired from a peer. After other errors the leader resigns if a follower is in sync. Otherwise
// it keeps serving the queues that it can read.
func (l *leadership) handleReadError(err error) {
	if errors.Is(err, index.ErrCorrupt) {
		return // the store has called handleIndexCorruption
	}
	l.postToLoop(func(r *role) {
		if _, corrupt := errors.AsType[*wal.CorruptionError](err); corrupt {
			r.n.logs.SetDamage(err.Error())
		}
		switch {
		case r.n.isRepairable(err):
			r.handleCorruption(err)
		case len(l.followerSummary().InSync) > 0:
			r.Resign(err.Error())
		case r.n.repeats.Allow(err.Error()):
			text := fmt.Sprintf("%s cannot read some messages, but remains the leader because no follower is in sync: %v", r.n.cfg.ID, err)
			log := r.n.events.Add(adminapi.KindCorruption, uint64(l.epoch), text)
			log.Error("cannot read messages, and no follower can take over", "error", err)
		}
	})
}
