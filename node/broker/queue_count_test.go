package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/store/record"
)

func withQueues(n int) func(*broker.Config) {
	return func(c *broker.Config) { c.Queues = n }
}

func TestEveryPathRespectsTheQueueLimit(t *testing.T) {
	normal := record.Message{Priority: 4}
	send := func(to string, m record.Message) func(*testing.T, *broker.Broker, *consumer) error {
		return func(t *testing.T, _ *broker.Broker, c *consumer) error {
			return c.sess.Send(destinations(t, to), m, "", "")
		}
	}
	subscribe := func(from, durable string) func(*testing.T, *broker.Broker, *consumer) error {
		return func(t *testing.T, _ *broker.Broker, c *consumer) error {
			c.sess.Identity.SetClientID("client")
			_, err := c.sess.Subscribe(broker.SubscribeOptions{From: destinations(t, from), Durable: durable})
			return err
		}
	}
	for name, create := range map[string]func(*testing.T, *broker.Broker, *consumer) error{
		"send":                 send("/queue/new", normal),
		"composite send":       send("/queue/a,/queue/new", normal),
		"another priority":     send("/queue/a", record.Message{Priority: 9}),
		"consumer":             subscribe("/queue/new", ""),
		"composite consumer":   subscribe("/queue/a,/queue/new", ""),
		"consumer group":       subscribe("/queue/Consumer.A.VirtualTopic.t", ""),
		"wildcard group":       subscribe("/queue/Consumer.A.VirtualTopic.>", ""),
		"durable subscription": subscribe("/topic/t", "d"),
		"producer": func(t *testing.T, b *broker.Broker, c *consumer) error {
			t.Cleanup(b.AddProducer(queueNamed("new")))
			return c.sess.Send(queueNamed("new"), normal, "", "")
		},
		"publish": func(t *testing.T, b *broker.Broker, _ *consumer) error {
			_, err := b.Admin().Publish(t.Context(), "new", normal)
			return err
		},
		"move": func(t *testing.T, b *broker.Broker, _ *consumer) error {
			progress, err := b.Admin().Move(t.Context(), "a", "new", nil, nil)
			require.NoError(t, err)
			return fmt.Errorf("%w: %s", broker.ErrFull, progress.Reason)
		},
	} {
		t.Run(name, func(t *testing.T) {
			log := brokertest.NewLog()
			attach(t, log.Broker(t)).publish(t, "a", 1, 1)
			b := log.Broker(t, withQueues(2))
			c := attach(t, b)
			c.publish(t, "b", 1, 1)
			err := create(t, b, c)
			require.ErrorIs(t, err, broker.ErrFull)
			require.ErrorContains(t, err, "--max-queues")
			require.ErrorContains(t, err, "inactive-timeout")
			require.Len(t, b.Admin().Snapshot(), 2)
			c.publish(t, "a", 2, 2)
			require.Equal(t, 2, log.Depth("a"))
		})
	}
}

func TestQueueCountsFromItsReservationToItsDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withQueues(1))
		c := attach(t, b)
		send := func(queue, tx string) error {
			return c.sess.Send(queueNamed(queue), record.Message{Priority: 4}, tx, "")
		}
		require.ErrorIs(t, send(strings.Repeat("x", 300), ""), broker.ErrFull, "a long name counts twice")
		require.ErrorIs(t, send(strings.Repeat("x.", 10)+"x", ""), broker.ErrFull, "a deep name counts twice")

		require.NoError(t, c.sess.Begin("tx", ""))
		require.NoError(t, send("a", "tx"))
		require.ErrorIs(t, send("b", ""), broker.ErrFull)
		require.NoError(t, c.sess.Rollback("tx", ""))

		c.sess.Unsubscribe(c.subscribe(t, "c", broker.Auto, 1))

		log.Hold()
		c.publish(t, "b", 1, 1)
		require.ErrorIs(t, send("c", ""), broker.ErrFull)
		log.Release()
		synctest.Wait()
		require.ErrorIs(t, send("c", ""), broker.ErrFull)

		_, err := b.Admin().Remove(t.Context(), "b", nil, nil)
		require.NoError(t, err)
		require.NoError(t, b.Admin().DeleteQueue(t.Context(), "b"))
		require.NoError(t, send("c", ""))
	})
}

func TestConfirmedMessagesIgnoreTheQueueLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		old := attach(t, log.Broker(t))
		old.sess.Identity.SetClientID("client")
		old.listen(t, broker.SubscribeOptions{From: destinations(t, "/topic/t"), Durable: "d"})
		for _, name := range []string{"a", "b", "c"} {
			old.publish(t, name, 1, 1)
		}
		synctest.Wait()

		b := log.Broker(t, withQueues(1))
		c := attach(t, b)
		c.publishFor(t, "a", "expires", time.Second, false)
		c.post(t, "/topic/t", "x", "")
		require.EqualValues(t, 1, b.Admin().DurableSubscriptions()[0].Depth)
		synctest.Sleep(time.Minute)
		require.Equal(t, 1, log.Depth(policy.Default().DeadLetter.Queue))
	})
}
