package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/internal/management"
	"baton/node/broker/selector"
	"baton/store/record"
)

// The expected results in this file were observed on ActiveMQ 5.17, unless a test says otherwise.

// sendBody sends a message and waits for the commit.
func (c *consumer) sendBody(t *testing.T, to, body string, headers ...record.HeaderField) {
	t.Helper()
	require.NoError(t, c.sess.Send(destinations(t, to), record.Message{
		Priority:  4,
		Timestamp: 1,
		Body:      []byte(body),
		Headers:   headers,
	}, "", ""))
	require.NoError(t, c.sess.Drain())
}

// takeAll waits until the broker is idle, and returns the deliveries as BODY@QUEUE.
func (c *consumer) takeAll(t *testing.T) (got []string) {
	t.Helper()
	synctest.Wait()
	for _, d := range c.next(t, c.count()) {
		if !d.End {
			got = append(got, string(d.Message.Body)+"@"+strings.TrimPrefix(d.Destination, "/queue/"))
		}
	}
	return got
}

// peek returns the messages that a new consumer receives, and leaves them in their queues.
func peek(t *testing.T, b *broker.Broker, from string) []string {
	t.Helper()
	c := attach(t, b)
	defer c.sess.Unsubscribe(c.consumeWhere(t, from, ""))
	return c.takeAll(t)
}

func TestWildcardQueueKeepsTheOrderAcrossTopicsAndFailovers(t *testing.T) {
	for queue, topic := range map[string]string{
		"Consumer.A.VirtualTopic.order.>": "VirtualTopic.order.",
		"Consumer.A.VirtualTopic.order.*": "VirtualTopic.order.",
		"Consumer.*.VirtualTopic.*":       "VirtualTopic.",
		"Consumer.A.>":                    "VirtualTopic.",
		"Consumer.>":                      "VirtualTopic.",
		"P.g.vt.>":                        "vt.",
	} {
		t.Run(queue, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				routes := withRoutes(t, groupRoute)
				require.Empty(t, peek(t, log.Broker(t, routes), queue))
				var want []string
				for range 2 {
					p := attach(t, log.Broker(t, routes))
					for range 20 {
						p.sendBody(t, fmt.Sprint("/topic/", topic, len(want)%7), fmt.Sprint(len(want)))
						want = append(want, fmt.Sprint(len(want), "@", queue))
					}
				}
				require.Equal(t, want, peek(t, log.Broker(t, routes), queue))
			})
		})
	}
}

func TestMessageGroupHasOneConsumerAcrossTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const queue = "Consumer.A.VirtualTopic.*"
		b := brokertest.NewLog().Broker(t)
		p := attach(t, b)
		first := attach(t, b)
		second := attach(t, b)
		first.consumeWhere(t, queue, "")
		second.consumeWhere(t, queue, "")
		for _, x := range []string{"1a", "2b", "1b", "2a"} { // the group and the topic
			p.sendBody(t, "/topic/VirtualTopic."+x[1:], x[:1], record.HeaderField{Name: "JMSXGroupID", Value: x[:1]})
			synctest.Wait()
		}
		require.ElementsMatch(t, [][]string{{"1@" + queue, "1@" + queue}, {"2@" + queue, "2@" + queue}},
			[][]string{first.takeAll(t), second.takeAll(t)})
	})
}

