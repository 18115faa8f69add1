package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/protocol/stomp"
)

// closeWait bounds the wait for a graceful DISCONNECT or UNSUBSCRIBE.
const closeWait = 500 * time.Millisecond

// Client maintains a connection to the current leader and reconnects after a failover. Its methods
// are safe for concurrent use.
type Client struct {
	cfg    Config
	name   string          // random prefix for deduplication IDs
	ctx    context.Context // Close cancels this context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	ids    atomic.Uint64
	epoch  atomic.Uint64 // epoch of the latest session

	uploadTime atomic.Int64 // total duration of the completed socket writes, in nanoseconds

	mu          sync.Mutex // guards the fields below
	current     *session   // current connection; nil while the client is disconnected
	changed     chan struct{}
	subs        map[string]*Subscription
	stopErr     error    // error that ended runSessions; nil while it runs
	lastDialErr error    // error of the latest failed connection attempt
	connections int      // number of connections established so far
	discovered  []string // addresses returned by Config.Discover
}

// New returns a client that connects in the background. The caller must close it.
func New(cfg Config) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Client{
		cfg:     cfg.withDefaults(),
		name:    rand.Text(),
		changed: make(chan struct{}),
		subs:    map[string]*Subscription{},
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.wg.Go(c.runSessions)
	return c, nil
}

// Dial is like [New], but waits for the first connection.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	c, err := New(cfg)
	if err != nil {
		return nil, err
	}
	if err := c.Wait(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Wait blocks until the client is connected, ctx ends or [Config.Timeout] expires.
func (c *Client) Wait(ctx context.Context) error {
	_, err := c.awaitSession(ctx)
	return err
}

// Peer describes the server at the other end of a connection.
type Peer struct {
	Address    string
	Remote     string // resolved IP address and port; "" with TLS, because a proxy may route to several servers
	BrokerID   string // ID of the server's cluster; "" if it is unknown or Shovel is false
	Software   string // value of the "server" header in the CONNECTED frame
	Shovel     bool   // the server has enabled the shovel extension
	Connection int    // sequence number of the connection, starting at 1

	Restores bool // the server supports [stomp.HeaderRestore]
	// SendDenial and RestoreDenial say why the server would refuse a send or a restore to Config.CheckQueue. Both are ""
	// if it would accept them, or if Restores is false.
	SendDenial, RestoreDenial string
}

// IsActiveMQ reports whether the server is ActiveMQ Classic.
func (p Peer) IsActiveMQ() bool { return strings.HasPrefix(strings.ToLower(p.Software), "activemq/") }

// Peer waits for a connection, like [Client.Wait], and returns information about the server.
func (c *Client) Peer(ctx context.Context) (Peer, error) {
	s, err := c.awaitSession(ctx)
	if err != nil {
		return Peer{}, err
	}
	return s.describePeer(), nil
}

func (s *session) describePeer() Peer {
	return Peer{
		Address:    s.address,
		Remote:     s.remote,
		BrokerID:   s.brokerID,
		Software:   s.software,
		Shovel:     s.shovel,
		Connection: s.num,

		Restores:      s.restores,
		SendDenial:    s.sendDenial,
		RestoreDenial: s.restoreDenial,
	}
}

// Server returns the address of the current connection, or "" while the client is disconnected.
func (c *Client) Server() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		return ""
	}
	return c.current.address
}

// Connections returns the number of connections established so far.
func (c *Client) Connections() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.connections
}

// runSessions connects, and reconnects after each failure, until the client is closed or runs out
// of attempts.
func (c *Client) runSessions() {
	var s *session // a connection that is established but not started
	for {
		if s == nil {
			var err error
			s, err = c.findLeader()
			if err != nil {
				c.markStopped(err)
				return
			}
		}
		successor := c.runSession(s) // nil unless a probe has already connected to another node
		if c.ctx.Err() != nil {
			if successor != nil {
				successor.discardUnstarted()
			}
			c.markStopped(ErrClosed)
			return
		}
		s = successor
	}
}

