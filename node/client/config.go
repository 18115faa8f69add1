package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"baton/node/internal/host"
	"baton/zkclient/resolver"
)

var (
	// ErrInDoubt means that a frame was sent, but the connection failed or the wait timed out
	// before the receipt arrived. The operation may or may not have been committed.
	ErrInDoubt = errors.New("outcome in doubt: the broker sent no receipt")
	// ErrNoServer means that no address accepted a connection in time.
	ErrNoServer = errors.New("no broker is reachable")
	// ErrClosed means that the client or subscription was closed.
	ErrClosed = errors.New("the client is closed")
	// ErrRefused means that the server responded with an ERROR frame.
	ErrRefused = errors.New("rejected by the broker")
	// ErrUntrusted means that the TLS handshake failed, typically because one side rejected the
	// other's certificate.
	ErrUntrusted = errors.New("TLS handshake failed")
	// ErrStale means that a frame was not sent because its connection has ended. A message from
	// that connection can no longer be acknowledged and will be redelivered.
	ErrStale = errors.New("the connection that delivered the message was lost")
	// ErrURI means that a broker URI or address is invalid.
	ErrURI = errors.New("invalid broker address")
)

// Config configures a client. Only Addresses is required.
type Config struct {
	Addresses []string // host:port of every node, in any order
	// Discover, if not nil, returns additional addresses, such as those of new cluster members. It
	// is called repeatedly while the client tries to reconnect, and must return when ctx ends.
	Discover func(ctx context.Context) []string

	Login    string
	Passcode string
	// LoginHint tells the user how to set Login. It is appended to the error if a broker refuses a
	// connection without a login.
	LoginHint string
	ClientID  string // client ID, which only durable subscriptions require
	Name      string // display name in the list of clients; need not be unique

	// Shovel requests Baton's shovel extension. See package shovel.
	Shovel bool
	// CheckQueue, such as /queue/orders, is the subject of Peer.SendDenial and Peer.RestoreDenial. It requires Shovel.
	CheckQueue string

	Secure bool        // enables TLS; the scheme stomp+ssl:// sets it
	TLS    *tls.Config // TLS settings if Secure is true; nil trusts the system's root CAs

	InitialReconnectDelay time.Duration // minimum delay between connection attempts; default 10 ms
	MaxReconnectDelay     time.Duration // maximum delay between connection attempts; default 1 s
	MaxReconnectAttempts  int           // maximum attempts per address during one outage; 0 means no limit
	Timeout               time.Duration // maximum wait for a connection in Send and Subscribe; 0 means no limit

	ConnectTimeout time.Duration // limit for TCP connect and, without TLS, again for the STOMP handshake; default 1 s
	ReceiptTimeout time.Duration // maximum wait for a receipt before a send is in doubt, without the upload; default 30 s
	ProbeAfter     time.Duration // receipt delay after which the client looks for a new leader; default 300 ms
	IdleProbe      time.Duration // idle time after which the client looks for a new leader; 0 disables the check
	HeartBeat      time.Duration // requested heartbeat interval in both directions; default 1 s, negative disables heartbeats
	Resend         bool          // if true, Send retries in-doubt messages with a deduplication ID until its context ends
	// OnRetry, if not nil, receives the error of an in-doubt send before the message is sent again.
	// It runs on the sender's goroutine.
	OnRetry func(error)

	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	Logger *slog.Logger
}

func (c Config) withDefaults() Config {
	c.InitialReconnectDelay = cmp.Or(c.InitialReconnectDelay, 10*time.Millisecond)
	c.MaxReconnectDelay = max(cmp.Or(c.MaxReconnectDelay, time.Second), c.InitialReconnectDelay)
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, time.Second)
	c.ReceiptTimeout = cmp.Or(c.ReceiptTimeout, 30*time.Second)
	c.ProbeAfter = cmp.Or(c.ProbeAfter, 300*time.Millisecond)
	c.HeartBeat = cmp.Or(c.HeartBeat, time.Second)
	if c.Dial == nil {
		c.Dial = resolver.Dial
	}
	if !c.Secure && c.Passcode != "" {
		c.Dial = host.PinLocalhost(c.Dial)
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Exposes reports whether connecting to address would send the password in plaintext to another
// host. Check it before using an address from an untrusted source, such as ZooKeeper or a node.
func (c Config) Exposes(address string) bool {
	return !c.Secure && c.Passcode != "" && !host.IsLocal(address)
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	if len(c.Addresses) == 0 {
		return fmt.Errorf("%w: the address list is empty", ErrURI)
	}
	for _, a := range c.Addresses {
		if err := checkAddress(a); err != nil {
			return err
		}
	}
	for _, s := range []string{c.Login, c.Passcode, c.ClientID} {
		if strings.ContainsAny(s, "\r\n\x00") {
			return errors.New("the user name, password and client ID must not contain a line break or a NUL byte")
		}
	}
	if c.InitialReconnectDelay < 0 || c.MaxReconnectDelay < 0 || c.MaxReconnectAttempts < 0 || c.ProbeAfter < 0 {
		return errors.New("reconnect delays and attempts must not be negative")
	}
	return nil
}
