package connector

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/broker"
	"baton/node/internal/panics"
)

// Handler is what a protocol does for one connection. ServeClient and Left are called by
// the connection's reader, the others by anybody.
type Handler interface {
	// ServeClient reads and handles frames until the connection ends. If it returns nil, the
	// connection ends gracefully and pending output is written first. The handler must call its
	// parsers through package panics and return a [*panics.ParserError] that it receives.
	ServeClient() error
	// Left ends all consumers: the client has gone politely.
	Left()
	// Answer is that of broker.Client.
	Answer(ops []broker.Op, o broker.Outcome)
	// Protocol is its name and version, for people.
	Protocol() string
	// AppendBeat appends what tells a client that the server is there.
	AppendBeat(b []byte) []byte
	// AppendFarewell appends why the client is disconnected.
	AppendFarewell(b []byte, why string) []byte
}

// Conn is one client. Its reader is the goroutine that runs Handler.ServeClient;
// methods without another word are for that alone.
type Conn struct {
	*outbox
	Session *broker.Session // Abort by anyone, the rest by the reader
	// Silence is the longest silence of the client, 0 for any.
	Silence time.Duration
	// Pace is the longest silence of the server in nanoseconds, 0 for any. Anybody may
	// change it.
	Pace atomic.Int64
	Host string        // where the client is
	Sent atomic.Uint64 // messages from the client

	s       *Server
	handler Handler
	from    *Listener
	number  uint64 // among all of the server
	since   time.Time
	socket  net.Conn
	nc      net.Conn // the same, or TLS on it

	peer     atomic.Pointer[peer]      // what the client says of itself, set once by Enter
	user     atomic.Pointer[auth.User] // who it is, nil if there are no logins; Server.Renew replaces it
	evicted  atomic.Bool               // an operator or a policy ends the connection
	heard    bool                      // something came from the client
	deadline time.Time                 // of Enter

	in intake // large bodies

	identity string      // client id that this connection holds, "" for none
	tenure   *tenure     // of that
	ends     atomic.Bool // the client has left: what it sent is still being stored

	taken    progress    // for whoever writes to the socket
	caughtUp atomic.Bool // the client took all: its time begins anew

	gone       chan struct{} // closed when the socket is
	cutOnce    sync.Once
	writerDone chan struct{}
}

func newConn(s *Server, from *Listener, nc net.Conn, host string) *Conn {
	c := &Conn{
		s: s, from: from, number: s.lastConn.Add(1), since: time.Now(), socket: nc, nc: nc, Host: host, outbox: newOutbox(s.cfg.MaxOutput, &s.outputs),
		gone: make(chan struct{}), writerDone: make(chan struct{}),
	}
	c.in.Conn = c
	boundUnsent(nc)
	if from.Port != nil {
		c.nc = from.Port.Conn(steady{nc, c})
	}
	c.handler = from.Attach(c)
	c.Session = s.cfg.Broker.NewSession(client{c.outbox, c.handler, c})
	return c
}

// client is a connection as its broker session sees it: messages go right into its
// outbox.
type client struct {
	*outbox
	Handler
	conn *Conn
}

// Evict implements broker.Client.
func (c client) Evict(why string) { c.conn.evict(why) }

// Config of the connection's server.
func (c *Conn) Config() *Config { return &c.s.cfg }

// Room is where a decoder asks for the memory of large bodies.
func (c *Conn) Room() *intake { return &c.in }

// Gone is closed when the socket is. Anybody may wait for it.
func (c *Conn) Gone() <-chan struct{} { return c.gone }

// runConn reads and handles frames until the connection ends.
func (c *Conn) runConn() {
	defer c.s.wg.Done()
	defer c.s.remove(c)
	c.deadline = time.Now().Add(c.s.cfg.ConnectTimeout)
	c.nc.SetReadDeadline(c.deadline)
	go c.runWriter()
	polite := c.serve()
	c.ends.Store(true)
	if polite {
		c.handler.Left()
		c.finishUp()
	} else {
		c.Cut()
		<-c.writerDone // so that what the client took is settled, and the rest is not
	}
	err := c.Session.Leave(!polite && !c.s.closing() && !c.evicted.Load())
	c.releaseID()
	if polite {
		<-c.writerDone
		c.linger()
	}
	c.Cut()
	<-c.writerDone
	// What waits for room keeps its place among the connections meanwhile, so
	// that it is bounded.
	if err = errors.Join(err, c.Session.Close(false)); err != nil && !errors.Is(err, broker.ErrClosed) {
		c.s.cfg.Logger.Warn("close session", "error", err)
	}
}

