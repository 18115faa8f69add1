package certs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/auth/revocation"
)

// FirstByte is the first byte of a TLS handshake. No STOMP, HTTP or replication stream starts with
// it.
const FirstByte = 0x16

// hintTimeout is how long a rejected plaintext client has to read the error message.
const hintTimeout = time.Second

// Port is the TLS configuration of a listening port. It detects from the first byte whether a
// client uses TLS.
type Port struct {
	TLS *tls.Config // server configuration from Keys.ServerConfig
	// Cluster is the cluster name that a client certificate must contain to identify a user or
	// node. Other valid certificates are treated as anonymous.
	Cluster string
	Plain   bool   // also accept plaintext connections
	Hint    []byte // error sent to refused plaintext clients, in the port's protocol
	// HTTPHint, if not nil, replaces Hint for a client that starts like an HTTP GET request.
	HTTPHint []byte
	// Refused, if not nil, is called for each rejected connection. It must not block.
	Refused func(remote net.Addr, why error)
	// Check, if not nil, returns an error if a verified client certificate grants no access. Servers
	// apply it through Conn.CheckCertificate, so that they can send the reason to the client.
	Check func(revocation.Certificate) error

	once  sync.Once
	slots chan struct{} // semaphore with one handshake slot per CPU
}

// handshakeSlot limits the number of concurrent TLS handshakes. A connection holds a slot during
// the CPU-intensive phase, from the ClientHello to the server's reply. Without the limit, the mass
// reconnect after a failover would slow every handshake, and many clients would time out.
type handshakeSlot struct {
	port *Port
	held bool
}

// acquire waits for one of the port's GOMAXPROCS handshake slots, unless s already holds one.
func (s *handshakeSlot) acquire() {
	s.port.once.Do(func() { s.port.slots = make(chan struct{}, runtime.GOMAXPROCS(0)) })
	if !s.held {
		s.port.slots <- struct{}{}
		s.held = true
	}
}

func (s *handshakeSlot) release() {
	if s.held {
		<-s.port.slots
		s.held = false
	}
}

// Listen returns a listener whose connections are of type [*Conn]. Accept does not wait for the TLS
// handshake.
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

// Conn is an accepted connection that may use TLS. The first Read or Write detects the protocol and
// performs the handshake, subject to the read deadline. Deadlines apply to the underlying socket. A
// TLS connection is unusable after a write timeout.
type Conn struct {
	net.Conn // underlying socket; Close sends no TLS close_notify
	port     *Port
	once     sync.Once
	stream   net.Conn // TLS or plaintext stream, set by the handshake
	err      error
	leaf     atomic.Pointer[revocation.Certificate] // client certificate, set by the handshake
}

// Conn wraps an accepted connection in the port's TLS configuration.
func (p *Port) Conn(nc net.Conn) *Conn { return &Conn{Conn: nc, port: p} }

// handshakeOnce performs the handshake on its first call, and returns the result on every call. It stores
// the client certificate, and reports a rejected connection to Port.Refused.
func (c *Conn) handshakeOnce() error {
	c.once.Do(func() {
		first := make([]byte, 1)
		_, c.err = io.ReadFull(c.Conn, first)
		if c.err != nil { // a TCP health check sends nothing, and may reset the connection
			return
		}
		c.stream, c.err = c.port.handshake(c.Conn, first)
		if tlsConn, ok := c.stream.(*tls.Conn); ok {
			if chain := tlsConn.ConnectionState().PeerCertificates; len(chain) > 0 {
				c.leaf.Store(new(Describe(chain[0])))
			}
		}
		closed := errors.Is(c.err, io.EOF) || errors.Is(c.err, net.ErrClosed)
		if c.err != nil && !closed && c.port.Refused != nil {
			c.port.Refused(c.Conn.RemoteAddr(), c.err)
		}
	})
	return c.err
}

func (c *Conn) Read(b []byte) (int, error) {
	if err := c.handshakeOnce(); err != nil {
		return 0, err
	}
	return c.stream.Read(b)
}

func (c *Conn) Write(b []byte) (int, error) {
	if err := c.handshakeOnce(); err != nil {
		return 0, err
	}
	return c.stream.Write(b)
}

