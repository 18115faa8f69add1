package broker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/advisory"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/selector"
	"baton/store/record"
)

const allAdvisories = "/topic/ActiveMQ.Advisory.>"

// describeAdvisory formats a delivery as "+/queue/a" for a creation, or "-/queue/a" for a removal.
func describeAdvisory(d broker.Delivery) string {
	if !d.Advisory {
		return "message " + string(d.Message.Body)
	}
	e := advisory.EventOf(d.Message)
	if e.Removed {
		return "-" + e.Destination.String()
	}
	return "+" + e.Destination.String()
}

// takeAdvisories acknowledges deliveries until the broker is idle. It must run inside synctest.
func (c *consumer) takeAdvisories(t *testing.T) (list []string) {
	t.Helper()
	for synctest.Wait(); c.count() > 0; synctest.Wait() {
		for _, d := range c.next(t, c.count()) {
			list = append(list, describeAdvisory(d))
			require.NoError(t, c.sess.Ack(d.Subscription, broker.Ref{Tag: d.Tag}, "", ""))
		}
		require.NoError(t, c.sess.Flush())
	}
	return list
}

func TestAdvisoriesListAndFollowDestinations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		old := attach(t, log.Broker(t))
		old.sess.Identity.SetClientID("archive")
		old.listen(t, broker.SubscribeOptions{
			From:    destinations(t, "/topic/news"),
			Durable: "all",
			Mode:    broker.Individual,
		})
		old.post(t, "/topic/news", "x", "")
		old.publishAs(t, "orders", 4, "x")
		old.publishAs(t, "orders", 9, "x")
		old.scheduleMessage(t, "later", "x", deliverytime.Plan{Delay: time.Hour.Milliseconds()})
		synctest.Wait()

		b := log.Broker(t)
		watcher, c := attach(t, b), attach(t, b)
		watcher.subscribeTo(t, allAdvisories+",/topic/ActiveMQ.Advisory.Queue", 1)
		require.Equal(t, []string{"+/queue/orders", "+/topic/news"}, watcher.takeAdvisories(t), "after a failover, without internal names")

		c.post(t, "/queue/orders,/queue/billing,/topic/news,/topic/prices", "x", "")
		require.ElementsMatch(t, []string{"+/queue/billing", "+/topic/prices"}, watcher.takeAdvisories(t))

		for _, name := range []string{"/queue/idle", "/topic/idle"} {
			first := c.subscribeTo(t, name, 1)
			second := c.subscribeTo(t, name, 1)
			c.sess.Unsubscribe(first)
			require.Equal(t, []string{"+" + name}, watcher.takeAdvisories(t))
			c.sess.Unsubscribe(second)
			require.Equal(t, []string{"-" + name}, watcher.takeAdvisories(t))
		}
		c.subscribeTo(t, "/topic/wild.*,/queue/wild.>", 1)
		_, err := b.Admin().Remove(t.Context(), "orders", nil, nil)
		require.NoError(t, err)
		require.NoError(t, b.Admin().DeleteQueue(t.Context(), "orders"))
		require.Equal(t, []string{"-/queue/orders"}, watcher.takeAdvisories(t))

		reply := destination.Destination{Kind: destination.RemoteTempQueue, Name: "ID:c:1"}
		require.NoError(t, c.sess.Temporaries.Create(reply))
		c.sess.Temporaries.Delete(reply)
		require.Equal(t, []string{"+" + reply.String(), "-" + reply.String()}, watcher.takeAdvisories(t))
		for _, topic := range b.Admin().Topics() {
			require.NotContains(t, topic.Name, advisory.Prefix)
		}
	})
}

