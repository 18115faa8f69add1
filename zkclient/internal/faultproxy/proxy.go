// Package faultproxy is a TCP proxy that injects faults between a client and a ZooKeeper server in
// tests. It can refuse connections, hold all traffic, or drop the reply to one request.
package faultproxy

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

const frameMax = 16 << 20

// Opcodes that [Proxy.DropReply] accepts.
const (
	OpCreate int32 = 1
	OpDelete int32 = 2
	OpSet    int32 = 5
)

// Proxy forwards connections to one server.
type Proxy struct {
	target string
	addr   string
	wg     sync.WaitGroup

	mu       sync.Mutex
	listener net.Listener  // nil while the proxy refuses connections
	pass     chan struct{} // closed while the proxy forwards traffic
	links    map[*link]struct{}
	loseOp   int32 // opcode whose next reply is dropped; 0 for none
	lost     chan struct{}
	closed   bool
}

type link struct {
	client, server net.Conn
	mu             sync.Mutex
	awaited        int32 // xid of the reply to drop
	waiting        bool
}

// Start starts a proxy for target. The proxy reopens the listen address after Refuse, so the test
// should reserve that address.
func Start(listen, target string) (*Proxy, error) {
	p := &Proxy{target: target, links: make(map[*link]struct{}), pass: make(chan struct{})}
	close(p.pass)
	if err := p.listen(listen); err != nil {
		return nil, err
	}
	return p, nil
}

// Addr returns the proxy's address as host:port.
func (p *Proxy) Addr() string { return p.addr }

// OpenConnections returns the number of open connections through the proxy.
func (p *Proxy) OpenConnections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.links)
}

// SetTarget directs new connections to another server.
func (p *Proxy) SetTarget(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = addr
}

// Refuse closes all connections and refuses new ones until Heal is called.
func (p *Proxy) Refuse() {
	p.mu.Lock()
	if p.listener != nil {
		p.listener.Close()
		p.listener = nil
	}
	p.mu.Unlock()
	p.CloseConnections()
}

// CloseConnections closes all open connections. New connections are still accepted.
func (p *Proxy) CloseConnections() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.close()
	}
}

// BlackHole holds all traffic on existing and new connections until Heal is called.
func (p *Proxy) BlackHole() {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.pass:
		p.pass = make(chan struct{})
	default:
	}
}

// Heal undoes Refuse and BlackHole. Traffic that was held is then forwarded.
func (p *Proxy) Heal() error {
	p.mu.Lock()
	select {
	case <-p.pass:
	default:
		close(p.pass)
	}
	relisten := p.listener == nil && !p.closed
	p.mu.Unlock()
	if relisten {
		return p.listen(p.addr)
	}
	return nil
}

// DropReply forwards the next request with the given opcode, drops its reply, and closes the
// connection. The returned channel is closed when the reply is dropped.
func (p *Proxy) DropReply(op int32) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loseOp, p.lost = op, make(chan struct{})
	return p.lost
}

// Close stops the proxy and waits for its goroutines.
func (p *Proxy) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.Refuse()
	_ = p.Heal() // cannot fail, because a closed proxy does not listen again
	p.wg.Wait()
}

func (p *Proxy) listen(addr string) error {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("listen for fault proxy: %w", err)
	}
	p.mu.Lock()
	p.listener, p.addr = ln, ln.Addr().String()
	p.mu.Unlock()
	p.wg.Go(func() { p.runAccept(ln) })
	return nil
}

func (p *Proxy) runAccept(ln net.Listener) {
	for {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		p.wg.Go(func() { p.serveConn(c) })
	}
}

func (p *Proxy) serveConn(c net.Conn) {
	l := &link{client: c}
	p.mu.Lock()
	target := p.target
	ok := p.listener != nil
	if ok {
		p.links[l] = struct{}{}
	}
	p.mu.Unlock()
	defer func() {
		l.close()
		p.mu.Lock()
		delete(p.links, l)
		p.mu.Unlock()
	}()
	if !ok {
		return
	}
	s, err := net.DialTimeout("tcp", target, time.Second)
	if err != nil {
		return
	}
	l.mu.Lock()
	l.server = s
	l.mu.Unlock()
	var wg sync.WaitGroup
	wg.Go(func() { p.forwardRequests(l); l.close() })
	wg.Go(func() { p.forwardReplies(l); l.close() })
	wg.Wait()
}

func (l *link) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.client.Close()
	if l.server != nil {
		l.server.Close()
	}
}

// waitUntilForwarding blocks while the proxy holds traffic.
func (p *Proxy) waitUntilForwarding() {
	p.mu.Lock()
	pass := p.pass
	p.mu.Unlock()
	<-pass
}

func (p *Proxy) forwardRequests(l *link) {
	for first := true; ; first = false {
		frame, err := readFrame(l.client)
		if err != nil {
			return
		}
		p.waitUntilForwarding()
		if !first && len(frame) >= 12 {
			p.markReplyToDrop(l, frame)
		}
		if _, err := l.server.Write(frame); err != nil {
			return
		}
	}
}

// markReplyToDrop records the request's xid if its opcode is the one passed to DropReply.
func (p *Proxy) markReplyToDrop(l *link, frame []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if op := int32(binary.BigEndian.Uint32(frame[8:])); p.loseOp == 0 || op != p.loseOp {
		return
	}
	p.loseOp = 0
	l.mu.Lock()
	l.awaited, l.waiting = int32(binary.BigEndian.Uint32(frame[4:])), true
	l.mu.Unlock()
}

func (p *Proxy) forwardReplies(l *link) {
	for first := true; ; first = false {
		frame, err := readFrame(l.server)
		if err != nil {
			return
		}
		p.waitUntilForwarding()
		l.mu.Lock()
		lose := !first && l.waiting && int32(binary.BigEndian.Uint32(frame[4:])) == l.awaited
		l.mu.Unlock()
		if lose {
			p.mu.Lock()
			close(p.lost)
			p.mu.Unlock()
			return
		}
		if _, err := l.client.Write(frame); err != nil {
			return
		}
	}
}

// readFrame returns one frame, including its length prefix.
func readFrame(c net.Conn) ([]byte, error) {
	head := make([]byte, 4)
	if _, err := io.ReadFull(c, head); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head)
	if n < 4 || n > frameMax {
		return nil, fmt.Errorf("invalid frame length of %d bytes", n)
	}
	frame := append(head, make([]byte, n)...)
	_, err := io.ReadFull(c, frame[4:])
	return frame, err
}