// serve runs the handler and reports whether the connection ends gracefully.
func (c *Conn) serve() (polite bool) {
	defer c.exitOnPanic()
	err := c.handler.ServeClient()
	if p, ok := errors.AsType[*panics.ParserError](err); ok {
		c.s.panics.Add(1)
		c.s.cfg.Logger.Error("connection failed", "remote", c.Host, "panic", p.Value, "stack", p.Stack)
	}
	return err == nil
}

// exitOnPanic ends the process after a panic. A method that a decoder calls must defer it if the
// method uses shared state, so that the panic is not taken for a panic in the decoder.
func (c *Conn) exitOnPanic() {
	if p := recover(); p != nil {
		panics.Exit("client at "+c.Host, p)
	}
}

// Denied notes that an answer refuses the client something, for whose log it may be.
func (c *Conn) Denied(denial *auth.Denial) {
	c.s.errorsSent.Add(1)
	if denial != nil {
		c.s.cfg.Users.Denied(denial, c.Host)
	}
}

// Confirmed notes that n receipts were sent. stored says that one of them is for
// something that was committed. Anybody may call it.
func (c *Conn) Confirmed(n int, stored bool) {
	if n > 0 {
		c.s.receipts.Add(uint64(n))
	}
	if stored {
		c.s.firstReceipt.Do(c.s.cfg.OnFirstReceipt)
	}
}

// linger waits until the client has closed its side, for a moment: closing a
// socket with unread input resets it, and the client might not see our last
// frame.
func (c *Conn) linger() {
	if closeWrite(c.nc) != nil {
		return
	}
	c.nc.SetReadDeadline(time.Now().Add(c.s.cfg.LingerTimeout))
	io.CopyN(io.Discard, c.nc, 4<<20)
}

// Abort ends the connection from outside, without a word. Anybody may call it.
func (c *Conn) Abort() {
	c.Cut()
	c.Session.Abort()
}

// Cut closes the socket; reader and writer find out by themselves. Anybody may call
// it.
func (c *Conn) Cut() {
	c.outbox.close()
	c.cutOnce.Do(func() {
		close(c.gone)
		c.socket.Close()
	})
}

// Read reads from the client for a decoder. It proposes what was gathered before it
// waits for more.
func (c *Conn) Read(p []byte) (int, error) {
	if err := c.prepareRead(); err != nil {
		return 0, err
	}
	if c.in.held > 0 {
		return c.in.read(p)
	}
	if c.Silence > 0 {
		c.nc.SetReadDeadline(time.Now().Add(c.Silence))
	}
	n, err := c.nc.Read(p)
	if !c.heard && n > 0 {
		c.heard = true
		if c.from.Port == nil && p[0] == certs.FirstByte {
			c.s.cfg.Logger.Warn("client refused: it speaks TLS, and this node has no certificate: start it with --tls", "remote", c.Host)
			return 0, ErrGone
		}
	}
	return n, err
}

// prepareRead proposes the buffered operations, and blocks while the client has too much unread
// output.
func (c *Conn) prepareRead() error {
	defer c.exitOnPanic()
	if err := c.Session.Flush(); err != nil {
		return err
	}
	c.waitRoom()
	return nil
}

// runWriter writes the outbox, and heart-beats when there was nothing else.
func (c *Conn) runWriter() {
	defer close(c.writerDone)
	beat := time.NewTimer(time.Hour)
	defer beat.Stop()
	for {
		part, begins, last := c.next()
		if last {
			return
		}
		if begins {
			c.caughtUp.Store(true)
		}
		if len(part) == 0 {
			c.resume()
			if c.awaitOutput(beat) {
				c.Write(c.handler.AppendBeat)
			}
			continue
		}
		n, ok := c.write(part)
		c.written(n)
		if !ok {
			c.Abort()
			return
		}
		c.resume()
	}
}

func (c *Conn) resume() {
	for _, sub := range c.resumable() {
		sub.Resume()
	}
}

// beatEarly is by how much a heart-beat is early, to be there in time.
const beatEarly = 50 * time.Millisecond

// awaitOutput returns when the outbox has something; true means that it is
// time for a heart-beat instead.
func (c *Conn) awaitOutput(beat *time.Timer) bool {
	var due <-chan time.Time
	if pace := time.Duration(c.Pace.Load()); pace > 0 {
		beat.Reset(pace - min(pace/4, beatEarly))
		due = beat.C
	}
	select {
	case <-c.wake:
		return false
	case <-due:
		return true
	}
}
