package dispatch

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/budget"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/term"
	"baton/node/pkg/sleep"
)

const (
	// throttleInterval is how often a throttled consumer checks whether other connections have freed memory.
	throttleInterval = time.Second

	// A turn ends after one of these times without a delivery. The long time applies while more than half
	// of the reserve is in use, because more incomplete batches could then exhaust it.
	turnIdleShort = 50 * time.Millisecond
	turnIdleLong  = 5 * time.Second
)

// throttledConsumers holds the consumers that wait for Config.ConnectionBytes.
//
// A consumer that acknowledges in batches frees no memory until its batch is complete, so such consumers
// could wait for each other. The subscriptions therefore take turns, in FIFO order. The holder of the turn may
// fill its prefetch from a reserve. Its turn ends when it acknowledges, or when it receives nothing more.
type throttledConsumers struct {
	term    *term.Term
	reserve *budget.Budget // Config.BatchReserve

	holder      atomic.Pointer[Subscription] // nil between turns
	hasBorrowed atomic.Bool                  // the holder has had a delivery since runTurn last looked
	turnEnded   chan struct{}                // wakes runTurn; capacity 1

	mu      sync.Mutex
	waiting map[*Subscription]consumerSet // has an entry for each element of order
	order   []*Subscription
	running bool // runTurns is running
}

type consumerSet = map[*queueConsumer]struct{}

func newThrottledConsumers(t *term.Term, reserveBytes int64) *throttledConsumers {
	return &throttledConsumers{
		term:      t,
		reserve:   budget.New("batches", reserveBytes),
		turnEnded: make(chan struct{}, 1),
		waiting:   map[*Subscription]consumerSet{},
	}
}

// mayBorrow reports whether it is the turn of sub, and the reserve has room.
func (t *throttledConsumers) mayBorrow(sub *Subscription) bool {
	return t.holder.Load() == sub && t.reserve.Used() < t.reserve.Limit()
}

// borrow charges a delivery that mayBorrow has allowed to the reserve.
func (t *throttledConsumers) borrow(size int) {
	t.reserve.ForceAcquire(int64(size))
	t.hasBorrowed.Store(true)
}

// reportExhaustion calls Subscription.OnBatchLimit if the throttled consumer p has used up the reserve in its turn.
// The caller holds p.dispatcher.mu.
func (t *throttledConsumers) reportExhaustion(p *queueConsumer) {
	hasUsedReserve := t.holder.Load() == p.sub && p.unacked.borrowed > 0 && t.reserve.Used() >= t.reserve.Limit()
	if hasUsedReserve && p.sub.OnBatchLimit != nil {
		p.sub.OnBatchLimit(t.reserve.Errorf(
			"%w: a consumer's %d unacknowledged messages reached the memory limit; commit or acknowledge them to receive more",
			brokererr.ErrFull, p.unacked.count))
	}
}

// endTurn ends the turn of sub, if it has the turn.
func (t *throttledConsumers) endTurn(sub *Subscription) {
	if t.holder.Load() == sub && t.holder.CompareAndSwap(sub, nil) {
		sleep.Wake(t.turnEnded)
	}
}

// add makes p retry its delivery within throttleInterval, and when its subscription gets the turn.
func (t *throttledConsumers) add(p *queueConsumer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waiting[p.sub] == nil {
		t.waiting[p.sub] = consumerSet{}
		t.order = append(t.order, p.sub)
	}
	t.waiting[p.sub][p] = struct{}{}
	if !t.running {
		t.running = t.term.Go(t.runTurns)
	}
}

// runTurns passes the turn from one subscription to the next, until none waits or the leadership ends.
func (t *throttledConsumers) runTurns() {
	retry := time.NewTicker(throttleInterval)
	defer retry.Stop()
	for !t.term.Ended() {
		sub, consumers := t.takeNext()
		if sub == nil {
			return
		}
		t.holder.Store(sub)
		if unblockAll(consumers) {
			t.runTurn(sub, retry.C)
		}
		t.holder.Store(nil)
	}
}

// takeNext removes the subscription that has waited longest, and returns it with its throttled consumers. If
// none waits, it returns nil, and runTurns must return.
func (t *throttledConsumers) takeNext() (*Subscription, []*queueConsumer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.order) == 0 {
		t.order = nil
		t.running = false
		return nil, nil
	}
	sub := t.order[0]
	t.order[0] = nil
	t.order = t.order[1:]
	consumers := slices.Collect(maps.Keys(t.waiting[sub]))
	delete(t.waiting, sub)
	return sub, consumers
}

// runTurn waits for the end of the turn of sub. Each tick of retry unblocks all throttled consumers.
func (t *throttledConsumers) runTurn(sub *Subscription, retry <-chan time.Time) {
	check := time.NewTicker(turnIdleShort)
	defer check.Stop()
	var idle time.Duration
	hasBorrowed := false
	for t.holder.Load() == sub {
		select {
		case <-t.term.Context().Done():
			return
		case <-t.turnEnded:
		case <-retry:
			unblockAll(t.listThrottled())
		case <-check.C:
			idle += turnIdleShort
			if t.hasBorrowed.Swap(false) {
				idle = 0
				hasBorrowed = true
			}
			if idle >= t.idleLimit(hasBorrowed) {
				return
			}
		}
	}
}

// idleLimit returns the time without a delivery after which a turn ends. hasBorrowed is true if the holder has had
// a delivery in this turn. Such a holder keeps the last quarter of the reserve until it acknowledges, so that one
// batch can always be completed.
func (t *throttledConsumers) idleLimit(hasBorrowed bool) time.Duration {
	used, limit := t.reserve.Used(), t.reserve.Limit()
	switch {
	case used > limit-limit/4 && hasBorrowed:
		return math.MaxInt64
	case used > limit/2:
		return turnIdleLong
	}
	return turnIdleShort
}

// listThrottled returns all consumers that wait for a turn. It forgets those that have ended.
func (t *throttledConsumers) listThrottled() (consumers []*queueConsumer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.order = slices.DeleteFunc(t.order, func(sub *Subscription) bool {
		hasEnded := sub.ended.Load()
		if hasEnded {
			delete(t.waiting, sub)
		}
		return hasEnded
	})
	for _, set := range t.waiting {
		consumers = slices.AppendSeq(consumers, maps.Keys(set))
	}
	return consumers
}

// unblockAll resumes the consumers, and reports whether a message may be available for any of them.
func unblockAll(consumers []*queueConsumer) (mayHaveMessage bool) {
	for _, p := range consumers {
		if p.Unblock() {
			mayHaveMessage = true
		}
	}
	return mayHaveMessage
}
