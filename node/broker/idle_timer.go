package broker

import (
	"sync"
	"time"

	"baton/node/broker/proposal"
)

// idleCheckInterval is the minimum time between two checks of one queue or subscription.
const idleCheckInterval = time.Second

// A removable is a queue or a durable subscription that has an idle timeout.
type removable interface {
	// addRemovalIfIdle adds the removal records to p, if the queue or subscription is still unused
	// and its timer has expired.
	addRemovalIfIdle(p *proposal.Proposal)
}

// An idleTimer measures how long a queue or a durable subscription has been unused. After the
// timeout, runIdleRemovals checks its owner periodically, until the timer is restarted or stopped.
//
// The time is not replicated. Each broker starts all timers from zero, so a failover can extend a
// timeout but never shortens it. A nil *idleTimer means no timeout, and restart and stop do nothing.
type idleTimer struct {
	b       *Broker
	owner   removable
	timeout time.Duration

	mu    sync.Mutex
	since time.Time   // time of the last use
	timer *time.Timer // nil after stop
}

// newIdleTimer returns a running timer, or nil if the timeout is 0.
func (b *Broker) newIdleTimer(owner removable, timeout time.Duration) *idleTimer {
	if timeout == 0 || b.term.Ended() {
		return nil
	}
	t := &idleTimer{b: b, owner: owner, timeout: timeout, since: b.cfg.Now()}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(max(timeout, idleCheckInterval), func() { b.idle.Add(t) })
	return t
}

// restart records a use. It does not reset the runtime timer, so it is cheap enough for every ack.
func (t *idleTimer) restart() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since = t.b.cfg.Now()
}

func (t *idleTimer) hasExpired() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.timer != nil && t.b.cfg.Now().Sub(t.since) >= t.timeout
}

// scheduleCheck sets the runtime timer to the earliest possible expiry, unless t is stopped.
func (t *idleTimer) scheduleCheck() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Reset(max(t.timeout-t.b.cfg.Now().Sub(t.since), idleCheckInterval))
	}
}

func (t *idleTimer) stop() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}

// runIdleRemovals removes inactive queues and offline durable subscriptions, one batch at a time. A
// removal that fails or has no effect is repeated by the next check.
func (b *Broker) runIdleRemovals() {
	b.loadQueuesWithTimeout()
	b.idle.Run(b.term.Context(), proposal.BackgroundRecords, func(timers []*idleTimer) bool {
		b.store.CatchUp()
		p := &proposal.Proposal{}
		for _, t := range timers {
			t.owner.addRemovalIfIdle(p)
		}
		o := b.term.CommitBackground(p)
		for _, t := range timers {
			t.scheduleCheck()
		}
		return o.End != Deposed
	})
}
