package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/limit"
	"baton/node/broker/policy"
	"baton/node/pkg/sleep"
)

// blockedSends buffers a session's sends while their queue or subscriber backlog is full. The
// connection keeps reading meanwhile, because it may receive the acks that free space. Later sends
// to the same destination are also blocked, to preserve order. Sends to other destinations proceed.
type blockedSends struct {
	session *Session

	mu        sync.Mutex
	items     []*blockedSend
	byKey     map[string]int // number of items, by order key
	bytes     int
	unlimited int       // number of items with an unlimited wait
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
	// unlimited is true if the send is never refused because of the budgets for blocked sends.
	unlimited bool
	// needsClient is true if the send is canceled when its session closes.
	needsClient bool
	canceled    atomic.Bool
	// movedBytes is the transaction memory that counts against Config.WaitingBytes instead.
	movedBytes int
}

// errCanceled is the outcome of a blocked commit or prepare that its client has given up.
var errCanceled = fmt.Errorf("%w: the transaction was rolled back while it waited for space", ErrTransaction)

// cancel makes runRetries roll the send back, unless it has already found space.
func (x *blockedSend) cancel() {
	x.canceled.Store(true)
	sleep.Wake(x.waiter.wake)
}

// blockGrace limits how long a connection with consumers stops reading when its buffer of blocked
// sends is full. After that time, the broker rejects further sends so that it can read the
// connection's acks.
const blockGrace = time.Second

func (p *blockedSends) init(s *Session) {
	p.session = s
	p.changed = sync.NewCond(&p.mu)
	p.wake = make(chan struct{}, 1)
}

func (p *blockedSends) hasItems() bool { return p.count.Load() > 0 }

// blocksAny reports whether a buffered send has one of the order keys.
func (p *blockedSends) blocksAny(keys []string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(keys, func(key string) bool { return p.byKey[key] > 0 })
}

// countKeys adds a send to p.byKey, or removes it if delta is -1. The caller holds p.mu.
func (p *blockedSends) countKeys(send *blockedSend, delta int) {
	if p.byKey == nil {
		p.byKey = map[string]int{}
	}
	for _, key := range send.orderKeys {
		p.byKey[key] += delta
		if p.byKey[key] == 0 {
			delete(p.byKey, key)
		}
	}
	if len(p.byKey) == 0 {
		p.byKey = nil // a map never shrinks
	}
}

// isFull reports whether the buffer has no room for x. An empty buffer takes a send of any size.
func (p *blockedSends) isFull(cfg *Config, x *blockedSend) bool {
	if len(p.items) == 0 {
		return false
	}
	tooMany := len(p.items) >= cfg.InFlight
	tooLarge := p.bytes+x.bytesHeld > cfg.InFlightBytes
	return tooMany || tooLarge
}

// newSend returns the blocked send of a transaction. The caller must pass it to addSend.
func (p *blockedSends) newSend(t *transaction, op Op) *blockedSend {
	b := p.session.broker
	now := b.cfg.Now()
	furtherDestinations := max(len(t.orderKeys)-1, 0)
	usesLimitedStore := t.HasRecords() && b.cfg.StoreBytes > 0
	// Without a time limit, the messages that a commit has consumed could keep the store full.
	mayKeepStoreFull := t.wait == policy.Unlimited && t.hasSettlements()
	return &blockedSend{
		transaction: t,
		op:          op,
		orderKeys:   t.orderKeys,
		until:       now.Add(t.wait),
		since:       now,
		waiter:      b.newWaiter(p.wake),
		bytesHeld:   t.Size() + CopyBytes*furtherDestinations + op.extraBytes(),
		needsStore:  len(t.reservations) > 0 || usesLimitedStore,
		needsClient: op.Kind == OpPrepare || mayKeepStoreFull,
	}
}

