// Package resolver resolves host names through a process-wide cache, so that a slow or failed name
// server does not delay a connection.
//
// Only the first lookup of a name blocks. Later calls use the last known addresses, which are
// refreshed in the background. A failed refresh keeps them, as in RFC 8767. A cached address can
// therefore belong to another process for a short time, and a protocol must verify its peer.
//
// The standard library does not expose the TTL of a record, so the refresh interval is fixed.
package resolver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	refreshInterval = 5 * time.Second        // time between background lookups of a name
	minInterval     = 200 * time.Millisecond // minimum time between lookups of a name that is in use
	lookupTimeout   = 30 * time.Second
	// notFoundRetention is how long a name keeps its addresses while DNS reports that it does not
	// exist. Kubernetes removes the name of a pod while the pod is not ready.
	notFoundRetention = time.Hour
	maxNameLength     = 254 // in bytes, including a trailing dot
	maxNames          = 256 // the least recently used name is evicted first
)

// ErrNoResponse describes a lookup that has not ended yet.
var ErrNoResponse = errors.New("no response from a name server")

var shared = newCache(lookupSystem)

// Result is the cached state of a host name. Both fields are nil until the first lookup ends.
type Result struct {
	Addrs []netip.Addr // last known addresses in order of preference; must not be modified
	Err   error        // error of the latest lookup, or nil
}

// Lookup returns the addresses of host, which is a name or an IP address. The result has at least
// one element and must not be modified. Lookup blocks only until the first lookup of the name has
// ended. That lookup continues if ctx ends. Errors are of type [*net.DNSError].
func Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	addrs, _, err := shared.lookup(ctx, host)
	return addrs, err
}

// Cached returns the cached state of host, which is a name or an IP address. It never blocks. It
// adds an unknown name to the cache, so that the name is resolved before it is needed.
func Cached(host string) Result {
	r, _ := shared.get(host, refreshInterval)
	return r
}

// Refresh starts a background lookup of host, unless one is running or has just ended.
func Refresh(host string) { shared.get(host, minInterval) }

// Prefer makes [Dial] try addr before the other addresses of host, even if DNS no longer returns it.
// Name servers with separate caches can alternate between a new and an old address. The caller must
// have verified its peer at addr, and must pass the zero Addr when that is no longer true. Prefer
// has no effect unless host is in the cache.
func Prefer(host string, addr netip.Addr) { shared.prefer(host, addr) }

var namePattern = regexp.MustCompile(`^(\w[\w-]{0,62}\.)*\w[\w-]{0,62}\.?$`)

// CheckHost returns an error if host is neither an IP address nor a well-formed host name. It does
// not use the network.
func CheckHost(host string) error {
	if _, err := netip.ParseAddr(host); err == nil {
		return nil
	}
	numeric := strings.Trim(host, "0123456789.") == ""
	if len(host) > maxNameLength || numeric || !namePattern.MatchString(host) {
		return fmt.Errorf("%q is not a valid host name or IP address", host)
	}
	return nil
}

type lookupFunc func(ctx context.Context, host string) ([]netip.Addr, error)

type cache struct {
	resolve lookupFunc

	mu    sync.Mutex // guards names and all entries
	names map[string]*entry
}

type entry struct {
	Result
	preferred  netip.Addr    // set by Prefer
	usedAt     time.Time     // last use by a caller
	checkedAt  time.Time     // end of the latest lookup
	resolvedAt time.Time     // end of the latest successful lookup
	completeAt time.Time     // end of the latest lookup that returned every cached address family
	running    chan struct{} // closed when the running lookup ends; nil if none is running
	timer      *time.Timer   // starts the next background lookup
}

func newCache(resolve lookupFunc) *cache {
	return &cache{resolve: resolve, names: map[string]*entry{}}
}

