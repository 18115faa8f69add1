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
func connectIdleClients(ctx context.Context, cfg client.Config, n int) (clients idleClients, err error) {
	for range n {
		c, err := client.New(cfg)
		if err != nil {
			return clients, fmt.Errorf("connect client %d: %w", len(clients)+1, err)
		}
		clients = append(clients, c)
	}
	for i, c := range clients {
		if err := c.Wait(ctx); err != nil {
			return clients, fmt.Errorf("connect client %d: %w", i+1, err)
		}
	}
	return clients, nil
}

// sendAll makes each client send one message in the background. The returned function waits for all
// receipts and returns the time of the last one.
func (c idleClients) sendAll(ctx context.Context) (wait func() (last time.Time, err error)) {
	var sends errgroup.Group
	receiptTimes := make([]time.Time, len(c))
	for i, idle := range c {
		sends.Go(func() error {
			receipt, err := idle.Send(ctx, "/queue/bench.clients", "text/plain", nil, nil)
			receiptTimes[i] = receipt.At
			if err != nil {
				return fmt.Errorf("client %d of %d did not reconnect in time: %w", i+1, len(c), err)
			}
			return nil
		})
	}
	return func() (time.Time, error) {
		err := sends.Wait()
		if len(receiptTimes) == 0 {
			return time.Time{}, err
		}
		return slices.MaxFunc(receiptTimes, time.Time.Compare), err
	}
}

func (c idleClients) closeAll() {
	for _, idle := range c {
		go idle.Close() // close in parallel, because Close waits for a DISCONNECT receipt
	}
	for _, idle := range c {
		idle.Close() // the second call waits until the client has stopped
	}
}
