package broker_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/route"
	"baton/node/broker/selector"
	"baton/store/record"
)

func withRoutes(t *testing.T, routes ...string) func(*broker.Config) {
	table, err := route.Parse([]byte("routes:\n- {" + strings.Join(routes, "}\n- {") + "}"))
	require.NoError(t, err)
	return func(c *broker.Config) { c.Routes = table }
}

// consumeWhere subscribes to a destination. The selector may be empty.
func (c *consumer) consumeWhere(t *testing.T, from, condition string) *broker.Subscription {
	t.Helper()
	o := broker.SubscribeOptions{From: destinations(t, from), Mode: broker.Individual, Prefetch: 100, Pending: -1}
	var err error
	if condition != "" {
		o.Selector, err = selector.Parse(condition)
		require.NoError(t, err)
	}
	sub, err := c.sess.Subscribe(o)
	require.NoError(t, err)
	c.sess.Start(sub)
	sub.Resume()
	return sub
}

func coloredMessage(color string) record.Message {
	return record.Message{
		Priority:  4,
		Timestamp: 1,
		Body:      sharedBody,
		Headers:   []record.HeaderField{{Name: "color", Value: color}},
	}
}

func (c *consumer) sendColors(t *testing.T, to string, colors ...string) {
	t.Helper()
	for _, color := range colors {
		require.NoError(t, c.sess.Send(destinations(t, to), coloredMessage(color), "", color))
	}
	require.NoError(t, c.sess.Drain())
}

func originalDestination(m *record.Message) string {
	for _, h := range m.Headers {
		if h.Name == broker.HeaderOriginalDestination {
			return h.Value
		}
	}
	return ""
}

const splitRoute = `from: /queue/in, forward-only: true, to: [/queue/a, /topic/vt.b,
  {destination: /queue/red, selector: "color = 'red'"}, {destination: /queue/blue, selector: "color = 'blue'"}]`

const groupRoute = "from: /topic/vt.>, to: ['/queue/P.*.{name}']"

func TestEveryWayToSendIsRouted(t *testing.T) {
	in := queueNamed("in")
	m := coloredMessage("red")
	for name, send := range map[string]func(*testing.T, *broker.Broker, *broker.Session){
		"send": func(t *testing.T, _ *broker.Broker, s *broker.Session) { require.NoError(t, s.Send(in, m, "", "")) },
		"non-persistent": func(t *testing.T, _ *broker.Broker, s *broker.Session) {
			m := m
			m.NonPersistent = true
			require.NoError(t, s.Send(in, m, "", ""))
		},
		"admin": func(t *testing.T, b *broker.Broker, _ *broker.Session) {
			_, err := b.Admin().Publish(t.Context(), "in", m)
			require.NoError(t, err)
		},
		"scheduled": func(t *testing.T, _ *broker.Broker, s *broker.Session) {
			require.NoError(t, s.Schedules.Send(in, m, deliverytime.Plan{Delay: 1000}, "", ""))
		},
		"transaction": func(t *testing.T, _ *broker.Broker, s *broker.Session) {
			for _, tx := range []string{"rolled back", "committed"} {
				require.NoError(t, s.Begin(tx, ""))
				require.NoError(t, s.Send(in, m, tx, ""))
			}
			require.NoError(t, s.Commit("committed", ""))
		},
		"XA": func(t *testing.T, _ *broker.Broker, s *broker.Session) {
			require.NoError(t, s.Begin("tx", ""))
			require.NoError(t, s.Send(in, m, "tx", ""))
			_, err := s.XA.Prepare("tx", "")
			require.NoError(t, err)
			require.NoError(t, s.XA.Decide("tx", true, ""))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t, withRoutes(t, splitRoute, groupRoute))
				c, p := attach(t, b), attach(t, b)
				for _, from := range []string{"in", "a", "red", "blue", "/topic/vt.b", "P.g.vt.b"} {
					c.consumeWhere(t, from, "").Data = from
				}
				send(t, b, p.sess)
				require.NoError(t, p.sess.Drain())
				synctest.Sleep(2 * time.Second)
				origins, ids := map[any]string{}, map[string]bool{}
				for _, d := range c.next(t, 4) {
					origins[d.Subscription.Data] = originalDestination(d.Message)
					ids[d.Message.ID] = true
				}
				require.Equal(t, map[any]string{
					"a":           "/queue/in",
					"red":         "/queue/in",
					"/topic/vt.b": "/queue/in",
					"P.g.vt.b":    "/topic/vt.b",
				}, origins)
				require.Len(t, ids, 1)
				require.Zero(t, c.count())
			})
		})
	}
}