// get returns the cached state of host, and starts a lookup if that state is older than maxAge. The
// channel is closed when the running lookup ends. It is nil if no lookup is running.
func (c *cache) get(host string, maxAge time.Duration) (Result, <-chan struct{}) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return Result{Addrs: []netip.Addr{ip}}, nil
	}
	if CheckHost(host) != nil {
		return Result{Err: &net.DNSError{Err: "invalid host name", Name: host, IsNotFound: true}}, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.names[host]
	if e == nil {
		c.evictLocked()
		e = &entry{}
		c.names[host] = e
	}
	e.usedAt = time.Now()
	if time.Since(e.checkedAt) >= maxAge {
		c.startLookupLocked(host, e)
	}
	return e.Result, e.running
}

// lookup implements [Lookup]. It also returns the channel of the running lookup, as get does.
func (c *cache) lookup(ctx context.Context, host string) ([]netip.Addr, <-chan struct{}, error) {
	for {
		r, running := c.get(host, minInterval)
		switch {
		case len(r.Addrs) > 0:
			return r.Addrs, running, nil
		case r.Err != nil:
			return nil, nil, r.Err
		}
		select {
		case <-running:
		case <-ctx.Done():
			return nil, nil, &net.DNSError{
				Err:         ErrNoResponse.Error(),
				Name:        host,
				UnwrapErr:   ctx.Err(),
				IsTimeout:   true,
				IsTemporary: true,
			}
		}
	}
}

func (c *cache) prefer(host string, addr netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.names[host]; e != nil {
		e.preferred = addr
	}
}

// withPreferred returns addrs with the preferred address of host in front, if it has one.
func (c *cache) withPreferred(host string, addrs []netip.Addr) []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.names[host]; e != nil && e.preferred.IsValid() {
		return append([]netip.Addr{e.preferred}, addrs...)
	}
	return addrs
}

// evictLocked makes room for one more name.
func (c *cache) evictLocked() {
	if len(c.names) < maxNames {
		return
	}
	oldest := ""
	for host, e := range c.names {
		if oldest == "" || e.usedAt.Before(c.names[oldest].usedAt) {
			oldest = host
		}
	}
	delete(c.names, oldest)
}

// startLookupLocked starts a lookup, unless one is running or the entry was evicted.
func (c *cache) startLookupLocked(host string, e *entry) {
	if e.running != nil || c.names[host] != e {
		return
	}
	if e.timer != nil {
		e.timer.Stop()
	}
	e.running = make(chan struct{})
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		addrs, err := c.resolve(ctx, host)
		c.storeResult(host, e, addrs, err)
	}()
}

// storeResult records the result of a lookup and schedules the next lookup. A name without
// addresses is looked up again only when it is used.
func (c *cache) storeResult(host string, e *entry, addrs []netip.Addr, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.Err = err
	e.checkedAt = time.Now()
	if err == nil {
		e.updateAddrs(addrs)
	} else if isNotFound(err) && time.Since(e.resolvedAt) > notFoundRetention {
		e.Addrs = nil
	}
	close(e.running)
	e.running = nil
	if len(e.Addrs) > 0 {
		e.timer = time.AfterFunc(refreshInterval, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.startLookupLocked(host, e)
		})
	}
}

// updateAddrs records the addresses from a successful lookup. The system resolver also reports
// success if one of the A and AAAA queries has failed. The cached addresses of a missing family
// therefore remain, with the lowest preference, for notFoundRetention.
func (e *entry) updateAddrs(addrs []netip.Addr) {
	familyResolved := func(cached netip.Addr) bool {
		return slices.ContainsFunc(addrs, func(a netip.Addr) bool { return a.Is4() == cached.Is4() })
	}
	otherFamily := slices.DeleteFunc(slices.Clone(e.Addrs), familyResolved)
	if len(otherFamily) == 0 || time.Since(e.completeAt) > notFoundRetention {
		otherFamily = nil
		e.completeAt = e.checkedAt
	}
	e.Addrs = slices.Concat(addrs, otherFamily)
	e.resolvedAt = e.checkedAt
}
