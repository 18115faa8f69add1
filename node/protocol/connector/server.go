package connector

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"baton/node/sleep"
)

// Server serves clients on its listeners for as long as one leadership lasts.
type Server struct {
	cfg     Config
	doors   []*Listener
	room    room
	outputs budget

	identities identities
	exiles     exiles

	mu struct {
		sync.Mutex
		closed    bool
		conns     map[*Conn]struct{}
		addresses map[string]int
	}
	wg       sync.WaitGroup  // connections
	ctx      context.Context // ends with CutOff
	end      context.CancelFunc
	lastID   atomic.Uint64 // of sessions
	lastConn atomic.Uint64 // number of the newest connection

	receipts     atomic.Uint64
	errorsSent   atomic.Uint64
	refused      atomic.Uint64
	turned       atomic.Int64 // clients that are being told why they are refused
	panics       atomic.Uint64
	firstReceipt sync.Once
}

// New returns a server; Serve makes it accept.
func New(cfg Config, doors ...*Listener) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg.WithDefaults(), doors: doors}
	s.ctx, s.end = context.WithCancel(context.Background())
	s.room.max, s.outputs.max = s.cfg.BodyMemory, s.cfg.OutputMemory
	s.mu.conns = map[*Conn]struct{}{}
	s.mu.addresses = map[string]int{}
	return s, nil
}

// Stats are counters of a server's life and what it holds now.
type Stats struct {
	Connections   int
	Receipts      uint64
	Errors        uint64 // clients were told that something is refused
	Refused       uint64 // connections above a limit
	Panics        uint64 // connections ended by a fault of ours
	BodyBytes     int64  // of memory for large bodies that are being received
	BodyWaiting   int    // connections that wait for such memory
	OutputBytes   int64  // of Config.OutputMemory
	OutputWaiting int    // connections that have read all and wait for such memory
}

// Stats returns the counters.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	n := len(s.mu.conns)
	s.mu.Unlock()
	used, waiting := s.room.level()
	return Stats{
		OutputBytes: s.outputs.used.Load(), OutputWaiting: s.outputs.waiting(),
		BodyBytes: used, BodyWaiting: waiting,
		Connections: n, Receipts: s.receipts.Load(), Errors: s.errorsSent.Load(),
		Refused: s.refused.Load(), Panics: s.panics.Load(),
	}
}

// Addresses are those of its listeners.
func (s *Server) Addresses() (list []netip.AddrPort) {
	for _, l := range s.doors {
		if a, is := l.Addr().(*net.TCPAddr); is {
			list = append(list, a.AddrPort())
		}
	}
	return list
}

// Serve accepts connections until Close, then returns ErrClosed; a listener
// that fails for good ends it earlier with that error.
func (s *Server) Serve() error {
	ended := make(chan error, len(s.doors))
	for _, l := range s.doors {
		go func() { ended <- s.runAccept(l) }()
	}
	return <-ended
}

// runAccept accepts connections of one listener.
func (s *Server) runAccept(l *Listener) error {
	pause := time.Duration(0)
	for {
		nc, err := l.Accept()
		if err == nil {
			pause = 0
			s.admit(l, nc)
			continue
		}
		select {
		case <-s.ctx.Done():
			return ErrClosed
		default:
		}
		if errors.Is(err, net.ErrClosed) {
			return fmt.Errorf("accept client: %w", err)
		}
		if errors.Is(err, syscall.EINVAL) { // it does not listen any more
			s.CutOff("the watchdog closed the port while this process was stopped")
			return ErrClosed
		}
		// Out of file descriptors, or a client that was gone already.
		pause = min(max(2*pause, 5*time.Millisecond), time.Second)
		s.cfg.Logger.Warn("cannot accept client", "error", err, "retry_in", pause)
		if !sleep.For(s.ctx, pause) {
			return ErrClosed
		}
	}
}