func TestRoutedCopiesShareOneBatchAndAreDeduplicated(t *testing.T) {
	log := brokertest.NewLog()
	p := attach(t, log.Broker(t, withRoutes(t, splitRoute)))
	m := coloredMessage("red")
	m.DedupID = "once"
	for i := 1; i <= 2; i++ {
		require.NoError(t, p.sess.Send(queueNamed("in"), m, "", ""))
		require.NoError(t, p.sess.Drain())
		require.Equal(t, []int{i, i, 1, 1}, []int{log.Proposed(), storedBodies(log), log.Depth("a"), log.Depth("red")})
	}
}

func TestLimitsOfOneTargetApplyToTheWholeSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRoutes(t, splitRoute),
			withRules(t, "{match: /queue/red, limits: {messages: 1}}", "{match: /queue/blue, limits: {message-size: 10}}"))
		p, c := attach(t, b), attach(t, b)
		require.ErrorIs(t, p.sess.Send(queueNamed("in"), coloredMessage("blue"), "", ""), broker.ErrMessageSize)
		p.sendColors(t, "in", "red", "red")
		_, err := b.Admin().Publish(t.Context(), "in", coloredMessage("red"))
		require.ErrorIs(t, err, broker.ErrFull)
		synctest.Wait()
		require.Equal(t, 1, log.Depth("a"))

		c.consumeWhere(t, "red", "")
		require.Len(t, c.drain(t), 2)
		require.Equal(t, 2, log.Depth("a"))
	})
}

func TestUnroutedMessagesAreCountedAndLogged(t *testing.T) {
	var output bytes.Buffer
	b := brokertest.NewLog().Broker(t,
		withRoutes(t, `from: /queue/in, forward-only: true, to: [{destination: /queue/red, selector: "color = 'red'"}]`),
		func(c *broker.Config) { c.Logger = slog.New(slog.NewTextHandler(&output, nil)) })
	p := attach(t, b)
	require.NoError(t, p.sess.Begin("tx", ""))
	require.NoError(t, p.sess.Send(queueNamed("in"), coloredMessage("green"), "tx", ""))
	require.NoError(t, p.sess.Leave(false))
	p.sendColors(t, "in", "red", "green")
	require.EqualValues(t, 1, b.Stats().Unrouted)
	require.Contains(t, output.String(), `msg="messages dropped" destination=/queue/in count=1`)

	p.sess.Shovel.RequireReceiver()
	require.ErrorIs(t, p.sess.Send(queueNamed("in"), coloredMessage("green"), "", ""), broker.ErrDestination)
}

func TestDeadLettersMovesAndMigrationsAreNotRouted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRoutes(t, "from: /queue/in, to: [/queue/copy]", "from: /queue/DLQ, to: [/queue/copy], forward-only: true"))
		c := attach(t, b)
		sub := c.consumeWhere(t, "in", "")
		c.sendColors(t, "in", "red")
		require.NoError(t, c.sess.JMS.Reject(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "test", ""))
		synctest.Wait()
		require.Equal(t, 1, log.Depth("DLQ"))
		_, err := b.Admin().Move(t.Context(), "DLQ", "", nil, nil)
		require.NoError(t, err)
		c.sess.Shovel.EnableMigration()
		c.sendColors(t, "in", "red")
		require.Equal(t, []int{2, 1}, []int{log.Depth("in"), log.Depth("copy")})
	})
}

func TestGroupKeepsItsBacklogWhileItsRouteIsRemoved(t *testing.T) {
	log := brokertest.NewLog()
	c := attach(t, log.Broker(t, withRoutes(t, groupRoute)))
	c.sess.Unsubscribe(c.consumeWhere(t, "P.g.vt.a", ""))
	c.sendColors(t, "/topic/vt.a", "red")

	attach(t, log.Broker(t)).sendColors(t, "/topic/vt.a", "red")
	require.Equal(t, 1, log.Depth("P.g.vt.a"))

	attach(t, log.Broker(t, withRoutes(t, "from: /topic/vt.*, to: ['/queue/P.*.{name}']"))).sendColors(t, "/topic/vt.a", "red")
	require.Equal(t, 2, log.Depth("P.g.vt.a"))
}

