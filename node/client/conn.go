package client

import (
	"context"

	"baton/node/protocol/stomp"
)

// Conn is a single STOMP connection on which the caller sends its own frames. Unlike [Client], it
// does not reconnect. Its methods are safe for concurrent use.
type Conn struct{ s *session }

// Connect tries all addresses until one accepts the connection or ctx ends. The caller must call
// [Conn.Start] and [Conn.Close].
func Connect(ctx context.Context, cfg Config) (*Conn, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Client{cfg: cfg.withDefaults()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	s, err := c.dialAny(ctx, cfg.Addresses, cfg.MaxReconnectAttempts, retryPermanentErrors)
	if err != nil {
		c.cancel()
		return nil, err
	}
	return &Conn{s}, nil
}

// Start starts reading and writing. It calls the deliver callback for each MESSAGE frame. No
// receipt is processed until the callback returns. The frame is valid only during the call.
func (c *Conn) Start(deliver func(*stomp.Frame)) { c.s.start(deliver) }

// Software returns the value of the "server" header in the CONNECTED frame.
func (c *Conn) Software() string { return c.s.software }

// Done returns a channel that is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.s.done }

// Request sends a frame and waits for its receipt. Like [Client.Send], it can return [ErrRefused],
// [ErrInDoubt] or both. It returns [ErrStale] if the connection had already ended, in which case
// nothing was sent.
func (c *Conn) Request(ctx context.Context, f *stomp.Frame) error {
	_, err := c.s.roundTrip(ctx, f)
	return err
}

// SendAsync sends a frame and ignores the response. It still requests a receipt, so that an ERROR
// for this frame is not mistaken for an error of the connection.
func (c *Conn) SendAsync(ctx context.Context, f *stomp.Frame) error {
	_, err := c.s.sendWithReceipt(ctx, f, func(error) {})
	return err
}

// Close closes the connection without sending DISCONNECT, and waits until deliveries have stopped.
// The deliver callback must not call it.
func (c *Conn) Close() {
	c.s.closeWithError(ErrClosed)
	c.s.c.cancel()
	c.s.wg.Wait()
}
