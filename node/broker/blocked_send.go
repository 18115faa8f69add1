package broker

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/capacity"
	"baton/node/broker/destination"
	"baton/node/broker/limit"
	"baton/node/broker/proposal"
	"baton/node/sleep"
)

// blockedSends buffers a session's sends while their queue or subscriber backlog is full. The
// connection keeps reading meanwhile, because it may receive the acks that free space. Later sends
// to the same destination are also blocked, to preserve order. Sends to other destinations proceed.
type blockedSends struct {
	s *Session

	mu        sync.Mutex
	items     []*blockedSend
	byKey     map[string]int // number of items, by order key
	bytes     int
	fullSince time.Time // when the buffer became full; zero if it is not full
	running   bool
	count     atomic.Int32  // len(items), readable without mu
	changed   *sync.Cond    // signaled when a send is removed, a wait times out or the session aborts
	wake      chan struct{} // wakes runRetries; capacity 1
}

// A blockedSend is a transaction that flow control has blocked. A single message is wrapped in a
// transaction.
type blockedSend struct {
	*transaction
	op        Op
	orderKeys []string  // destination names; sends to the same destination stay in order
	until     time.Time // deadline for waiting on a full queue or store
	since     time.Time // time at which the send was blocked
	waiter    *waiter   // the send's entry in a slow subscriber's wait list
	bytesHeld int       // buffered size in bytes, with CopyBytes for each further destination
	// needsStore is true if a full queue or a full store can block the send.
	needsStore bool
}

// blockGrace limits how long a connection with consumers stops reading when its buffer of blocked
// sends is full. After that time, the broker rejects further sends so that it can read the
// connection's acks.
const blockGrace = time.Second

func (p *blockedSends) init(s *Session) {
	p.s, p.changed, p.wake = s, sync.NewCond(&p.mu), make(chan struct{}, 1)
}

func (p *blockedSends) hasItems() bool { return p.count.Load() > 0 }

func (p *blockedSends) blocksAny(keys []string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(keys, func(key string) bool { return p.byKey[key] > 0 })
}

// countKeys adds a send to p.byKey, or removes it if `by` is -1. The caller holds p.mu.
func (p *blockedSends) countKeys(x *blockedSend, by int) {
	if p.byKey == nil {
		p.byKey = map[string]int{}
	}
	for _, key := range x.orderKeys {
		if p.byKey[key] += by; p.byKey[key] == 0 {
			delete(p.byKey, key)
		}
	}
	if len(p.byKey) == 0 {
		p.byKey = nil // a map never shrinks
	}
}

func (p *blockedSends) isFull(cfg *Config, x *blockedSend) bool {
	return len(p.items) > 0 && (len(p.items) >= cfg.InFlight || p.bytes+x.bytesHeld > cfg.InFlightBytes)
}

