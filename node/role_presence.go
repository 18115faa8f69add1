package node

import (
	"context"
	"errors"
	"syscall"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/store/wal"
)

// presenceInterval is the minimum time between two checks. A store with many segments is checked
// up to ten times less often.
const presenceInterval = time.Second

// writableInterval is the minimum time between two checks that the data directory accepts new files.
const writableInterval = 4 * time.Second

// runPresenceCheck checks until ctx ends that a restart would find the node's data, and that the node
// could save a seal.
//
// After a loss, the log refuses messages, and the watchdog moves leadership to an intact node. A
// follower then repairs its log from the leader. A node that has lost its whole directory can neither
// repair it nor vote. The node still does not exit, because its open files may hold the only copy.
func (n *Node) runPresenceCheck(ctx context.Context) {
	var reported error
	var checkedWritable time.Time
	pause := presenceInterval
	for sleep.For(ctx, pause) {
		began := time.Now()
		log := n.store.Log()
		err := n.store.VerifyPresence()
		if err == nil {
			// Spend about 1% of the time on the check, but pause for at most ten intervals.
			pause = max(presenceInterval, 100*time.Since(began))
			pause = min(pause, 10*presenceInterval)
			if time.Since(checkedWritable) >= writableInterval {
				checkedWritable = time.Now()
				n.checkWritable()
			}
			continue
		}
		if err != reported {
			reported = err
			logger := n.events.Add(adminapi.KindCorruption, uint64(n.sealedEpoch()), "data lost: "+err.Error())
			logger.Error("data lost; the node accepts no more messages", "error", err)
		}
		if !n.isRepairable(err) {
			continue
		}
		n.requestLogRepair(log, err)
	}
}

// checkWritable updates n.unwritable. A node that cannot create files keeps replicating to its open log,
// but fails at the next election or log segment. The watchdog reports a lack of file descriptors.
func (n *Node) checkWritable() {
	err := n.store.VerifyWritable()
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		return
	}
	wasUnwritable := n.unwritable.Load() != nil
	switch {
	case err != nil && !wasUnwritable:
		n.unwritable.Store(new(n.cfg.ID + " cannot create files in its data directory: " + err.Error()))
		n.cfg.Logger.Error("cannot create files in the data directory; the node cannot vote", "error", err)
		n.mail.wake()
	case err == nil && wasUnwritable:
		n.unwritable.Store(nil)
		n.cfg.Logger.Info("data directory is writable again")
		n.mail.wake()
	}
}

// diskProblem returns the most important fault of the disk and its description, or empty strings. It does
// not wait for the disk.
func (n *Node) diskProblem() (fault adminapi.DiskFault, reason string) {
	fault, reason = n.watchdog.DiskProblem()
	unwritable := n.unwritable.Load()
	if fault == "" && unwritable != nil {
		return adminapi.DiskUnwritable, *unwritable
	}
	if fault == "" && n.snapshots.LacksSpace() {
		return adminapi.DiskFull, "the disk of " + n.cfg.ID + " is too small for the leader's log"
	}
	return fault, reason
}

// requestLogRepair makes the role loop treat the loss err as corruption of log. It has an effect only on
// a connected follower that has not reported damage yet.
func (n *Node) requestLogRepair(log *wal.Log, err error) {
	n.mail.post(func(r *role) {
		following := r.follower != nil && r.Self.LinkUp
		alreadyReported := r.Self.Damaged != ""
		if following && !alreadyReported && n.store.Log() == log { // the log was not replaced in the meantime
			r.handleCorruption(err)
		}
	})
}