// The list is complete although it exceeds the prefetch, the backlog limit and the topic memory, and
// although queues are created while the subscription starts.
func TestAdvisoriesAreNeverDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const queues = 3000
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.DropOldest, 2), func(c *broker.Config) { c.MemoryBytes = 16 << 10 })
		watcher := attach(t, b)
		producer := attach(t, b)
		var want []string
		create := func(n int) {
			for range n {
				name := fmt.Sprint("q", len(want))
				producer.publish(t, name, 1, 1)
				want = append(want, "+/queue/"+name)
			}
		}
		create(queues / 2)
		var wg sync.WaitGroup
		wg.Go(func() { create(queues / 2) })
		watcher.subscribeTo(t, "/topic/ActiveMQ.Advisory.Queue", 1000)
		wg.Wait()
		synctest.Wait()
		require.LessOrEqual(t, b.Stats().MemoryBytes, int64(16<<10))
		slices.Sort(want)
		require.Equal(t, want, slices.Sorted(slices.Values(watcher.takeAdvisories(t))))
		require.Zero(t, b.Stats().MemoryBytes)
	})
}

func TestDeclaredDestinationsAreAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.Declared = destinations(t, "/queue/q,/topic/t") })
		watcher := attach(t, b)
		watcher.subscribeTo(t, allAdvisories, 10)
		watcher.sess.Unsubscribe(watcher.subscribeTo(t, "/queue/q,/topic/t", 1))
		require.Equal(t, []string{"+/queue/q", "+/topic/t"}, watcher.takeAdvisories(t))
	})
}

func TestStalledAdvisorySubscriberIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		watcher, c := attach(t, b), attach(t, b)
		watcher.subscribeTo(t, allAdvisories, 0)
		topic := destination.Destination{Kind: destination.RemoteTempTopic, Name: strings.Repeat("c", 1000) + ":1"}
		for range 30_000 {
			_ = c.sess.Temporaries.Create(topic)
			c.sess.Temporaries.Delete(topic)
		}
		synctest.Wait()
		require.Len(t, watcher.evictions(), 1)
		require.Contains(t, watcher.evictions()[0], "advisories are unread")
	})
}

// prefixPermissions allows sending to and receiving from the names that start with a prefix. It
// allows no bypass.
type prefixPermissions struct{ send, receive string }

func checkPrefix(d destination.Destination, prefix string) error {
	if !strings.HasPrefix(d.Name, prefix) {
		return fmt.Errorf("%s is denied", d)
	}
	return nil
}

func (p prefixPermissions) MaySend(d destination.Destination) error {
	return checkPrefix(d, p.send)
}
func (p prefixPermissions) MayReply(destination.Destination) error { return nil }
func (p prefixPermissions) HasFullAccess() bool                    { return false }
func (p prefixPermissions) HasSendPermission() bool                { return true }
func (p prefixPermissions) Isolated() bool                         { return true }
func (p prefixPermissions) MayDelete(d destination.Destination) error {
	return checkPrefix(d, p.receive)
}
func (p prefixPermissions) MayBypass(d destination.Destination) error {
	return fmt.Errorf("no bypass of %s", d)
}
func (p prefixPermissions) MayReceive(d destination.Destination) error {
	return checkPrefix(d, p.receive)
}

func TestAdvisoriesFollowPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		watcher, c := attach(t, b), attach(t, b)
		watcher.sess.Identity.SetUser("shop", "", prefixPermissions{send: "out.", receive: "in.a"})
		c.post(t, "/queue/in.a,/queue/in.b,/queue/secret,/topic/out.a,/topic/secret", "x", "")
		watcher.subscribeTo(t, allAdvisories, 10)
		require.ElementsMatch(t, []string{"+/queue/in.a", "+/topic/out.a"}, watcher.takeAdvisories(t))

		c.sess.Unsubscribe(c.subscribeTo(t, "/queue/hidden,/queue/out.b", 1))
		require.Equal(t, []string{"+/queue/out.b", "-/queue/out.b"}, watcher.takeAdvisories(t))

		watcher.sess.Advisories.Refresh(prefixPermissions{send: "out.", receive: "in."})
		require.Equal(t, []string{"+/queue/in.b"}, watcher.takeAdvisories(t))

		_, err := watcher.sess.Subscribe(broker.SubscribeOptions{From: destinations(t, allAdvisories+",/topic/secret")})
		require.ErrorContains(t, err, "/topic/secret is denied")
	})
}