// addSend takes ownership of a blocked send and buffers it. If the buffer is full, addSend waits.
// If the connection's own acks could unblock the send, the wait is limited to blockGrace. The send
// is rejected if that wait times out or Config.WaitingBytes is exceeded. Error: ErrClosed.
func (p *blockedSends) addSend(x *blockedSend) error {
	x.bytesHeld, x.since, x.waiter = x.Size()+CopyBytes*max(len(x.orderKeys)-1, 0), p.s.b.cfg.Now(), p.s.b.newWaiter(p.wake)
	x.bytesHeld += x.op.extraBytes()
	acks, acksTopic := p.s.hasAckingConsumers()
	needsStore := func(x *blockedSend) bool { return x.needsStore }
	x.needsStore = len(x.reservations) > 0 || x.HasRecords() && p.s.b.cfg.StoreBytes > 0
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.s.ctx.Err() == nil && p.isFull(&p.s.b.cfg, x) {
		// Only a topic subscriber's acks can free space in a subscriber backlog.
		if !acksTopic && !(acks && (x.needsStore || slices.ContainsFunc(p.items, needsStore))) {
			p.changed.Wait()
		} else if !p.waitWithinGrace() {
			p.refuseUnlocked(x, limit.Errorf(limit.Fixed, "%w: this connection already has %d messages (%d bytes) blocked by flow control; send synchronously, or use a connection without consumers", ErrFull, len(p.items), p.bytes))
			return nil
		}
	}
	if p.s.ctx.Err() != nil {
		p.abandonSend(x)
		return ErrClosed
	}
	if all := p.s.b.waiting.Add(int64(x.bytesHeld)); all > p.s.b.cfg.WaitingBytes {
		p.s.b.waiting.Add(int64(-x.bytesHeld))
		p.refuseUnlocked(x, limit.Errorf("--waiting-memory", "%w: %d bytes of messages from all connections are already blocked by flow control; try again later", ErrFull, all-int64(x.bytesHeld)))
		return nil
	}
	p.items = append(p.items, x)
	p.countKeys(x, +1)
	p.bytes += x.bytesHeld
	p.count.Add(1)
	sleep.Wake(p.wake) // runRetries must register the new send with its queues
	if !p.running {
		p.running = p.s.b.term.Go(p.runRetries)
	}
	return nil
}

// hasAckingConsumers reports whether the session has any consumer that sends acks. The second
// result counts only non-durable topic subscribers.
func (s *Session) hasAckingConsumers() (some, topic bool) {
	s.subs.mu.Lock()
	defer s.subs.mu.Unlock()
	for _, sub := range s.subs.list {
		if o := sub.options; sub.mode != Auto {
			some = true
			topic = topic || o.Durable == "" && slices.ContainsFunc(o.From, destination.Destination.IsTopic)
		}
	}
	return some, topic
}

// refuseUnlocked calls refuseSend with p.mu temporarily released. The caller holds p.mu.
func (p *blockedSends) refuseUnlocked(x *blockedSend, why error) {
	p.mu.Unlock()
	defer p.mu.Lock()
	p.refuseSend(x, why)
}

// waitWithinGrace waits for a change to the buffer. It returns false without waiting if the buffer
// has been full for blockGrace. The caller holds p.mu.
func (p *blockedSends) waitWithinGrace() bool {
	now := p.s.b.cfg.Now()
	if p.fullSince.IsZero() {
		p.fullSince = now
	}
	left := blockGrace - now.Sub(p.fullSince)
	if left <= 0 {
		return false
	}
	timer := time.AfterFunc(left, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.changed.Broadcast()
	})
	defer timer.Stop()
	p.changed.Wait()
	return true
}

// removeSend removes a finished send from the buffer, which unblocks later sends to the same
// destinations.
func (p *blockedSends) removeSend(x *blockedSend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.s.b.waiting.Add(int64(-x.bytesHeld))
	i := slices.Index(p.items, x)
	p.items = slices.Delete(slices.Clone(p.items), i, i+1) // runRetries is iterating over the old slice
	p.countKeys(x, -1)
	p.bytes -= x.bytesHeld
	p.fullSince = time.Time{}
	p.count.Add(-1)
	p.changed.Broadcast()
}

// runRetries retries blocked sends until none is left, preserving their order per destination.
func (p *blockedSends) runRetries() {
	for {
		p.mu.Lock()
		items := p.items
		if len(items) == 0 {
			p.running = false
			p.mu.Unlock()
			return
		}
		p.mu.Unlock()
		if next := p.retryAll(items); !next.IsZero() {
			p.waitForCapacity(next.Sub(p.s.b.cfg.Now()))
		}
	}
}

