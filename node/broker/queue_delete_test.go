package broker_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/store/record"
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
		sub, err := c.sess.Subscribe(broker.SubscribeOptions{
			From:     queueNamed(groupQueue),
			Mode:     broker.Individual,
			Prefetch: 1,
		})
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
		require.ErrorContains(t, b.Admin().RemoveDurable(t.Context(), "-", groupQueue, 0), "has an active consumer")
		require.NoError(t, c.sess.Close(false))

		log.FailProposals(broker.ErrBusy)
		from := append(queueNamed(groupQueue), queueNamed("Consumer.new.VirtualTopic.x")...)
		_, err := attach(t, b).sess.Subscribe(broker.SubscribeOptions{From: from})
		log.FailProposals(nil)
		require.Error(t, err, "a failed subscription is not a consumer")
		require.NoError(t, b.Admin().RemoveDurable(t.Context(), "-", groupQueue, 0))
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

func TestQueueDeletionFailsIfMessageArrivesFirst(t *testing.T) {
	for _, priority := range []uint8{4, 9} {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			b := log.Broker(t)
			c := attach(t, b)
			c.useQueue(t, "q")
			log.Hold()
			require.NoError(t, c.sess.Send(queueNamed("q"), record.Message{Priority: priority}, "", ""))
			require.NoError(t, c.sess.Flush())
			result := make(chan error, 1)
			go func() { result <- b.Admin().DeleteQueue(t.Context(), "q") }()
			synctest.Wait()
			log.Release()
			require.ErrorIs(t, <-result, broker.ErrInUse)
			require.Equal(t, map[string]uint64{"q": 1}, depths(b))
		})
	}
}

func TestDeletedGroupCollectsNothing(t *testing.T) {
	for _, backlog := range []uint64{0, 300} {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			var audit []adminapi.AuditEntry
			b := log.Broker(t, func(c *broker.Config) {
				c.OnChange = func(e adminapi.AuditEntry) { audit = append(audit, e) }
			})
			c := attach(t, b)
			sub := c.subscribe(t, groupQueue, broker.Individual, 0)
			for range backlog {
				c.post(t, "/topic/VirtualTopic.x", "old", "")
			}
			require.ErrorIs(t, c.sess.JMS.DeleteDestination(queueNamed(groupQueue)), broker.ErrInUse)
			c.sess.Unsubscribe(sub)
			for range 2 {
				require.NoError(t, c.sess.JMS.DeleteDestination(queueNamed(groupQueue)))
			}
			require.Equal(t, []adminapi.AuditEntry{{
				User:     adminapi.AnonymousUser,
				Action:   "delete queue",
				Details:  groupQueue,
				Messages: &backlog,
				Outcome:  adminapi.OutcomeDone,
			}}, audit)

			c.post(t, "/topic/VirtualTopic.x", "before the failover", "")
			b.Close()
			b = log.Broker(t)
			attach(t, b).post(t, "/topic/VirtualTopic.x", "after the failover", "")
			require.Empty(t, queueNames(b))
			require.Empty(t, b.Admin().DurableSubscriptions())
		})
	}
}

// A message that was routed before the removal of the group must not leave a queue behind.
func TestClientDeletionRemovesLateCopies(t *testing.T) {
	runGroupTest(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		producer := attach(t, b)
		require.NoError(t, producer.sess.Begin("tx", ""))
		producer.post(t, "/topic/VirtualTopic.x", "late", "tx")
		producer.post(t, "/topic/VirtualTopic.x", "early", "")
		log.Hold()
		result := make(chan error, 1)
		go func() { result <- attach(t, b).sess.JMS.DeleteDestination(queueNamed(groupQueue)) }()
		synctest.Wait()
		require.True(t, log.Commit(1), "the removal of the group")
		synctest.Wait()
		require.NoError(t, producer.sess.Commit("tx", ""))
		require.NoError(t, producer.sess.Flush())
		log.Release()
		require.NoError(t, <-result)
		require.Empty(t, log.Queues())
	})
}

func TestClientDeletionKeepsDeclaredAndPreparedState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withDeclared(t, "/queue/"+groupQueue))
		b.SubscribeDeclared(t.Context())
		c := attach(t, b)
		c.post(t, "/topic/VirtualTopic.x", "purged", "")
		require.NoError(t, c.sess.JMS.DeleteDestination(queueNamed(groupQueue)))
		c.post(t, "/topic/VirtualTopic.x", "collected", "")

		xa := attach(t, b)
		xa.send(t, "prepared", "x")
		xa.prepare(t, "tx", "prepared")
		require.NoError(t, xa.sess.Close(false))
		require.ErrorIs(t, c.sess.JMS.DeleteDestination(queueNamed("prepared")), broker.ErrInUse)
		require.Equal(t, map[string]uint64{groupQueue: 1, "prepared": 1}, depths(b))
	})
}

func TestTopicWithDurableSubscriptionCannotBeDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		c := attach(t, b)
		topic := []destination.Destination{{Kind: destination.Topic, Name: "t"}}
		c.sess.Identity.SetClientID("c")
		c.sess.Unsubscribe(c.listen(t, broker.SubscribeOptions{From: topic, Durable: "d"}))
		c.post(t, "/topic/t", "x", "")
		require.ErrorIs(t, c.sess.JMS.DeleteDestination(topic), broker.ErrInUse)
		require.NoError(t, c.sess.Durables.Delete("d"))
		require.NoError(t, c.sess.JMS.DeleteDestination(topic))
		require.Empty(t, b.Admin().Topics())
	})
}

func TestDeletionPreviewRefusesAQueueWithAPreparedAck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		xa := attach(t, b)
		xa.send(t, "q", "x")
		xa.prepare(t, "tx", "q")
		require.NoError(t, xa.sess.Close(false))
		require.ErrorContains(t, b.Admin().Preview().DeleteQueue(t.Context(), "q"), "baton transaction list")

		b.Close()
		b = log.Broker(t)
		require.ErrorContains(t, b.Admin().Preview().DeleteQueue(t.Context(), "q"), "baton transaction list", "after a failover")
		require.NoError(t, b.Admin().DecidePrepared(t.Context(), b.Admin().Prepared()[0].ID, false))
		synctest.Wait()
		require.NoError(t, b.Admin().Preview().DeleteQueue(t.Context(), "q"))
		require.ErrorIs(t, b.Admin().Preview().DeleteQueue(t.Context(), "other"), broker.ErrNoQueue)
	})
}
