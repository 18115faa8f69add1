package client

import (
	"context"

	"baton/node/protocol/stomp"
)

// Conn is one connection to whoever serves, for programs that want to see it end
// and to choose their frames: it is not made again, and looks for no other server.
// Its methods are safe for concurrent use.
type Conn struct{ s *session }

// Connect looks for a server until ctx ends. The caller starts the connection and
// closes it.
func Connect(ctx context.Context, cfg Config) (*Conn, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Client{cfg: cfg.withDefaults()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	s, err := c.race(ctx, cfg.Addresses, cfg.MaxReconnectAttempts, false)
	if err != nil {
		c.cancel()
		return nil, err
	}
	return &Conn{s}, nil
}

// Start begins to read and to write. deliver is called for each MESSAGE by the
// goroutine that reads: nothing else is heard meanwhile, and the frame is valid
// until it returns.
func (c *Conn) Start(deliver func(*stomp.Frame)) { c.s.start(deliver) }

// Software is what the server calls itself.
func (c *Conn) Software() string { return c.s.software }

// Done is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.s.done }

// Ask sends a frame and waits for its receipt. It returns nil, ErrRefused,
// ErrInDoubt, or both of them as Client.Send does; or ErrStale if the connection
// had ended: then nothing was sent.
func (c *Conn) Ask(ctx context.Context, f *stomp.Frame) error {
	_, err := c.s.await(ctx, f)
	return err
}

// Tell sends a frame and does not wait for its receipt, which it asks for lest an
// ERROR says nothing about what it answers.
func (c *Conn) Tell(ctx context.Context, f *stomp.Frame) error {
	_, err := c.s.ask(ctx, f, func(error) {})
	return err
}

// Close ends the connection without a word, and returns when nothing more is
// delivered. It must not be called by deliver.
func (c *Conn) Close() {
	c.s.die(ErrClosed)
	c.s.c.cancel()
	c.s.wg.Wait()
}