func TestOverlappingPatternsHaveTheirOwnQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRoutes(t, groupRoute))
		star := attach(t, b) // subscribes before the other queues exist
		star.consumeWhere(t, "P.g.vt.*", "")
		peek(t, b, "P.g.vt.>")
		peek(t, b, "P.g.vt.x")
		p := attach(t, b)
		p.sendBody(t, "/topic/vt.x", "1")
		p.sendBody(t, "/topic/vt.x.y", "2")
		require.ElementsMatch(t, []string{"1@P.g.vt.*", "1@P.g.vt.x"}, star.takeAll(t))
		require.NoError(t, star.sess.Close(false))

		require.ElementsMatch(t, []string{"1@P.g.vt.>", "2@P.g.vt.>", "1@P.g.vt.x"}, peek(t, b, "P.g.vt.>"))
		browser := attach(t, b)
		browser.listen(t, broker.SubscribeOptions{From: pattern("P.g.vt.>"), Browse: true})
		require.Equal(t, []string{"1@P.g.vt.>", "2@P.g.vt.>", "1@P.g.vt.x"}, browser.takeAll(t))

		// Unlike in ActiveMQ, a pattern without a queue of its own receives from the wildcard queues that it covers.
		require.Len(t, peek(t, b, ">"), 4)
		require.ElementsMatch(t, []string{"1@P.g.vt.*", "1@P.g.vt.x"}, peek(t, b, "*.g.vt.*"),
			"the permission for this pattern excludes vt.x.y")
		early := attach(t, b)
		early.consumeWhere(t, "*.h.vt.*", "")
		p.sendBody(t, "P.h.vt.>", "3")
		require.Empty(t, early.takeAll(t))
	})
}

func TestSelectorAwareWildcardQueueUsesOnlyItsOwnConsumers(t *testing.T) {
	log := brokertest.NewLog()
	c := attach(t, log.Broker(t, withRoutes(t, selectorAwareRoute)))
	c.consumeWhere(t, "P.g.vt.>", "color = 'red'")
	c.consumeWhere(t, "P.g.vt.*", "color = 'blue'")
	c.sendColors(t, "/topic/vt.a", "red", "red", "blue", "green")
	require.Equal(t, []int{2, 1}, []int{log.Depth("P.g.vt.>"), log.Depth("P.g.vt.*")})
}

func TestWildcardQueueIsAnOrdinaryQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const queue, dlq = "Consumer.A.VirtualTopic.>", "DLQ.Consumer.A.VirtualTopic.>"
		log := brokertest.NewLog()
		ctx := t.Context()
		b := log.Broker(t, withRules(t, "{match: /queue/>, inactive-timeout: 1s, dead-letter: {queue: 'DLQ.{name}'}}"))
		c, admin := attach(t, b), b.Admin()
		sub := c.consumeWhere(t, queue, "")
		c.sendBody(t, "/topic/VirtualTopic.a", "1")
		require.NoError(t, c.sess.JMS.Reject(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "test", ""))
		c.sess.Unsubscribe(sub)
		synctest.Sleep(time.Minute)
		require.Empty(t, admin.DurableSubscriptions(), "the inactive group is removed")
		c.sess.Unsubscribe(c.consumeWhere(t, queue, ""))
		require.Equal(t, []string{"1@" + dlq}, peek(t, b, "DLQ.>"))
		require.NoError(t, admin.PauseQueue(ctx, dlq, true))
		_, err := admin.Move(ctx, dlq, "", nil, nil)
		require.NoError(t, err)

		c.sendBody(t, "/topic/VirtualTopic.b", "2")
		c.sendBody(t, queue, "3")
		_, err = admin.Publish(ctx, queue, record.Message{Priority: 4})
		require.NoError(t, err)
		require.NoError(t, c.sess.Schedules.Send(pattern(queue), record.Message{Priority: 4}, deliverytime.Plan{Delay: 1000}, "", ""))
		require.NoError(t, c.sess.Drain())
		synctest.Sleep(time.Minute)
		require.EqualValues(t, 5, admin.DurableSubscriptions()[0].Depth)

		_, err = admin.Move(ctx, queue, "other.>", nil, nil)
		require.ErrorIs(t, err, broker.ErrDestination)
		_, err = admin.Remove(ctx, queue, nil, nil)
		require.NoError(t, err)
		sub = c.consumeWhere(t, queue, "")
		require.ErrorIs(t, admin.DeleteQueue(ctx, queue), broker.ErrInUse)
		c.sess.Unsubscribe(sub)
		require.NoError(t, admin.DeleteQueue(ctx, queue))
		require.Empty(t, admin.DurableSubscriptions())
	})
}

