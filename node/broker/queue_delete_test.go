package broker_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
)

// runGroupTest runs a test on a broker whose consumer group has an empty queue and no consumer.
func runGroupTest(t *testing.T, test func(*testing.T, *brokertest.Log, *broker.Broker)) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		attach(t, b).useQueue(t, groupQueue)
		synctest.Wait()
		test(t, log, b)
	})
}

func TestQueueDeletionKeepsGroupOfStartingConsumer(t *testing.T) {
	runGroupTest(t, func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
		c := attach(t, b)
		sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: queueNamed(groupQueue), Mode: broker.Individual, Prefetch: 1})
		require.NoError(t, err)
		require.NoError(t, b.Admin().DeleteQueue(t.Context(), groupQueue))
		synctest.Wait()
		c.sess.Start(sub)
		sub.Resume()
		attach(t, b).post(t, "/topic/VirtualTopic.x", "new", "")
		require.Equal(t, []string{"new"}, c.drain(t))
	})
}

func TestConsumerWaitsForRemovalOfGroup(t *testing.T) {
	runGroupTest(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		log.Hold()
		go b.Admin().DeleteQueue(t.Context(), groupQueue)
		synctest.Wait()
		require.True(t, log.Commit(1))
		synctest.Wait()
		require.Equal(t, 1, log.Waiting(), "the removal of the group is proposed")
		c := attach(t, b)
		go c.listen(t, broker.SubscribeOptions{From: queueNamed(groupQueue), Mode: broker.Individual, Prefetch: 1})
		synctest.Wait()
		log.Release()
		synctest.Wait()
		attach(t, b).post(t, "/topic/VirtualTopic.x", "new", "")
		require.Equal(t, []string{"new"}, c.drain(t))
	})
}

func TestGroupWithConsumerCannotBeRemoved(t *testing.T) {
	runGroupTest(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		c := attach(t, b)
		c.subscribe(t, groupQueue, broker.Individual, 1)
		require.ErrorContains(t, b.Admin().RemoveDurable(t.Context(), "-", groupQueue), "has an active consumer")
		require.NoError(t, c.sess.Close(false))

		log.FailProposals(broker.ErrBusy)
		_, err := attach(t, b).sess.Subscribe(broker.SubscribeOptions{From: append(queueNamed(groupQueue), queueNamed("Consumer.new.VirtualTopic.x")...)})
		log.FailProposals(nil)
		require.Error(t, err, "a failed subscription is not a consumer")
		require.NoError(t, b.Admin().RemoveDurable(t.Context(), "-", groupQueue))
	})
}

func TestQueueDeletedDuringDispatchIsDropped(t *testing.T) {
	runGroupTest(t, func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
		resume := broker.StallDispatch(b, groupQueue)
		require.NoError(t, b.Admin().DeleteQueue(t.Context(), groupQueue))
		resume()
		synctest.Wait()
		require.Empty(t, queueNames(b))
		require.Empty(t, b.Admin().DurableSubscriptions())
	})
}

func TestQueueRecreatedDuringDispatchIsKept(t *testing.T) {
	runGroupTest(t, func(t *testing.T, _ *brokertest.Log, b *broker.Broker) {
		resume := broker.StallDispatch(b, groupQueue)
		require.NoError(t, b.Admin().DeleteQueue(t.Context(), groupQueue))
		c := attach(t, b)
		c.send(t, groupQueue, "new")
		resume()
		synctest.Wait()
		c.subscribe(t, groupQueue, broker.Individual, 1)
		require.Equal(t, []string{"new"}, c.drain(t))
	})
}

// If the deletion reported success before the group is removed, a failover could keep the group, and the
// next message would recreate its queue.
func TestQueueDeletionWaitsForRemovalOfGroup(t *testing.T) {
	runGroupTest(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		log.Hold()
		result := make(chan error, 1)
		go func() { result <- b.Admin().DeleteQueue(t.Context(), groupQueue) }()
		synctest.Wait()
		require.True(t, log.Commit(1))
		synctest.Wait()
		require.True(t, log.Fail(1, broker.ErrClosed))
		require.ErrorIs(t, <-result, broker.ErrClosed)
	})
}
