package client

import (
	"context"
	"errors"
	"fmt"
)

// Stream sends messages in order without waiting for each receipt. After a connection failure, it
// resends in-doubt messages with the same [DedupHeader] before any later message. A Baton queue
// thus stores each message once and in order. A Stream is not safe for concurrent use.
type Stream struct {
	client   *Client
	window   int
	session  *session         // connection on which the unconfirmed messages were sent
	inFlight []*streamMessage // unconfirmed messages, oldest first
	bytes    int              // total body size of the unconfirmed messages
	sent     int
}

// streamBytes bounds the total body size of a stream's unconfirmed messages, excluding the newest.
const streamBytes = 64 << 20

type streamMessage struct {
	outgoingMessage
	receipt chan error
}

// NewStream returns a stream. The window is the maximum number of unconfirmed messages and is at
// least 1. Their bodies are also limited to 64 MiB in total. The stream need not be closed.
func (c *Client) NewStream(window int) *Stream { return &Stream{client: c, window: max(window, 1)} }

// Sent returns the number of confirmed messages.
func (t *Stream) Sent() int { return t.sent }

// Send sends a message and blocks while the window is full. The caller must not modify body or
// headers until the message is confirmed.
//
// The errors are those of [Client.Send], but may concern an earlier message. The error text
// identifies that message and the outcome of the later ones. After an error, no message is in
// flight.
func (t *Stream) Send(ctx context.Context, destination, contentType string, body []byte, headers map[string]string) error {
	m := &streamMessage{
		outgoingMessage: outgoingMessage{
			destination: destination,
			contentType: contentType,
			body:        body,
			headers:     t.client.withDedupID(headers),
		},
		receipt: make(chan error, 1),
	}
	for {
		err := t.startSend(ctx, m)
		if err == nil {
			t.inFlight = append(t.inFlight, m)
			t.bytes += len(body)
			return t.awaitReceipts(ctx, t.window-1) // leave room for the next message
		}
		if !errors.Is(err, ErrStale) {
			return errors.Join(t.Flush(ctx), sendError(destination, err))
		}
		// Resolve the in-doubt messages before using a new connection, to preserve the order.
		if err := t.Flush(ctx); err != nil {
			return err
		}
		t.session = nil
	}
}

// startSend queues m on the stream's connection, and first waits for one if there is none. The outcome
// arrives on m.receipt.
func (t *Stream) startSend(ctx context.Context, m *streamMessage) (err error) {
	if t.session == nil {
		t.session, err = t.client.awaitSession(ctx)
		if err != nil {
			return err
		}
	}
	f := newSendFrame(m.destination, m.contentType, m.body, m.headers)
	_, err = t.session.sendWithReceipt(ctx, f, func(err error) { m.receipt <- err })
	return err
}

// Flush waits until all messages are confirmed. It returns the same errors as [Stream.Send].
func (t *Stream) Flush(ctx context.Context) error { return t.awaitReceipts(ctx, 0) }

// Unconfirmed returns the number of messages in flight.
func (t *Stream) Unconfirmed() int { return len(t.inFlight) }

// AwaitNext waits until the oldest message in flight is confirmed, if there is one. It returns the same errors as [Stream.Send].
func (t *Stream) AwaitNext(ctx context.Context) error {
	return t.awaitReceipts(ctx, max(len(t.inFlight)-1, 0))
}

// awaitReceipts waits until at most inFlightMax messages and streamBytes bytes are unconfirmed. If a message
// is in doubt, it resends it and waits for all messages.
func (t *Stream) awaitReceipts(ctx context.Context, inFlightMax int) error {
	for len(t.inFlight) > inFlightMax || t.bytes > streamBytes {
		m := t.inFlight[0]
		err := m.awaitReceipt(ctx)
		if errors.Is(err, ErrInDoubt) && ctx.Err() == nil {
			inFlightMax = 0 // no new message may overtake those that must be resent
			t.session = nil // the next send looks up the connection again
			_, err = t.client.resendInDoubt(ctx, err, m.outgoingMessage)
		}
		t.inFlight = t.inFlight[1:]
		t.bytes -= len(m.body)
		if err != nil {
			return t.drainAfterFailure(ctx, m, err)
		}
		t.sent++
	}
	return nil
}

// awaitReceipt waits for the outcome of the message. If ctx ends first, the error wraps [ErrInDoubt].
func (m *streamMessage) awaitReceipt(ctx context.Context) error {
	select {
	case err := <-m.receipt:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrInDoubt, ctx.Err())
	}
}

// drainAfterFailure waits for the receipts of all messages sent after a failed message, and adds
// their outcomes to the error.
func (t *Stream) drainAfterFailure(ctx context.Context, failed *streamMessage, err error) error {
	var stored, inDoubt int
	for _, later := range t.inFlight {
		outcome := later.awaitReceipt(ctx)
		switch {
		case outcome == nil:
			stored++
		case errors.Is(outcome, ErrInDoubt):
			inDoubt++
		}
	}
	t.inFlight = nil
	t.bytes = 0
	t.session = nil
	err = streamError(t.sent+1, failed.destination, err)
	if stored+inDoubt > 0 {
		err = fmt.Errorf("%w (later messages: %d stored, %d in doubt)", err, stored, inDoubt)
	}
	return err
}

// streamError names the message that has failed. The first message has the number 1.
func streamError(number int, destination string, err error) error {
	return fmt.Errorf("sending message %d to %s failed: %w", number, destination, err)
}
