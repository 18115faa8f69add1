package certs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"time"
)

// FirstByte is what TLS begins with. No frame of STOMP, HTTP or replication does.
const FirstByte = 0x16

// hintTimeout is for a client without TLS to read why it is refused.
const hintTimeout = time.Second

// Port is what a node speaks where it listens.
type Port struct {
	TLS *tls.Config // of Keys.Server
	// Cluster is whose certificates say who somebody is. Others may be good, and say
	// nothing here.
	Cluster string
	Plain   bool   // who speaks no TLS is welcome, too
	Hint    []byte // else: what it gets to read, in the protocol of the port
	// Refused hears why a connection was not accepted. It must not block; may be nil.
	Refused func(remote net.Addr, why error)

	once  sync.Once
	turns chan struct{} // tokens, as many as there are processors
}

// turn is a client's time on a processor, from its first message until the answer is
// made, which is most of what a handshake costs. After a failover all clients come at
// once: in turns the first is served after a millisecond, and without them all are at
// the end, when many have given up.
type turn struct {
	port *Port
	has  bool
}

func (t *turn) acquire() {
	t.port.once.Do(func() { t.port.turns = make(chan struct{}, runtime.GOMAXPROCS(0)) })
	if !t.has {
		t.port.turns <- struct{}{}
		t.has = true
	}
}

func (t *turn) end() {
	if t.has {
		<-t.port.turns
		t.has = false
	}
}

// Listen returns a listener whose connections are Conns. Accepting waits for no
// client.
func (p *Port) Listen(ln net.Listener) net.Listener { return listener{ln, p} }

type listener struct {
	net.Listener
	port *Port
}

func (l listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.port.Conn(nc), nil
}

// Conn is a connection that was accepted. What its client speaks is found out by
// the first Read or Write, within the deadline of reading that was set. Deadlines
// are those of the socket; a TLS connection is of no use after one of writing.
type Conn struct {
	net.Conn // the socket, which Close closes without a word
	port     *Port
	once     sync.Once
	in       net.Conn // what the client speaks
	err      error
}

// Conn puts the port's TLS on a connection.
func (p *Port) Conn(nc net.Conn) *Conn { return &Conn{Conn: nc, port: p} }

func (c *Conn) begin() error {
	c.once.Do(func() {
		c.in, c.err = c.port.begin(c.Conn)
		if c.err != nil && !errors.Is(c.err, io.EOF) && !errors.Is(c.err, net.ErrClosed) && c.port.Refused != nil {
			c.port.Refused(c.Conn.RemoteAddr(), c.err)
		}
	})
	return c.err
}

func (c *Conn) Read(b []byte) (int, error) {
	if err := c.begin(); err != nil {
		return 0, err
	}
	return c.in.Read(b)
}

func (c *Conn) Write(b []byte) (int, error) {
	if err := c.begin(); err != nil {
		return 0, err
	}
	return c.in.Write(b)
}

// CloseWrite tells the client that nothing will follow.
func (c *Conn) CloseWrite() error {
	if err := c.begin(); err != nil {
		return err
	}
	var err error
	if t, ok := c.in.(*tls.Conn); ok {
		err = t.CloseWrite()
	}
	return errors.Join(err, closeWrite(c.Conn))
}

func closeWrite(nc net.Conn) error {
	if h, ok := nc.(interface{ CloseWrite() error }); ok {
		return h.CloseWrite()
	}
	return nil
}

// State is that of TLS, nil if the client speaks none. It waits for the client.
func (c *Conn) State() *tls.ConnectionState {
	if c.begin() != nil {
		return nil
	}
	t, ok := c.in.(*tls.Conn)
	if !ok {
		return nil
	}
	s := t.ConnectionState()
	return &s
}

// Peer is the name in the client's certificate, if it has shown one of the cluster.
func (c *Conn) Peer() (Name, bool) {
	s := c.State()
	if s == nil || len(s.PeerCertificates) == 0 {
		return Name{}, false
	}
	name, ok := NameOf(s.PeerCertificates[0])
	return name, ok && name.Cluster == c.port.Cluster && name.Kind != Server
}

// begin waits for the first byte, and does the handshake of TLS.
func (p *Port) begin(nc net.Conn) (net.Conn, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(nc, first); err != nil {
		return nil, err
	}
	begun := &begun{Conn: nc, first: bytes.NewReader(first)}
	switch {
	case first[0] == FirstByte:
		mine := &turn{port: p}
		defer mine.end()
		begun.turn = mine
		cfg := p.TLS.Clone()
		cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			mine.acquire()
			return p.TLS.GetConfigForClient(hello)
		}
		t := tls.Server(begun, cfg)
		err := t.Handshake()
		begun.turn = nil
		if err != nil {
			return nil, fmt.Errorf("TLS: %w", err)
		}
		return t, nil
	case p.Plain:
		return begun, nil
	}
	// Closing with unread input would reset the connection, and the client might
	// not see the hint.
	nc.SetDeadline(time.Now().Add(hintTimeout))
	if _, err := nc.Write(p.Hint); err == nil && closeWrite(nc) == nil {
		io.CopyN(io.Discard, nc, 64<<10)
	}
	return nil, errors.New("the client speaks no TLS, and this port does")
}

// begun gives back the byte that was looked at.
type begun struct {
	net.Conn
	first *bytes.Reader
	turn  *turn // nil when the handshake is over
}

func (b *begun) Write(p []byte) (int, error) {
	if b.turn != nil {
		b.turn.end()
	}
	return b.Conn.Write(p)
}

func (b *begun) Read(p []byte) (int, error) {
	if b.first.Len() > 0 {
		return b.first.Read(p)
	}
	return b.Conn.Read(p)
}
