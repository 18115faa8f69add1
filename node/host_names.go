package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"baton/node/internal/host"
	"baton/node/listener"
	"baton/node/sleep"
	"baton/zkclient/group"
	"baton/zkclient/resolver"
)

const (
	nameCheckInterval = 500 * time.Millisecond // period of the checks of all host names
	nameLogInterval   = time.Minute            // period of the warning about a name that does not resolve
)

// WaitForNames blocks until the host names that [Start] needs have resolved, and logs the names
// that it waits for. It returns an [ErrConfig] error instead of waiting with an invalid
// configuration, and the context's error if ctx ends.
//
// Start needs the names in the listen addresses. It needs the name of one ZooKeeper server only if
// it derives an advertised address from the route to ZooKeeper. A running node waits for all other
// names. Its own advertised name, in particular, may exist only after the node has become ready.
func WaitForNames(ctx context.Context, cfg Config) error {
	if err := CheckConfig(cfg); err != nil {
		return err
	}
	cfg = cfg.withDefaults()
	names := nameMonitor{log: cfg.Logger}
	for {
		addresses := cfg.listenAddresses()
		listen := addresses[:]
		all := slices.Concat(listen, cfg.ZK)
		names.check(all) // starts all lookups concurrently
		ready := countResolved(listen) == len(listen) && (!cfg.advertisesOutboundIP() || countResolved(cfg.ZK) > 0)
		if ready {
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
		if name := resolver.HostName(a); name == "" || len(resolver.Cached(name).Addrs) > 0 {
			n++
		}
	}
	return n
}

// runNameMonitor keeps every name that a failover may need in the resolver's cache, until ctx ends.
// It calls fail if a listener has become unreachable because its name has a new address.
func runNameMonitor(ctx context.Context, cfg *Config, g *group.Group, bound listener.Addresses, fail func(error)) {
	listen := cfg.listenAddresses()
	own := slices.Concat(cfg.ZK, listen[:], []string{cfg.Advertise[listener.Repl], cfg.Advertise[listener.Admin]}, slices.Collect(maps.Values(cfg.ReplVia)))
	names := nameMonitor{log: cfg.Logger}
	for {
		addresses := slices.Clone(own)
		for _, m := range g.Snapshot().Members {
			addresses = append(addresses, m.Data.Repl, m.Data.Admin)
		}
		names.check(addresses)
		for _, id := range []listener.ID{listener.Repl, listener.Admin} {
			if name := resolver.HostName(listen[id]); name != "" {
				if err := checkListenAddress(name, bound[id], resolver.Cached(name).Addrs); err != nil {
					fail(err)
				}
			}
		}
		if !sleep.For(ctx, nameCheckInterval) {
			return
		}
	}
}

// checkListenAddress returns an error if name has moved away from the listener's address `local`,
// and this host no longer has that address. A DNS change alone never stops a node.
func checkListenAddress(name, local string, addrs []netip.Addr) error {
	bound, err := netip.ParseAddrPort(local)
	if err != nil || len(addrs) == 0 || slices.Contains(addrs, bound.Addr()) || host.HasAddress(bound.Addr()) {
		return nil
	}
	return fmt.Errorf("the address of %s changed from %s to %s; restart the node, or listen on 0.0.0.0 and advertise the name", name, bound.Addr(), addrs[0])
}

// prefetchMember resolves the names of a member that has just started. Its addresses may have
// changed, and it may soon become the leader.
func prefetchMember(d group.MemberData) {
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
// since the previous call.
func (m *nameMonitor) check(addresses []string) {
	next := map[string]nameState{}
	for _, address := range addresses {
		name := resolver.HostName(address)
		if _, done := next[name]; done || name == "" {
			continue
		}
		s := m.update(name, m.names[name], resolver.Cached(name))
		if s.addrs == "" && time.Since(s.refreshed) >= nameCheckInterval {
			s.refreshed = time.Now()
			resolver.Refresh(name)
		}
		next[name] = s
	}
	m.names = next
}

// update logs the difference between a name's previous state and r, and returns the new state.
func (m *nameMonitor) update(name string, s nameState, r resolver.Result) nameState {
	if s.since.IsZero() {
		s.since = time.Now()
	}
	previous := s.addrs
	if s.addrs = ""; len(r.Addrs) > 0 {
		s.addrs = fmt.Sprint(slices.SortedFunc(slices.Values(r.Addrs), netip.Addr.Compare))
	}
	switch {
	case r.Err == nil && s.addrs != "":
		if !s.warned.IsZero() {
			m.log.Info("host name resolved", "host", name, "addresses", s.addrs)
		} else if previous != "" && previous != s.addrs {
			m.log.Info("host name has new addresses", "host", name, "addresses", s.addrs, "previous", previous)
		}
		s.warned = time.Time{}
	case time.Since(s.warned) < nameLogInterval:
	case s.addrs != "":
		s.warned = time.Now()
		m.log.Warn("DNS lookup failed; using the last known addresses", "host", name, "addresses", s.addrs, "error", r.Err)
	case r.Err != nil || time.Since(s.since) >= time.Second:
		s.warned = time.Now()
		m.log.Warn("waiting for host name to resolve", "host", name, "error", cmp.Or(r.Err, resolver.ErrNoResponse))
	}
	return s
}
