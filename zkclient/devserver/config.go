package devserver

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"baton/zkclient/resolver"
)

// Config configures a [Server]. The zero value runs an in-memory server on 127.0.0.1:2181.
type Config struct {
	// Listen is the TCP address. Port 0 selects a free port. The default is "127.0.0.1:2181".
	Listen string
	// Network opens the listener. Nil means the operating system's.
	Network resolver.Network
	// DataDir is the directory that stores the tree and the sessions across restarts. It is created
	// if needed, and only one server can use it at a time. If it is empty, the server keeps its
	// state in memory.
	DataDir string
	// NoSync disables the syncs of changes. They then survive a process crash, but not a power loss.
	NoSync bool
	// TickTime is ZooKeeper's basic time unit. The default is 2 s.
	TickTime time.Duration
	// MinSessionTimeout and MaxSessionTimeout limit the session timeouts that clients request. The
	// defaults are 2 and 20 ticks, as in ZooKeeper.
	MinSessionTimeout time.Duration
	MaxSessionTimeout time.Duration
	// MaxConnections limits concurrent connections. The server closes additional connections
	// immediately. The default is 1000.
	MaxConnections int
	// MaxQueuedBytes limits the watch events queued for one client, in bytes. The server
	// disconnects a client that exceeds it. The default is 16 MiB and the minimum is 2 MiB.
	MaxQueuedBytes int
	// HandshakeTimeout limits the wait for a connection's first packet. WriteTimeout limits the
	// time that a client may take to read 64 KiB. Both default to 10 s.
	HandshakeTimeout time.Duration
	WriteTimeout     time.Duration
	// Logger receives state changes. If it is nil, they are discarded.
	Logger *slog.Logger
}

// ErrConfig is wrapped by the errors for an invalid Config. The error text names the field.
var ErrConfig = errors.New("invalid ZooKeeper server configuration")

func (c Config) withDefaults() Config {
	c.Listen = cmp.Or(c.Listen, "127.0.0.1:2181")
	c.TickTime = cmp.Or(c.TickTime, 2*time.Second)
	c.MinSessionTimeout = cmp.Or(c.MinSessionTimeout, 2*c.TickTime)
	c.MaxSessionTimeout = cmp.Or(c.MaxSessionTimeout, 20*c.TickTime)
	c.MaxConnections = cmp.Or(c.MaxConnections, 1000)
	c.MaxQueuedBytes = cmp.Or(c.MaxQueuedBytes, 16<<20)
	c.HandshakeTimeout = cmp.Or(c.HandshakeTimeout, 10*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 10*time.Second)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate applies the defaults and returns an error for the first invalid field.
func (c Config) Validate() error {
	c = c.withDefaults()
	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		return fmt.Errorf("%w: listen address %q must have the form host:port: %w", ErrConfig, c.Listen, err)
	}
	switch {
	case c.TickTime < time.Millisecond:
		return fmt.Errorf("%w: tick time %v must be at least 1ms", ErrConfig, c.TickTime)
	case c.MinSessionTimeout < 10*time.Millisecond || c.MinSessionTimeout > c.MaxSessionTimeout:
		return fmt.Errorf("%w: minimum session timeout %v must be between 10ms and the maximum (%v)",
			ErrConfig, c.MinSessionTimeout, c.MaxSessionTimeout)
	case c.MaxSessionTimeout > 24*time.Hour:
		return fmt.Errorf("%w: maximum session timeout %v must be at most 24h", ErrConfig, c.MaxSessionTimeout)
	case c.MaxConnections < 1:
		return fmt.Errorf("%w: connection limit %d must be at least 1", ErrConfig, c.MaxConnections)
	case c.MaxQueuedBytes < 2<<20:
		return fmt.Errorf("%w: send queue limit %d must be at least 2 MiB", ErrConfig, c.MaxQueuedBytes)
	case c.HandshakeTimeout < 0 || c.WriteTimeout < 0:
		return fmt.Errorf("%w: handshake timeout %v and write timeout %v must be positive", ErrConfig, c.HandshakeTimeout, c.WriteTimeout)
	}
	return nil
}
