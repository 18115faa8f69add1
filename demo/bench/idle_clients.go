package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"baton/node/client"
)

// idleClients are connected clients that send nothing until the leader fails.
type idleClients []*client.Client

// connectIdleClients connects n clients. The caller must close the result, even after an error.
func connectIdleClients(ctx context.Context, cfg client.Config, n int) (c idleClients, err error) {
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

// sendAll makes each client send one message in the background. The returned function waits for all
// receipts and returns the time of the last one.
func (c idleClients) sendAll(ctx context.Context) (done func() (last time.Time, err error)) {
	var all errgroup.Group
	at := make([]time.Time, len(c))
	for i, one := range c {
		all.Go(func() error {
			r, err := one.Send(ctx, "/queue/bench.clients", "text/plain", nil, nil)
			at[i] = r.At
			if err != nil {
				return fmt.Errorf("client %d of %d did not reconnect in time: %w", i+1, len(c), err)
			}
			return nil
		})
	}
	return func() (time.Time, error) {
		err := all.Wait()
		return slices.MaxFunc(append(at, time.Time{}), time.Time.Compare), err
	}
}

func (c idleClients) closeAll() {
	for _, one := range c {
		go one.Close() // close in parallel, because Close waits for a DISCONNECT receipt
	}
	for _, one := range c {
		one.Close()
	}
}