func TestAdvisoriesInCompositesAndSelectors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		mixed := attach(t, b)
		selective := attach(t, b)
		everything := attach(t, b)
		mixed.subscribeTo(t, "/topic/ActiveMQ.Advisory.Topic,/topic/news", 1)
		everything.subscribeTo(t, "/topic/>", 10)
		onlyQueues, err := selector.Parse("JMSDestination = 'topic://ActiveMQ.Advisory.Queue'")
		require.NoError(t, err)
		selective.listen(t, broker.SubscribeOptions{
			From:     destinations(t, allAdvisories),
			Mode:     broker.Individual,
			Prefetch: 1,
			Selector: onlyQueues,
		})

		mixed.post(t, "/topic/news,/queue/q", "hello", "")
		require.ElementsMatch(t, []string{"+/topic/news", "message hello"}, mixed.takeAdvisories(t))
		require.Equal(t, []string{"+/queue/q"}, selective.takeAdvisories(t))
		require.Equal(t, []string{"message hello"}, everything.takeAdvisories(t))
	})
}

func TestAdvisoriesCannotBeForgedOrStored(t *testing.T) {
	c := attach(t, brokertest.NewLog().Broker(t))
	to := destinations(t, "/queue/q,/topic/ActiveMQ.Advisory.Queue")
	require.ErrorIs(t, c.sess.Send(to, record.Message{}, "", ""), broker.ErrDestination)
	require.ErrorIs(t, c.sess.Schedules.Send(to, record.Message{}, deliverytime.Plan{Delay: time.Hour.Milliseconds()}, "", ""),
		broker.ErrDestination)
	c.sess.Identity.SetClientID("c")
	_, err := c.sess.Subscribe(broker.SubscribeOptions{From: to[1:], Durable: "d"})
	require.ErrorIs(t, err, broker.ErrDestination)
}

func TestUnsupportedAdvisoryTopicIsRejected(t *testing.T) {
	c := attach(t, brokertest.NewLog().Broker(t))
	for _, name := range []string{"Connection", "Consumer.Queue.a", "Expired.>", "Queue,/topic/ActiveMQ.Advisory.Connection"} {
		_, err := c.sess.Subscribe(broker.SubscribeOptions{From: destinations(t, "/topic/"+advisory.Prefix+name)})
		require.ErrorIs(t, err, broker.ErrDestination, name)
	}
}

func TestRemovalOfInactiveQueueIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, inactiveRule))
		watcher := attach(t, b)
		watcher.subscribeTo(t, allAdvisories, 10)
		attach(t, b).useQueue(t, "q")
		require.Equal(t, []string{"+/queue/q"}, watcher.takeAdvisories(t))
		synctest.Sleep(time.Hour)
		require.Equal(t, []string{"-/queue/q"}, watcher.takeAdvisories(t))
		require.Empty(t, queueNames(b))
	})
}

func TestProducerKeepsQueueInExistence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, inactiveRule))
		watcher, c := attach(t, b), attach(t, b)
		watcher.subscribeTo(t, allAdvisories, 10)
		q := destinations(t, "/queue/q,/queue/wild.>")

		first := b.AddProducer(q)
		second := b.AddProducer(q)
		first()
		require.Equal(t, []string{"+/queue/q"}, watcher.takeAdvisories(t))
		require.Equal(t, []string{"q"}, queueNames(b))
		second()
		require.Equal(t, []string{"-/queue/q"}, watcher.takeAdvisories(t), "the queue never had a message")

		closeProducer := b.AddProducer(q)
		c.useQueue(t, "q")
		synctest.Sleep(time.Hour + 30*time.Second)
		closeProducer()
		synctest.Sleep(59 * time.Second)
		require.Equal(t, []string{"+/queue/q"}, watcher.takeAdvisories(t), "the inactive timeout starts when the producer closes")
		synctest.Sleep(time.Second)
		require.Equal(t, []string{"-/queue/q"}, watcher.takeAdvisories(t))

		defer b.AddProducer(q)()
		c.useQueue(t, "q")
		require.Equal(t, []string{"+/queue/q"}, watcher.takeAdvisories(t))
		require.NoError(t, b.Admin().DeleteQueue(t.Context(), "q"))
		require.Equal(t, []string{"-/queue/q"}, watcher.takeAdvisories(t), "a producer does not prevent a deletion")
	})
}

