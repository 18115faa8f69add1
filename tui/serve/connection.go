package serve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"baton/node/pkg/sleep"
	"baton/repl/connlimit"
)

// Limits of the connections.
const (
	connectionsMax    = 256
	turnover          = time.Second // see connlimit.Config.Turnover
	connectionsPerKey = 4           // a further connection closes the key's oldest one
	sessionsMax       = 2           // open sessions of one connection, such as a console and a handout
	loginBytesMax     = 64 << 10    // bytes that a client may send before it has logged in
	readRate          = 256 << 10   // bytes per second that the server reads from one connection
)

// Ranks of the connections above [connlimit.Stranger]. A flood evicts the lowest rank first, and a person needs
// several seconds to type the join code.
const (
	rankTyping   = connlimit.User
	rankLoggedIn = connlimit.Operator
)

// acceptRetryInterval is the pause after a failed accept, for example when no file descriptor is free.
const acceptRetryInterval = 100 * time.Millisecond

// runAccept accepts connections until the listener is closed.
func (s *Server) runAccept() {
	table := connlimit.New(connlimit.Config{Conns: connectionsMax, Turnover: turnover})
	for {
		nc, err := s.ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			sleep.For(s.ctx, acceptRetryInterval)
			continue
		}
		entry, err := table.Admit(s.connsCtx, nc)
		if err != nil { // Admit fails only when the server closes
			nc.Close()
			return
		}
		s.wg.Go(func() {
			defer entry.Remove()
			s.serveConn(nc, entry)
		})
	}
}

// serveConn serves a connection until it is closed and its sessions have ended.
func (s *Server) serveConn(nc net.Conn, entry *connlimit.Entry) {
	defer nc.Close()
	context.AfterFunc(entry.Context(), func() { nc.Close() })
	conn, channels, requests, err := s.logIn(nc, entry)
	if err != nil {
		return
	}
	user := userOf(conn)
	owner := user.ID()
	if s.enrolment != nil { // one person can enrol any number of keys
		owner = entry.Host
	}
	entry.SetOwner(rankLoggedIn, owner)
	if user.Key != "" {
		s.addKeyConn(user.Key, conn)
		defer s.removeKeyConn(user.Key, conn)
	}

	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(entry.Context())
	defer cancel()
	wg.Go(func() { ssh.DiscardRequests(requests) })
	wg.Go(func() { runKeepAlive(ctx, conn, s.cfg.KeepAlive) })
	s.acceptSessions(conn, channels, &wg)
}

// acceptSessions serves each session channel in a goroutine of wg, until the connection is closed. It rejects
// other channel types, and sessions beyond sessionsMax.
func (s *Server) acceptSessions(conn *ssh.ServerConn, channels <-chan ssh.NewChannel, wg *sync.WaitGroup) {
	var openSessions atomic.Int64
	for offer := range channels {
		switch {
		case offer.ChannelType() != "session":
			_ = offer.Reject(ssh.Prohibited, "this server only shows the Baton console")
		case openSessions.Load() >= sessionsMax:
			_ = offer.Reject(ssh.ResourceShortage, fmt.Sprintf("a connection can have at most %d sessions", sessionsMax))
		default:
			channel, channelRequests, err := offer.Accept()
			if err != nil { // the connection is closed
				continue
			}
			openSessions.Add(1)
			wg.Go(func() {
				defer openSessions.Add(-1)
				newSession(conn, channel).serve(s.ctx, channelRequests, s.handleSession)
			})
		}
	}
}

// logIn runs the key exchange and the authentication, within Config.LoginTimeout and loginBytesMax.
func (s *Server) logIn(
	nc net.Conn, entry *connlimit.Entry,
) (*ssh.ServerConn, <-chan ssh.NewChannel, <-chan *ssh.Request, error) {
	cfg := &ssh.ServerConfig{
		// A connection has another owner after the key exchange, so that a flood of silent connections
		// from the same address does not evict it.
		AuthLogCallback: func(ssh.ConnMetadata, string, error) {
			entry.SetOwner(connlimit.Stranger, "login from "+entry.Host)
		},
	}
	switch {
	case s.cfg.AuthorizedKeys != "":
		cfg.BannerCallback = func(ssh.ConnMetadata) string {
			return "If the login fails, send your public SSH key to the trainer or operator.\n"
		}
		cfg.PublicKeyCallback = s.authorizeKey
	case s.enrolment != nil:
		login := &codeLogin{enrolment: s.enrolment, entry: entry}
		login.configure(cfg)
	default:
		cfg.NoClientAuth = isLoopback(s.Addr())
	}
	cfg.AddHostKey(s.hostKey)
	deadline := time.AfterFunc(s.cfg.LoginTimeout, func() { nc.Close() })
	defer deadline.Stop()
	limited := &limitedConn{Conn: nc}
	defer limited.loginEnded.Store(true)
	return ssh.NewServerConn(limited, cfg)
}

// addKeyConn records a connection of a key. If the key has too many, it closes the oldest one. Dead
// connections therefore cannot lock out the owner of the key.
func (s *Server) addKeyConn(key string, conn ssh.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	conns := append(s.keyConns[key], conn)
	if len(conns) > connectionsPerKey {
		conns[0].Close()
		conns = slices.Delete(conns, 0, 1)
	}
	s.keyConns[key] = conns
}

func (s *Server) removeKeyConn(key string, conn ssh.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keyConns[key] = slices.DeleteFunc(s.keyConns[key], func(c ssh.Conn) bool { return c == conn })
	if len(s.keyConns[key]) == 0 {
		delete(s.keyConns, key)
	}
}

var errLoginTooLarge = errors.New("the client sent too much data before the login")

// limitedConn applies loginBytesMax and readRate to a connection. The rate bounds the CPU time of every
// kind of request. It also bounds the packets that arrive until runKeepAlive closes a blocked connection.
type limitedConn struct {
	net.Conn
	loginEnded atomic.Bool
	received   int64 // bytes
}

// Read implements [io.Reader]. It sleeps after each read to enforce readRate. Before the login has ended, it
// returns errLoginTooLarge once the client has sent more than loginBytesMax.
func (c *limitedConn) Read(b []byte) (int, error) {
	if c.received > loginBytesMax && !c.loginEnded.Load() {
		return 0, errLoginTooLarge
	}
	n, err := c.Conn.Read(b)
	c.received += int64(n)
	time.Sleep(time.Duration(n) * time.Second / readRate)
	return n, err
}

// keepAliveMisses is the number of keep-alive intervals that a client may take to respond.
const keepAliveMisses = 3

// runKeepAlive sends keep-alive requests until ctx is done. It closes the connection if the client
// does not read or respond, for example because a laptop is suspended.
func runKeepAlive(ctx context.Context, conn ssh.Conn, interval time.Duration) {
	for sleep.For(ctx, interval) {
		timeout := time.AfterFunc(keepAliveMisses*interval, func() { conn.Close() })
		_, _, _ = conn.SendRequest("keepalive@openssh.com", true, nil) // waits for a reply, which may be a refusal
		timeout.Stop()
	}
}
