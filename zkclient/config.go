package zkclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"
)

const (
	// DataMax is the largest znode payload that this client writes, in bytes. A server closes the
	// connection if a request, including path and ACL, exceeds 1 MiB.
	DataMax = 512 << 10

	sessionTimeoutDefault = 4 * time.Second
	sessionTimeoutMin     = 100 * time.Millisecond
	sessionTimeoutMax     = 10 * time.Minute
)

// Config configures a [Client]. Only Servers is required.
type Config struct {
	// Servers lists the server addresses as host:port. The default port is 2181. Host names
	// are resolved through the cache of package resolver.
	Servers []string
	// First is the server to try first. If it is empty, the client picks one at random.
	First string
	// SessionTimeout is the requested session timeout. The server may grant a different one. The
	// default is 4 s. Below 2 s, CPU load alone can expire sessions.
	SessionTimeout time.Duration
	// Password enables digest authentication and restricts new znodes to its users. [ParsePasswords]
	// defines the format. Passwords are sent in plaintext unless Dial uses TLS.
	Password string
	// RefusedLimit is how long the client retries a session that the servers refuse, before it
	// opens a new one. The default is max(2*SessionTimeout, 5 s).
	RefusedLimit time.Duration
	// Dial connects to one resolved address. The default is net.Dialer. Set it to add TLS or to
	// inject faults.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Logger receives state changes, and go-zookeeper's output at debug level. The default discards
	// them.
	Logger *slog.Logger
}

// withDefaults fills in the unset fields and adds the default port to the addresses. It leaves an invalid
// address unchanged.
func (c Config) withDefaults() Config {
	c.Servers = slices.Clone(c.Servers)
	for i, s := range c.Servers {
		if full, err := FullAddress(s); err == nil {
			c.Servers[i] = full
		}
	}
	if full, err := FullAddress(c.First); err == nil {
		c.First = full
	}
	c.SessionTimeout = cmp.Or(c.SessionTimeout, sessionTimeoutDefault)
	c.RefusedLimit = cmp.Or(c.RefusedLimit, max(2*c.SessionTimeout, 5*time.Second))
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate returns an error if the configuration is invalid after defaults are applied.
func (c Config) Validate() error {
	c = c.withDefaults()
	if len(c.Servers) == 0 {
		return errors.New("at least one ZooKeeper server is required")
	}
	for _, s := range c.Servers {
		if _, err := FullAddress(s); err != nil {
			return fmt.Errorf("ZooKeeper address %w", err)
		}
	}
	if c.SessionTimeout < sessionTimeoutMin || c.SessionTimeout > sessionTimeoutMax {
		return fmt.Errorf("ZooKeeper session timeout %v is out of range: it must be between %v and %v",
			c.SessionTimeout, sessionTimeoutMin, sessionTimeoutMax)
	}
	if _, err := ParsePasswords(c.Password); err != nil {
		return err
	}
	if c.RefusedLimit < 0 {
		return fmt.Errorf("the time limit for refused ZooKeeper sessions (%v) must not be negative", c.RefusedLimit)
	}
	return nil
}

// serverList formats the server addresses for error messages.
func (c Config) serverList() string { return strings.Join(c.Servers, ",") }
