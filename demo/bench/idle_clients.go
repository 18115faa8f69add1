package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"baton/node/client"
)

// crowd are clients that do nothing until the leader fails.
type crowd []*client.Client

// gather connects n clients.
func gather(ctx context.Context, cfg client.Config, n int) (c crowd, err error) {
	for range n {
		one, err := client.New(cfg)
		if err != nil {
			return c, fmt.Errorf("connect client %d: %w", len(c)+1, err)
		}
		c = append(c, one)
	}
	for i, one := range c {
		if err := one.Wait(ctx); err != nil {
			return c, fmt.Errorf("connect client %d: %w", i+1, err)
		}
	}
	return c, nil
}

// send has each of them send a message, as whoever waited for a leader does. done returns
// when the last receipt came.
func (c crowd) send(ctx context.Context) (done func() (last time.Time, err error)) {
	var all errgroup.Group
	at := make([]time.Time, len(c))
	for i, one := range c {
		all.Go(func() error {
			r, err := one.Send(ctx, "/queue/bench.clients", "text/plain", nil, nil)
			if at[i] = r.At; err != nil {
				return fmt.Errorf("client %d of %d was not served again in time: %w", i+1, len(c), err)
			}
			return nil
		})
	}
	return func() (time.Time, error) {
		err := all.Wait()
		return slices.MaxFunc(append(at, time.Time{}), time.Time.Compare), err
	}
}

func (c crowd) leave() {
	for _, one := range c {
		go one.Close() // each waits for its goodbye
	}
	for _, one := range c {
		one.Close()
	}
}
