// Package idle removes inactive queues, consumer groups and offline durable subscriptions after the
// timeout of their policy.
//
// The package owns the timers and the goroutine that proposes the removals. The time is not
// replicated. Each broker starts all timers from zero, so a failover can extend a timeout but never
// shortens it. The package needs [Queues], and a [Queue] or a [Removable] per timer. It has no lock.
package idle

import (
	"math"
	"sync/atomic"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/logsummary"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/term"
	"baton/node/broker/internal/worklist"
	"baton/node/broker/policy"
)

// checkInterval is the minimum time between two checks of one queue or subscription.
const checkInterval = time.Second

// A Removable is a queue or a durable subscription that has an idle timeout.
type Removable interface {
	// AddRemovalIfIdle adds the removal records to p, if the queue or subscription is still unused
	// and its timer has expired.
	AddRemovalIfIdle(p *proposal.Proposal)
}

// A Remover checks the owners of expired timers, and proposes their removal.
type Remover struct {
	term     *term.Term
	policies policy.Table
	queues   Queues
	due      *worklist.List[*Timer] // timers whose owners Run must check
	log      *logsummary.Summary
}

// NewRemover returns a remover. The caller must start Run, and call Close after the term.
func NewRemover(t *term.Term, policies policy.Table, queues Queues) *Remover {
	return &Remover{
		term:     t,
		policies: policies,
		queues:   queues,
		due:      worklist.New[*Timer](),
		log: logsummary.New("destination", func(fields ...any) {
			t.Logger().Info("inactive queues removed", fields...)
		}),
	}
}

// Run removes inactive queues and offline durable subscriptions, one batch at a time, until the term
// ends. A removal that fails or has no effect is repeated by the next check.
func (r *Remover) Run() {
	r.loadQueuesWithTimeout()
	r.due.Run(r.term.Context(), proposal.BackgroundRecords, func(timers []*Timer) bool {
		r.term.Store().CatchUp()
		p := &proposal.Proposal{}
		for _, t := range timers {
			t.owner.AddRemovalIfIdle(p)
		}
		o := r.term.CommitBackground(p)
		for _, t := range timers {
			t.scheduleCheck()
		}
		return o.End != proposal.Deposed
	})
}

// LogRemoval logs the removal of a queue or a consumer group, with a rate limit.
func (r *Remover) LogRemoval(queue, why string) { r.log.Add(destination.LogName(queue), why) }

// Close logs the removals that the rate limit has delayed.
func (r *Remover) Close() { r.log.Flush() }

// A Timer measures how long a queue or a durable subscription has been unused. After the timeout,
// the Remover checks its owner periodically, until the timer is restarted or stopped. A Timer is safe
// for concurrent use and has no lock. A nil *Timer means no timeout, and Restart and Stop do nothing.
type Timer struct {
	term    *term.Term
	owner   Removable
	timeout time.Duration
	lastUse atomic.Int64               // nanoseconds since the start of the term
	timer   atomic.Pointer[time.Timer] // nil after Stop
}

// NewTimer returns a running timer. It returns nil if the timeout is 0 or the term has ended.
func (r *Remover) NewTimer(owner Removable, timeout time.Duration) *Timer {
	if timeout == 0 || r.term.Ended() {
		return nil
	}
	t := &Timer{term: r.term, owner: owner, timeout: timeout}
	t.Restart()
	// The runtime timer must not fire before it is stored. scheduleCheck sets its real duration.
	t.timer.Store(time.AfterFunc(math.MaxInt64, func() { r.due.Add(t) }))
	t.scheduleCheck()
	return t
}

func (t *Timer) termAge() time.Duration { return t.term.Now().Sub(t.term.Began()) }

// remaining returns the time until the timer expires. It is negative after that time.
func (t *Timer) remaining() time.Duration {
	unusedFor := t.termAge() - time.Duration(t.lastUse.Load())
	return t.timeout - unusedFor
}

// Timeout returns the time without use after which the timer expires.
func (t *Timer) Timeout() time.Duration { return t.timeout }

// Restart records a use. It does not reset the runtime timer, so it is cheap enough for every ack.
func (t *Timer) Restart() {
	if t == nil {
		return
	}
	// An earlier time must not replace that of a concurrent call. The clock is read after Load, so the new
	// time is never before last. If another call stores its time in between, the swap fails.
	for {
		last := t.lastUse.Load()
		now := int64(t.termAge())
		if t.lastUse.CompareAndSwap(last, now) {
			return
		}
	}
}

// HasExpired reports whether the timer is running and its timeout has passed since the last use.
func (t *Timer) HasExpired() bool { return t.timer.Load() != nil && t.remaining() <= 0 }

// scheduleCheck sets the runtime timer to the earliest possible expiry, unless t is stopped. After a
// concurrent Stop, one more check finds that the timer has not expired.
func (t *Timer) scheduleCheck() {
	if timer := t.timer.Load(); timer != nil {
		timer.Reset(max(t.remaining(), checkInterval))
	}
}

// Stop stops the timer permanently.
func (t *Timer) Stop() {
	if t == nil {
		return
	}
	if timer := t.timer.Swap(nil); timer != nil {
		timer.Stop()
	}
}
