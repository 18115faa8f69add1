package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"baton/node/protocol/stomp"
)

// AckMode is the acknowledgement mode of a subscription.
type AckMode string

// AckAuto acknowledges on delivery. With AckIndividual, each message needs its own ACK.
const (
	AckAuto       AckMode = "auto"
	AckIndividual AckMode = "client-individual"
)

// The prefetch bounds the number of messages that are buffered for a handler.
const (
	prefetchDefault = 100
	prefetchMax     = 65536
)

// Message is a message delivered to a subscription.
type Message struct {
	stomp.Frame // headers and body as received
	ID          string
	Destination string
	Redelivered bool // value of the redelivered header
	Connection  int  // sequence number of the delivering connection, starting at 1

	sub *Subscription
	s   *session
}

// Peer describes the server that delivered the message.
func (m *Message) Peer() Peer { return m.s.describePeer() }

// Subscription receives messages until it is closed. It is renewed after each reconnect.
type Subscription struct {
	c            *Client
	id           string
	dest         string
	mode         AckMode
	headers      map[string]string
	handler      func(*Message)
	queue        chan *Message
	ctx          context.Context // context that ends with the subscription
	cancel       context.CancelFunc
	done         chan struct{}
	confirmation chan error // receives the response to the first SUBSCRIBE

	mu      sync.Mutex
	session *session // connection on which SUBSCRIBE was last sent
	err     error
}

// Option configures a subscription.
type Option func(*Subscription)

// WithHeader adds a header, such as selector or browser, to the SUBSCRIBE frame.
func WithHeader(name, value string) Option {
	return func(s *Subscription) { s.headers[name] = value }
}

// Subscribe calls the handler for each message, one at a time, until the subscription is closed. It
// returns after the server has confirmed the subscription. The prefetch limits the number of
// unacknowledged messages; 0 selects 100.
//
// When a connection is lost, its buffered messages are discarded and the server redelivers them. In
// [AckAuto] mode they are still passed to the handler. A handler in that mode must not send through
// this client, because a full buffer would block the receipt.
func (c *Client) Subscribe(
	ctx context.Context, destination string, mode AckMode, prefetch int, handler func(*Message), opts ...Option,
) (*Subscription, error) {
	if mode != AckAuto && mode != AckIndividual {
		return nil, fmt.Errorf("unknown ack mode %q", mode)
	}
	if prefetch <= 0 {
		prefetch = prefetchDefault
	}
	prefetch = min(prefetch, prefetchMax)
	sub := &Subscription{
		c:            c,
		id:           "sub-" + c.nextID(),
		dest:         destination,
		mode:         mode,
		handler:      handler,
		headers:      map[string]string{"activemq.prefetchSize": strconv.Itoa(prefetch)},
		queue:        make(chan *Message, prefetch),
		done:         make(chan struct{}),
		confirmation: make(chan error, 1),
	}
	for _, o := range opts {
		o(sub)
	}
	sub.ctx, sub.cancel = context.WithCancel(c.ctx)

	s, err := c.registerSubscription(sub)
	if err != nil {
		sub.cancel()
		return nil, fmt.Errorf("cannot subscribe to %s: %w", destination, err)
	}
	if s != nil {
		sub.subscribeOn(s)
	}
	if err := sub.awaitConfirmation(ctx); err != nil {
		sub.closeLocally(err)
		return nil, fmt.Errorf("cannot subscribe to %s: %w", destination, err)
	}
	return sub, nil
}

// registerSubscription adds sub to the client and starts its handler. It returns the current connection,
// or nil if there is none. It fails if the client has stopped.
func (c *Client) registerSubscription(sub *Subscription) (*session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil || c.stopErr != nil {
		return nil, errors.Join(ErrClosed, c.stopErr)
	}
	c.subs[sub.id] = sub
	c.wg.Go(sub.runHandler)
	return c.current, nil
}