// addSend takes ownership of a blocked send and buffers it. If the buffer is full, addSend waits. If the
// connection's own acks could unblock the send, the wait is limited to blockGrace. The send is rejected if
// that wait times out or Config.WaitingBytes is exceeded. For a send with an unlimited wait, see addUnlimited.
// A rejection is reported to the client, and is not returned. Error: ErrClosed.
func (p *blockedSends) addSend(send *blockedSend) error {
	hasAckingConsumer, hasAckingSubscriber := p.session.hasAckingConsumers()
	// A subscriber that fills its own backlog would wait forever. Its send stores nothing, and may fail.
	mayBlockItself := hasAckingSubscriber && !send.HasRecords()
	if send.wait == policy.Unlimited && !mayBlockItself {
		return p.addUnlimited(send)
	}
	p.session.endWideSend() // a full queue must not delay the wide sends of other sessions

	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.awaitRoomLocked(send, hasAckingConsumer, hasAckingSubscriber); err != nil {
		p.refuseUnlocked(send, err)
		return nil
	}
	if p.session.ctx.Err() != nil {
		p.abandonSend(send)
		return ErrClosed
	}

	if err := p.session.broker.reserveWaitingBytes(int64(send.bytesHeld)); err != nil {
		p.refuseUnlocked(send, err)
		return nil
	}
	p.appendSend(send)
	return nil
}

// reserveWaitingBytes charges the size of a blocked send to Config.WaitingBytes. Error: ErrFull.
func (b *Broker) reserveWaitingBytes(size int64) error {
	total := b.waiting.Add(size)
	if total > b.cfg.WaitingBytes {
		b.waiting.Add(-size)
		return limit.Errorf("--waiting-memory",
			"%w: %d bytes of messages from all connections are already blocked by flow control; try again later",
			ErrFull, total-size)
	}
	return nil
}

// awaitRoomLocked waits until the buffer has room for the send or the session is aborted. If the connection's own
// acks could unblock the send, it returns ErrFull after blockGrace. The caller holds p.mu.
func (p *blockedSends) awaitRoomLocked(send *blockedSend, hasAckingConsumer, hasAckingSubscriber bool) error {
	for p.session.ctx.Err() == nil && p.isFull(&p.session.broker.cfg, send) {
		// Only a topic subscriber's acks can free space in a subscriber backlog.
		ownAcksCanUnblock := hasAckingSubscriber || (hasAckingConsumer && p.anyNeedsStore(send))
		if !ownAcksCanUnblock {
			p.changed.Wait()
			continue
		}
		if !p.waitWithinGrace() {
			return limit.Errorf(limit.Fixed,
				"%w: this connection already has %d messages (%d bytes) blocked by flow control; "+
					"send synchronously, or use a connection without consumers",
				ErrFull, len(p.items), p.bytes)
		}
	}
	return nil
}

// anyNeedsStore reports whether a full queue or a full store can block x or a buffered send. The caller
// holds p.mu.
func (p *blockedSends) anyNeedsStore(x *blockedSend) bool {
	needsStore := func(send *blockedSend) bool { return send.needsStore }
	return x.needsStore || slices.ContainsFunc(p.items, needsStore)
}

// appendSend adds a send to the buffer, and starts runRetries unless it is running. The caller holds p.mu,
// and has already added the size of the send to Broker.waiting.
func (p *blockedSends) appendSend(x *blockedSend) {
	p.items = append(p.items, x)
	p.countKeys(x, +1)
	p.bytes += x.bytesHeld
	p.count.Add(1)
	sleep.Wake(p.wake) // runRetries must register the new send with its queues
	if !p.running {
		started := p.session.broker.term.Go(p.runRetries) // false if the term has ended
		p.running = started
	}
}

