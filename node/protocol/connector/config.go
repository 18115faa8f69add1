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
	"baton/node/listener"
	"baton/node/protocol/stompws"
)

// Limits are the resource limits for clients that an operator can configure. Sizes are in bytes.
type Limits struct {
	MaxConnections           int           // open connections per node; default 10000
	MaxConnectionsPerAddress int           // open connections per IP address; 0 means no limit
	MaxSubscriptions         int           // subscriptions per connection; default 1000
	MaxProperties            int           // properties of a JMS message, up to PropertiesMax; default 1000
	MaxPropertiesSize        int64         // encoded size of a JMS message's properties, up to PropertiesSizeMax; default 1 MiB
	ConnectTimeout           time.Duration // time allowed from accept to login; default 30 s
	WriteTimeout             time.Duration // time after which a client that does not read is disconnected; 0 means no limit
	BodyMemory               int64         // memory for receiving bodies above 64 KiB, which count at twice their size; default 256 MiB
	OutputMemory             int64         // total output buffer size, excluding the first 16 KiB of each connection; default 256 MiB
}

// Upper bounds of the limits for JMS properties. A body of the maximum size must fit into one log
// batch together with its properties.
const (
	PropertiesMax     = 10000
	PropertiesSizeMax = 8 << 20
)

// Protocol creates the connection handlers for one wire protocol.
type Protocol interface {
	// ID returns the protocol's row in the table of listeners.
	ID() listener.ID
	// NewHandler returns the handler for a new connection, from which nothing has been read yet.
	NewHandler(*Conn) Handler
	// RejectionFrame returns the bytes to send to a client whose connection is rejected. The result
	// may be empty.
	RejectionFrame(reason string) []byte
}

// Listener accepts the clients of one protocol. The server closes it.
type Listener struct {
	net.Listener
	Protocol
	Port *certs.Port // TLS settings; nil disables TLS and rejects TLS clients
	// WebSocket, if not nil, makes a STOMP listener also accept WebSocket clients with these origins.
	WebSocket *stompws.Origins
}

// Config configures a [Server]. Broker is required. The zero value of any other field selects its
// default.
type Config struct {
	Broker *broker.Broker
	Users  *auth.Authenticator // nil disables authentication and authorization
	Limits
	BodyMax int64 // maximum body size in bytes; default 16 MiB

	HolderTimeout time.Duration // liveness timeout for the old connection when two use one client ID; default 2 s
	MaxOutput     int           // buffered bytes per connection at which deliveries pause; default 1 MiB
	ServerName    string        // unique name that is reported to clients and used in session IDs; default "baton"

	// Admit, if not nil, is called on the accepting goroutine for each new connection. An error
	// rejects the connection, and its text is sent to the client.
	Admit func(net.Conn) error
	// TCPState returns the state of a connection's TCP socket, and whether it is known. The default
	// queries the operating system.
	TCPState func(net.Conn) (p TCPState, known bool)
	// OnFirstReceipt is called once, when the first receipt for a committed message is queued. It
	// runs on the proposer's goroutine and must not block.
	OnFirstReceipt func()
	Logger         *slog.Logger // nil disables logging
}

// WithDefaults returns a copy of c in which unset fields have their defaults.
func (c Config) WithDefaults() Config {
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, 30*time.Second)
	c.HolderTimeout = cmp.Or(c.HolderTimeout, 2*time.Second)
	c.MaxConnections = cmp.Or(c.MaxConnections, 10000)
	c.MaxSubscriptions = cmp.Or(c.MaxSubscriptions, 1000)
	c.MaxProperties = cmp.Or(c.MaxProperties, 1000)
	c.MaxPropertiesSize = cmp.Or(c.MaxPropertiesSize, 1<<20)
	c.MaxOutput = cmp.Or(c.MaxOutput, 1<<20)
	c.BodyMax = cmp.Or(c.BodyMax, 16<<20)
	c.BodyMemory = cmp.Or(c.BodyMemory, 256<<20)
	c.OutputMemory = cmp.Or(c.OutputMemory, 256<<20)
	c.ServerName = cmp.Or(c.ServerName, "baton")
	if c.TCPState == nil {
		c.TCPState = readTCPState
	}
	if c.OnFirstReceipt == nil {
		c.OnFirstReceipt = func() {}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate returns an error for the first invalid setting.
func (c Config) Validate() error {
	if c.Broker == nil {
		return errors.New("invalid connector configuration: Broker is required")
	}
	if c.BodyMax > broker.BodyMax {
		return fmt.Errorf("the maximum body size is %d bytes, but must not exceed %d", c.BodyMax, broker.BodyMax)
	}
	effective := c.WithDefaults()
	if effective.BodyMemory < BodyCopies*effective.BodyMax {
		return fmt.Errorf("the body memory is %d bytes, but must be at least %d (%d times the maximum body size)",
			effective.BodyMemory, BodyCopies*effective.BodyMax, BodyCopies)
	}
	if effective.OutputMemory < OutputBodies*effective.BodyMax {
		return fmt.Errorf("the output memory is %d bytes, but must be at least %d (%d times the maximum body size)",
			effective.OutputMemory, OutputBodies*effective.BodyMax, OutputBodies)
	}
	// No integer setting may be negative.
	for _, group := range []any{c, c.Limits} {
		for field, value := range reflect.ValueOf(group).Fields() {
			if value.CanInt() && value.Int() < 0 {
				return fmt.Errorf("the client limit %s is %d, but must not be negative", field.Name, value.Int())
			}
		}
	}
	return nil
}
