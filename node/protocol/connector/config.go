package connector

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"time"

	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/broker"
)

// Limits are what clients may cost a server, as operators set it. Sizes are in bytes.
type Limits struct {
	MaxConnections           int           // 10000
	MaxConnectionsPerAddress int           // 0: no limit of its own
	MaxSubscriptions         int           // of one connection; 1000
	ConnectTimeout           time.Duration // from accept to Conn.Enter; 30 s
	WriteTimeout             time.Duration // for a client that does not read; 30 s
	BodyMemory               int64         // bodies above 64 KiB that are being received, each counted twice; 256 MiB
	OutputMemory             int64         // what waits to be written, of all connections, but for 16 KiB of each; 256 MiB
}

// Protocol makes the handlers of connections.
type Protocol interface {
	// Attach begins to serve a client, of which nothing was read yet.
	Attach(*Conn) Handler
	// Refusal is what a client is told that cannot be served; it may be nothing.
	Refusal(why string) []byte
}

// Listener is where clients of a protocol come in. The server closes it.
type Listener struct {
	net.Listener
	Protocol
	Port *certs.Port // TLS; nil: none, and who speaks it is let go
}

// Config of a server. Broker must be set; the zero value of any other field means its
// default.
type Config struct {
	Broker *broker.Broker
	Users  *auth.Gate // nil accepts any login, which then may do everything
	Limits
	BodyMax int64 // bytes of the largest body; 16 MiB

	LingerTimeout time.Duration // for the client to read our last frame; 1 s
	HolderTimeout time.Duration // for the connection of a client id to show that its client is there when another one wants the id; 2 s
	MaxOutput     int           // bytes waiting to be written, per connection; 1 MiB and one message
	ServerName    string        // tells clients who serves them, and begins their sessions, which nobody else should have; "baton"

	// Admit says why a new connection is turned away, in one sentence for the
	// client, or nil. It runs on the goroutine that accepts. May be nil.
	Admit func(net.Conn) error
	// Peer says what is known of the other end of a connection, or that nothing
	// is. Default: it asks the operating system.
	Peer func(net.Conn) (p Peer, known bool)
	// OnFirstReceipt is called once, when the first receipt for a committed message
	// is on its way. It runs on the proposer's goroutine: it must not block.
	OnFirstReceipt func()
	Logger         *slog.Logger // nil discards
}

// WithDefaults fills in what is not set.
func (c Config) WithDefaults() Config {
	c.ConnectTimeout, c.WriteTimeout = cmp.Or(c.ConnectTimeout, 30*time.Second), cmp.Or(c.WriteTimeout, 30*time.Second)
	c.LingerTimeout, c.HolderTimeout = cmp.Or(c.LingerTimeout, time.Second), cmp.Or(c.HolderTimeout, 2*time.Second)
	c.MaxConnections, c.MaxSubscriptions = cmp.Or(c.MaxConnections, 10000), cmp.Or(c.MaxSubscriptions, 1000)
	c.MaxOutput, c.BodyMax = cmp.Or(c.MaxOutput, 1<<20), cmp.Or(c.BodyMax, 16<<20)
	c.BodyMemory, c.OutputMemory = cmp.Or(c.BodyMemory, 256<<20), cmp.Or(c.OutputMemory, 256<<20)
	c.ServerName = cmp.Or(c.ServerName, "baton")
	if c.Peer == nil {
		c.Peer = peerOf
	}
	if c.OnFirstReceipt == nil {
		c.OnFirstReceipt = func() {}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate reports the first value that cannot work.
func (c Config) Validate() error {
	if c.Broker == nil {
		return errors.New("connector: config lacks Broker")
	}
	if c.BodyMax > broker.BodyMax {
		return fmt.Errorf("connector: config: BodyMax is %d bytes, at most %d", c.BodyMax, broker.BodyMax)
	}
	if d := c.WithDefaults(); d.BodyMemory < BodyCopies*d.BodyMax {
		return fmt.Errorf("connector: config: BodyMemory is %d, must be at least %d: %d for each byte of the largest body", d.BodyMemory, BodyCopies*d.BodyMax, BodyCopies)
	}
	if d := c.WithDefaults(); d.OutputMemory < OutputBodies*d.BodyMax {
		return fmt.Errorf("connector: config: OutputMemory is %d, must be at least %d: %d of the largest bodies", d.OutputMemory, OutputBodies*d.BodyMax, OutputBodies)
	}
	for _, group := range []any{c, c.Limits} {
		for f, v := range reflect.ValueOf(group).Fields() {
			if v.CanInt() && v.Int() < 0 {
				return fmt.Errorf("connector: config: %s is %d, must not be negative", f.Name, v.Int())
			}
		}
	}
	return nil
}
