package auth

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

const (
	failuresFree  = 10              // failed logins per address and minute before throttling starts
	failurePause  = time.Second     // delay after each further failed login
	addressesKept = 4096            // maximum number of addresses tracked individually
	sharedAddress = "other address" // key shared by all addresses beyond that maximum
)

// loginThrottle slows down passcode guessing. An address with many recent failures gets one login
// attempt at a time, and each further failure is delayed. Logins that succeed on the fast path
// bypass the throttle.
type brake struct {
	mu sync.Mutex
	by map[string]*failures
}

type failures struct {
	since time.Time
	n     int
	turn  chan struct{} // semaphore of capacity 1, held during a login attempt
}

func (f *failures) old(now time.Time) bool { return now.Sub(f.since) >= time.Minute }

// throttleKey returns the key under which failed logins from an address are counted. IPv6 addresses
// are grouped by /64 prefix, because one host can use many of them.
func network(address string) string {
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.Unmap().Is4() {
		return address
	}
	p, _ := ip.Prefix(64)
	return p.String()
}

// acquire serializes the login attempts of a throttled address. It returns at once for other
// addresses. The caller must call leave when the attempt ends.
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

// recordFailure counts a failed login, and sleeps if the address has exceeded its limit.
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
