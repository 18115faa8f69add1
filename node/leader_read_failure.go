package node

import (
	"errors"
	"fmt"

	"baton/node/admin/adminapi"
	"baton/store/wal"
)

// handleReadError handles the broker's failure to read the index or the log. A corrupt log is
// repaired from a peer. After other errors the leader resigns if a follower is in sync. Otherwise
// it keeps serving the queues that it can read.
func (l *leadership) handleReadError(err error) {
	l.postToLoop(func(r *role) {
		if _, corrupt := errors.AsType[*wal.CorruptionError](err); corrupt {
			r.n.logs.setDamage(err.Error())
		}
		switch {
		case r.n.isRepairable(err):
			r.handleCorruption(err)
		case len(l.followerSummary().InSync) > 0:
			r.Resign(err.Error())
		case r.n.repeats.allow(err.Error()):
			r.n.events.Add(adminapi.KindCorruption, uint64(l.epoch), fmt.Sprintf("%s cannot read some messages, but remains the leader because no follower is in sync: %v", r.n.cfg.ID, err)).
				Error("cannot read messages, and no follower can take over", "error", err)
		}
	})
}