// addUnlimited buffers a send even if that exceeds a budget. It then blocks the connection's reader until
// the budget has room again, so each connection exceeds a budget by at most one send. That send is retried
// like any other, because the sends that use the budget may wait for a different queue. Error: ErrClosed.
func (p *blockedSends) addUnlimited(send *blockedSend) error {
	b := p.session.broker
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.session.ctx.Err() != nil {
		p.abandonSend(send)
		return ErrClosed
	}

	wasUsedUp := p.isUsedUp()
	send.unlimited = true
	fits := b.chargeUnlimited(send)
	p.unlimited++
	p.appendSend(send)

	// A send beyond Config.WaitingBytes stays within the limits for bodies, wide sends and transactions,
	// because the reader holds its share of them.
	isOverBudget := func() bool { return b.waiting.Load() > b.cfg.WaitingBytes }
	isStillBlocked := func() bool { return slices.Contains(p.items, send) }
	for !fits && isOverBudget() && isStillBlocked() {
		if p.session.connected.Err() != nil {
			return ErrClosed
		}
		p.waitAtMost(capacity.BacklogPollInterval) // other sessions do not signal p.changed
	}
	p.session.endWideSend()

	// Wait for the connection's own budget only if it was used up before this send.
	if !wasUsedUp {
		return nil
	}
	return p.awaitBudgetLocked()
}

// chargeUnlimited charges a send to Config.WaitingBytes, even beyond that budget, and reports whether it fits. A
// send that fits no longer counts as transaction memory, which consumers need to drain the store.
func (b *Broker) chargeUnlimited(send *blockedSend) (fits bool) {
	contentBytes := max(send.bytesHeld, send.memory)
	overheadBytes := max(send.overhead, transactionBytes)
	send.bytesHeld = contentBytes + overheadBytes
	total := b.waiting.Add(int64(send.bytesHeld))
	fits = total <= b.cfg.WaitingBytes
	usesTransactionMemory := send.overhead > 0
	if fits && usesTransactionMemory {
		send.movedBytes = send.memory + send.overhead
		send.addUsage(-send.movedBytes)
	}
	return fits
}

// isUsedUp reports whether the buffer is full and holds a send with an unlimited wait. One large send
// does not fill the buffer. The caller holds p.mu.
func (p *blockedSends) isUsedUp() bool {
	cfg := &p.session.broker.cfg
	tooMany := len(p.items) >= cfg.InFlight
	tooLarge := len(p.items) > 1 && p.bytes >= cfg.InFlightBytes
	return p.unlimited > 0 && (tooMany || tooLarge)
}

// awaitBudgetLocked waits while isUsedUp is true. The caller holds p.mu. Error: ErrClosed.
func (p *blockedSends) awaitBudgetLocked() error {
	for p.isUsedUp() {
		if p.session.connected.Err() != nil {
			return ErrClosed
		}
		p.changed.Wait()
	}
	return nil
}

// AwaitBlockedSends waits while sends with an unlimited wait use up the session's budget for blocked sends.
// A reader calls it before it reserves shared memory for a frame, so that it holds none while it waits.
// Error: ErrClosed.
func (s *Session) AwaitBlockedSends() error {
	s.blocked.mu.Lock()
	defer s.blocked.mu.Unlock()
	return s.blocked.awaitBudgetLocked()
}

// HasUnlimitedSends reports whether flow control blocks a send that has no time limit. [Session.Abort]
// would discard that send. Any goroutine may call HasUnlimitedSends.
func (s *Session) HasUnlimitedSends() bool {
	s.blocked.mu.Lock()
	defer s.blocked.mu.Unlock()
	return s.blocked.unlimited > 0
}

// HasConsumers reports whether the session has a subscription. Any goroutine may call it.
func (s *Session) HasConsumers() bool {
	s.subs.mu.Lock()
	defer s.subs.mu.Unlock()
	return len(s.subs.list) > 0
}