func TestDefaultVirtualTopicsCanBeDisabled(t *testing.T) {
	log := brokertest.NewLog()
	attach(t, log.Broker(t)).sendColors(t, "Consumer.g.VirtualTopic.a", "red")
	none, err := route.Parse([]byte("default-virtual-topics: false"))
	require.NoError(t, err)
	attach(t, log.Broker(t, func(c *broker.Config) { c.Routes = none })).sendColors(t, "/topic/VirtualTopic.a", "red")
	require.Equal(t, 1, log.Depth("Consumer.g.VirtualTopic.a"))
}

const (
	selectorAwareRoute = groupRoute + ", selector-aware: true"
	awareQueue         = "P.g.vt.a"
)

// storedColors sends one message per color to the topic of awareQueue, and returns the colors that the
// queue has stored.
func storedColors(t *testing.T, log *brokertest.Log, b *broker.Broker) (stored []string) {
	t.Helper()
	p := attach(t, b)
	for _, color := range []string{"red", "blue", "green"} {
		before := log.Depth(awareQueue)
		p.sendColors(t, "/topic/vt.a", color)
		if log.Depth(awareQueue) > before {
			stored = append(stored, color)
		}
	}
	return stored
}

func TestSelectorAwareGroupFollowsItsConsumers(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, withRoutes(t, selectorAwareRoute))
	c := attach(t, b)
	red := c.consumeWhere(t, awareQueue, "color = 'red'")
	require.Equal(t, []string{"red"}, storedColors(t, log, b))
	c.consumeWhere(t, "*.*.vt.>", "color = 'blue' AND JMSDestination = 'topic://vt.a'")
	require.Equal(t, []string{"red", "blue"}, storedColors(t, log, b))
	c.sess.Unsubscribe(red)
	require.Equal(t, []string{"blue"}, storedColors(t, log, b))
	c.consumeWhere(t, awareQueue, "")
	require.Len(t, storedColors(t, log, b), 3)
	require.Len(t, b.Admin().DurableSubscriptions(), 1)

	require.NoError(t, c.sess.Leave(true))
	require.Empty(t, storedColors(t, log, b))
	require.Empty(t, storedColors(t, log, log.Broker(t, withRoutes(t, selectorAwareRoute))))
}

func TestSelectorAwareGroupKeepsMessagesAfterFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		routes := withRoutes(t, selectorAwareRoute)
		c := attach(t, log.Broker(t, routes))
		for _, color := range []string{"red", "blue", "blue"} {
			c.consumeWhere(t, awareQueue, "color = '"+color+"'")
		}
		c.sess.Durables.KeepSelectors()
		require.NoError(t, c.sess.Close(false))

		b := log.Broker(t, routes)
		require.Equal(t, []string{"red", "blue"}, storedColors(t, log, b))

		c = attach(t, b)
		red := c.consumeWhere(t, awareQueue, "color = 'red'")
		c.sess.Unsubscribe(c.consumeWhere(t, awareQueue, "color = 'blue'"))
		synctest.Sleep(4 * time.Minute)
		require.Equal(t, []string{"red", "blue"}, storedColors(t, log, b), "the second blue consumer may still reconnect")
		synctest.Sleep(2 * time.Minute)
		require.Equal(t, []string{"red"}, storedColors(t, log, b))
		c.sess.Unsubscribe(red)
		require.Len(t, log.Subscriptions(), 1, "the group remains")
		require.Empty(t, log.GroupSelectors())
	})
}

func TestGroupKeepsMessagesWhenItsRouteBecomesSelectorAware(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		attach(t, log.Broker(t, withRoutes(t, groupRoute))).sendColors(t, awareQueue, "red")
		b := log.Broker(t, withRoutes(t, selectorAwareRoute))
		require.Len(t, storedColors(t, log, b), 3)
		synctest.Sleep(6 * time.Minute)
		require.Empty(t, storedColors(t, log, b))
	})
}

// A deposed leader sees its consumers leave, but cannot commit. It must not confirm their messages.
func TestSelectorAppliesUntilItsRemovalCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRoutes(t, selectorAwareRoute))
		c, p := attach(t, b), attach(t, b)
		sub := c.consumeWhere(t, awareQueue, "color = 'red'")
		log.FailProposals(broker.ErrBusy)
		c.sess.Unsubscribe(sub)
		p.sendColors(t, "/topic/vt.a", "red")
		require.ErrorIs(t, p.errs[0], broker.ErrBusy)

		log.FailProposals(nil)
		synctest.Sleep(2 * time.Second)
		require.Empty(t, storedColors(t, log, b))
	})
}

func TestSelectorAwareConsumerCanDrainAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		c := attach(t, log.Broker(t, withRoutes(t, selectorAwareRoute)))
		c.sendColors(t, awareQueue, "red")
		log.FailProposals(broker.ErrDiskFull)
		c.consumeWhere(t, awareQueue, "color = 'red'")
		c.next(t, 1)
		log.FailProposals(nil)
		synctest.Sleep(2 * time.Second)
		require.Len(t, log.Subscriptions(), 1)
		require.Len(t, log.GroupSelectors(), 1)
	})
}

// A producer must keep its deduplication IDs unique only per destination. It does not know the routes.
func TestCopiesFromDifferentSourcesAreNotDuplicates(t *testing.T) {
	log := brokertest.NewLog()
	routes := withRoutes(t, "from: /queue/in.*, to: [/queue/all, /topic/VirtualTopic.all], forward-only: true")
	c := attach(t, log.Broker(t, routes))
	m := coloredMessage("red")
	c.sess.Unsubscribe(c.consumeWhere(t, "Consumer.g.VirtualTopic.all", ""))
	m.DedupID = "order-1"
	for range 2 { // the second leader gets the resends
		c = attach(t, log.Broker(t, routes))
		for _, to := range []string{"in.a", "in.b", "all"} {
			require.NoError(t, c.sess.Send(queueNamed(to), m, "", ""))
		}
		require.NoError(t, c.sess.Drain())
		require.Equal(t, []int{3, 2}, []int{log.Depth("all"), log.Depth("Consumer.g.VirtualTopic.all")})
	}
	c.consumeWhere(t, "all", "")
	for _, d := range c.next(t, 3) {
		id, _, _ := record.SplitDedupID(d.Message.DedupID)
		require.Equal(t, "order-1", id, "the consumer sees the producer's ID")
	}
}

func TestDefaultVirtualTopicAppliesQueueSizeLimit(t *testing.T) {
	const group = "Consumer.g.VirtualTopic.a"
	c := attach(t, brokertest.NewLog().Broker(t, withRules(t, "{match: /queue/>, limits: {message-size: 10}}")))
	m := coloredMessage("red")
	c.consumeWhere(t, group, "")
	require.ErrorIs(t, c.sess.Send(queueNamed(group), m, "", ""), broker.ErrMessageSize)
	require.ErrorIs(t, c.sess.Send(destinations(t, "/topic/VirtualTopic.a"), m, "", ""), broker.ErrMessageSize)
}

func TestRouteSelectorSeesSourceAsJMSDestination(t *testing.T) {
	log := brokertest.NewLog()
	const targets = `forward-only: true, to: [{destination: /queue/out, selector: "JMSDestination IN ('queue://in.a', 'topic://in.b')"}]`
	p := attach(t, log.Broker(t, withRoutes(t, "from: /queue/in.*, "+targets, "from: /topic/in.*, "+targets)))
	for to, want := range map[string]int{"in.a": 1, "in.b": 0, "/topic/in.a": 0, "/topic/in.b": 1} {
		before := log.Depth("out")
		p.sendColors(t, to, "red")
		require.Equal(t, want, log.Depth("out")-before, to)
	}
}

func TestRetriedCopyReturnsToItsTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRoutes(t, splitRoute))
		c := attach(t, b)
		sub := c.consumeWhere(t, "red", "")
		c.sendColors(t, "in", "red")
		require.NoError(t, c.sess.JMS.Reject(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "test", ""))
		synctest.Wait()
		require.Zero(t, log.Depth("red"))
		_, err := b.Admin().Move(t.Context(), "DLQ", "", nil, nil)
		require.NoError(t, err)
		require.Equal(t, []int{0, 1, 1}, []int{log.Depth("in"), log.Depth("a"), log.Depth("red")})
	})
}

func TestEveryOccurrenceOfRecurringMessageIsRouted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		m := coloredMessage("red")
		p := attach(t, log.Broker(t, withRoutes(t, splitRoute), withRules(t, "{match: /queue/>, inactive-timeout: 1s}")))
		m.DedupID = "job"
		require.NoError(t, p.sess.Schedules.Send(queueNamed("in"), m, deliverytime.Plan{Delay: 5000, Period: 5000, Repeat: 2}, "", ""))
		require.NoError(t, p.sess.Drain())
		synctest.Sleep(time.Minute)
		require.Equal(t, []int{0, 3, 3}, []int{log.Depth("in"), log.Depth("a"), log.Depth("red")})
	})
}
