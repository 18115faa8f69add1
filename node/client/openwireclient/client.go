// Package openwireclient is a minimal OpenWire client for Baton's own tools. It sends commands, and
// receives responses and deliveries. It does not reconnect. The caller implements acknowledgement
// modes and transactions by sending the corresponding commands.
package openwireclient

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"baton/node/broker/jms/primitive"
	"baton/node/pkg/sleep"
	"baton/node/protocol/openwire"
	"baton/zkclient/resolver"
)

const (
	frameMax     = 256 << 20        // maximum size of a frame from the broker, in bytes
	closeTimeout = 10 * time.Second // maximum wait for the broker during Close
	dialTimeout  = 5 * time.Second  // dial timeout per address in DialAny, so that a frozen node does not delay other attempts
	dialPause    = time.Second      // delay after all addresses have failed
)

// ErrRefused means that the broker responded with an exception. The connection remains usable.
var ErrRefused = errors.New("rejected by the broker")

// ErrTooLarge means that a command was not sent, because it exceeds the frame size limit that the broker
// has announced. The connection remains usable.
var ErrTooLarge = errors.New("the frame is too large")

// errUntrusted means that the client rejected the broker's certificate or protocol.
var errUntrusted = errors.New("TLS handshake failed")

// Config configures a connection. Address is required.
type Config struct {
	Address         string
	TLS             *tls.Config      // nil disables TLS
	Network         resolver.Network // nil means the operating system's
	ConnectTimeout  time.Duration    // limit for the TCP connect; 0 means no separate limit
	Login, Passcode string
	// LoginHint tells the user how to set Login. It is appended to the error if the broker refuses a
	// connection without a login.
	LoginHint string
	// Shovel requests Baton's shovel extension. See package shovel.
	Shovel bool
	// Deliver receives the deliveries for all consumers, one at a time. Byte slices in a delivery
	// are valid only during the call. No responses are processed until it returns.
	Deliver func(*openwire.MessageDispatch)
}

// Client is an OpenWire connection. Its methods are safe for concurrent use.
type Client struct {
	cfg  Config
	id   openwire.ConnectionID
	nc   net.Conn
	dec  *openwire.Decoder
	done chan struct{}       // closed when the connection has ended
	peer openwire.WireFormat // result of the wire format negotiation; constant after Dial

	peerFrameMax int64 // the broker's frame size limit in bytes, or 0 if it has announced none; constant after Dial

	brokerID  string        // broker ID from the first BrokerInfo command
	announced chan struct{} // closed when brokerID is set

	mu            sync.Mutex // guards the fields below and serializes writes
	out           []byte
	lastCommandID int32
	waiting       map[int32]func(error) // response callbacks by command ID
	err           error                 // why the connection ended; nil while it is open
}

// Dial connects, logs in and opens session number 1. The caller must close the client. Dial returns
// [ErrRefused], [openwire.ErrVersion], a network error or the context's error.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	nc, err := dialTCP(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if cfg.TLS != nil {
		nc, err = handshakeTLS(ctx, nc, cfg)
		if err != nil {
			return nil, err
		}
	}

	c := &Client{
		cfg:       cfg,
		id:        openwire.ConnectionID{Value: "ID:baton-" + rand.Text() + ":1"},
		nc:        nc,
		dec:       openwire.NewDecoder(nc),
		done:      make(chan struct{}),
		announced: make(chan struct{}),
		waiting:   map[int32]func(error){},
	}
	c.dec.Limit(frameMax)
	// A deadline in the past interrupts the handshake when ctx ends.
	stopInterrupt := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	defer stopInterrupt()
	if err := c.negotiateWireFormat(); err != nil {
		nc.Close()
		return nil, fmt.Errorf("OpenWire handshake with %s failed: %w", cfg.Address, errors.Join(err, ctx.Err()))
	}
	go c.runRead()

	if err := c.openSession(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("cannot connect to %s: %w", cfg.Address, err)
	}
	return c, nil
}

func dialTCP(ctx context.Context, cfg Config) (net.Conn, error) {
	if cfg.ConnectTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cfg.ConnectTimeout)
		defer cancel()
	}
	return resolver.OrSystem(cfg.Network).Dial(ctx, "tcp", cfg.Address)
}

// openSession logs in and opens session number 1.
func (c *Client) openSession(ctx context.Context) error {
	err := c.Request(ctx, &openwire.ConnectionInfo{
		ConnectionID:  c.id,
		ClientID:      c.id.Value,
		UserName:      c.cfg.Login,
		Password:      c.cfg.Passcode,
		FaultTolerant: true,
	})
	if errors.Is(err, ErrRefused) && c.cfg.Login == "" && c.cfg.LoginHint != "" {
		return fmt.Errorf("%w; %s", err, c.cfg.LoginHint)
	}
	if err != nil {
		return err
	}
	session := openwire.SessionID{ConnectionID: c.id.Value, Value: 1}
	return c.SendAsync(&openwire.SessionInfo{SessionID: session}, nil)
}

