package throughput

import (
	"context"
	"errors"
	"time"

	"baton/node/client"
)

// connectPatience is how long a broker is looked for.
const connectPatience = 10 * time.Second

// link is a connection to a target, for one producer or one consumer. The functions that it
// is given must not block.
type link interface {
	// send begins to send a persistent message. Unless it fails, done is told once how that
	// has ended.
	send(ctx context.Context, queue string, body []byte, done func(error)) error
	// consume acknowledges each message of a queue by itself, and tells how long its receipt
	// took, or why there is none.
	consume(ctx context.Context, queue string, prefetch int, done func(time.Duration, error)) error
	Close() error
}

// connect waits for the broker, so that ctx can end what would wait for it.
func connect(ctx context.Context, t Target) (link, error) {
	cfg, err := client.ParseURI(t.URI)
	if err != nil {
		return nil, err
	}
	cfg.TLS, cfg.Timeout = t.TLS, connectPatience
	if t.OpenWire {
		return connectOpenWire(ctx, cfg)
	}
	c, err := client.Dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return stompLink{c}, nil
}

type stompLink struct{ *client.Client }

// persistent is what some brokers must be told for a message to be durable.
var persistent = map[string]string{"persistent": "true"}

func (l stompLink) send(ctx context.Context, queue string, body []byte, done func(error)) error {
	return l.SendStart(ctx, "/queue/"+queue, "application/octet-stream", body, persistent, done)
}

func (l stompLink) consume(ctx context.Context, queue string, prefetch int, done func(time.Duration, error)) error {
	_, err := l.Subscribe(ctx, "/queue/"+queue, client.AckIndividual, prefetch, func(m *client.Message) {
		began := time.Now()
		err := m.AckStart(func(err error) { done(time.Since(began), err) })
		if err != nil && !errors.Is(err, client.ErrStale) && ctx.Err() == nil {
			done(0, err)
		}
	})
	return err
}
