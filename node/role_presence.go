package node

import (
	"context"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/store/wal"
)

// presenceInterval is the minimum time between two checks. A store with many segments is checked
// up to ten times less often.
const presenceInterval = time.Second

// runPresenceCheck checks until ctx ends that a restart would find the node's data.
//
// After a loss, the log refuses messages, and the health monitor moves leadership to an intact node. A
// follower then repairs its log from the leader. A node that has lost its whole directory can neither
// repair it nor vote. The node still does not exit, because its open files may hold the only copy.
func (n *Node) runPresenceCheck(ctx context.Context) {
	var reported error
	pause := presenceInterval
	for sleep.For(ctx, pause) {
		began := time.Now()
		log := n.store.Log()
		err := n.store.VerifyPresence()
		if err == nil {
			// Spend about 1% of the time on the check, but pause for at most ten intervals.
			pause = max(presenceInterval, 100*time.Since(began))
			pause = min(pause, 10*presenceInterval)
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