// runSession uses s as the current connection until it ends or the client is closed. It returns the
// unstarted connection that replaces s, or nil.
func (c *Client) runSession(s *session) (successor *session) {
	c.activateSession(s)
	select {
	case <-s.done:
	case <-c.ctx.Done():
		c.disconnectGracefully(s)
	}
	s.wg.Wait()

	c.mu.Lock()
	c.current = nil
	for _, sub := range c.subs {
		sub.dropQueued()
	}
	c.mu.Unlock()

	s.mu.Lock()
	err := s.err
	successor = s.successor
	s.mu.Unlock()
	c.cfg.Logger.Info("disconnected", "server", s.address, "error", err)
	return successor
}

// activateSession makes s the current connection and resubscribes on it.
func (c *Client) activateSession(s *session) {
	c.epoch.Store(s.epoch)
	c.mu.Lock()
	c.connections++
	s.num = c.connections
	c.mu.Unlock()
	s.start(func(f *stomp.Frame) { c.deliverMessage(s, f) })
	s.wg.Go(s.runMonitor)
	c.mu.Lock()
	c.current = s
	subs := slices.Collect(maps.Values(c.subs))
	close(c.changed)
	c.changed = make(chan struct{})
	c.mu.Unlock()
	c.cfg.Logger.Info("connected", "server", s.address)
	for _, sub := range subs {
		sub.subscribeOn(s)
	}
}

// markStopped records why the client no longer connects, and wakes the callers of awaitSession. After
// Close, the reason is always ErrClosed.
func (c *Client) markStopped(err error) {
	if c.ctx.Err() != nil {
		err = ErrClosed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopErr = err
	close(c.changed)
	c.changed = make(chan struct{})
}

// recordDialError stores the error of a connection attempt for awaitSession. It ignores a cancelled
// attempt.
func (c *Client) recordDialError(err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastDialErr = err
}

// awaitSession returns the current connection. It waits for one until ctx ends or Config.Timeout
// expires.
func (c *Client) awaitSession(ctx context.Context) (*session, error) {
	if c.cfg.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.cfg.Timeout)
		defer cancel()
	}
	for {
		c.mu.Lock()
		s := c.current
		stopErr := c.stopErr
		changed := c.changed
		c.mu.Unlock()
		switch {
		case errors.Is(stopErr, ErrClosed) || isPermanent(stopErr):
			return nil, stopErr
		case stopErr != nil:
			return nil, fmt.Errorf("%w: %w", ErrNoServer, stopErr)
		case s != nil && s.isAlive():
			return s, nil
		}
		select {
		case <-changed: // a connection was established or the client has stopped
		case <-ctx.Done():
			return nil, c.noServerError(ctx.Err())
		}
	}
}

// noServerError returns an error that wraps ErrNoServer and cause, and mentions the last failed dial.
// It returns a cancellation unchanged, because that shows nothing about the servers.
func (c *Client) noServerError(cause error) error {
	if errors.Is(cause, context.Canceled) {
		return cause
	}
	c.mu.Lock()
	dialErr := c.lastDialErr
	c.mu.Unlock()
	if dialErr != nil {
		return fmt.Errorf("%w: %w (last attempt: %v)", ErrNoServer, cause, dialErr)
	}
	return fmt.Errorf("%w: %w", ErrNoServer, cause)
}

// disconnectGracefully sends DISCONNECT, waits up to closeWait for the receipt and closes s.
func (c *Client) disconnectGracefully(s *session) {
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	receipt := make(chan struct{}, 1)
	_, err := s.sendWithReceipt(ctx, &stomp.Frame{Command: stomp.CmdDisconnect}, func(error) { receipt <- struct{}{} })
	if err == nil {
		select {
		case <-receipt:
		case <-ctx.Done():
		}
	}
	s.closeWithError(ErrClosed)
}

// Close closes the connection and all subscriptions. Unconfirmed sends fail with [ErrInDoubt].
// Close waits for running message handlers, so a handler must not call it.
func (c *Client) Close() error {
	c.cancel()
	c.mu.Lock()
	subs := slices.Collect(maps.Values(c.subs))
	c.mu.Unlock()
	for _, sub := range subs {
		sub.closeLocally(ErrClosed)
	}
	c.wg.Wait()
	return nil
}

func (c *Client) nextID() string { return strconv.FormatUint(c.ids.Add(1), 10) }