// awaitConfirmation waits for the first response to SUBSCRIBE, across reconnects.
func (sub *Subscription) awaitConfirmation(ctx context.Context) error {
	waitCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	if timeout := sub.c.cfg.Timeout; timeout > 0 {
		waitCtx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	ended := make(chan error, 1)
	go func() { ended <- sub.c.awaitStop(waitCtx) }() // exits when awaitConfirmation cancels waitCtx
	select {
	case err := <-sub.confirmation:
		return err
	case err := <-ended:
		return err
	}
}

// awaitStop blocks until the client stops, no server is found in time, or ctx ends. It returns the reason
// as the error of an unconfirmed request.
func (c *Client) awaitStop(ctx context.Context) error {
	for ctx.Err() == nil {
		s, err := c.awaitSession(ctx)
		if err != nil {
			return err
		}
		select {
		case <-s.done:
		case <-ctx.Done():
		}
	}
	return fmt.Errorf("the broker did not confirm in time: %w", ctx.Err())
}

// subscribeOn sends SUBSCRIBE on s, at most once per session. It does not wait. The response goes to
// sub.confirmation, and a refusal also ends the subscription.
func (sub *Subscription) subscribeOn(s *session) {
	sub.mu.Lock()
	if sub.session == s || sub.err != nil {
		sub.mu.Unlock()
		return
	}
	sub.session = s
	sub.mu.Unlock()

	f := sub.subscribeFrame()
	// An error means that s has ended. The next connection subscribes again.
	_, _ = s.sendWithReceipt(sub.ctx, f, func(err error) {
		if err != nil && !s.isAlive() {
			return
		}
		select {
		case sub.confirmation <- err:
		default: // the first response was already reported
		}
		if err != nil {
			sub.closeLocally(err)
		}
	})
}

// subscribeFrame returns the SUBSCRIBE frame of sub.
func (sub *Subscription) subscribeFrame() *stomp.Frame {
	f := &stomp.Frame{
		Command: stomp.CmdSubscribe,
		Headers: []stomp.Header{
			{Name: "id", Value: sub.id},
			{Name: "destination", Value: sub.dest},
			{Name: "ack", Value: string(sub.mode)},
		},
	}
	for k, v := range sub.headers {
		f.Set(k, v)
	}
	return f
}

// deliverMessage queues a message for its subscription's handler. It blocks while the queue is
// full, which cannot happen if the server respects the prefetch.
func (c *Client) deliverMessage(s *session, f *stomp.Frame) {
	c.mu.Lock()
	sub := c.subs[f.Get("subscription")]
	c.mu.Unlock()
	if sub == nil {
		return
	}
	m := &Message{
		Frame:       *f.Clone(),
		ID:          f.Get("message-id"),
		Destination: f.Get("destination"),
		Redelivered: f.Get("redelivered") == "true",
		Connection:  s.num,
		sub:         sub,
		s:           s,
	}
	select {
	case sub.confirmation <- nil: // treat a message as confirmation, because go-stomp's server sends no receipt
	default:
	}
	select {
	case sub.queue <- m:
	case <-s.done:
	case <-sub.ctx.Done():
	}
}

// dropQueued removes the queued messages of an ended connection, which the server redelivers. While the handler is busy,
// they would leave no room for the next connection's prefetch, and that connection would miss the server's heartbeats.
func (sub *Subscription) dropQueued() {
	for sub.mode != AckAuto {
		select {
		case <-sub.queue:
		default:
			return
		}
	}
}

// runHandler passes queued messages to the handler until the subscription ends. It skips a message that
// can no longer be acknowledged, because the server redelivers it.
func (sub *Subscription) runHandler() {
	defer close(sub.done)
	for {
		select {
		case <-sub.ctx.Done():
			return
		case m := <-sub.queue:
			if sub.mode == AckAuto || m.s.isAlive() {
				sub.handler(m)
			}
		}
	}
}

// closeLocally ends the subscription without sending UNSUBSCRIBE. Only the first call returns the
// subscription's most recent session.
func (sub *Subscription) closeLocally(err error) (last *session) {
	sub.mu.Lock()
	if sub.err == nil {
		sub.err = err
		last = sub.session
	}
	sub.mu.Unlock()
	sub.c.mu.Lock()
	delete(sub.c.subs, sub.id)
	sub.c.mu.Unlock()
	sub.cancel()
	return last
}

// Close ends the subscription, and the server requeues its unacknowledged messages. Close does not
// wait for a running handler; use [Subscription.Done] for that.
// The headers are added to the UNSUBSCRIBE frame.
func (sub *Subscription) Close(headers ...stomp.Header) error {
	last := sub.closeLocally(ErrClosed)
	if last == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	err := last.enqueueFrame(ctx, &stomp.Frame{
		Command: stomp.CmdUnsubscribe,
		Headers: append([]stomp.Header{{Name: "id", Value: sub.id}}, headers...),
	})
	if errors.Is(err, ErrStale) {
		return nil // the subscription has already ended with its connection
	}
	return err
}

// Done returns a channel that is closed when the subscription has ended and its handler has
// returned.
func (sub *Subscription) Done() <-chan struct{} { return sub.done }

// Err returns the reason why the subscription ended, or nil while it is active.
func (sub *Subscription) Err() error {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	return sub.err
}
