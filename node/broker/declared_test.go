package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
)

const groupQueue = "Consumer.g.VirtualTopic.x"

func withDeclared(t *testing.T, list string) func(*broker.Config) {
	return func(c *broker.Config) { c.Declared = destinations(t, list) }
}

func queueNames(b *broker.Broker) (names []string) {
	synctest.Wait()
	for _, q := range b.Admin().Snapshot() {
		names = append(names, q.Name)
	}
	return names
}

func TestDeclaredDestinationsExistOnEveryLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		for range 2 {
			b := log.Broker(t, withDeclared(t, "/queue/q,/topic/t"))
			c := attach(t, b)
			c.sess.Unsubscribe(c.subscribe(t, "q", broker.Individual, 1))
			require.Equal(t, []string{"q"}, queueNames(b))
			require.True(t, row(b, "q").Declared)
			require.Equal(t, "t", b.Admin().Topics()[0].Name)
			require.Empty(t, browse(t, b, "q", 10))
			_, err := b.Admin().Remove(t.Context(), "q", nil, nil)
			require.NoError(t, err)
			require.ErrorContains(t, b.Admin().DeleteQueue(t.Context(), "q"), "is declared")
			b.Close()
		}
		require.Empty(t, queueNames(log.Broker(t)), "the declaration was removed")
	})
}

func TestDeclaredQueueCollectsFromVirtualTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withDeclared(t, groupQueue))
		b.SubscribeDeclared(t.Context())
		require.ErrorIs(t, b.Admin().RemoveDurable(t.Context(), "-", groupQueue, 0), broker.ErrInUse)
		attach(t, b).post(t, "/topic/VirtualTopic.x", "first", "")
		require.Equal(t, map[string]uint64{groupQueue: 1}, depths(b))
	})
}

func TestDeclaredSubscriptionIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withDeclared(t, groupQueue))
		log.FailProposals(broker.ErrDiskFull)
		b.SubscribeDeclared(t.Context())
		synctest.Sleep(time.Minute)
		require.Empty(t, b.Admin().DurableSubscriptions())
		log.FailProposals(nil)
		synctest.Sleep(time.Minute)
		require.Len(t, b.Admin().DurableSubscriptions(), 1)
	})
}
