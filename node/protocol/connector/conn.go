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

// Handler implements a wire protocol for one connection. The connection's reader goroutine calls
// ServeClient and CloseConsumers. Any goroutine may call the other methods.
type Handler interface {
	// ServeClient reads and handles frames until the connection ends. If it returns nil, the
	// connection ends gracefully and pending output is written first. The handler must call its
	// parsers through package panics and return a [*panics.ParserError] that it receives.
	ServeClient() error
	// CloseConsumers ends all subscriptions after a graceful disconnect.
	Left()
	// Answer sends the outcome of a batch of operations to the client; see [broker.Client].
	Answer(ops []broker.Op, o broker.Outcome)
	// Protocol returns the protocol's name and version for display.
	Protocol() string
	// AppendHeartbeat appends a heartbeat frame to b.
	AppendBeat(b []byte) []byte
	// AppendDisconnectError appends a frame with the reason why the server disconnects the client.
	AppendFarewell(b []byte, why string) []byte
}

// Conn is a client connection. Its reader is the goroutine that runs [Handler.ServeClient]. Only
// the reader may call methods that are not documented as safe for concurrent use.
type Conn struct {
	*outbox
	Session *broker.Session // used only by the reader, except for Session.Abort
	// ReadTimeout is how long the client may send nothing. Zero means no limit.
	Silence time.Duration
	// HeartbeatInterval is the maximum time between two writes to the client, in nanoseconds. Zero
	// disables heartbeats. Any goroutine may change it.
	Pace atomic.Int64
	Host string        // IP address of the client
	Sent atomic.Uint64 // number of messages that the client has sent

	s       *Server
	handler Handler
	from    *Listener
	number  uint64 // connection ID, unique within the server
	since   time.Time
	socket  net.Conn
	nc      net.Conn // socket, wrapped in TLS if the listener has it

	peer     atomic.Pointer[peer]      // set by Login; nil before the first login
	user     atomic.Pointer[auth.User] // nil without authentication; replaced by Server.RefreshUsers
	evicted  atomic.Bool               // the server is disconnecting the client
	heard    bool                      // at least one byte has been read
	deadline time.Time                 // deadline for the login

	in intake // reads large bodies within the memory limit

	identity string      // key in clientIDTable; "" if the connection holds no client ID
	tenure   *tenure     // lease on clientIDKey
	ends     atomic.Bool // the client has disconnected, but its sends may still be in progress

	taken    progress    // owned by the goroutine that writes to the socket
	caughtUp atomic.Bool // all output was written, so the write timeout restarts

	gone       chan struct{} // closed when the socket is closed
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

// brokerClient adapts a connection to [broker.Client]. Deliveries go directly to the outbox.
type client struct {
	*outbox
	Handler
	conn *Conn
}

// Evict implements [broker.Client].
func (c client) Evict(why string) { c.conn.evict(why) }

// Config returns the configuration of the server.
func (c *Conn) Config() *Config { return &c.s.cfg }

// BodyMemory returns the limiter from which a decoder reserves memory for large bodies.
func (c *Conn) Room() *intake { return &c.in }

// Gone returns a channel that is closed when the socket is closed. It is safe for concurrent use.
func (c *Conn) Gone() <-chan struct{} { return c.gone }

// runConn is the reader goroutine. It handles frames until the connection ends, and then releases
// the connection's resources.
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
		<-c.writerDone // the writer must first record which auto-ack messages were written
	}
	err := c.Session.Leave(!polite && !c.s.closing() && !c.evicted.Load())
	c.releaseID()
	if polite {
		<-c.writerDone
		c.linger()
	}
	c.Cut()
	<-c.writerDone
	// Session.Close can wait for sends that flow control has blocked. The connection counts towards
	// MaxConnections until then, which bounds such sends.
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

// RecordError counts an error response. If denial is not nil, it also logs the authorization
// failure.
func (c *Conn) Denied(denial *auth.Denial) {
	c.s.errorsSent.Add(1)
	if denial != nil {
		c.s.cfg.Users.Denied(denial, c.Host)
	}
}

// RecordReceipts counts n receipts. stored is true if one of them confirms a committed message. It
// is safe for concurrent use.
func (c *Conn) Confirmed(n int, stored bool) {
	if n > 0 {
		c.s.receipts.Add(uint64(n))
	}
	if stored {
		c.s.firstReceipt.Do(c.s.cfg.OnFirstReceipt)
	}
}

// lingerClose waits up to LingerTimeout for the client to close its side. Closing a socket with
// unread input resets the connection, and the client could miss the last frame.
func (c *Conn) linger() {
	if closeWrite(c.nc) != nil {
		return
	}
	c.nc.SetReadDeadline(time.Now().Add(c.s.cfg.LingerTimeout))
	io.CopyN(io.Discard, c.nc, 4<<20)
}

// Abort closes the socket without sending a frame, and aborts the broker session. It is safe for
// concurrent use.
func (c *Conn) Abort() {
	c.Cut()
	c.Session.Abort()
}

// CloseSocket discards buffered output and closes the socket, which ends the reader and the writer.
// It is safe for concurrent use.
func (c *Conn) Cut() {
	c.outbox.close()
	c.cutOnce.Do(func() {
		close(c.gone)
		c.socket.Close()
	})
}

// Read implements [io.Reader] for the protocol's decoder. It proposes the buffered operations
// before it waits for more input.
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

// runWriter is the writer goroutine. It writes the outbox, and sends heartbeats while the outbox is
// empty.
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

// heartbeatLead is how much earlier than its interval a heartbeat is sent, so that it arrives in
// time.
const beatEarly = 50 * time.Millisecond

// awaitOutput blocks until the writer is woken or a heartbeat is due. It reports whether a
// heartbeat is due.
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
