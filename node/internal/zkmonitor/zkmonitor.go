// Package zkmonitor tracks which ZooKeeper servers serve clients. A node's own session uses only one
// server, so the session does not show whether ZooKeeper would survive another failure.
//
// Monitor.mu guards the servers. It is never held during I/O.
//
// Each node holds a probe session at every server. A four-letter command would add a line to the server's
// log for each probe. A server is down only if it serves no node, so the connection of an observer does not
// affect the count.
package zkmonitor

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/node/pkg/textfmt"
	"baton/zkclient"
	"baton/zkclient/resolver"
)

const (
	checkInterval = time.Second
	retryInterval = 2 * time.Second // time between two probes of a failed server
	// A server is missing after it has failed for missingAfter while another server was serving. A
	// restart is shorter. During an outage or an election of ZooKeeper, no server is serving.
	missingAfter = 15 * time.Second
)

// Client is the part of [zkclient.Client] that a [Monitor] uses.
type Client interface {
	State() zkclient.State
	Probe(ctx context.Context, address string, onReply func()) error
}

// Config configures a [Monitor]. Via is optional.
type Config struct {
	Client  Client
	Servers []string                          // as host:port
	Via     map[string]string                 // address to dial instead, by entry of Servers
	Resolve func(host string) resolver.Result // must not block
}

// Monitor probes each address of each server name. Its methods are safe for concurrent use.
type Monitor struct {
	cfg    Config
	known  map[string][]netip.Addr // addresses by entry of Config.Servers; owned by Run
	probes sync.WaitGroup

	mu      sync.Mutex
	servers []*server
}

// A target is one server to probe.
type target struct {
	name    string // as in adminapi.ZooKeeperServer.Address
	address string // resolved address; empty if the lookup has failed
	failure string // why the lookup has failed
}

type server struct {
	target
	status adminapi.ZooKeeperServer
	failed time.Duration // time that counts toward missingAfter
	stop   context.CancelFunc
}

// New returns a Monitor, which knows no servers until Run is called.
func New(cfg Config) *Monitor {
	return &Monitor{cfg: cfg, known: map[string][]netip.Addr{}}
}

// Run probes the servers until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.probes.Wait()
	for {
		m.setTargets(ctx, m.resolveTargets())
		if !sleep.For(ctx, checkInterval) { // countFailures needs whole intervals
			return
		}
		m.countFailures()
	}
}

// Servers returns the state of each server, in the order of Config.Servers.
func (m *Monitor) Servers() []adminapi.ZooKeeperServer {
	connected := m.cfg.Client.State().Connected
	m.mu.Lock()
	defer m.mu.Unlock()
	var list []adminapi.ZooKeeperServer
	for _, s := range m.servers {
		list = append(list, s.status)
	}
	if len(list) == 1 { // a single server is not probed, so report the state of the node's own session
		list[0] = adminapi.ZooKeeperServer{Address: list[0].Address, Serving: connected}
	}
	return list
}

// resolveTargets returns one target for each distinct address, and a target without an address for each
// name that has not resolved. It updates m.known.
func (m *Monitor) resolveTargets() []target {
	var targets []target
	for _, entry := range m.cfg.Servers {
		for _, t := range m.resolveEntry(entry) {
			if !slices.ContainsFunc(targets, t.isSameServer) {
				targets = append(targets, t)
			}
		}
	}
	return targets
}

// resolveEntry returns the targets for one configured server, and updates m.known. If the entry has
// several addresses, each target is named after its address.
func (m *Monitor) resolveEntry(entry string) (targets []target) {
	full, _ := zkclient.FullAddress(cmp.Or(m.cfg.Via[entry], entry)) // the client has validated it
	host, port, _ := net.SplitHostPort(full)
	found := m.cfg.Resolve(host)
	addrs := mergeAddresses(m.known[entry], found.Addrs)
	m.known[entry] = addrs
	if len(addrs) == 0 {
		t := target{name: entry}
		if found.Err != nil {
			t.failure = textfmt.PlainError(found.Err).Error()
		}
		return []target{t}
	}
	for _, ip := range addrs {
		t := target{name: entry, address: net.JoinHostPort(ip.String(), port)}
		if len(addrs) > 1 {
			t.name = t.address
		}
		targets = append(targets, t)
	}
	return targets
}

// isSameServer reports whether two targets have the same name or the same resolved address.
func (t target) isSameServer(other target) bool {
	sameAddress := t.address != "" && other.address == t.address
	return other.name == t.name || sameAddress
}

// mergeAddresses returns one address for each server behind a host name, in ascending order.
//
// A server can have an address in both families, so IPv6 addresses count only if there are no others.
// DNS may omit a failed server, so previous addresses fill the list up to its previous length. An
// even length is rounded down, because it occurs only while a server is being replaced.
func mergeAddresses(previous, current []netip.Addr) []netip.Addr {
	merged := slices.Clone(current)
	if slices.ContainsFunc(merged, netip.Addr.Is4) {
		merged = slices.DeleteFunc(merged, netip.Addr.Is6)
	}
	size := len(previous)
	if size%2 == 0 {
		size--
	}
	for _, ip := range previous {
		if len(merged) < size && !slices.Contains(merged, ip) {
			merged = append(merged, ip)
		}
	}
	slices.SortFunc(merged, netip.Addr.Compare)
	return merged
}

// setTargets starts a probe for each new target, and stops the probes of former targets.
func (m *Monitor) setTargets(ctx context.Context, targets []target) {
	m.mu.Lock()
	defer m.mu.Unlock()
	former := m.servers
	m.servers = nil
	for _, t := range targets {
		i := slices.IndexFunc(former, func(s *server) bool { return s.target == t })
		s := &server{target: t}
		if i >= 0 {
			s = former[i]
			former = slices.Delete(former, i, i+1)
		} else {
			s.status = adminapi.ZooKeeperServer{Address: t.name, Since: time.Now(), Error: t.failure}
		}
		probing := s.stop != nil
		resolved := t.address != ""
		// If there is only one server, the node's own session already probes it.
		if !probing && resolved && len(targets) > 1 {
			probeCtx, stop := context.WithCancel(ctx)
			s.stop = stop
			m.probes.Go(func() { m.runProbe(probeCtx, s) })
		}
		m.servers = append(m.servers, s)
	}
	for _, s := range former {
		if s.stop != nil {
			s.stop()
		}
	}
}

// runProbe holds a probe session at a server and records its state, until ctx ends. After a failure, it
// waits for retryInterval and probes again.
func (m *Monitor) runProbe(ctx context.Context, s *server) {
	for {
		err := m.cfg.Client.Probe(ctx, s.address, func() { m.record(s, nil) })
		m.record(s, err)
		if !sleep.For(ctx, retryInterval) {
			return
		}
	}
}

// record stores the result of a probe. A nil error means that the server is serving.
func (m *Monitor) record(s *server, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	serving := err == nil
	if s.status.Serving != serving {
		s.status = adminapi.ZooKeeperServer{Address: s.name, Serving: serving, Since: time.Now()}
		s.failed = 0
	}
	if err != nil {
		s.status.Error = textfmt.PlainError(err).Error()
	}
}

// countFailures adds one interval to the failure time of the servers that are not serving. It counts
// nothing while no server is serving, as during an election of ZooKeeper.
func (m *Monitor) countFailures() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.ContainsFunc(m.servers, func(s *server) bool { return s.status.Serving }) {
		return
	}
	for _, s := range m.servers {
		if !s.status.Serving {
			s.failed += checkInterval
			s.status.Missing = s.failed >= missingAfter
		}
	}
}
