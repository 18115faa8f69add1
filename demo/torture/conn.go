package torture

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"baton/demo/history"
	"baton/node/client"
	"baton/node/protocol/stomp"
)

const (
	dialEvery = 50 * time.Millisecond
	// receiptTimeout is how long a client waits for a receipt before it closes the connection.
	receiptTimeout = 5 * time.Second
)

// conn is a STOMP connection with the number that identifies it in the recorded history.
type conn struct {
	*client.Conn
	number        int
	disconnecting atomic.Bool // the client has started to disconnect
}

type header = stomp.Header

// ignoreFrames is the frame handler of a connection that has no subscription.
func ignoreFrames(*stomp.Frame) {}

// dial connects to the current leader, and retries until ctx is cancelled. clientID may be empty.
func (w *workers) dial(ctx context.Context, clientID string) (*conn, error) {
	const noHeartBeats = -1
	c, err := client.Connect(ctx, client.Config{
		Addresses:             w.addresses,
		Dial:                  w.dialer,
		ClientID:              clientID,
		HeartBeat:             noHeartBeats,
		ReceiptTimeout:        receiptTimeout,
		InitialReconnectDelay: dialEvery,
		MaxReconnectDelay:     dialEvery,
	})
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, number: w.rec.addConnection(c.Software())}, nil
}

func newFrame(command string, body []byte, headers []header) *stomp.Frame {
	// Clip the slice, because retries append headers to it.
	return &stomp.Frame{Command: command, Body: body, Headers: slices.Clip(headers)}
}

// sendAsync sends a frame without waiting for its receipt.
func (c *conn) sendAsync(command string, body []byte, headers ...header) {
	// The next synchronous request reports any failure.
	_ = c.SendAsync(context.Background(), newFrame(command, body, headers))
}

// request sends a frame and waits for its receipt. If no response arrives, it closes the connection
// and returns InDoubt. The error is nil only if the outcome is Done.
func (c *conn) request(command string, body []byte, headers ...header) (history.Outcome, error) {
	err := c.Request(context.Background(), newFrame(command, body, headers))
	if err == nil {
		return history.Done, nil
	}
	brokerResponded := errors.Is(err, client.ErrRefused)
	certainlyRefused := brokerResponded && !errors.Is(err, client.ErrInDoubt)
	if certainlyRefused || errors.Is(err, client.ErrStale) {
		return history.Refused, err
	}
	if !brokerResponded {
		c.Close()
	}
	return history.InDoubt, err
}
