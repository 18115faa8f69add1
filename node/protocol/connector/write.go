package connector

import (
	"errors"
	"net"
	"os"
	"time"
)

// progress is how fast a client takes what it is sent.
type progress struct {
	since time.Time
	bytes int
}

// recordMax is how much TLS encrypts at a time.
const recordMax = 16 << 10

// write returns how much of a part the client took, and false if it is to be cut
// off. Without TLS that takes at most slowInterval; with it, until the client took
// a record.
func (c *Conn) write(part []byte) (n int, ok bool) {
	if c.nc == c.socket {
		n, err := c.writeSome(part)
		return n, err == nil
	}
	n, err := c.nc.Write(part[:min(len(part), recordMax)])
	return n, err == nil
}

// errSlow ends the connection of a client that does not read.
var errSlow = errors.New("the client does not take what it is sent")

// writeSome writes to the socket for at most slowInterval. A client that does not
// take partMax within WriteTimeout is cut off, and within slowGrace while one that
// reads waits for the memory of such clients; then there is an error.
func (c *Conn) writeSome(b []byte) (n int, err error) {
	p := &c.taken
	if c.caughtUp.Swap(false) {
		*p = progress{since: time.Now()}
	}
	c.socket.SetWriteDeadline(time.Now().Add(min(slowInterval, c.s.cfg.WriteTimeout)))
	n, err = c.socket.Write(b)
	if p.bytes += n; p.bytes >= partMax {
		*p = progress{since: time.Now()}
	}
	if err == nil {
		return n, nil
	}
	held := time.Since(p.since)
	switch {
	case !errors.Is(err, os.ErrDeadlineExceeded):
		return n, err
	case held >= c.s.cfg.WriteTimeout:
		return n, errSlow
	case held >= slowGrace && c.hoards() && c.s.outputs.waiting() > 0:
		c.s.cfg.Logger.Warn("cut off a client that reads too slowly while others wait for its memory", "remote", c.Host)
		return n, errSlow
	}
	return n, nil
}

// steady is the socket below TLS, which cannot go on after a record that was
// written in part. So a write ends when all is written, or the client is cut off.
type steady struct {
	net.Conn
	c *Conn
}

func (s steady) Write(b []byte) (n int, err error) {
	for n < len(b) {
		m, err := s.c.writeSome(b[n:])
		if n += m; err != nil {
			return n, err
		}
	}
	return n, nil
}

// CloseWrite closes the half of the socket.
func (s steady) CloseWrite() error { return closeWrite(s.Conn) }

func closeWrite(nc net.Conn) error {
	if h, ok := nc.(interface{ CloseWrite() error }); ok {
		return h.CloseWrite()
	}
	return errors.ErrUnsupported
}