// admit starts a connection, or turns it away if there are too many.
func (s *Server) admit(l *Listener, nc net.Conn) {
	host, _, err := net.SplitHostPort(nc.RemoteAddr().String())
	if err != nil {
		host = nc.RemoteAddr().String()
	}
	var refusal error
	if s.cfg.Admit != nil {
		refusal = s.cfg.Admit(nc)
	}
	c := newConn(s, l, nc, host)
	s.mu.Lock()
	full := len(s.mu.conns) >= s.cfg.MaxConnections && !s.dropStranger() ||
		s.cfg.MaxConnectionsPerAddress > 0 && s.mu.addresses[host] >= s.cfg.MaxConnectionsPerAddress
	closed := s.mu.closed
	if !full && !closed && refusal == nil {
		s.mu.conns[c] = struct{}{}
		s.mu.addresses[host]++
		s.wg.Add(1)
	}
	s.mu.Unlock()
	switch {
	case closed:
		nc.Close()
	case refusal != nil:
		s.refused.Add(1)
		s.turnAway(l, nc, refusal.Error())
	case full:
		s.refused.Add(1)
		s.turnAway(l, nc, "too many connections")
	default:
		go c.runConn()
	}
}

// strangerMax is for how long a connection keeps its place without a CONNECT when others
// want it.
const strangerMax = time.Second

// dropStranger makes room by cutting off the connection that has been silent for the longest
// time: who cannot log in shall not keep out those who can. s.mu is held.
func (s *Server) dropStranger() bool {
	var oldest *Conn
	for c := range s.mu.conns {
		if c.peer.Load() == nil && !c.evicted.Load() && (oldest == nil || c.number < oldest.number) {
			oldest = c
		}
	}
	if oldest == nil || time.Since(oldest.since) < strangerMax {
		return false
	}
	oldest.evicted.Store(true)
	go oldest.Abort() // which may wait for its locks
	return true
}

// turnAway tells a client why it cannot be served. A fresh socket takes these
// few bytes at once, so the accept loop is not held up. The deadline is never
// met but by a machine that stalls, and then the client is to be told as well.
//
// With TLS there is a handshake before, for which the client has the same second,
// on a goroutine of its own. More than turnedMax at a time hear nothing.
func (s *Server) turnAway(l *Listener, nc net.Conn, why string) {
	text := l.Refusal(why)
	if l.Port == nil {
		nc.SetWriteDeadline(time.Now().Add(time.Second))
		nc.Write(text)
		nc.Close()
		return
	}
	if s.turned.Add(1) > turnedMax {
		s.turned.Add(-1)
		nc.Close()
		return
	}
	go func() { // ends by its deadline
		defer s.turned.Add(-1)
		defer nc.Close()
		nc.SetDeadline(time.Now().Add(time.Second))
		c := l.Port.Conn(nc)
		if _, err := c.Write(text); err == nil && c.CloseWrite() == nil {
			io.CopyN(io.Discard, c, 4<<10)
		}
	}()
}

// turnedMax bounds the clients of a port with TLS that are being told why they
// cannot be served.
const turnedMax = 64

// closing says that the server cuts its clients off itself.
func (s *Server) closing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.closed
}

func (s *Server) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.conns, c)
	if s.mu.addresses[c.Host]--; s.mu.addresses[c.Host] == 0 {
		delete(s.mu.addresses, c.Host)
	}
}

// Close is CutOff, and waits for the connections' goroutines.
func (s *Server) Close(reason string) {
	s.CutOff(reason)
	s.wg.Wait()
}

// CutOff stops accepting and closes all connections without a word. What
// clients sent and saw no receipt for is in doubt. It does not wait: a
// connection may be held up in a proposal until the leader is stopped. The
// reason goes to the log. It may be called more than once.
func (s *Server) CutOff(reason string) {
	s.mu.Lock()
	first := !s.mu.closed
	s.mu.closed = true
	conns := make([]*Conn, 0, len(s.mu.conns))
	for c := range s.mu.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	if first {
		s.end()
		for _, l := range s.doors {
			l.Close()
		}
		s.cfg.Logger.Info("closed to clients", "reason", reason, "connections", len(conns))
	}
	for _, c := range conns {
		c.Abort()
	}
}

// NextSession is the session of a client that gives no client id. ActiveMQ's
// begin with ID: as well.
func (s *Server) NextSession() string {
	return "ID:" + s.cfg.ServerName + "-" + strconv.FormatUint(s.lastID.Add(1), 10)
}

// NextSession is that of the server.
func (c *Conn) NextSession() string { return c.s.NextSession() }
