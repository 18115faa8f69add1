// Package openwireclient is a client of OpenWire for programs of our own: a connection that
// sends commands and hears answers and deliveries. It does not reconnect, and knows nothing
// of sessions, acknowledge modes or transactions beyond the commands that there are for them.
package openwireclient

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
	"baton/node/sleep"
)

const (
	frameMax     = 256 << 20        // bytes that a broker may send at once
	leaveTimeout = 10 * time.Second // for a broker that does not let its client go
	dialTimeout  = 5 * time.Second  // for one of several addresses, so that a frozen node does not hide the others
	dialPause    = time.Second      // when no address has taken a connection
)

// ErrRefused means that the broker answered with an exception. Any other error ends the
// connection.
var ErrRefused = errors.New("refused by the broker")

// Config says where to and as whom. Address must be set.
type Config struct {
	Address         string
	TLS             *tls.Config // nil: none
	Login, Passcode string
	// Shovel requests Baton's shovel extension. See package shovel.
	Shovel bool
	// Deliver gets what consumers of the client are sent, one after the other; its blocks of
	// bytes are valid until it returns. Until then no answers are heard either.
	Deliver func(*openwire.MessageDispatch)
}

// Client is a connection. Anyone may call it.
type Client struct {
	cfg  Config
	id   openwire.ConnectionID
	nc   net.Conn
	dec  *openwire.Decoder
	done chan struct{}      // closed when the connection has ended
	peer openwire.Agreement // fixed by Dial

	brokerID  string        // from the first BrokerInfo
	announced chan struct{} // closed when brokerID is set

	mu      sync.Mutex // guards what follows, and writing
	out     []byte
	last    int32                 // command's number
	waiting map[int32]func(error) // for an answer
	err     error                 // why it ended
}

// Dial connects and logs in; there is a session with the number 1 then. The caller closes the
// client. Errors: ErrRefused, openwire.ErrVersion, those of the network and of ctx.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	nc, err := (&net.Dialer{}).DialContext(ctx, "tcp", cfg.Address)
	if err != nil {
		return nil, err
	}
	if cfg.TLS != nil {
		t := cfg.TLS.Clone()
		if t.ServerName == "" {
			t.ServerName, _, _ = net.SplitHostPort(cfg.Address)
		}
		nc = tls.Client(nc, t)
	}
	c := &Client{cfg: cfg, id: openwire.ConnectionID{Value: "ID:baton-" + rand.Text() + ":1"}, nc: nc, dec: openwire.NewDecoder(nc),
		done: make(chan struct{}), announced: make(chan struct{}), waiting: map[int32]func(error){}}
	c.dec.Limit(frameMax)
	defer context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })()
	if err := c.greet(); err != nil {
		nc.Close()
		return nil, fmt.Errorf("greet %s: %w", cfg.Address, errors.Join(err, ctx.Err()))
	}
	go c.runRead()
	err = c.Ask(ctx, &openwire.ConnectionInfo{ConnectionID: c.id, ClientID: c.id.Value, UserName: cfg.Login, Password: cfg.Passcode, FaultTolerant: true})
	if err == nil {
		err = c.Tell(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: c.id.Value, Value: 1}}, nil)
	}
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("connect to %s: %w", cfg.Address, err)
	}
	return c, nil
}

// DialAny is Dial to the one of several addresses that takes a connection, in place of
// cfg.Address. Errors: ErrRefused, and that of the last try when ctx is over.
func DialAny(ctx context.Context, addresses []string, cfg Config) (*Client, error) {
	var last error
	for {
		for _, cfg.Address = range addresses {
			attempt, cancel := ctx, func() {}
			if len(addresses) > 1 {
				attempt, cancel = context.WithTimeout(ctx, dialTimeout)
			}
			c, err := Dial(attempt, cfg)
			cancel()
			if err == nil || errors.Is(err, ErrRefused) {
				return c, err
			}
			end, ends := ctx.Deadline() // a dial notices it before ctx does
			if last == nil || ctx.Err() == nil && (!ends || time.Now().Before(end)) {
				last = err
			}
		}
		if !sleep.For(ctx, dialPause) {
			return nil, last
		}
	}
}

// AckOf returns what settles a delivery, and no other.
func AckOf(d *openwire.MessageDispatch) *openwire.MessageAck {
	const individual = 4
	id := d.Message.MessageID
	return &openwire.MessageAck{Destination: d.Destination, ConsumerID: d.ConsumerID, AckType: individual, MessageCount: 1, FirstMessageID: id, LastMessageID: id}
}

// greet exchanges what both can. Nobody watches for silence: TCP does.
func (c *Client) greet() error {
	properties := primitive.Map{{Name: "TcpNoDelayEnabled", Value: true}, {Name: "MaxInactivityDuration", Value: int64(0)}, {Name: "ProviderName", Value: "baton"}}
	if c.cfg.Shovel {
		properties = append(properties, primitive.Entry{Name: openwire.ShovelProperty, Value: true})
	}
	hello := &openwire.WireFormatInfo{Version: openwire.VersionMax, Properties: primitive.AppendMap(nil, properties, true)}
	if _, err := c.nc.Write(openwire.Append(nil, hello)); err != nil {
		return err
	}
	cmd, err := c.dec.Next()
	if err != nil {
		return err
	}
	info, ok := cmd.(*openwire.WireFormatInfo)
	if !ok {
		return fmt.Errorf("%w: no WireFormatInfo comes first", openwire.ErrMalformed)
	}
	c.peer, err = openwire.Agree(info)
	return err
}

