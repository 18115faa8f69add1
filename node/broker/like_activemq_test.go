package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/failure"
	"baton/store/record"
)

// These tests cover messages that ActiveMQ keeps, and that are easy to drop without an error.

func TestTemporaryQueueDeadLettersInActiveMQMode(t *testing.T) {
	const replies = "/temp-queue/replies"
	activeMQ := withRules(t, `{match: /queue/>, dead-letter: {queue: "DLQ.{name}"}}`)
	send := func(t *testing.T, c *consumer, m record.Message) {
		require.NoError(t, c.sess.Send(destinations(t, replies), m, "", ""))
		require.NoError(t, c.sess.Flush())
	}

	t.Run("a persistent message goes to the shared queue", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, activeMQ)
			c := attach(t, b)
			c.subscribeTo(t, replies, 1)
			send(t, c, record.Message{Body: []byte("rejected")})
			send(t, c, record.Message{Body: []byte("expired"), Deadline: time.Now().Add(time.Second).UnixMilli()})
			send(t, c, record.Message{Body: []byte("non-persistent"), NonPersistent: true})
			synctest.Sleep(time.Minute)
			c.rejectNext(t)
			c.rejectNext(t)
			require.Equal(t, map[string]uint64{"ActiveMQ.DLQ": 2}, depths(b))
			require.Zero(t, b.Stats().MemoryBytes)

			reader := attach(t, b)
			reader.subscribe(t, "ActiveMQ.DLQ", broker.Individual, 2)
			var bodies []string
			for _, d := range reader.next(t, 2) {
				bodies = append(bodies, string(d.Message.Body))
				require.Contains(t, header(d.Message, failure.HeaderOrigin), "temp-queue/")
			}
			require.ElementsMatch(t, []string{"rejected", "expired"}, bodies)
		})
	})
	t.Run("it waits in memory while the store is full", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, activeMQ, storeLimit(1000))
			c := attach(t, b)
			c.fillStore(t, 1000)
			c.subscribeTo(t, replies, 1)
			send(t, c, record.Message{Body: []byte(strings.Repeat("x", 5000))})
			c.rejectNext(t)
			synctest.Sleep(time.Minute)
			require.Equal(t, map[string]uint64{"filler": 1}, depths(b))
			require.Greater(t, b.Stats().MemoryBytes, int64(5000))

			purge(t, b, "filler")
			synctest.Sleep(time.Minute)
			require.Equal(t, map[string]uint64{"ActiveMQ.DLQ": 1}, depths(b))
			require.Zero(t, b.Stats().MemoryBytes)
		})
	})
	t.Run("the default mode keeps replies private", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t)
			c := attach(t, b)
			c.subscribeTo(t, replies, 1)
			send(t, c, record.Message{Deadline: time.Now().Add(-time.Second).UnixMilli()})
			synctest.Sleep(time.Minute)
			require.Empty(t, depths(b))
		})
	})
}

func TestBrowserStartsAConsumerGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const queue = "Consumer.A.VirtualTopic.t"
		routes := withRoutes(t, `from: /topic/VirtualTopic.>, to: ["/queue/Consumer.*.{name}"]`)
		b := brokertest.NewLog().Broker(t, routes)
		c := attach(t, b)
		c.listen(t, broker.SubscribeOptions{From: queueNamed(queue), Browse: true, Prefetch: 1})
		c.sendSized(t, "/topic/VirtualTopic.t", 1)
		require.Equal(t, map[string]uint64{queue: 1}, depths(b))
	})
}

func TestDurableSubscriptionWithGeneratedClientID(t *testing.T) {
	subscribe := func(t *testing.T, c *consumer) *broker.Subscription {
		o := broker.SubscribeOptions{
			From:     destinations(t, "/topic/t"),
			Durable:  "n",
			Mode:     broker.Individual,
			Prefetch: 1,
		}
		return c.listen(t, o)
	}
	start := func(t *testing.T) (*brokertest.Log, *broker.Broker, *consumer) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		c.sess.Durables.GenerateClientID()
		c.sess.Unsubscribe(subscribe(t, c))
		c.sendSized(t, "/topic/t", 1)
		synctest.Wait()
		require.Len(t, b.Admin().DurableSubscriptions(), 1)
		return log, b, c
	}

	t.Run("its connection resumes it, and ends it", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			_, b, c := start(t)
			subscribe(t, c)
			c.next(t, 1)
			require.NoError(t, c.sess.Close(false))
			synctest.Sleep(time.Minute)
			require.Empty(t, b.Admin().DurableSubscriptions())
		})
	})
	t.Run("a new leader ends it", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			log, b, _ := start(t)
			b.Close()
			b = log.Broker(t)
			synctest.Sleep(time.Minute)
			require.Empty(t, b.Admin().DurableSubscriptions())
		})
	})
	t.Run("no client can choose such an ID", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			_, b, _ := start(t)
			other := attach(t, b)
			other.sess.Identity.SetClientID(b.Admin().DurableSubscriptions()[0].ClientID)
			_, err := other.sess.Subscribe(broker.SubscribeOptions{From: destinations(t, "/topic/t"), Durable: "n"})
			require.ErrorContains(t, err, "reserved")
		})
	})
}
