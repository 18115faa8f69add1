package broker_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
)

// When the connection memory and the reserve are used up, a consumer gets fewer messages than its prefetch.
// It gets more when it acknowledges one, and when another connection frees memory.
func TestPrefetchPausesNearTheConnectionMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const budget = 1 << 20
		const messages = 1000
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.ConnectionBytes, c.BatchReserve = budget, 1 })
		greedy := attach(t, b)
		require.NoError(t, greedy.sess.Memory.Reserve(budget))
		c := attach(t, b)
		for i := range messages {
			c.send(t, "q", fmt.Sprint(i))
		}
		sub := c.subscribe(t, "q", broker.Individual, messages)
		synctest.Wait()
		delivered := b.Stats().Delivered
		require.Positive(t, delivered)
		require.Less(t, delivered, uint64(messages/2))

		for tag := range delivered {
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: tag + 1}, "", ""))
		}
		require.NoError(t, c.sess.Flush())
		synctest.Wait()
		require.Greater(t, b.Stats().Delivered, delivered)
		require.Less(t, b.Stats().Delivered, uint64(messages))

		require.NoError(t, greedy.sess.Close(false))
		synctest.Sleep(2 * time.Second)
		require.EqualValues(t, messages, b.Stats().Delivered)

		c.sess.Unsubscribe(sub)
		require.Zero(t, b.Stats().ConnectionBytes)
		b.Close()
	})
}
