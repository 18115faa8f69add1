package broker

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/destination"
)

// blockedSends is what a session could not send yet, because a queue or the
// backlog of a topic subscriber is full. It is held aside so that the connection is read on: the acks that make room may be
// behind it. What is sent later to the same place is blocked, too, to keep the
// order there; what goes elsewhere overtakes it.
type blockedSends struct {
	s *Session

	mu        sync.Mutex
	items     []*blockedSend
	bytes     int
	fullSince time.Time // zero while there is room for more items
	running   bool
	count     atomic.Int32  // of items
	changed   *sync.Cond    // there is less, time is up, or the session is aborted
	wake      chan struct{} // one token: look again
}

// blockedSend is a transaction that waits; a message is one of its own.
type blockedSend struct {
	*transaction
	op      Op
	places  []string  // queues, and destinations in memory, that it goes to
	until   time.Time // then it is refused, if a queue or the store is full
	since   time.Time // when it was blocked
	waiter  *waiter   // its place in line for topic subscribers
	blocked int       // bytes that it has
	// needsStore is true if a full queue or a full store can block it.
	needsStore bool
}

// blockGrace is how long a connection that has messages to acknowledge is not
// read while too much of it is blocked. Then what it sends is refused instead.
const blockGrace = time.Second

func (p *blockedSends) init(s *Session) {
	p.s, p.changed, p.wake = s, sync.NewCond(&p.mu), make(chan struct{}, 1)
}

func (p *blockedSends) some() bool { return p.count.Load() > 0 }

// behind says whether something is blocked that goes to one of the places.
func (p *blockedSends) behind(places []string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.items, func(x *blockedSend) bool {
		return slices.ContainsFunc(places, func(place string) bool { return slices.Contains(x.places, place) })
	})
}

// full says that there is no room for another item.
func (p *blockedSends) full(cfg *Config, x *blockedSend) bool {
	return len(p.items) > 0 && (len(p.items) >= cfg.InFlight || p.bytes+x.blocked > cfg.InFlightBytes)
}

// add holds something aside. It waits while there is too much of that, for all
// of it leaves after a while; but not for long if acks may be behind it: then
// it is refused, and so it is if all sessions hold too much. Error: ErrClosed.
func (p *blockedSends) add(x *blockedSend) error {
	x.blocked, x.since, x.waiter = x.size(), p.s.b.cfg.Now(), p.s.b.newWaiter(p.wake)
	acks, acksTopic := p.s.acknowledges()
	needsStore := func(x *blockedSend) bool { return x.needsStore }
	x.needsStore = len(x.rooms) > 0 || x.batch != nil && p.s.b.cfg.StoreBytes > 0
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.s.ctx.Err() == nil && p.full(&p.s.b.cfg, x) {
		// Only the acks of a topic subscriber make room in a subscriber's backlog.
		if !acksTopic && !(acks && (x.needsStore || slices.ContainsFunc(p.items, needsStore))) {
			p.changed.Wait()
		} else if !p.patience() {
			p.refuseToHold(x, fmt.Errorf("%w: %d messages of this connection, %d bytes, wait for room already; send synchronously, or on a connection without consumers", ErrFull, len(p.items), p.bytes))
			return nil
		}
	}
	if p.s.ctx.Err() != nil {
		p.abandonSend(x)
		return ErrClosed
	}
	if all := p.s.b.waiting.Add(int64(x.blocked)); all > p.s.b.cfg.WaitingBytes {
		p.s.b.waiting.Add(int64(-x.blocked))
		p.refuseToHold(x, fmt.Errorf("%w: messages of all connections with %d bytes wait for room already", ErrFull, all-int64(x.blocked)))
		return nil
	}
	p.items = append(p.items, x)
	p.bytes += x.blocked
	p.count.Add(1)
	poke(p.wake) // it is runBlocked that waits for room: nobody else would end that
	if !p.running {
		p.running = p.s.b.run(p.run)
	}
	return nil
}

// acknowledges reports whether the session has a consumer that sends acks, and
// whether such a consumer is a non-durable topic subscriber.
func (s *Session) acknowledges() (some, topic bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sub := range s.mu.subs {
		if o := sub.options; sub.mode != Auto {
			some = true
			topic = topic || o.Durable == "" && slices.ContainsFunc(o.From, destination.Destination.Topical)
		}
	}
	return some, topic
}

// refuseToHold is called with the lock, and gives it away.
func (p *blockedSends) refuseToHold(x *blockedSend, why error) {
	p.mu.Unlock()
	defer p.mu.Lock()
	p.refuseSend(x, why)
}