// CloseWrite shuts down the writing side of the connection.
func (c *Conn) CloseWrite() error {
	if err := c.handshakeOnce(); err != nil {
		return err
	}
	var err error
	if t, ok := c.stream.(*tls.Conn); ok {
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

// State returns the TLS state, or nil for a plaintext or failed connection. It waits for the
// handshake.
func (c *Conn) State() *tls.ConnectionState {
	if c.handshakeOnce() != nil {
		return nil
	}
	t, ok := c.stream.(*tls.Conn)
	if !ok {
		return nil
	}
	s := t.ConnectionState()
	return &s
}

// Peer returns the identity in the client certificate. The result is false unless it names a node
// or user of this cluster.
func (c *Conn) Peer() (Name, bool) {
	s := c.State()
	if s == nil || len(s.PeerCertificates) == 0 {
		return Name{}, false
	}
	name, ok := NameOf(s.PeerCertificates[0])
	return name, ok && name.Cluster == c.port.Cluster && name.Kind != Server
}

// HandshakeError means that one side has rejected the TLS handshake, or that the client did not use
// TLS. A client that only connects and disconnects causes a different error.
type HandshakeError struct {
	Err       error
	Plaintext []byte // first bytes of a client that did not use TLS; otherwise nil
}

func (e *HandshakeError) Error() string { return e.Err.Error() }
func (e *HandshakeError) Unwrap() error { return e.Err }

// isDisconnect reports whether a connection has closed, failed or timed out.
func isDisconnect(err error) bool {
	if _, ok := errors.AsType[*os.SyscallError](err); ok {
		return true
	}
	return errors.Is(err, io.EOF) ||
		errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, net.ErrClosed) ||
		errors.Is(err, os.ErrDeadlineExceeded)
}

// handshake performs the TLS handshake if the client uses TLS. first is the byte that was already read from
// nc. If the port refuses plaintext, it sends the hint to a plaintext client and returns a HandshakeError.
func (p *Port) handshake(nc net.Conn, first []byte) (net.Conn, error) {
	peeked := &peekedConn{Conn: nc, first: bytes.NewReader(first)}
	if first[0] == FirstByte {
		return p.handshakeTLS(peeked)
	}
	if p.Plain {
		return peeked, nil
	}

	return nil, p.refusePlaintext(nc, peeked, first)
}

// refusePlaintext sends the hint to a plaintext client, and returns a HandshakeError with the start of
// the client's input. first is the byte that was already read from nc. peeked reads all of the input.
func (p *Port) refusePlaintext(nc net.Conn, peeked io.Reader, first []byte) error {
	const (
		keptBytes      = 4 << 10 // for HandshakeError.Plaintext
		discardedBytes = 60 << 10
	)
	nc.SetDeadline(time.Now().Add(hintTimeout))
	hint := p.Hint
	startsLikeGET := first[0] == 'G'
	if startsLikeGET && p.HTTPHint != nil {
		hint = p.HTTPHint
	}
	refusal := errors.New("the client did not use TLS, which this port requires")
	if _, err := nc.Write(hint); err != nil {
		return &HandshakeError{Err: refusal, Plaintext: first}
	}
	closeWrite(nc) // after an error, the deadline ends the reads

	// Drain the input. Closing with unread data would reset the connection before the client reads
	// the error message.
	input, _ := io.ReadAll(io.LimitReader(peeked, keptBytes))
	io.CopyN(io.Discard, nc, discardedBytes)
	return &HandshakeError{Err: refusal, Plaintext: input}
}

// handshakeTLS performs the server side of a TLS handshake. It acquires a handshake slot only after
// the ClientHello has arrived.
func (p *Port) handshakeTLS(conn *peekedConn) (net.Conn, error) {
	slot := &handshakeSlot{port: p}
	defer slot.release()
	conn.slot = slot
	cfg := p.TLS.Clone()
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		slot.acquire()
		return p.TLS.GetConfigForClient(hello)
	}

	tlsConn := tls.Server(conn, cfg)
	err := tlsConn.Handshake()
	conn.slot = nil
	if err == nil {
		return tlsConn, nil
	}
	err = fmt.Errorf("TLS: %w", explainRejection(err, conn.tail))
	if isDisconnect(err) {
		return nil, err
	}
	return nil, &HandshakeError{Err: err}
}

// peekedConn is a connection that replays the byte that was read for protocol detection.
type peekedConn struct {
	net.Conn
	first *bytes.Reader
	slot  *handshakeSlot // handshake slot to release on the first write; nil after the handshake
	tail  []byte         // last bytes that the handshake has read; at most alertRecordSize
}

// Write first releases the handshake slot, because the server's reply ends the CPU-intensive phase of
// the handshake.
func (c *peekedConn) Write(p []byte) (int, error) {
	if c.slot != nil {
		c.slot.release()
	}
	return c.Conn.Write(p)
}

func (c *peekedConn) Read(p []byte) (int, error) {
	if c.first.Len() > 0 {
		return c.first.Read(p)
	}
	n, err := c.Conn.Read(p)
	inHandshake := c.slot != nil
	if inHandshake { // keep the last bytes for explainRejection
		c.tail = append(c.tail, lastBytes(p[:n], alertRecordSize)...)
		c.tail = lastBytes(c.tail, alertRecordSize)
	}
	return n, err
}

// lastBytes returns the last n bytes of b, or all of b if it is shorter.
func lastBytes(b []byte, n int) []byte {
	return b[max(len(b)-n, 0):]
}
