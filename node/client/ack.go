package client

import (
	"cmp"
	"context"
	"fmt"

	"baton/node/protocol/stomp"
)

// Ack acknowledges the message and waits for the server's receipt. After [ErrStale] the message
// will be redelivered. After [ErrInDoubt] it may be redelivered.
func (m *Message) Ack(ctx context.Context) error { return m.ackAndWait(ctx, stomp.CmdAck) }

// Nack rejects the message and waits for the server's receipt. It returns the same errors as
// [Message.Ack].
func (m *Message) Nack(ctx context.Context) error { return m.ackAndWait(ctx, stomp.CmdNack) }

func (m *Message) ackAndWait(ctx context.Context, command string) error {
	_, err := m.s.roundTrip(ctx, m.ackFrame(command))
	return m.ackError(command, err)
}

// AckAsync acknowledges the message without waiting for the receipt. The done callback receives
// nil, [ErrRefused] or [ErrInDoubt]. It runs on a goroutine of the connection and must not block.
// If AckAsync returns an error, the callback is not called.
func (m *Message) AckAsync(done func(error)) error {
	_, err := m.s.sendWithReceipt(m.sub.ctx, m.ackFrame(stomp.CmdAck), func(err error) {
		done(m.ackError(stomp.CmdAck, err))
	})
	return m.ackError(stomp.CmdAck, err)
}

func (m *Message) ackError(command string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot %s message %s: %w", command, m.ID, err)
}

// ackFrame returns the ACK or NACK frame for the message. STOMP 1.2 identifies the message by the header
// id, and earlier versions by message-id and subscription.
func (m *Message) ackFrame(command string) *stomp.Frame {
	f := &stomp.Frame{Command: command}
	if m.s.version < stomp.V12 {
		f.Headers = []stomp.Header{{Name: "message-id", Value: m.ID}, {Name: "subscription", Value: m.sub.id}}
		return f
	}
	f.Headers = []stomp.Header{{Name: "id", Value: cmp.Or(m.Get("ack"), m.ID)}}
	return f
}