// hasAckingConsumers reports whether the session has any consumer that sends acks. The second
// result counts only non-durable topic subscribers.
func (s *Session) hasAckingConsumers() (some, topic bool) {
	s.subs.mu.Lock()
	defer s.subs.mu.Unlock()
	for _, sub := range s.subs.list {
		if sub.mode == Auto {
			continue
		}
		some = true
		o := sub.options
		if o.Durable == "" && slices.ContainsFunc(o.From, destination.Destination.IsTopic) {
			return true, true
		}
	}
	return some, false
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
	now := p.session.broker.cfg.Now()
	if p.fullSince.IsZero() {
		p.fullSince = now
	}
	left := blockGrace - now.Sub(p.fullSince)
	if left <= 0 {
		return false
	}
	p.waitAtMost(left)
	return true
}

// waitAtMost waits for a change to the buffer, or for the timeout. The caller holds p.mu.
func (p *blockedSends) waitAtMost(timeout time.Duration) {
	timer := time.AfterFunc(timeout, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.changed.Broadcast()
	})
	defer timer.Stop()
	p.changed.Wait()
}

// removeSend removes a finished send from the buffer, which unblocks later sends to the same
// destinations.
func (p *blockedSends) removeSend(send *blockedSend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.session.broker.waiting.Add(int64(-send.bytesHeld))
	i := slices.Index(p.items, send)
	p.items = slices.Delete(slices.Clone(p.items), i, i+1) // runRetries is iterating over the old slice
	p.countKeys(send, -1)
	p.bytes -= send.bytesHeld
	if send.unlimited {
		p.unlimited--
	}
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
		next := p.retryAll(items)
		if !next.IsZero() {
			p.waitForCapacity(next.Sub(p.session.broker.cfg.Now()))
		}
	}
}

// retryAll proposes the blocked sends that now fit and rejects those that timed out. It returns the
// time of the next retry, or zero if no send is waiting.
func (p *blockedSends) retryAll(items []*blockedSend) (next time.Time) {
	waiting := map[string]struct{}{} // destinations of sends that remain blocked
	isWaiting := func(key string) bool {
		_, ok := waiting[key]
		return ok
	}
	for _, send := range items {
		if p.session.ctx.Err() != nil || send.canceled.Load() {
			p.finishSend(send, errCanceled) // finishSend ignores the error if the session is aborted
			p.removeSend(send)
			continue
		}
		if slices.ContainsFunc(send.orderKeys, isWaiting) { // it must not overtake an earlier send to the same destination
			addKeys(waiting, send.orderKeys)
			continue
		}

		need := send.demand()
		need.session = p.session
		need.waiter = send.waiter
		err := p.session.broker.reserveCapacity(&send.Proposal, need)

		now := p.session.broker.cfg.Now()
		retry := send.retryAt(err, now)
		staysBlocked := err != nil && retry.After(now)
		if staysBlocked {
			addKeys(waiting, send.orderKeys)
			if next.IsZero() || retry.Before(next) {
				next = retry
			}
			continue
		}
		p.finishSend(send, err)
		p.removeSend(send)
	}
	return next
}

func addKeys(keys map[string]struct{}, more []string) {
	for _, key := range more {
		keys[key] = struct{}{}
	}
}

// retryAt returns the latest time for the next attempt of a blocked send, given the error of the last attempt.
// If that time is not in the future, the send has timed out. A send that a subscriber backlog blocks is
// polled, and uses the timeout of the slow-subscriber policy instead of its own.
func (x *blockedSend) retryAt(err error, now time.Time) time.Time {
	full, ok := errors.AsType[*backlogFullError](err)
	if !ok {
		return x.until
	}
	poll := now.Add(capacity.BacklogPollInterval)
	hasTimeout := full.timeout > 0
	deadline := x.since.Add(full.timeout)
	if hasTimeout && deadline.Before(poll) {
		return deadline
	}
	return poll
}

