package node

import (
	"time"

	"baton/repl/quorum"
)

// lazyFlushInterval is the time between two flushes of a log whose flushes no commit waits for.
const lazyFlushInterval = 50 * time.Millisecond

// flushInterval returns the time between two flushes while the node does not follow a leader. It is zero if the
// sync mode waits for any disk.
func (n *Node) flushInterval() time.Duration {
	if n.policy.Disk() || n.policy&quorum.LocalDisk != 0 {
		return 0
	}
	return lazyFlushInterval
}

// updateFlushInterval adapts the log's flushes to the node's role. The interval affects only the time of a flush.
// Acks and seals always report the position that is really flushed.
func (r *role) updateFlushInterval() {
	interval := r.n.flushInterval()
	if r.follower != nil {
		// A leader with another sync mode may wait for this disk, and the promotion of a learner does.
		otherMode := r.follower.Status().AckWrites != r.n.policy.Mem()
		interval = lazyFlushInterval
		if r.n.policy.Disk() || otherMode || !r.isVoter() {
			interval = 0
		}
	}
	r.n.store.Log().SetFlushInterval(interval)
}
