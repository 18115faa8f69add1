package e2e

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/protocol/stompserver/stomptest"
)

// move consumes each message of a queue and sends a copy to each queue in to, in one transaction.
// It retries after failures.
func move(c *cluster.Cluster, from string, to []string, stop chan struct{}, commits *atomic.Int64) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		conn, err := stomptest.Dial(c.StompAddresses())
		if err != nil {
			continue
		}
		err = conn.Request("SUBSCRIBE", "", "id:1", "destination:/queue/"+from, "ack:client-individual", "activemq.prefetchSize:3")
		for err == nil {
			err = moveOne(conn, to)
			if err == nil {
				commits.Add(1)
			}
			select {
			case <-stop:
				err = fmt.Errorf("stopped")
			default:
			}
		}
		conn.Close()
	}
}

func moveOne(conn *stomptest.Conn, to []string) error {
	f, err := conn.Next()
	if err != nil {
		return err
	}
	if f.Command != "MESSAGE" {
		return fmt.Errorf("%s: %s", f.Command, f.Get("message"))
	}
	if err := conn.Write("BEGIN", "", "transaction:t"); err != nil {
		return err
	}
	for _, queue := range to {
		if err := conn.Write("SEND", string(f.Body), "destination:/queue/"+queue, "transaction:t"); err != nil {
			return err
		}
	}
	if err := conn.Write("ACK", "", "id:"+f.Get("ack"), "transaction:t"); err != nil {
		return err
	}
	return conn.Request("COMMIT", "", "transaction:t")
}

// A transaction that consumes from one queue and sends to two is atomic during repeated leader
// kills. Each target queue must contain every message once.
func TestTransactionsAreAtomicAcrossFailovers(t *testing.T) {
	batontest.Long(t, "kills leaders")
	t.Parallel()
	c := launch(t, nil)
	const messages = 3000
	to := []string{"left", "right"}
	producer, err := stomptest.Dial(c.StompAddresses())
	require.NoError(t, err)
	defer producer.Close()
	require.NoError(t, producer.Write("BEGIN", "", "transaction:all"))
	for i := range messages {
		require.NoError(t, producer.Write("SEND", fmt.Sprint(i), "destination:/queue/from", "transaction:all"))
	}
	require.NoError(t, producer.Request("COMMIT", "", "transaction:all"))

	var commits atomic.Int64
	var movers sync.WaitGroup
	stop := make(chan struct{})
	halt := sync.OnceFunc(func() { close(stop) })
	defer halt()
	for range 4 {
		movers.Go(func() { move(c, "from", to, stop, &commits) })
	}
	for range 3 {
		before := commits.Load()
		await(t, "transactions are committed", func() bool {
			return commits.Load() > before+100 || depthNow(c, "from") == 0
		})
		leader := leaderOf(t, c)
		require.NoError(t, c.Do(t.Context(), "kill", leader))
		before = commits.Load()
		await(t, "transactions are committed by the next leader", func() bool {
			return commits.Load() > before+100 || depthNow(c, "from") == 0
		})
		require.NoError(t, c.Start(leader))
		require.NoError(t, c.WaitHealthy(within(t)))
	}
	await(t, "all are moved", func() bool { return depthNow(c, "from") == 0 })
	halt()
	require.NoError(t, c.Do(t.Context(), "kill", leaderOf(t, c))) // unblocks a mover that waits on an empty queue
	movers.Wait()
	require.NoError(t, c.StartAll())
	require.NoError(t, c.WaitHealthy(within(t)))
	t.Logf("%d transactions were confirmed, %d happened", commits.Load(), messages)
	for _, queue := range to {
		received := drain(t, c, queue)
		require.Len(t, received, messages, queue)
		for body, n := range received {
			require.Equal(t, 1, n, "%s in %s", body, queue)
		}
	}
	chainsEqual(t, c)
}
