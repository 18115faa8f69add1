package broker_test

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/selector"
	"baton/store/record"
)

func (c *consumer) listen(t testing.TB, o broker.SubscribeOptions) *broker.Subscription {
	t.Helper()
	sub, err := c.sess.Subscribe(o)
	require.NoError(t, err)
	c.sess.Start(sub)
	sub.Resume()
	return sub
}

func pattern(name string) []destination.Destination {
	return []destination.Destination{{Kind: destination.Queue, Pattern: true, Name: name}}
}

// A wildcard consumer receives from many queues, including new ones, within its prefetch.
func TestWildcardConsumerOfManyQueues(t *testing.T) {
	queues := 20_000 / batontest.Stride(10)
	log := brokertest.NewLog()
	b := log.Broker(t)
	p := attach(t, b)
	for i := range queues {
		name := fmt.Sprint("many.", i)
		if i%10 == 0 {
			p.publish(t, name, i, i)
		} else {
			p.subscribe(t, name, broker.Auto, 1) // an empty queue
		}
	}
	c := attach(t, b)
	sub := c.listen(t, broker.SubscribeOptions{From: pattern("many.*"), Mode: broker.Individual, Prefetch: 10})
	seen := map[string]bool{}
	for len(seen) < queues/10 {
		d := c.next(t, 1)[0]
		require.LessOrEqual(t, c.count(), 10)
		require.Equal(t, "/queue/many."+string(d.Message.Body), d.Destination)
		seen[string(d.Message.Body)] = true
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
	}
	p.publish(t, "many.new", 7, 7)
	require.Equal(t, "/queue/many.new", c.next(t, 1)[0].Destination)
}

// Read-ahead for a wildcard consumer depends on its prefetch, not on the number of queues.
func TestWildcardConsumerLimitsReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		first := log.Broker(t)
		p := attach(t, first)
		for i := range 1000 {
			p.publish(t, fmt.Sprint("many.", i), 1, 5)
		}
		first.Close()
		c := attach(t, log.Broker(t))
		c.listen(t, broker.SubscribeOptions{From: pattern("many.*"), Mode: broker.Individual, Prefetch: 50})
		c.next(t, 50)
		synctest.Wait()
		require.Less(t, log.Reads(), 1000)
	})
}

func TestConsumerLimit(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) { c.Consumers, c.Durables = 5, 1 })
	p := attach(t, b)
	for i := range 4 {
		p.publish(t, fmt.Sprint("q.", i), i, i)
	}
	c := attach(t, b)
	c.subscribe(t, "q.0", broker.Auto, 1)
	c.subscribe(t, "q.0", broker.Auto, 1)
	_, err := c.sess.Subscribe(broker.SubscribeOptions{From: pattern("q.*"), Prefetch: 1})
	require.ErrorIs(t, err, broker.ErrDestination)
	require.ErrorContains(t, err, "too many consumers (6, limit 5)")
	require.ErrorContains(t, err, "baton client list")
	c.listen(t, broker.SubscribeOptions{From: pattern("*.1"), Prefetch: 1})

	topic := []destination.Destination{{Kind: destination.Topic, Name: "t"}}
	c.sess.Identity.SetClientID("me")
	sub := c.listen(t, broker.SubscribeOptions{From: topic, Durable: "a", Prefetch: 1})
	c.sess.Unsubscribe(sub)
	_, err = c.sess.Subscribe(broker.SubscribeOptions{From: topic, Durable: "b", Prefetch: 1})
	require.ErrorContains(t, err, "the maximum of 1 durable subscriptions")
	require.ErrorContains(t, err, "offline-timeout to delete them and their messages")
	require.NoError(t, c.sess.Durables.Delete("a"))
	c.listen(t, broker.SubscribeOptions{From: topic, Durable: "b", Prefetch: 1})
}

