package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"baton/node/protocol/stomp"
)

// DedupHeader carries a message's deduplication ID of 1 to 256 bytes. Within the deduplication
// window, a Baton queue confirms a second message with the same ID but does not store it.
const DedupHeader = "baton-dedup-id"

// Receipt describes the confirmation of a send.
type Receipt struct {
	Server      string
	ConnectedAt time.Time // when the connection that received the receipt was established
	At          time.Time
	Attempts    int // number of times the message was sent; above 1 only after an in-doubt attempt
}

// Send sends a message and waits for its receipt. headers may be nil and is not modified. The
// possible errors are:
//
//   - [ErrNoServer], [ErrClosed] or the context's error: nothing was sent.
//   - [ErrRefused], with the server's text: the server rejected the message. The error also matches
//     [ErrInDoubt] if the message may still be committed, for example after a loss of quorum.
//   - [ErrInDoubt]: the message may or may not be stored.
//
// With [Config.Resend], Send retries an in-doubt message with the same [DedupHeader] until ctx
// ends. It gives up after ten attempts at ActiveMQ, and after three successive attempts that end their connection
// with an ERROR frame. A queue stores the message once, but topic subscribers may receive it twice.
// To retry safely after Send has failed, the caller must set its own DedupHeader.
func (c *Client) Send(ctx context.Context, destination, contentType string, body []byte, headers map[string]string) (Receipt, error) {
	if c.cfg.Resend {
		headers = c.withDedupID(headers)
	}
	m := outgoingMessage{destination: destination, contentType: contentType, body: body, headers: headers}
	r, err := c.sendOnce(ctx, m)
	r.Attempts = 1
	if c.cfg.Resend && errors.Is(err, ErrInDoubt) {
		return c.resendInDoubt(ctx, err, m)
	}
	return r, err
}

// outgoingMessage holds the arguments of [Client.Send].
type outgoingMessage struct {
	destination string
	contentType string
	body        []byte
	headers     map[string]string
}

// withDedupID adds a generated DedupHeader to a copy of the headers, unless they already have one.
func (c *Client) withDedupID(headers map[string]string) map[string]string {
	if headers[DedupHeader] != "" {
		return headers
	}
	headers = maps.Clone(headers)
	if headers == nil {
		headers = map[string]string{}
	}
	headers[DedupHeader] = c.name + "-" + c.nextID()
	return headers
}

// activeMQAttemptsMax is how often a message is sent to ActiveMQ, which closes the connection at each attempt if the
// message exceeds its frame size limit.
const activeMQAttemptsMax = 10

// refusedAttemptsMax is how many successive attempts may end with a [connectionRefusal]. One such error can have
// another cause than the message.
const refusedAttemptsMax = 3

// resendInDoubt resends a message until its outcome is known, ctx ends, the client is closed or a limit of attempts
// is reached. The headers must contain a DedupHeader. inDoubtErr is the error of the previous attempt.
func (c *Client) resendInDoubt(ctx context.Context, inDoubtErr error, m outgoingMessage) (Receipt, error) {
	refusals := 0
	for attempts := 2; ctx.Err() == nil && c.ctx.Err() == nil; attempts++ {
		if errors.As(inDoubtErr, new(connectionRefusal)) {
			refusals++
		} else {
			refusals = 0
		}
		if refusals == refusedAttemptsMax {
			return Receipt{}, fmt.Errorf("%d attempts failed: %w", refusals, inDoubtErr)
		}
		if attempts > activeMQAttemptsMax {
			peer, err := c.Peer(ctx)
			if err == nil && peer.IsActiveMQ() {
				return Receipt{}, fmt.Errorf("%d attempts failed, so the message may exceed the broker's frame size limit: %w",
					activeMQAttemptsMax, inDoubtErr)
			}
		}
		if c.cfg.OnRetry != nil {
			c.cfg.OnRetry(inDoubtErr)
		}
		r, err := c.sendOnce(ctx, m)
		r.Attempts = attempts
		switch {
		case err == nil:
			return r, nil
		case errors.Is(err, ErrInDoubt) && ctx.Err() == nil:
			inDoubtErr = err
		default: // the earlier attempt is still in doubt
			return r, fmt.Errorf("%w (the retry also failed: %w)", inDoubtErr, err)
		}
	}
	return Receipt{}, inDoubtErr
}

