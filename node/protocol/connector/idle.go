package connector

import (
	"sync"
	"sync/atomic"
	"time"
)

// idleClock measures the time since the last operation of a connection. An operation only increments a counter, which
// is cheaper than reading the clock. [Server.MessageCounts] notes the time at which the counter has changed.
type idleClock struct {
	operations atomic.Uint64 // deliveries, acknowledgements, commits and rollbacks

	mu        sync.Mutex // guards the fields below
	seen      uint64     // operations and sends as of changedAt
	changedAt time.Time
}

// RecordSettlement counts an acknowledgement, a commit or a rollback, which ends the idle time of the client.
func (c *Conn) RecordSettlement() { c.idle.operations.Add(1) }

// updateIdle notes whether the connection has been active since the previous call, and returns its idle time. If the
// connection has never been active, the result is its age. That is a lower bound, because the client may have reconnected.
func (c *Conn) updateIdle(now time.Time) (idle time.Duration, atLeast bool) {
	clock := &c.idle
	clock.mu.Lock()
	defer clock.mu.Unlock()
	count := clock.operations.Load() + c.sent.Load()
	if count == 0 {
		return max(now.Sub(c.since), 0), true
	}
	if count != clock.seen {
		clock.seen = count
		clock.changedAt = now
	}
	return max(now.Sub(clock.changedAt), 0), false
}
