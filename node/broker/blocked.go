package broker

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/store/record"
)

// blockedSends is what a session could not send yet, because a queue is full. It
// is held aside so that the connection is read on: the acks that make room may be
// behind it. What is sent later to the same place is blocked, too, to keep the
// order there; what goes elsewhere overtakes it.
type blockedSends struct {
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
	until   time.Time // then it is refused
	blocked int       // bytes that it has
}

// blockGrace is how long a connection that has messages to acknowledge is not
// read while too much of it is blocked. Then what it sends is refused instead.
const blockGrace = time.Second

func (p *blockedSends) init() {
	p.changed, p.wake = sync.NewCond(&p.mu), make(chan struct{}, 1)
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

// block holds something aside. It waits while there is too much of that, for all
// of it leaves after a while; but not for long if acks may be behind it: then
// it is refused, and so it is if all sessions hold too much. Error: ErrClosed.
func (s *Session) block(x *blockedSend) error {
	p := &s.blocked
	x.blocked = x.size()
	s.mu.Lock()
	settles := slices.ContainsFunc(s.mu.subs, func(sub *Subscription) bool { return sub.mode != Auto })
	s.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	for s.ctx.Err() == nil && p.full(&s.b.cfg, x) {
		if !settles {
			p.changed.Wait()
		} else if !s.patience() {
			s.refuseToHold(x, fmt.Errorf("%w: %d messages of this connection, %d bytes, wait for room already", ErrFull, len(p.items), p.bytes))
			return nil
		}
	}
	if s.ctx.Err() != nil {
		x.rollBack(s.b, false)
		return ErrClosed
	}
	if all := s.b.waiting.Add(int64(x.blocked)); all > s.b.cfg.WaitingBytes {
		s.b.waiting.Add(int64(-x.blocked))
		s.refuseToHold(x, fmt.Errorf("%w: messages of all connections with %d bytes wait for room already", ErrFull, all-int64(x.blocked)))
		return nil
	}
	p.items = append(p.items, x)
	p.bytes += x.blocked
	p.count.Add(1)
	poke(p.wake) // it is runBlocked that waits for room: nobody else would end that
	if !p.running {
		p.running = s.b.run(s.runBlocked)
	}
	return nil
}

// refuseToHold is called with the lock, and gives it away.
func (s *Session) refuseToHold(x *blockedSend, why error) {
	s.blocked.mu.Unlock()
	defer s.blocked.mu.Lock()
	x.rollBack(s.b, true)
	s.refuseBlocked(x, why)
}

// patience waits for a change, until there was no room for blockGrace. It is
// false if that is so already. It is called with the lock.
func (s *Session) patience() bool {
	p := &s.blocked
	now := s.b.cfg.Now()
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

// unblock forgets a send. Until then nothing overtakes it.
func (s *Session) unblock(x *blockedSend) {
	p := &s.blocked
	p.mu.Lock()
	defer p.mu.Unlock()
	s.b.waiting.Add(int64(-x.blocked))
	i := slices.Index(p.items, x)
	p.items = slices.Delete(slices.Clone(p.items), i, i+1) // runBlocked walks along the old list
	p.bytes -= x.blocked
	p.fullSince = time.Time{}
	p.count.Add(-1)
	p.changed.Broadcast()
}

// runBlocked sends what is blocked when there is room for it, in order at each
// place, until nothing is left.
func (s *Session) runBlocked() {
	p := &s.blocked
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
		if next := s.sendBlocked(items); !next.IsZero() {
			s.await(timer, next.Sub(s.b.cfg.Now()))
		}
	}
}

// sendBlocked sends those sends for which there is room, refuses those whose
// time is up, and returns when the next one's is, zero if nothing has to wait.
func (s *Session) sendBlocked(items []*blockedSend) (next time.Time) {
	waiting := map[string]struct{}{} // places of sends that stay
	stays := func(place string) bool { _, ok := waiting[place]; return ok }
	for _, x := range items {
		dead := s.ctx.Err() != nil
		if !dead && slices.ContainsFunc(x.places, stays) {
			note(waiting, x.places)
			continue
		}
		err := ErrClosed
		if !dead {
			err = s.reserveBlocked(x)
		}
		if err != nil && !dead && x.until.After(s.b.cfg.Now()) {
			note(waiting, x.places)
			if next.IsZero() || x.until.Before(next) {
				next = x.until
			}
			continue
		}
		s.endBlocked(x, err)
		s.unblock(x)
	}
	return next
}

func note(places map[string]struct{}, more []string) {
	for _, place := range more {
		places[place] = struct{}{}
	}
}

func (s *Session) reserveBlocked(x *blockedSend) error {
	if x.batch == nil { // all of it is for queues in memory, which need no room
		return nil
	}
	return s.b.reserve(x.rooms, s)
}

// endBlocked proposes what was blocked, or says why it cannot be sent.
func (s *Session) endBlocked(x *blockedSend, err error) {
	if err != nil {
		for _, d := range x.rooms {
			d.d.stopWaiting(s)
		}
	}
	switch {
	case err == nil:
		if err := s.proposeTransaction(x.transaction, x.op); errors.Is(err, ErrTransaction) {
			s.refuseBlocked(x, err)
		}
	case s.ctx.Err() != nil:
		x.rollBack(s.b, false)
	default:
		x.rollBack(s.b, true)
		s.refuseBlocked(x, err)
	}
}

// await returns when there may be room, after a time, or when the session is
// dead.
func (s *Session) await(timer *time.Timer, left time.Duration) {
	if s.b.cfg.StoreBytes > 0 {
		left = min(left, storageInterval) // nobody tells when the store has room
	}
	timer.Reset(left)
	select {
	case <-s.blocked.wake:
	case <-timer.C:
	case <-s.ctx.Done():
	}
}

// refuseBlocked tells the client why a send will not be sent.
func (s *Session) refuseBlocked(x *blockedSend, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.client.Answer([]Op{x.op}, Outcome{End: Refused, Why: why})
	}
}