func newSendFrame(destination, contentType string, body []byte, headers map[string]string) *stomp.Frame {
	f := &stomp.Frame{Command: stomp.CmdSend, Body: body, Headers: make([]stomp.Header, 0, 4+len(headers))}
	f.Set("destination", destination)
	f.Set("content-length", strconv.Itoa(len(body)))
	if contentType != "" {
		f.Set("content-type", contentType)
	}
	for k, v := range headers {
		f.Set(k, v)
	}
	return f
}

// sendOnce sends a message and waits for its receipt. Unlike Send, it never repeats a message that is in
// doubt.
func (c *Client) sendOnce(ctx context.Context, m outgoingMessage) (r Receipt, err error) {
	f := newSendFrame(m.destination, m.contentType, m.body, m.headers)
	err = c.withSession(ctx, func(s *session) error {
		at, err := s.roundTrip(ctx, f)
		if err == nil {
			r = Receipt{Server: s.address, ConnectedAt: s.connectedAt, At: at}
		}
		return err
	})
	return r, sendError(m.destination, err)
}

// withSession runs a send function on the current connection. If the connection ends before the
// frame is queued, it retries on the next connection.
func (c *Client) withSession(ctx context.Context, send func(*session) error) error {
	for {
		s, err := c.awaitSession(ctx)
		if err != nil {
			return err
		}
		err = send(s)
		if !errors.Is(err, ErrStale) {
			return err
		}
	}
}

func sendError(destination string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("send to %s failed: %w", destination, err)
}

// SendAsync sends a message without waiting for its receipt. The done callback receives nil,
// [ErrRefused] or [ErrInDoubt]. It runs on a goroutine of the connection and must not block. If
// SendAsync returns an error, nothing was sent and the callback is not called.
//
// SendAsync ignores [Config.Resend]. The caller must limit the number of unconfirmed messages.
func (c *Client) SendAsync(
	ctx context.Context, destination, contentType string, body []byte, headers map[string]string, done func(error),
) error {
	f := newSendFrame(destination, contentType, body, headers)
	err := c.withSession(ctx, func(s *session) error {
		_, err := s.sendWithReceipt(ctx, f, func(err error) { done(sendError(destination, err)) })
		return err
	})
	return sendError(destination, err)
}

// ErrNoRestore means that a message with [stomp.HeaderRestore] was not sent, because the server would route it.
var ErrNoRestore = errors.New("the leader's version would pass the message through the routes of its queue again; upgrade the leader first")

// RefusedError is an ERROR frame from the server. It wraps [ErrRefused].
type RefusedError struct {
	Text string // the server's description of the error
}

func (e RefusedError) Error() string { return ErrRefused.Error() + ": " + e.Text }
func (e RefusedError) Unwrap() error { return ErrRefused }

// frameError converts an ERROR frame to a RefusedError. The result also wraps ErrInDoubt if the server
// reports that the operation may still be committed.
func frameError(f *stomp.Frame) error {
	if f.Get("baton-outcome") == "in-doubt" {
		return fmt.Errorf("%w: %w", ErrInDoubt, RefusedError{errorText(f)})
	}
	return RefusedError{errorText(f)}
}

// roundTrip sends f and returns the time at which its receipt arrived. ErrStale means that f was
// not sent.
func (s *session) roundTrip(ctx context.Context, f *stomp.Frame) (receivedAt time.Time, err error) {
	type answer struct {
		err        error
		receivedAt time.Time
	}
	answered := make(chan answer, 1)
	id, err := s.sendWithReceipt(ctx, f, func(err error) { answered <- answer{err, time.Now()} })
	if err != nil {
		return receivedAt, err
	}
	timeout, cancel := s.c.WithTimeout(context.Background(), s.c.cfg.ReceiptTimeout)
	defer cancel()
	select {
	case a := <-answered:
		return a.receivedAt, a.err
	case <-timeout.Done():
		err = fmt.Errorf("%w within %v", ErrInDoubt, s.c.cfg.ReceiptTimeout)
	case <-ctx.Done():
		err = fmt.Errorf("%w: %w", ErrInDoubt, ctx.Err())
	}
	s.takePending(id) // stop waiting for the receipt
	return receivedAt, err
}