// handshakeTLS returns a TLS connection on top of nc. After a failure, it closes nc. The error wraps
// errUntrusted unless the cause is the network or ctx.
func handshakeTLS(ctx context.Context, nc net.Conn, cfg Config) (net.Conn, error) {
	secure := resolver.TLSClient(nc, cfg.Address, cfg.TLS)
	if err := secure.HandshakeContext(ctx); err != nil {
		nc.Close()
		if ctx.Err() == nil && !isNetworkError(err) {
			err = fmt.Errorf("%w: %w", errUntrusted, err)
		}
		return nil, fmt.Errorf("%s: %w", cfg.Address, err)
	}
	return secure, nil
}

// isNetworkError reports whether err comes from the network, or from a connection that has ended.
func isNetworkError(err error) bool {
	_, ok := errors.AsType[net.Error](err)
	return ok || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// DialAny is like [Dial], but ignores cfg.Address and tries addresses in turn until one succeeds.
// It returns [ErrRefused] and certificate errors immediately. When ctx ends, it returns the error of
// the last attempt.
func DialAny(ctx context.Context, addresses []string, cfg Config) (*Client, error) {
	for _, a := range addresses {
		resolver.Refresh(resolver.HostName(a)) // a later failover then needs no lookup
	}
	var lastErr error
	for {
		for _, address := range addresses {
			cfg.Address = address
			attemptCtx, cancel := ctx, func() {}
			if len(addresses) > 1 {
				attemptCtx, cancel = context.WithTimeout(ctx, dialTimeout)
			}
			c, err := Dial(attemptCtx, cfg)
			cancel()
			if err == nil || errors.Is(err, ErrRefused) || errors.Is(err, errUntrusted) {
				return c, err
			}
			if lastErr == nil || !hasEnded(ctx) { // the end of ctx must not hide an earlier error
				lastErr = err
			}
		}
		if !sleep.For(ctx, dialPause) {
			return nil, lastErr
		}
	}
}

// hasEnded reports whether ctx is done or past its deadline. A dial can time out just before
// ctx.Err is set.
func hasEnded(ctx context.Context) bool {
	if ctx.Err() != nil {
		return true
	}
	deadline, ok := ctx.Deadline()
	return ok && !time.Now().Before(deadline)
}

// AckOf returns an individual acknowledgement for a delivery.
func AckOf(d *openwire.MessageDispatch) *openwire.MessageAck {
	const individual = 4
	id := d.Message.MessageID
	return &openwire.MessageAck{
		Destination:    d.Destination,
		ConsumerID:     d.ConsumerID,
		AckType:        individual,
		MessageCount:   1,
		FirstMessageID: id,
		LastMessageID:  id,
	}
}

// negotiateWireFormat exchanges WireFormatInfo commands. It disables the inactivity monitor, so
// only TCP keep-alive detects a dead peer.
func (c *Client) negotiateWireFormat() error {
	properties := primitive.Map{
		{Name: "TcpNoDelayEnabled", Value: true},
		{Name: "MaxInactivityDuration", Value: int64(0)},
		{Name: "ProviderName", Value: "baton"},
	}
	if c.cfg.Shovel {
		properties = append(properties, primitive.Entry{Name: openwire.ShovelProperty, Value: true})
	}
	hello := &openwire.WireFormatInfo{
		Version:    openwire.VersionMax,
		Properties: primitive.AppendMap(nil, properties),
	}
	if _, err := c.nc.Write(openwire.Append(nil, hello)); err != nil {
		return err
	}
	cmd, err := c.dec.Next()
	if err != nil {
		return err
	}
	info, ok := cmd.(*openwire.WireFormatInfo)
	if !ok {
		return fmt.Errorf("%w: the first command is not WireFormatInfo", openwire.ErrMalformed)
	}
	c.peerFrameMax = announcedFrameMax(info)
	c.peer, err = openwire.Negotiate(info)
	return err
}

// announcedFrameMax returns the frame size limit that a broker enforces, in bytes, or 0 if it announces none.
func announcedFrameMax(info *openwire.WireFormatInfo) int64 {
	properties, _ := primitive.ParseMap(info.Properties) // openwire.Negotiate reports malformed properties
	if properties.Get("MaxFrameSizeEnabled") == false {  // older versions of ActiveMQ omit the property, and enforce the limit
		return 0
	}
	limit, _ := properties.Get("MaxFrameSize").(int64)
	return limit
}

// Shovel reports whether the broker has enabled the shovel extension.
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

// Abort ends the connection immediately and unblocks all calls. The caller must still call Close.
func (c *Client) Abort() { c.nc.Close() }

// ID returns the connection ID.
func (c *Client) ID() openwire.ConnectionID { return c.id }

// ConsumerID returns the ID for consumer number n of this connection.
func (c *Client) ConsumerID(n int64) openwire.ConsumerID {
	return openwire.ConsumerID{ConnectionID: c.id.Value, SessionID: 1, Value: n}
}

// ProducerID returns the ID for producer number n of this connection.
func (c *Client) ProducerID(n int64) openwire.ProducerID {
	return openwire.ProducerID{ConnectionID: c.id.Value, SessionID: 1, Value: n}
}

// SendAsync sends a command without waiting for a response. The optional done callback is called
// once with nil, [ErrRefused] or the error that ended the connection. It must not block. If
// SendAsync returns an error, such as [ErrTooLarge], the callback is not called.
func (c *Client) SendAsync(cmd openwire.Command, done func(error)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	c.lastCommandID++
	b := cmd.Base()
	b.CommandID = c.lastCommandID
	b.ResponseRequired = done != nil
	c.out = openwire.Append(c.out[:0], cmd)
	const lengthPrefix = 4 // bytes that do not count towards the limit
	size := int64(len(c.out) - lengthPrefix)
	if c.peerFrameMax > 0 && size > c.peerFrameMax {
		c.out = nil
		return fmt.Errorf("%w: it has %d bytes, and the broker's limit is %d bytes", ErrTooLarge, size, c.peerFrameMax)
	}
	if done != nil {
		c.waiting[c.lastCommandID] = done
	}
	if _, err := c.nc.Write(c.out); err != nil {
		delete(c.waiting, c.lastCommandID)
		c.nc.Close() // a partial write has corrupted the stream
		return err
	}
	const retainedBufferMax = 1 << 20
	if cap(c.out) > retainedBufferMax {
		c.out = nil
	}
	return nil
}

// Request sends a command and waits for its response. It returns [ErrRefused], [ErrTooLarge], the
// error that ended the connection or the context's error.
func (c *Client) Request(ctx context.Context, cmd openwire.Command) error {
	answer := make(chan error, 1)
	if err := c.SendAsync(cmd, func(err error) { answer <- err }); err != nil {
		return err
	}
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Done returns a channel that is closed when the connection has ended. [Client.Err] then returns
// the reason.
func (c *Client) Done() <-chan struct{} { return c.done }

// Err returns the reason why the connection ended, or nil while it is open.
func (c *Client) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Close logs out and closes the connection. An error means that the broker may not have processed
// all earlier commands.
func (c *Client) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	c.nc.SetWriteDeadline(time.Now().Add(closeTimeout))
	err := c.Request(ctx, &openwire.RemoveInfo{ObjectID: &c.id})
	_ = c.SendAsync(&openwire.ShutdownInfo{}, nil) // the connection may already be closed
	c.nc.Close()
	<-c.done
	return err
}

// readCommands reads and handles commands, and returns the first error.
func (c *Client) readCommands() error {
	for {
		cmd, err := c.dec.Next()
		if err != nil {
			return err
		}
		if err := c.handleCommand(cmd); err != nil {
			return err
		}
	}
}

// runRead handles commands until an error occurs. It then closes the connection and fails all pending
// requests.
func (c *Client) runRead() {
	err := c.readCommands()
	c.nc.Close()
	c.mu.Lock()
	c.err = fmt.Errorf("connection to %s ended: %w", c.cfg.Address, err)
	waiting := c.waiting
	c.waiting = nil
	c.mu.Unlock()
	for _, done := range waiting {
		done(c.err)
	}
	close(c.done)
}

// handleCommand handles a command from the broker. An error ends the connection.
func (c *Client) handleCommand(cmd openwire.Command) error {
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
		c.completeRequest(x.CorrelationID, nil)
	case *openwire.ExceptionResponse:
		c.completeRequest(x.CorrelationID, fmt.Errorf("%w: %s (%s)", ErrRefused, x.Exception.Message, x.Exception.Class))
	case *openwire.ConnectionError:
		return fmt.Errorf("the broker reported an error: %s (%s)", x.Exception.Message, x.Exception.Class)
	case *openwire.KeepAliveInfo:
		if x.ResponseRequired {
			return c.SendAsync(&openwire.KeepAliveInfo{}, nil)
		}
	}
	return nil
}

// completeRequest passes the result of a command to its callback, if the command has one.
func (c *Client) completeRequest(commandID int32, err error) {
	c.mu.Lock()
	done := c.waiting[commandID]
	delete(c.waiting, commandID)
	c.mu.Unlock()
	if done != nil {
		done(err)
	}
}