// A selector finds a message at the end of a deep queue. It reads each message once and caches
// none.
func TestSelectorOnDeepQueue(t *testing.T) {
	const depth = 20_000
	log := brokertest.NewLog()
	small := func(c *broker.Config) { c.Window, c.CacheQueue = 64, 10_000 }
	p := attach(t, log.Broker(t))
	for i := range depth {
		m := record.Message{
			Priority: 4,
			Body:     []byte(strconv.Itoa(i)),
			Headers:  []record.HeaderField{{Name: "n", Value: strconv.Itoa(i)}},
		}
		require.NoError(t, p.sess.Send(queueNamed("q"), m, "", ""))
	}
	require.NoError(t, p.sess.Flush())
	b := log.Broker(t, small)
	c := attach(t, b)
	want, err := selector.Parse("n % 5000 = 4999")
	require.NoError(t, err)
	reads := log.Reads()
	sub := c.listen(t, broker.SubscribeOptions{
		From:     queueNamed("q"),
		Mode:     broker.Individual,
		Prefetch: 2,
		Selector: want,
	})
	for i := 4999; i < depth; i += 5000 {
		d := c.next(t, 1)[0]
		require.Equal(t, strconv.Itoa(i), string(d.Message.Body))
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
	}
	eventually(t, "all are looked at", func() bool { return log.Reads()-reads >= depth })
	require.Less(t, log.Reads()-reads, depth+500, "no message is looked at again and again")
	require.LessOrEqual(t, b.Stats().CachedBytes, int64(10_000))
	plain := attach(t, b)
	plain.subscribe(t, "q", broker.Individual, 100)
	for i, d := range plain.next(t, 100) {
		require.Equal(t, strconv.Itoa(i), string(d.Message.Body))
	}
}

// Large matching and requeued messages are delivered in several scans, and none is lost.
func TestSelectorMatchesLargeMessages(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) { c.Window, c.CacheQueue = 8, 10_000 })
	p := attach(t, b)
	const count = 40
	for i := range count {
		body := make([]byte, 300_000)
		copy(body, strconv.Itoa(i)+" ")
		m := record.Message{Priority: 4, Body: body, Headers: []record.HeaderField{{Name: "n", Value: strconv.Itoa(i)}}}
		require.NoError(t, p.sess.Send(queueNamed("q"), m, "", ""))
	}
	require.NoError(t, p.sess.Flush())
	// The second consumer receives the messages that the first one requeued or skipped.
	for _, first := range []int{20, 0} {
		want, err := selector.Parse(fmt.Sprint("n >= ", first))
		require.NoError(t, err)
		c := attach(t, b)
		c.listen(t, broker.SubscribeOptions{
			From:     queueNamed("q"),
			Mode:     broker.Individual,
			Prefetch: 100,
			Selector: want,
		})
		seen := map[string]bool{}
		for _, d := range c.next(t, count-first) {
			seen[strings.Fields(string(d.Message.Body[:8]))[0]] = true
		}
		require.Len(t, seen, count-first)
		require.NoError(t, c.sess.Close(false))
	}
}

// A connection's writer and its reader both report a written message when the client disconnects.
// The reader must not requeue the message while the writer's report is in progress.
func TestWrittenMessageOfWildcardConsumerIsNotRequeued(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	c := attach(t, b)
	sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: destinations(t, "q.>"), Mode: broker.Auto, Prefetch: 1})
	require.NoError(t, err)
	c.sess.Start(sub)
	sub.Resume()
	c.sendColors(t, "q.a", "red")
	tag := c.next(t, 1)[0].Tag

	unlock := broker.LockQueue(b, "q.a")
	returned := make(chan bool, 2)
	for range 2 {
		go func() {
			sub.Written(tag)
			returned <- true
		}()
	}
	for range 1000 {
		runtime.Gosched()
	}
	early := len(returned)
	unlock()
	<-returned
	<-returned
	require.Zero(t, early, "Written returned before the message was acknowledged")
}