func TestAdvisoryConsumersShareTheListOfDestinations(t *testing.T) {
	batontest.Exhaustive(t, "measures the process's heap")
	synctest.Test(t, func(t *testing.T) {
		const queues, consumers = 4000, 100
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.Watchers = consumers })
		c := attach(t, b)
		for i := range queues {
			c.publish(t, fmt.Sprint("q", i), i, i)
		}
		heap := batontest.MeasureHeap(t)
		for range consumers {
			c.subscribeTo(t, allAdvisories, 0)
		}
		synctest.Wait()
		heap.RequireGrowthBelow(consumers*80<<10, "advisory consumers")
	})
}

// blockingPermissions blocks each check until the channel is closed.
type blockingPermissions struct {
	prefixPermissions
	resume chan struct{}
}

func (p blockingPermissions) MayReceive(d destination.Destination) error {
	if d.Kind == destination.Queue {
		<-p.resume
	}
	return nil
}

func TestAdvisoryConsumerDelaysNoQueue(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	watcher, c := attach(t, b), attach(t, b)
	resume := make(chan struct{})
	watcher.sess.Identity.SetUser("shop", "", blockingPermissions{resume: resume})
	watcher.subscribeTo(t, allAdvisories, 10)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(resume)
	wg.Go(func() {
		c.publish(t, "first", 1, 1)
		c.publish(t, "second", 1, 1)
		c.subscribe(t, "second", broker.Individual, 1)
	})
	c.next(t, 1)
}

func TestAdvisoryConsumersAreLimited(t *testing.T) {
	c := attach(t, brokertest.NewLog().Broker(t, func(c *broker.Config) { c.Watchers = 1 }))
	c.subscribeTo(t, allAdvisories, 1)
	_, err := c.sess.Subscribe(broker.SubscribeOptions{From: destinations(t, allAdvisories)})
	require.ErrorIs(t, err, broker.ErrFull)
}

// Clients create and remove destinations concurrently. The advisories for each destination must
// alternate between creation and removal, and must end with the destinations that exist.
func TestAdvisoriesDuringConcurrentChanges(t *testing.T) {
	seed := batontest.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		watcher := attach(t, b)
		watcher.subscribeTo(t, allAdvisories, 10)
		var wg sync.WaitGroup
		for i := range uint64(4) {
			c := attach(t, b)
			random := rand.New(rand.NewPCG(seed, i))
			wg.Go(func() {
				for range 200 {
					name := fmt.Sprint("d", random.IntN(8))
					both := "/queue/" + name + ",/topic/" + name
					switch random.IntN(6) {
					case 0:
						c.post(t, both, "x", "")
					case 1:
						c.sess.Unsubscribe(c.subscribeTo(t, both, 1))
					case 2:
						c.sess.Unsubscribe(c.subscribeTo(t, "/queue/>,"+allAdvisories+",/topic/"+name, 1))
					case 3:
						b.AddProducer(destinations(t, both))()
					case 4: // both calls fail if the queue is missing or in use
						_, _ = b.Admin().Remove(t.Context(), name, nil, nil)
						_ = b.Admin().DeleteQueue(t.Context(), name)
					case 5:
						b.Admin().Snapshot()
						b.Admin().Topics()
					}
				}
			})
		}
		wg.Wait()
		announced, existing := map[string]bool{}, map[string]bool{}
		for _, a := range watcher.takeAdvisories(t) {
			require.Equal(t, a[0] == '-', announced[a[1:]], a)
			announced[a[1:]] = true
			if a[0] == '-' {
				delete(announced, a[1:])
			}
		}
		for _, name := range queueNames(b) {
			existing["/queue/"+name] = true
		}
		for _, topic := range b.Admin().Topics() {
			existing["/topic/"+topic.Name] = true
		}
		require.Equal(t, existing, announced)
	})
}