// Shovel reports whether the broker has confirmed [Config.Shovel].
func (c *Client) Shovel() bool { return c.peer.Shovel }

// Baton reports whether the broker is a Baton node.
func (c *Client) Baton() bool { return c.peer.Baton }

// BrokerID waits for the ID of the broker, which all nodes of a cluster share. ActiveMQ can announce
// it after Dial has returned. The result is "" if ctx ends first.
func (c *Client) BrokerID(ctx context.Context) string {
	select {
	case <-c.announced:
		return c.brokerID
	case <-ctx.Done():
		return ""
	}
}

// Abort ends the connection at once, which unblocks all calls. The caller still calls Close.
func (c *Client) Abort() { c.nc.Close() }

// ID names the connection.
func (c *Client) ID() openwire.ConnectionID { return c.id }

// ConsumerID names a consumer of this connection.
func (c *Client) ConsumerID(n int64) openwire.ConsumerID {
	return openwire.ConsumerID{ConnectionID: c.id.Value, SessionID: 1, Value: n}
}

// ProducerID names a producer of this connection.
func (c *Client) ProducerID(n int64) openwire.ProducerID {
	return openwire.ProducerID{ConnectionID: c.id.Value, SessionID: 1, Value: n}
}

// Tell sends a command. answered, if it is not nil, is told once what came of it: nil, an
// ErrRefused, or why the connection has ended. It must not block. An error returned here is
// told to nobody else.
func (c *Client) Tell(cmd openwire.Command, answered func(error)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	c.last++
	b := cmd.Base()
	b.CommandID, b.ResponseRequired = c.last, answered != nil
	c.out = openwire.Append(c.out[:0], cmd)
	if answered != nil {
		c.waiting[c.last] = answered
	}
	if _, err := c.nc.Write(c.out); err != nil {
		delete(c.waiting, c.last)
		c.nc.Close() // half a frame may have gone out
		return err
	}
	if cap(c.out) > 1<<20 {
		c.out = nil
	}
	return nil
}

// Ask sends a command and waits for its answer.
func (c *Client) Ask(ctx context.Context, cmd openwire.Command) error {
	answer := make(chan error, 1)
	if err := c.Tell(cmd, func(err error) { answer <- err }); err != nil {
		return err
	}
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Done is closed when the connection has ended; Err says why then.
func (c *Client) Done() <-chan struct{} { return c.done }

// Err says why the connection has ended, nil if it has not.
func (c *Client) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Close takes leave and ends the connection. An error means that the broker may not have done
// all that it was told before.
func (c *Client) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	c.nc.SetWriteDeadline(time.Now().Add(leaveTimeout))
	err := c.Ask(ctx, &openwire.RemoveInfo{ObjectID: &c.id})
	_ = c.Tell(&openwire.ShutdownInfo{}, nil) // it may be over already
	c.nc.Close()
	<-c.done
	return err
}

func (c *Client) runRead() {
	var err error
	for err == nil {
		var cmd openwire.Command
		if cmd, err = c.dec.Next(); err == nil {
			err = c.hear(cmd)
		}
	}
	c.nc.Close()
	c.mu.Lock()
	c.err = fmt.Errorf("connection to %s: %w", c.cfg.Address, err)
	waiting := c.waiting
	c.waiting = nil
	c.mu.Unlock()
	for _, answered := range waiting {
		answered(c.err)
	}
	close(c.done)
}

// hear handles a command of the broker. An error ends the connection.
func (c *Client) hear(cmd openwire.Command) error {
	switch x := cmd.(type) {
	case *openwire.MessageDispatch:
		if c.cfg.Deliver != nil {
			c.cfg.Deliver(x)
		}
	case *openwire.BrokerInfo:
		select {
		case <-c.announced:
		default:
			c.brokerID = x.BrokerID.Value
			close(c.announced)
		}
	case *openwire.Response:
		c.answered(x.CorrelationID, nil)
	case *openwire.ExceptionResponse:
		c.answered(x.CorrelationID, fmt.Errorf("%w: %s (%s)", ErrRefused, x.Exception.Message, x.Exception.Class))
	case *openwire.ConnectionError:
		return fmt.Errorf("the broker reports: %s (%s)", x.Exception.Message, x.Exception.Class)
	case *openwire.KeepAliveInfo:
		if x.ResponseRequired {
			return c.Tell(&openwire.KeepAliveInfo{}, nil)
		}
	}
	return nil
}

func (c *Client) answered(number int32, err error) {
	c.mu.Lock()
	answered := c.waiting[number]
	delete(c.waiting, number)
	c.mu.Unlock()
	if answered != nil {
		answered(err)
	}
}
