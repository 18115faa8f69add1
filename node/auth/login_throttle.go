package auth

import (
	"context"
	"maps"
	"net/netip"
	"sync"
	"time"

	"baton/node/sleep"
)

const (
	failuresBeforeThrottle = 10              // failed logins per address and minute before throttling starts
	failureDelay           = time.Second     // delay after each further failed login
	maxTrackedAddresses    = 4096            // maximum number of addresses tracked individually
	sharedAddress          = "other address" // key shared by all addresses once maxTrackedAddresses is reached
)

// loginThrottle slows down passcode guessing. An address with many recent failures gets one login
// attempt at a time, and each further failure is delayed. Logins that succeed on the fast path
// bypass the throttle.
type loginThrottle struct {
	mu        sync.Mutex
	byAddress map[string]*failureCounter
}

type failureCounter struct {
	since   time.Time
	n       int
	attempt chan struct{} // semaphore of capacity 1, held during a login attempt
}

func (f *failureCounter) isExpired(now time.Time) bool { return now.Sub(f.since) >= time.Minute }

// throttleKey returns the key under which failed logins from an address are counted. IPv6 addresses
// are grouped by /64 prefix, because one host can use many of them.
func throttleKey(address string) string {
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.Unmap().Is4() {
		return address
	}
	p, _ := ip.Prefix(64)
	return p.String()
}

// acquire serializes the login attempts of a throttled address. It returns immediately if the
// address is not throttled. The caller must call the returned function when the attempt ends.
func (b *loginThrottle) acquire(ctx context.Context, address string) (leave func(), err error) {
	b.mu.Lock()
	f := b.byAddress[throttleKey(address)]
	if f == nil && len(b.byAddress) >= maxTrackedAddresses {
		f = b.byAddress[sharedAddress]
	}
	free := f == nil || f.isExpired(time.Now()) || f.n < failuresBeforeThrottle
	b.mu.Unlock()
	if free {
		return func() {}, nil
	}
	select {
	case f.attempt <- struct{}{}:
		return func() { <-f.attempt }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// recordFailure counts a failed login, and sleeps if the address has exceeded its limit.
func (b *loginThrottle) recordFailure(ctx context.Context, address string) {
	if b.countFailure(throttleKey(address), time.Now()) {
		sleep.For(ctx, failureDelay)
	}
}

func (b *loginThrottle) countFailure(address string, now time.Time) (slow bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byAddress == nil {
		b.byAddress = map[string]*failureCounter{}
	}
	if b.byAddress[address] == nil && len(b.byAddress) >= maxTrackedAddresses {
		maps.DeleteFunc(b.byAddress, func(_ string, f *failureCounter) bool { return f.isExpired(now) })
		if len(b.byAddress) >= maxTrackedAddresses {
			address = sharedAddress
		}
	}
	f := b.byAddress[address]
	if f == nil {
		f = &failureCounter{attempt: make(chan struct{}, 1)}
		b.byAddress[address] = f
	}
	if f.isExpired(now) {
		f.since, f.n = now, 0
	}
	f.n++
	return f.n > failuresBeforeThrottle
}
