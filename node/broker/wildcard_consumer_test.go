package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/selector"
	"baton/store/record"
)

func TestWildcardConsumersOfLaterQueuesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, queues = 100, 40
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.Consumers = limit })
		modest := attach(t, b)
		greedy := attach(t, b)
		producer := attach(t, b)
		modest.listen(t, broker.SubscribeOptions{From: pattern("jobs.>"), Mode: broker.Individual, Prefetch: queues})
		for range 20 {
			greedy.listen(t, broker.SubscribeOptions{From: pattern("jobs.>"), Mode: broker.Individual})
		}
		for i := range queues {
			producer.publish(t, fmt.Sprint("jobs.", i), i, i)
			synctest.Wait()
			require.LessOrEqual(t, b.Stats().Subscriptions, limit*9/10)
		}
		require.Len(t, greedy.evictions(), 1)
		require.Contains(t, greedy.evictions()[0], "--max-consumers")
		require.Empty(t, modest.evictions())
		require.Equal(t, queues, modest.count())

		require.NoError(t, greedy.sess.Close(true))
		require.NoError(t, modest.sess.Close(false))
		require.Zero(t, b.Stats().Subscriptions)
	})
}

func TestWildcardConsumerCountsItsSelectorInEachQueue(t *testing.T) {
	b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.Consumers = 100 })
	c := attach(t, b)
	for i := range 10 {
		c.publish(t, fmt.Sprint("jobs.", i), i, i)
	}
	long, err := selector.Parse("a IN (" + strings.Repeat("'x', ", 200) + "'y')")
	require.NoError(t, err)
	_, err = c.sess.Subscribe(broker.SubscribeOptions{From: pattern("jobs.>"), Selector: long})
	require.ErrorContains(t, err, "--max-consumers")
}

// blockingClient blocks the goroutine that evicts it.
type blockingClient struct {
	consumer
	resume chan struct{}
}

func (c *blockingClient) Evict(string) { <-c.resume }

func TestAttachingWildcardConsumersDelaysNoOtherQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.Consumers = 20 })
		slow := &blockingClient{resume: make(chan struct{})}
		slow.sess = b.NewSession(slow)
		defer slow.sess.Close(false)
		defer close(slow.resume)
		for range 30 {
			slow.listen(t, broker.SubscribeOptions{From: pattern("jobs.>"), Mode: broker.Individual})
		}
		c := attach(t, b)
		c.publish(t, "jobs.1", 1, 1)
		synctest.Wait()
		require.Equal(t, 18, b.Stats().Subscriptions, "the attachment is blocked at the limit")

		c.publish(t, "other", 1, 1)
		c.subscribe(t, "other", broker.Individual, 1)
		c.next(t, 1)
	})
}

func TestFirstMessageOfQueueFollowsWildcardPriorities(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	low, high := attach(t, b), attach(t, b)
	const queues = 50
	for range 200 {
		low.listen(t, broker.SubscribeOptions{From: pattern(">"), Mode: broker.Individual, Prefetch: queues})
	}
	high.listen(t, broker.SubscribeOptions{
		From:     pattern("jobs.*"),
		Mode:     broker.Individual,
		Prefetch: queues,
		Priority: 1,
	})
	for i := range queues {
		low.publish(t, fmt.Sprint("jobs.", i), i, i)
	}
	eventually(t, "all deliveries", func() bool { return low.count()+high.count() == queues })
	require.Zero(t, low.count())
}

// Another consumer has taken the messages for which the first queue wanted the prefetch. That queue needs several
// searches of its selector index to find that out.
func TestUnusedPrefetchGoesToTheNextQueue(t *testing.T) {
	red, err := selector.Parse("color = 'red'")
	require.NoError(t, err)
	for taken := 1; taken <= 12; taken++ {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t)
			p := attach(t, b)
			send := func(queue, color string, count int) {
				m := record.Message{Priority: 4, Headers: []record.HeaderField{{Name: "color", Value: color}}}
				for range count {
					require.NoError(t, p.sess.Send(queueNamed(queue), m, "", ""))
				}
				require.NoError(t, p.sess.Flush())
				synctest.Wait()
			}
			send("q.a", "blue", 1)
			c := attach(t, b)
			sub := c.start(t, broker.SubscribeOptions{From: pattern("q.*"), Mode: broker.Individual, Prefetch: 1, Selector: red})
			send("q.first", "red", 1)
			first := c.next(t, 1)[0]

			send("q.a", "red", taken)
			send("q.a", "blue", 1)
			send("q.b", "red", 1)
			other := attach(t, b)
			other.start(t, broker.SubscribeOptions{From: queueNamed("q.a"), Mode: broker.Individual, Prefetch: taken, Selector: red})
			other.next(t, taken)

			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: first.Tag}, "", ""))
			synctest.Wait()
			require.Equal(t, 1, c.count(), "after %d taken messages", taken)
		})
	}
}
