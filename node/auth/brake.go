package auth

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

const (
	failuresFree  = 10              // of an address in a minute, before it is slowed down
	failurePause  = time.Second     // of each one after these
	addressesKept = 4096            // which failed lately; all others share one place
	sharedAddress = "other address" // when there are more
)

// brake slows down those who try passcodes. An address that failed often has one
// attempt at a time, and waits after each that fails. Who is known at once never
// comes here.
type brake struct {
	mu sync.Mutex
	by map[string]*failures
}

type failures struct {
	since time.Time
	n     int
	turn  chan struct{} // capacity 1: has a token while somebody tries
}

func (f *failures) old(now time.Time) bool { return now.Sub(f.since) >= time.Minute }

// network is what counts as one address: of IPv6 everybody has many.
func network(address string) string {
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.Unmap().Is4() {
		return address
	}
	p, _ := ip.Prefix(64)
	return p.String()
}

// enter waits for the turn of an address that failed often. The caller calls leave.
func (b *brake) enter(ctx context.Context, address string) (leave func(), err error) {
	b.mu.Lock()
	f := b.by[network(address)]
	if f == nil && len(b.by) >= addressesKept {
		f = b.by[sharedAddress]
	}
	free := f == nil || f.old(time.Now()) || f.n < failuresFree
	b.mu.Unlock()
	if free {
		return func() {}, nil
	}
	select {
	case f.turn <- struct{}{}:
		return func() { <-f.turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// failed counts a failure, and waits if there were too many.
func (b *brake) failed(ctx context.Context, address string) {
	if !b.count(network(address), time.Now()) {
		return
	}
	pause := time.NewTimer(failurePause)
	defer pause.Stop()
	select {
	case <-pause.C:
	case <-ctx.Done():
	}
}

func (b *brake) count(address string, now time.Time) (slow bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.by == nil {
		b.by = map[string]*failures{}
	}
	if b.by[address] == nil && len(b.by) >= addressesKept {
		for a, f := range b.by {
			if f.old(now) {
				delete(b.by, a)
			}
		}
		if len(b.by) >= addressesKept {
			address = sharedAddress
		}
	}
	f := b.by[address]
	if f == nil {
		f = &failures{turn: make(chan struct{}, 1)}
		b.by[address] = f
	}
	if f.old(now) {
		f.since, f.n = now, 0
	}
	f.n++
	return f.n > failuresFree
}

// quotaLines is how many lines of one kind the log gets in a minute, for others can
// cause as many as they like.
const quotaLines = 30

// Quota bounds such lines. The zero value is ready.
type Quota struct {
	mu      sync.Mutex
	since   time.Time
	n, left int
}

// Next says whether there may be another line. more are fields for it: how many there
// were none for since the last one, if any.
func (q *Quota) Next(now time.Time) (more []any, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now.Sub(q.since) >= time.Minute {
		q.since, q.n = now, 0
	}
	if q.n >= quotaLines {
		q.left++
		return nil, false
	}
	q.n++
	if q.left > 0 {
		more = []any{"not_logged", q.left}
	}
	q.left = 0
	return more, true
}
