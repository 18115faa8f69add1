package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"baton/store/sysdep"
)

// A segment is data, a FIN or a RST on its way to a connection.
type segment struct {
	due      time.Time
	data     []byte
	fin, rst bool
}

// Conn is one end of a connection. It behaves like a [*net.TCPConn].
type Conn struct {
	host    *Host
	address netip.AddrPort
	peer    *Conn
	changed *sync.Cond // signaled when a blocked Read or Write may continue

	inFlight   []segment    // sent by the peer, in order
	received   bytes.Buffer // arrived but not read
	room       int          // number of bytes that the peer may still send
	unbuffered bool         // only a Read in progress provides room
	atEOF      bool         // a FIN has arrived
	isReset    bool         // a RST has arrived

	writing          bool // a Write is in progress
	sentFIN, sentRST bool
	resetOnClose     bool
	closed           bool

	readDeadline, writeDeadline time.Time
}

// Read implements [net.Conn]. Data that arrived before a reset can still be read.
func (c *Conn) Read(p []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.unbuffered {
		c.room = len(p)
		c.peer.changed.Broadcast()
		defer func() { c.room = 0 }()
	}
	for {
		err := c.begin(&c.readDeadline)
		switch {
		case err != nil:
			return 0, c.opError("read", err)
		case c.received.Len() > 0 || len(p) == 0:
			n, _ := c.received.Read(p) // cannot fail
			c.room += n
			c.peer.changed.Broadcast()
			return n, nil
		case c.atEOF:
			return 0, io.EOF
		case c.isReset:
			return 0, c.opError("read", sysdep.ECONNRESET)
		}
		c.wait(c.readDeadline)
	}
}

// Write implements [net.Conn]. It blocks while the peer's buffer is full. Concurrent writes do not
// interleave.
func (c *Conn) Write(p []byte) (written int, err error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for c.writing {
		c.changed.Wait()
	}
	c.writing = true
	defer func() {
		c.writing = false
		c.changed.Broadcast()
	}()
	for {
		err := c.begin(&c.writeDeadline)
		switch {
		case err != nil:
			return written, c.opError("write", err)
		case c.sentFIN || (c.isReset && c.atEOF) || (c.unbuffered && c.peer.closed):
			return written, c.opError("write", syscall.EPIPE)
		case c.isReset:
			return written, c.opError("write", sysdep.ECONNRESET)
		}
		n := min(len(p)-written, c.peer.room)
		if n > 0 {
			c.peer.room -= n
			c.send(segment{data: bytes.Clone(p[written : written+n])})
			c.resetIfPeerClosed()
			written += n
		}
		if written == len(p) {
			return written, nil
		}
		if n == 0 {
			c.wait(c.writeDeadline)
		}
	}
}

// begin waits while the process is paused, and receives the segments that are due. It returns an error
// if the connection is closed or the deadline has passed.
func (c *Conn) begin(deadline *time.Time) error {
	for c.host.paused && !c.closed {
		c.changed.Wait()
	}
	if c.closed {
		return net.ErrClosed
	}
	if !deadline.IsZero() && !time.Now().Before(*deadline) {
		return os.ErrDeadlineExceeded
	}
	c.receive()
	return nil
}

// wait blocks until the connection changes, the next segment is due, or the deadline passes.
func (c *Conn) wait(deadline time.Time) {
	until := deadline
	expectsSegment := len(c.inFlight) > 0 && c.host.network.delivers(c.peer.outbound())
	if expectsSegment && (until.IsZero() || c.inFlight[0].due.Before(until)) {
		until = c.inFlight[0].due
	}
	if !until.IsZero() {
		timer := time.AfterFunc(time.Until(until), func() {
			c.changed.L.Lock()
			defer c.changed.L.Unlock()
			c.changed.Broadcast()
		})
		defer timer.Stop()
	}
	c.changed.Wait()
}

func (c *Conn) outbound() path { return path{c.address.Addr(), c.peer.address.Addr()} }

// send puts a segment on the link to the peer, unless the host is powered off.
func (c *Conn) send(s segment) {
	n := c.host.network
	if n.poweredOff[c.address.Addr()] || c.peer.isReset {
		return
	}
	s.due = time.Now().Add(n.links[c.outbound()].Latency)
	c.sentFIN = c.sentFIN || s.fin
	c.sentRST = c.sentRST || s.rst
	c.peer.inFlight = append(c.peer.inFlight, s)
	if len(c.peer.inFlight) == 1 { // otherwise the peer already waits for an earlier segment
		c.peer.changed.Broadcast()
	}
}

// receive takes the segments that are due from the link.
func (c *Conn) receive() {
	if len(c.inFlight) == 0 || !c.host.network.delivers(c.peer.outbound()) {
		return
	}
	now := time.Now()
	for len(c.inFlight) > 0 && !c.inFlight[0].due.After(now) {
		s := c.inFlight[0]
		c.inFlight = c.inFlight[1:]
		c.received.Write(s.data)
		c.atEOF = c.atEOF || s.fin
		c.isReset = c.isReset || s.rst
	}
}

// resetIfPeerClosed makes a closed peer answer unread data with a RST.
func (c *Conn) resetIfPeerClosed() {
	peer := c.peer
	hasUnread := len(peer.inFlight) > 0 && peer.inFlight[0].data != nil || peer.received.Len() > 0
	if peer.closed && !peer.sentRST && hasUnread && c.host.network.delivers(c.outbound()) {
		peer.send(segment{rst: true})
	}
}

// CloseWrite sends a FIN. The peer reads EOF after the data that was written before.
func (c *Conn) CloseWrite() error {
	return c.update("close", func() { c.send(segment{fin: true}) })
}

// Close implements [net.Conn]. It resets the connection if received data was not read.
func (c *Conn) Close() error { return c.update("close", c.close) }

func (c *Conn) close() {
	if c.closed {
		return
	}
	c.receive()
	c.closed = true
	delete(c.host.network.conns, c)
	aborts := c.resetOnClose || c.received.Len() > 0
	c.send(segment{fin: !aborts, rst: aborts})
	c.peer.resetIfPeerClosed()
	c.changed.Broadcast()
}

// SetLinger with 0 seconds makes Close reset the connection.
func (c *Conn) SetLinger(seconds int) error {
	return c.update("set", func() { c.resetOnClose = seconds == 0 })
}

// SetDeadline implements [net.Conn].
func (c *Conn) SetDeadline(t time.Time) error {
	return c.update("set", func() {
		c.readDeadline = t
		c.writeDeadline = t
	})
}

// SetReadDeadline implements [net.Conn].
func (c *Conn) SetReadDeadline(t time.Time) error {
	return c.update("set", func() { c.readDeadline = t })
}

// SetWriteDeadline implements [net.Conn].
func (c *Conn) SetWriteDeadline(t time.Time) error {
	return c.update("set", func() { c.writeDeadline = t })
}

// update runs f with the lock held, and wakes the blocked calls. It fails if the connection is closed.
func (c *Conn) update(op string, f func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return c.opError(op, net.ErrClosed)
	}
	f()
	c.changed.Broadcast()
	return nil
}

// LocalAddr implements [net.Conn]. The result is a [*net.TCPAddr].
func (c *Conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.address) }

// RemoteAddr implements [net.Conn]. The result is a [*net.TCPAddr].
func (c *Conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

func (c *Conn) opError(op string, err error) error { return opError(op, c.peer.address, err) }