// patience waits for a change, until there was no room for blockGrace. It is
// false if that is so already. It is called with the lock.
func (p *blockedSends) patience() bool {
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

// remove forgets a send. Until then nothing overtakes it.
func (p *blockedSends) remove(x *blockedSend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.s.b.waiting.Add(int64(-x.blocked))
	i := slices.Index(p.items, x)
	p.items = slices.Delete(slices.Clone(p.items), i, i+1) // runBlocked walks along the old list
	p.bytes -= x.blocked
	p.fullSince = time.Time{}
	p.count.Add(-1)
	p.changed.Broadcast()
}

// run sends what is blocked when there is room for it, in order at each
// place, until nothing is left.
func (p *blockedSends) run() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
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
			p.await(timer, next.Sub(p.s.b.cfg.Now()))
		}
	}
}

// retryAll sends those sends for which there is room, refuses those whose
// time is up, and returns when the next one's is, zero if nothing has to wait.
func (p *blockedSends) retryAll(items []*blockedSend) (next time.Time) {
	waiting := map[string]struct{}{} // places of sends that stay
	stays := func(place string) bool { _, ok := waiting[place]; return ok }
	for _, x := range items {
		dead := p.s.ctx.Err() != nil
		if !dead && slices.ContainsFunc(x.places, stays) {
			note(waiting, x.places)
			continue
		}
		err := ErrClosed
		if !dead {
			err = p.s.b.reserve(x.proposal, x.rooms, x.batch != nil, p.s, x.waiter)
		}
		now := p.s.b.cfg.Now()
		if retry := x.retryAt(err, now); err != nil && !dead && retry.After(now) {
			note(waiting, x.places)
			if next.IsZero() || retry.Before(next) {
				next = retry
			}
			continue
		}
		p.finishSend(x, err)
		p.remove(x)
	}
	return next
}

func note(places map[string]struct{}, more []string) {
	for _, place := range more {
		places[place] = struct{}{}
	}
}

// retryAt returns the latest time at which to retry a send that failed to reserve
// room with err. A time that is not after now means that the send has timed out.
func (x *blockedSend) retryAt(err error, now time.Time) time.Time {
	full, ok := errors.AsType[*backlogFullError](err)
	if !ok {
		return x.until
	}
	poll := now.Add(backlogPollInterval)
	if deadline := x.since.Add(full.timeout); full.timeout > 0 && deadline.Before(poll) {
		return deadline
	}
	return poll
}

// finishSend proposes what was blocked, or says why it cannot be sent.
func (p *blockedSends) finishSend(x *blockedSend, err error) {
	if err != nil {
		x.waiter.leave()
		for _, d := range x.rooms {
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

// await returns when there may be room, after a time, or when the session is
// dead.
func (p *blockedSends) await(timer *time.Timer, left time.Duration) {
	if p.s.b.cfg.StoreBytes > 0 {
		left = min(left, storageInterval) // nobody tells when the store has room
	}
	timer.Reset(left)
	select {
	case <-p.wake:
	case <-timer.C:
	case <-p.s.ctx.Done():
	}
}

// countDropped counts the topic messages of a failed send as dropped if the
// producer requested no receipt. Such a producer cannot tell which sends failed.
func (p *blockedSends) countDropped(x *blockedSend, why string) {
	if x.op.Receipt != "" || p.s.b.closed() {
		return
	}
	for i := range x.published {
		p.s.b.losses.add(p.s.b, x.published[i].to.String(), why)
	}
}

// abandonSend rolls back a send of a session that was aborted.
func (p *blockedSends) abandonSend(x *blockedSend) {
	p.countDropped(x, "the producer's connection broke while the send was blocked")
	x.end(abandoned)
}

// refuseSend rolls a send back and tells the client why.
func (p *blockedSends) refuseSend(x *blockedSend, why error) {
	p.countDropped(x, why.Error())
	x.end(canceled)
	p.reportRefusal(x.op, why)
}

func (p *blockedSends) reportRefusal(op Op, why error) {
	op.Local = false // a local operation would be reported as successful
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if p.s.ctx.Err() == nil {
		p.s.client.Answer([]Op{op}, Outcome{End: Refused, Why: why})
	}
}

// waitUntilEmpty waits until nothing waits for room any more.
func (p *blockedSends) waitUntilEmpty() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.s.ctx.Err() == nil && len(p.items) > 0 {
		p.changed.Wait()
	}
}
