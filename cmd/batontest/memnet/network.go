// Package memnet is an in-memory TCP network for tests. It works inside a [testing/synctest] bubble,
// if the [Network] is created in that bubble, and also in real time. It starts no goroutines.
//
// Addresses are IP addresses; there are no host names. Errors are of type [*net.OpError], and wrap the
// errors that Linux returns, such as ECONNREFUSED and ECONNRESET. There is no TCP keep-alive.
// All methods are safe for concurrent use.
package memnet

import (
	"net/netip"
	"sync"
	"time"
)

// DefaultBufferSize is the number of unread bytes that one direction of a connection holds.
const DefaultBufferSize = 256 << 10

// Link describes one direction of the path between two IP addresses. The zero value delivers at once.
type Link struct {
	Latency time.Duration // one-way delay of the data that is written from now on
	// Blocked holds data back without an error, as if packets were dropped. The data arrives when the
	// link is unblocked. A dial waits while either direction is blocked.
	Blocked bool
	Refused bool // dials in this direction fail with ECONNREFUSED
}

type path struct{ from, to netip.Addr }

// Network connects hosts.
type Network struct {
	mu         sync.Mutex // guards the network and all of its hosts, listeners and connections
	links      map[path]Link
	poweredOff map[netip.Addr]bool
	listeners  map[netip.AddrPort]*listener
	conns      map[*Conn]struct{} // open ends of connections
	bufferSize int
	lastPort   uint16
}

// New returns a network without faults or latency.
func New() *Network {
	return &Network{
		links:      map[path]Link{},
		poweredOff: map[netip.Addr]bool{},
		listeners:  map[netip.AddrPort]*listener{},
		conns:      map[*Conn]struct{}{},
		bufferSize: DefaultBufferSize,
	}
}

// Host returns the sockets of a new process at an IP address, and powers that address on. Several
// processes can share an address. Host panics if ip is malformed.
func (n *Network) Host(ip string) *Host {
	h := &Host{network: n, ip: netip.MustParseAddr(ip)}
	n.change(func() { delete(n.poweredOff, h.ip) })
	return h
}

// SetLink configures the direction from one IP address to another.
func (n *Network) SetLink(from, to string, l Link) {
	n.change(func() { n.links[path{netip.MustParseAddr(from), netip.MustParseAddr(to)}] = l })
}

// Reset resets both ends of all connections between two IP addresses, even if the link is blocked.
func (n *Network) Reset(a, b string) {
	forward := path{netip.MustParseAddr(a), netip.MustParseAddr(b)}
	n.change(func() {
		for c := range n.conns {
			if c.outbound() == forward || c.peer.outbound() == forward {
				c.isReset = true
				c.inFlight = nil
			}
		}
	})
}

// SetBufferSize sets how many unread bytes one direction of a connection holds before Write blocks.
// It applies to later connections. With size 0, Write blocks until the peer reads, as with [net.Pipe].
func (n *Network) SetBufferSize(size int) {
	n.change(func() { n.bufferSize = size })
}

// change runs f with the lock held, and wakes all blocked calls. Data that is due arrives both before
// and after f, so that a new fault does not affect it.
func (n *Network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		c.receive()
	}
	f()
	for c := range n.conns {
		c.resetIfPeerClosed()
		c.receive()
		c.changed.Broadcast()
	}
	for _, l := range n.listeners {
		l.changed.Broadcast()
	}
}

// delivers reports whether packets pass along p.
func (n *Network) delivers(p path) bool { return !n.links[p].Blocked && !n.poweredOff[p.to] }

// freePort returns an address of ip with an ephemeral port that has no listener.
func (n *Network) freePort(ip netip.Addr) netip.AddrPort {
	const firstEphemeral = 32768
	for {
		n.lastPort = max(n.lastPort+1, firstEphemeral)
		address := netip.AddrPortFrom(ip, n.lastPort)
		if n.listeners[address] == nil {
			return address
		}
	}
}
