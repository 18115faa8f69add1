package throughput

import (
	"context"
	"errors"
	"time"

	"baton/node/client"
)

// connectTimeout limits the time to connect to a broker.
const connectTimeout = 10 * time.Second

// brokerConn is the connection of one producer or consumer to a broker. Callbacks passed to its
// methods must not block.
type brokerConn interface {
	// send starts sending a persistent message. Unless send returns an error, it calls the callback
	// exactly once with the result.
	send(ctx context.Context, queue string, body []byte, done func(error)) error
	// consume subscribes to a queue and acknowledges each message individually. The callback
	// receives the latency or the error of each ACK.
	consume(ctx context.Context, queue string, prefetch int, done func(time.Duration, error)) error
	Close() error
}

// connect blocks until it has connected to the broker or ctx is cancelled.
func connect(ctx context.Context, t Target) (brokerConn, error) {
	cfg, err := client.ParseURI(t.URI)
	if err != nil {
		return nil, err
	}
	cfg.TLS, cfg.Timeout = t.TLS, connectTimeout
	if t.OpenWire {
		return connectOpenWire(ctx, cfg)
	}
	c, err := client.Dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return stompConn{c}, nil
}

type stompConn struct{ *client.Client }

// persistent holds the header that some brokers require to store a message durably.
var persistent = map[string]string{"persistent": "true"}

func (c stompConn) send(ctx context.Context, queue string, body []byte, done func(error)) error {
	return c.SendAsync(ctx, "/queue/"+queue, "application/octet-stream", body, persistent, done)
}

func (c stompConn) consume(ctx context.Context, queue string, prefetch int, done func(time.Duration, error)) error {
	_, err := c.Subscribe(ctx, "/queue/"+queue, client.AckIndividual, prefetch, func(m *client.Message) {
		began := time.Now()
		err := m.AckAsync(func(err error) { done(time.Since(began), err) })
		failed := err != nil && !errors.Is(err, client.ErrStale)
		if failed && ctx.Err() == nil { // errors after the end of the measurement do not count
			done(0, err)
		}
	})
	return err
}
