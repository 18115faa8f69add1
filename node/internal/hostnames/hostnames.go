// Package hostnames keeps every host name that a failover may need in the cache of package resolver,
// and logs failed lookups and address changes. All addresses have the form host:port.
//
// The package has no state outside Wait and Run, and no lock.
//
// A failover must not wait for DNS. A stale address costs only a retry, because the replication handshake
// verifies the cluster and the node ID. Name servers with separate caches can alternate between a new and
// an old address, so the resolver prefers the address at which the last probe succeeded. Startup never
// waits for an advertised name, because DNS may publish it only after the node has started.
package hostnames

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"baton/node/internal/host"
	"baton/node/pkg/sleep"
	"baton/zkclient/group"
	"baton/zkclient/resolver"
)

const (
	nameCheckInterval = 500 * time.Millisecond // period of the checks of all host names
	nameLogInterval   = time.Minute            // period of the warning about a name that does not resolve
)

// Wait blocks until all listen addresses have resolved, and one ZooKeeper server if `needsZK` is
// true. It logs the names that it waits for, and returns the context's error if ctx ends.
func Wait(ctx context.Context, listen, zk []string, needsZK bool, log *slog.Logger) error {
	names := nameMonitor{log: log}
	for {
		names.check(slices.Concat(listen, zk)) // starts all lookups concurrently
		canListen := countResolved(listen) == len(listen)
		if canListen && (!needsZK || countResolved(zk) > 0) {
			return nil
		}
		if !sleep.For(ctx, nameCheckInterval/10) {
			return ctx.Err()
		}
	}
}

// countResolved returns the number of addresses that can be used without waiting for DNS.
func countResolved(addresses []string) (n int) {
	for _, a := range addresses {
		name := resolver.HostName(a)
		needsLookup := name != ""
		if !needsLookup || len(resolver.Cached(name).Addrs) > 0 {
			n++
		}
	}
	return n
}

// Config configures [Run].
type Config struct {
	Addresses []string              // addresses in the node's configuration
	Bound     map[string]string     // local address of each open listener, by listen address
	Snapshot  func() group.Snapshot // lists the members
	// Fail is called if a listener has become unreachable because its name has a new address.
	Fail   func(error)
	Logger *slog.Logger
}

// Run keeps the names of the configured addresses and of all members resolved, until ctx ends.
func Run(ctx context.Context, cfg Config) {
	names := nameMonitor{log: cfg.Logger}
	for {
		addresses := slices.Clone(cfg.Addresses)
		for _, m := range cfg.Snapshot().Members {
			addresses = append(addresses, m.Data.Repl, m.Data.Admin)
		}
		names.check(addresses)
		for listen, local := range cfg.Bound {
			name := resolver.HostName(listen)
			if name == "" {
				continue
			}
			if err := checkListenAddress(name, local, resolver.Cached(name).Addrs); err != nil {
				cfg.Fail(err)
			}
		}
		if !sleep.UntilTick(ctx, nameCheckInterval) {
			return
		}
	}
}

// checkListenAddress returns an error if name has moved away from the listener's address `local`,
// and this host no longer has that address. A DNS change alone never stops a node.
func checkListenAddress(name, local string, addrs []netip.Addr) error {
	bound, err := netip.ParseAddrPort(local)
	if err != nil {
		return nil
	}
	ip := bound.Addr()
	nameMoved := len(addrs) > 0 && !slices.Contains(addrs, ip)
	if !nameMoved || host.HasAddress(ip) {
		return nil
	}
	return fmt.Errorf("the address of %s changed from %s to %s; restart the node, or listen on 0.0.0.0 and advertise the name",
		name, ip, addrs[0])
}

// PrefetchMember resolves the names of a member that has just started. Its addresses may have
// changed, and it may soon become the leader.
func PrefetchMember(d group.MemberData) {
	for _, address := range []string{d.Repl, d.Admin} {
		if name := resolver.HostName(address); name != "" {
			resolver.Refresh(name)
		}
	}
}

// nameMonitor logs the changes in the resolution of a set of host names.
type nameMonitor struct {
	log   *slog.Logger
	names map[string]nameState
}

type nameState struct {
	addrs     string    // sorted addresses; empty if the name has none
	since     time.Time // time of the first check
	warned    time.Time // time of the last warning; zero while lookups succeed
	refreshed time.Time // last time that the monitor requested a lookup
}

// check adds the names in the given host:port addresses to the cache, and logs what has changed
// since the previous call. It requests a new lookup for each name without an address.
func (m *nameMonitor) check(addresses []string) {
	next := map[string]nameState{}
	for _, address := range addresses {
		name := resolver.HostName(address)
		if _, done := next[name]; done || name == "" {
			continue
		}
		state := m.update(name, m.names[name], resolver.Cached(name))
		if state.addrs == "" && time.Since(state.refreshed) >= nameCheckInterval {
			state.refreshed = time.Now()
			resolver.Refresh(name)
		}
		next[name] = state
	}
	m.names = next
}

// update logs the difference between a name's previous state and a lookup, and returns the new state.
func (m *nameMonitor) update(name string, state nameState, result resolver.Result) nameState {
	if state.since.IsZero() {
		state.since = time.Now()
	}
	previous := state.addrs
	state.addrs = ""
	if len(result.Addrs) > 0 {
		state.addrs = fmt.Sprint(slices.SortedFunc(slices.Values(result.Addrs), netip.Addr.Compare))
	}
	hasAddresses := state.addrs != ""
	switch {
	case result.Err == nil && hasAddresses:
		wasFailing := !state.warned.IsZero()
		if wasFailing {
			m.log.Info("host name resolved", "host", name, "addresses", state.addrs)
		} else if previous != "" && previous != state.addrs {
			m.log.Info("host name has new addresses", "host", name, "addresses", state.addrs, "previous", previous)
		}
		state.warned = time.Time{}
	case time.Since(state.warned) < nameLogInterval: // a warning was logged recently
	case hasAddresses:
		state.warned = time.Now()
		m.log.Warn("DNS lookup failed; using the last known addresses", "host", name, "addresses", state.addrs, "error", result.Err)
	case result.Err != nil || time.Since(state.since) >= time.Second:
		state.warned = time.Now()
		m.log.Warn("waiting for host name to resolve", "host", name, "error", cmp.Or(result.Err, resolver.ErrNoResponse))
	}
	return state
}