// retryAll proposes the blocked sends that now fit and rejects those that timed out. It returns the
// time of the next retry, or zero if no send is waiting.
func (p *blockedSends) retryAll(items []*blockedSend) (next time.Time) {
	waiting := map[string]struct{}{} // destinations of sends that remain blocked
	stays := func(key string) bool { _, ok := waiting[key]; return ok }
	for _, x := range items {
		dead := p.s.ctx.Err() != nil
		if !dead && slices.ContainsFunc(x.orderKeys, stays) {
			addKeys(waiting, x.orderKeys)
			continue
		}
		err := ErrClosed
		if !dead {
			need := x.demand()
			need.session = p.s
			need.waiter = x.waiter
			err = p.s.b.reserveCapacity(&x.Proposal, need)
		}
		now := p.s.b.cfg.Now()
		if retry := x.retryAt(err, now); err != nil && !dead && retry.After(now) {
			addKeys(waiting, x.orderKeys)
			if next.IsZero() || retry.Before(next) {
				next = retry
			}
			continue
		}
		p.finishSend(x, err)
		p.removeSend(x)
	}
	return next
}

func addKeys(keys map[string]struct{}, more []string) {
	for _, key := range more {
		keys[key] = struct{}{}
	}
}

// retryAt returns the latest time for the next attempt of a blocked send, given the error of the
// last attempt. If that time is not in the future, the send has timed out.
func (x *blockedSend) retryAt(err error, now time.Time) time.Time {
	full, ok := errors.AsType[*backlogFullError](err)
	if !ok {
		return x.until
	}
	poll := now.Add(capacity.BacklogPollInterval)
	if deadline := x.since.Add(full.timeout); full.timeout > 0 && deadline.Before(poll) {
		return deadline
	}
	return poll
}

// finishSend proposes a blocked send if err is nil, and otherwise rolls it back.
func (p *blockedSends) finishSend(x *blockedSend, err error) {
	if err != nil {
		x.waiter.StopWaiting()
		for _, d := range x.reservations {
			d.d.stopWaiting(p.s)
		}
	}
	switch {
	case err == nil:
		if err := p.s.proposeTransaction(x.transaction, x.op); errors.Is(err, ErrTransaction) {
			p.reportRefusal(x.op, err)
		}
	case p.s.ctx.Err() != nil:
		p.abandonSend(x)
	default:
		p.refuseSend(x, err)
	}
}

// waitForCapacity blocks until space may be available, the timeout expires, or the session is aborted.
func (p *blockedSends) waitForCapacity(left time.Duration) {
	if p.s.b.cfg.StoreBytes > 0 {
		left = min(left, capacity.StoreInterval) // the store does not signal when space is freed, so the sender polls
	}
	select {
	case <-p.wake:
	case <-time.After(left):
	case <-p.s.ctx.Done():
	}
}

// countDropped counts the topic messages of a failed send as dropped if the
// producer requested no receipt. Such a producer cannot tell which sends failed.
func (p *blockedSends) countDropped(x *blockedSend, why string) {
	if x.op.Receipt != "" || p.s.b.term.Ended() {
		return
	}
	for i := range x.published {
		p.s.b.dropped.Add(1)
		p.s.b.dropLog.Add(x.published[i].to.String(), why)
		if to := x.published[i].to; to.IsTopic() {
			p.s.b.topicStats.CountDrop(to, "", why)
		}
	}
}

func (p *blockedSends) abandonSend(x *blockedSend) {
	p.countDropped(x, "the producer's connection broke while the send was blocked")
	x.End(proposal.Abandoned)
}

func (p *blockedSends) refuseSend(x *blockedSend, why error) {
	p.countDropped(x, why.Error())
	x.End(proposal.Canceled)
	p.reportRefusal(x.op, why)
}

func (p *blockedSends) reportRefusal(op Op, why error) {
	op.Local = false // Client.Answer would report a local operation as successful
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if p.s.ctx.Err() == nil {
		p.s.client.Answer([]Op{op}, Outcome{End: Refused, Why: why})
	}
}

func (p *blockedSends) waitUntilEmpty() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.s.ctx.Err() == nil && len(p.items) > 0 {
		p.changed.Wait()
	}
}