func TestMigrationMovesWildcardQueuesAndCreatesNoneAtItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		c := attach(t, b)
		c.sess.Shovel.EnableMigration()
		c.sendBody(t, "Consumer.A.VirtualTopic.>", "1")
		c.sendBody(t, "DLQ.Consumer.A.VirtualTopic.>", "2")
		c.consumeWhere(t, "Consumer.>,DLQ.>", "")
		require.ElementsMatch(t, []string{"1@Consumer.A.VirtualTopic.>", "2@DLQ.Consumer.A.VirtualTopic.>"}, c.takeAll(t))
		require.Len(t, b.Admin().DurableSubscriptions(), 1)
	})
}

func TestTopicsDoNotMultiplyTheQueuesOfPatterns(t *testing.T) {
	const patterns = 3
	log := brokertest.NewLog()
	c := attach(t, log.Broker(t, func(c *broker.Config) { c.Durables = patterns }))
	for i := range patterns {
		c.sess.Unsubscribe(c.consumeWhere(t, fmt.Sprintf("Consumer.%d.VirtualTopic.>", i), ""))
	}
	_, err := c.sess.Subscribe(broker.SubscribeOptions{From: pattern("Consumer.more.VirtualTopic.>")})
	require.ErrorContains(t, err, "maximum of 3 durable subscriptions")
	for i := range 50 {
		c.sendBody(t, fmt.Sprint("/topic/VirtualTopic.", i), "x")
	}
	require.Len(t, management.QueueRows(log.Index), patterns)
}

func TestRouteFromWildcardQueueLeadsToANameWithoutWildcards(t *testing.T) {
	log := brokertest.NewLog()
	c := attach(t, log.Broker(t, withRoutes(t, groupRoute, "from: /queue/P.>, to: ['/queue/audit.{name}']")))
	c.consumeWhere(t, "P.g.vt.*.>", "")
	c.sendBody(t, "/topic/vt.a", "1")
	require.Equal(t, 1, log.Depth("audit.P.g.vt._._"))
}

func TestSelectorSeesTheOriginalDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const topicB = "JMSDestination LIKE 'topic://%.b'"
		b := brokertest.NewLog().Broker(t, withRoutes(t, selectorAwareRoute))
		wanted, err := selector.Parse(topicB)
		require.NoError(t, err)
		p := attach(t, b)
		plain := attach(t, b)
		aware := attach(t, b)
		durable := attach(t, b)
		plain.consumeWhere(t, "Consumer.A.VirtualTopic.>", topicB)
		aware.consumeWhere(t, "P.g.vt.>", topicB)
		durable.sess.Identity.SetClientID("c")
		durable.listen(t, broker.SubscribeOptions{
			From:     destinations(t, "/topic/t.>"),
			Durable:  "d",
			Selector: wanted,
			Mode:     broker.Individual,
			Prefetch: 10,
		})
		for prefix, c := range map[string]*consumer{
			"/topic/VirtualTopic.": plain,
			"/topic/vt.":           aware,
			"/topic/t.":            durable,
		} {
			p.sendBody(t, prefix+"a", "a")
			p.sendBody(t, prefix+"b", "b")
			assert.Equal(t, []string{"b"}, c.drain(t), prefix)
		}

		sub := p.consumeWhere(t, "orders", "")
		p.sendBody(t, "orders", "dead")
		require.NoError(t, p.sess.JMS.Reject(sub, broker.Ref{Tag: p.next(t, 1)[0].Tag}, "test", ""))
		p.consumeWhere(t, "DLQ", "JMSDestination = 'queue://orders'")
		require.Equal(t, []string{"dead"}, p.drain(t))
	})
}