// Finish waits until everything that the session was given is settled, also
// what waits for room. Error: ErrClosed.
func (s *Session) Finish() error {
	if err := s.Flush(); err != nil {
		return err
	}
	s.awaitBlocked()
	return s.Drain()
}

// awaitBlocked waits until nothing waits for room any more.
func (s *Session) awaitBlocked() {
	p := &s.blocked
	p.mu.Lock()
	defer p.mu.Unlock()
	for s.ctx.Err() == nil && len(p.items) > 0 {
		p.changed.Wait()
	}
}

// places are where a message that was routed goes, as far as its order among
// others matters there.
func (r *router) places(list []string) []string {
	add := func(place string) {
		if n := len(list); n == 0 || list[n-1] != place {
			list = append(list, place)
		}
	}
	for i := range r.targets {
		add(r.targets[i].queue)
	}
	for i := range r.publications {
		if p := &r.publications[i]; p.temp != nil {
			add(p.temp.name)
		} else {
			add(p.to.String())
		}
	}
	return list
}

// mustWait reserves room, unless nothing is to be stored. If there is none, or
// something waits for it already that goes to one of the places, what is to be
// sent must wait, too.
func (s *Session) mustWait(places []string, rooms []room, stored bool) bool {
	return s.blocked.some() && s.blocked.behind(places) || stored && s.b.reserve(rooms, nil) != nil
}

// holdAside blocks a message that was routed.
func (s *Session) holdAside(m record.Message, op Op) error {
	r := s.router
	if err := s.Flush(); err != nil { // what was gathered goes first
		r.drop()
		return err
	}
	t := &transaction{proposal: &proposal{}, rooms: slices.Clone(r.rooms)}
	if err := r.addTo(t.proposal, m, 0); err != nil {
		return err
	}
	return s.block(&blockedSend{transaction: t, op: op, places: slices.Clone(s.placesOf), until: s.b.cfg.Now().Add(r.wait)})
}
