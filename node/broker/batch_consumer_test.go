package broker_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// A batchConsumer acknowledges only complete batches.
type batchConsumer struct {
	*consumer
	sub        *broker.Subscription
	size       int
	transacted bool
	received   int
}

// process takes the pending deliveries, and acknowledges each batch that they complete.
func (c *batchConsumer) process(t *testing.T) {
	for _, d := range c.next(t, c.count()) {
		c.received++
		if c.received%c.size != 0 {
			continue
		}
		batch := broker.Ref{UpTo: true, From: d.Tag - uint64(c.size) + 1, Tag: d.Tag, ID: d.Message.ID}
		if !c.transacted {
			require.NoError(t, c.sess.Ack(c.sub, batch, "", ""))
			require.NoError(t, c.sess.Flush())
			continue
		}
		require.NoError(t, c.sess.Begin("tx", ""))
		covered, err := c.sess.JMS.AckCounted(c.sub, batch, "tx")
		require.NoError(t, err)
		require.Equal(t, c.size, covered)
		require.NoError(t, c.sess.Commit("tx", ""))
		require.NoError(t, c.sess.Flush())
	}
}

// In each case, the memory holds a few batches, but not one batch for every consumer.
func TestMemoryNeverStopsBatchConsumers(t *testing.T) {
	const consumers, batch, messages = 8, 200, 400
	for name, c := range map[string]struct {
		from, to   string // with %d for the number of the consumer
		options    broker.SubscribeOptions
		transacted bool
		bodyBytes  int
		reserve    int64
	}{
		"queues":             {from: "/queue/q%d", options: broker.SubscribeOptions{Mode: broker.Cumulative}},
		"transacted queues":  {from: "/queue/q%d", options: broker.SubscribeOptions{Mode: broker.Individual}, transacted: true},
		"wildcard consumers": {from: "/queue/q%d.>", to: "/queue/q%d.a", options: broker.SubscribeOptions{Mode: broker.Cumulative}},
		"STOMP subscribers":  {from: "/topic/t%d", options: broker.SubscribeOptions{Mode: broker.Cumulative}},
		"large messages":     {from: "/topic/t%d", options: broker.SubscribeOptions{Mode: broker.Cumulative}, bodyBytes: 8000},
		"JMS subscribers":    {from: "/topic/t%d", options: jmsSubscriber, reserve: 1},
		"transacted JMS":     {from: "/topic/t%d", options: jmsSubscriber, reserve: 1, transacted: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, slowPolicy(policy.Block, 0), func(cfg *broker.Config) {
					cfg.ConnectionBytes = 128 << 10
					cfg.BatchReserve = cmp.Or(c.reserve, 192<<10)
					cfg.MemoryBytes = 8 << 20
					if c.bodyBytes > 0 { // only the topic memory is short
						cfg.ConnectionBytes = 8 << 20
					}
				})
				var all []*batchConsumer
				for i := range consumers {
					x := &batchConsumer{consumer: attach(t, b), size: batch, transacted: c.transacted}
					options := c.options
					options.From = destinations(t, fmt.Sprintf(c.from, i))
					options.Prefetch = batch + 10
					x.sub = x.start(t, options)
					all = append(all, x)
					producer := attach(t, b)
					go producer.sendMany(destinations(t, fmt.Sprintf(cmp.Or(c.to, c.from), i)), messages, c.bodyBytes)
				}

				for range 200 {
					synctest.Sleep(time.Second / 4)
					require.LessOrEqual(t, b.Stats().BatchReserve, b.Limits().BatchReserve+32<<10)
					for _, x := range all {
						x.process(t)
					}
				}
				for i, x := range all {
					require.Equal(t, messages, x.received, "messages of consumer %d", i)
					x.sess.Unsubscribe(x.sub)
				}
				require.Zero(t, b.Stats().BatchReserve)
				require.Zero(t, b.Stats().ConnectionBytes)
				b.Close()
			})
		})
	}
}

var jmsSubscriber = broker.SubscribeOptions{Mode: broker.Individual, ClientRedelivers: true, Pending: -1}

func (c *consumer) start(t *testing.T, options broker.SubscribeOptions) *broker.Subscription {
	sub, err := c.sess.Subscribe(options)
	require.NoError(t, err)
	c.sess.Start(sub)
	sub.Resume()
	return sub
}

// sendMany sends n messages. It ignores errors, because the tests count the deliveries.
func (c *consumer) sendMany(to []destination.Destination, n, bodyBytes int) {
	for range n {
		_ = c.sess.Send(to, record.Message{Priority: 4, Body: []byte(strings.Repeat("x", bodyBytes))}, "", "")
		_ = c.sess.Flush()
	}
}

// The deliveries of a JMS subscriber need no memory when it is short. They still count toward the prefetch,
// also after acknowledgements in any order and after a rollback.
func TestCompactedDeliveriesKeepThePrefetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const memory, prefetch = 1 << 20, 1000
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.ConnectionBytes = memory })
		require.NoError(t, attach(t, b).sess.Memory.Reserve(memory))
		c := attach(t, b)
		options := jmsSubscriber
		options.From = destinations(t, "/topic/t")
		options.Prefetch = prefetch
		sub := c.start(t, options)
		attach(t, b).sendMany(options.From, 2*prefetch, 0)
		check := func(delivered int) {
			t.Helper()
			require.NoError(t, c.sess.Flush())
			synctest.Wait()
			require.Equal(t, delivered, c.count())
			require.Less(t, b.Stats().ConnectionBytes+b.Stats().BatchReserve, int64(memory+32<<10))
		}
		check(prefetch)

		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: 500}, "", ""))
		require.ErrorIs(t, c.sess.Ack(sub, broker.Ref{Tag: 500}, "", ""), broker.ErrUnknownMessage)
		require.ErrorIs(t, c.sess.Ack(sub, broker.Ref{UpTo: true, Tag: 500, ID: "gone"}, "", ""), broker.ErrUnknownMessage)
		check(prefetch + 1)

		require.NoError(t, c.sess.Begin("tx", ""))
		covered, err := c.sess.JMS.AckCounted(sub, broker.Ref{UpTo: true, From: 401, Tag: 700}, "tx")
		require.NoError(t, err)
		require.Equal(t, 299, covered)
		check(prefetch + 300)
		require.NoError(t, c.sess.Rollback("tx", ""))
		check(prefetch + 300)
		unacked, awaitingAck := sub.DeliveryState(600)
		require.True(t, unacked && awaitingAck)

		require.NoError(t, c.sess.Ack(sub, broker.Ref{UpTo: true, Tag: 400}, "", ""))
		check(prefetch + 401)
		b.Close()
	})
}
