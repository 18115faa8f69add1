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
	// patience is how long a client waits for a receipt before it gives its
	// connection up.
	patience = 5 * time.Second
)

// conn is a connection with its number in the history.
type conn struct {
	*client.Conn
	number  int
	leaving atomic.Bool // the client has begun to leave
}

type header = stomp.Header

// dial connects to whoever serves, however long that takes. clientID may be empty.
func (w *workers) dial(ctx context.Context, clientID string) (*conn, error) {
	c, err := client.Connect(ctx, client.Config{Addresses: w.addresses, ClientID: clientID, HeartBeat: -1, ReceiptTimeout: patience,
		InitialReconnectDelay: dialEvery, MaxReconnectDelay: dialEvery})
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, number: w.rec.connection(c.Software())}, nil
}

func frame(command string, body []byte, headers []header) *stomp.Frame {
	return &stomp.Frame{Command: command, Body: body, Headers: slices.Clip(headers)} // each attempt adds its own
}

// tell sends a frame and does not wait for its receipt.
func (c *conn) tell(command string, body []byte, headers ...header) {
	_ = c.Tell(context.Background(), frame(command, body, headers)) // what comes next says how it ended
}

// ask sends a frame and waits for its receipt. Whoever gets none gives the
// connection up, and the outcome is in doubt. err says why it is not Done.
func (c *conn) ask(command string, body []byte, headers ...header) (history.Outcome, error) {
	err := c.Ask(context.Background(), frame(command, body, headers))
	switch {
	case err == nil:
		return history.Done, nil
	case errors.Is(err, client.ErrStale), errors.Is(err, client.ErrRefused) && !errors.Is(err, client.ErrInDoubt):
		return history.Refused, err
	case !errors.Is(err, client.ErrRefused):
		c.Close()
	}
	return history.InDoubt, err
}