// finishSend proposes a blocked send if err is nil, and otherwise rolls it back. A prepare that was canceled
// meanwhile is rolled back too. The client is told of a failure unless its session was aborted.
func (p *blockedSends) finishSend(send *blockedSend, err error) {
	if send.movedBytes > 0 {
		send.addUsage(send.movedBytes) // the end of the transaction releases them
	}
	if send.op.Kind == OpPrepare {
		// The goroutine that removes the entry decides whether the prepare is canceled.
		removed := p.session.broker.blockedPrepares.CompareAndDelete(send.branch, send)
		if !removed {
			err = errCanceled
		}
	}

	if err != nil {
		p.failSend(send, err)
		return
	}

	if send.op.Kind == OpPrepare {
		err = p.session.proposePrepare(send.transaction, send.op)
	} else {
		err = p.session.proposeTransaction(send.transaction, send.op)
	}
	if errors.Is(err, ErrTransaction) {
		p.reportRefusal(send.op, err)
	}
}

// failSend removes a send from all wait lists and rolls it back. It reports err to the client unless the session
// was aborted.
func (p *blockedSends) failSend(send *blockedSend, err error) {
	send.waiter.StopWaiting()
	for _, reservation := range send.reservations {
		reservation.queue.stopWaiting(p.session)
	}
	if p.session.ctx.Err() != nil {
		p.abandonSend(send)
	} else {
		p.refuseSend(send, err)
	}
}

// waitForCapacity blocks until space may be available, the timeout expires, or the session is aborted.
func (p *blockedSends) waitForCapacity(timeout time.Duration) {
	if p.session.broker.cfg.StoreBytes > 0 {
		timeout = min(timeout, capacity.StoreInterval) // the store does not signal when space is freed, so the sender polls
	}
	select {
	case <-p.wake:
	case <-time.After(timeout):
	case <-p.session.ctx.Done():
	}
}

// countDropped counts the topic messages of a failed send as dropped if the producer requested no receipt.
// Such a producer cannot tell which sends failed. Nothing is counted after the leadership has ended.
func (p *blockedSends) countDropped(x *blockedSend, why string) {
	wantsReceipt := x.op.Receipt != ""
	if wantsReceipt || p.session.broker.term.Ended() {
		return
	}
	for i := range x.published {
		p.session.broker.dropped.Add(1)
		p.session.broker.dropLog.Add(x.published[i].to.String(), why)
		if to := x.published[i].to; to.IsTopic() {
			const noSubscriber = ""
			p.session.broker.topicStats.CountDrop(to, noSubscriber, why)
		}
	}
}

// abandonSend rolls back a send whose session was aborted. The client gets no answer.
func (p *blockedSends) abandonSend(x *blockedSend) {
	p.countDropped(x, "the producer's connection broke while the send was blocked")
	p.session.broker.blockedPrepares.CompareAndDelete(x.branch, x)
	x.End(proposal.Abandoned)
}

// refuseSend rolls back a send and reports the reason to the client.
func (p *blockedSends) refuseSend(x *blockedSend, why error) {
	p.countDropped(x, why.Error())
	p.session.broker.blockedPrepares.CompareAndDelete(x.branch, x)
	x.End(proposal.Canceled)
	p.reportRefusal(x.op, why)
}

// reportRefusal answers an operation with an error, unless the session was aborted.
func (p *blockedSends) reportRefusal(op Op, why error) {
	op.Local = false // Client.Answer would report a local operation as successful
	p.session.mu.Lock()
	defer p.session.mu.Unlock()
	if p.session.ctx.Err() == nil {
		p.session.client.Answer([]Op{op}, Outcome{End: Refused, Why: why})
	}
}

// cancelForClose cancels the sends that must not outlive their client.
func (p *blockedSends) cancelForClose() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, x := range p.items {
		if x.needsClient {
			x.cancel()
		}
	}
}

// waitUntilEmpty reports whether the buffer is empty before ctx ends. The end of ctx must call
// Session.wakeWaiters.
func (p *blockedSends) waitUntilEmpty(ctx context.Context) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ctx.Err() == nil && len(p.items) > 0 {
		p.changed.Wait()
	}
	return len(p.items) == 0
}
