package broker_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/broker/selector"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

const (
	debitTopic  = "/topic/vt.debit"
	creditTopic = "/topic/vt.credit"
	bothTopics  = "/topic/vt.>"
	bothGroup   = "P.a.vt.>"
)

// A subscriberKind is one way to receive the messages of debitTopic and creditTopic.
type subscriberKind struct {
	from, durable, selector, route string
	stored                         bool
}

var subscriberKinds = map[string]subscriberKind{
	"non-durable":           {from: bothTopics, route: groupRoute},
	"non-durable composite": {from: debitTopic + "," + creditTopic, selector: "JMSPriority = 4", route: groupRoute},
	"durable":               {from: bothTopics, durable: "s", selector: "JMSPriority = 4", route: groupRoute, stored: true},
	"consumer group":        {from: "/queue/" + bothGroup, route: groupRoute, stored: true},
	"selector-aware group":  {from: "/queue/" + bothGroup, selector: "JMSPriority = 4", route: selectorAwareRoute, stored: true},
}

func (k subscriberKind) subscribe(t *testing.T, b *broker.Broker) *consumer {
	c := attach(t, b)
	c.sess.Identity.SetClientID("app")
	o := broker.SubscribeOptions{From: destinations(t, k.from), Durable: k.durable, Mode: broker.Individual, Prefetch: 100, Pending: -1}
	if k.selector != "" {
		var err error
		o.Selector, err = selector.Parse(k.selector)
		require.NoError(t, err)
	}
	c.start(t, o)
	return c
}

func forEachSubscriberKind(t *testing.T, test func(*testing.T, subscriberKind)) {
	for name, kind := range subscriberKinds {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, kind) }) })
	}
}

// beginTransfer returns a producer whose transaction "t" has sent a debit and a credit. Only the first has a subscriber.
func beginTransfer(t *testing.T, b *broker.Broker) *consumer {
	attach(t, b).subscribeTo(t, debitTopic, 10)
	p := attach(t, b)
	require.NoError(t, p.sess.XA.Join("t", ""))
	p.post(t, debitTopic, "debit", "t")
	p.post(t, creditTopic, "credit", "t")
	return p
}

var transfer = []string{"debit", "credit"}

func TestCommitSelectsTheSubscriptions(t *testing.T) {
	forEachSubscriberKind(t, func(t *testing.T, kind subscriberKind) {
		b := brokertest.NewLog().Broker(t, withRoutes(t, kind.route))
		p := beginTransfer(t, b)
		c := kind.subscribe(t, b)
		require.NoError(t, p.sess.Commit("t", ""))
		require.Equal(t, transfer, c.drain(t))
		require.Zero(t, b.Stats().TransactionBytes)
	})
}

func TestWaitingCommitSelectsTheSubscriptionsAfterItsWait(t *testing.T) {
	forEachSubscriberKind(t, func(t *testing.T, kind subscriberKind) {
		b := brokertest.NewLog().Broker(t, withRoutes(t, kind.route), withRules(t, `{match: /queue/full, limits: {messages: 1}}`))
		p := beginTransfer(t, b)
		p.post(t, "/queue/full", "first", "")
		p.post(t, "/queue/full", "second", "t")
		require.NoError(t, p.sess.Commit("t", ""))
		synctest.Sleep(time.Minute)
		c := kind.subscribe(t, b)
		require.Empty(t, c.drain(t))

		purge(t, b, "full")
		require.Equal(t, transfer, c.drain(t))
		require.Zero(t, b.Stats().TransactionBytes+b.Stats().WaitingBytes)
	})
}

// The prepare selects the subscriptions that store messages, and the commit selects the others.
func TestXASelectsTheSubscriptions(t *testing.T) {
	for _, afterPrepare := range []bool{false, true} {
		forEachSubscriberKind(t, func(t *testing.T, kind subscriberKind) {
			b := brokertest.NewLog().Broker(t, withRoutes(t, kind.route))
			p := beginTransfer(t, b)
			var c *consumer
			if !afterPrepare {
				c = kind.subscribe(t, b)
			}
			_, err := p.sess.XA.Prepare("t", "")
			require.NoError(t, err)
			want := transfer
			if afterPrepare {
				c = kind.subscribe(t, b)
				if kind.stored {
					want = nil
				}
			}
			require.Empty(t, c.drain(t))
			require.NoError(t, p.sess.XA.Decide("t", true, ""))
			require.Equal(t, want, c.drain(t))
			require.EqualValues(t, 1, topicNamed(t, b, "vt.credit").Published)
			require.Zero(t, b.Stats().TransactionBytes)
		})
	}
}

func TestXACommitAfterFailover(t *testing.T) {
	forEachSubscriberKind(t, func(t *testing.T, kind subscriberKind) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRoutes(t, kind.route))
		p := beginTransfer(t, b)
		_, err := p.sess.XA.Prepare("t", "")
		require.NoError(t, err)
		require.NoError(t, p.sess.Drain())
		for range 2 {
			b.Close()
			b = log.Broker(t, withRoutes(t, kind.route))
		}

		subscribers := []*consumer{kind.subscribe(t, b)}
		want := transfer
		if kind.stored {
			want = nil
		} else {
			subscribers = append(subscribers, kind.subscribe(t, b))
		}
		require.NoError(t, attach(t, b).sess.XA.Decide("t", true, ""))
		for _, c := range subscribers {
			require.Equal(t, want, c.drain(t))
		}
		require.Zero(t, b.Stats().TransactionBytes)
	})
}

func TestXAStoresTopicSendsOnlyIfTheyFit(t *testing.T) {
	for name, test := range map[string]struct {
		bodyBytes  int
		storeBytes int64
		commit     bool
		want       int
	}{
		"several headers": {200 << 10, 0, true, 2},
		"rollback":        {1, 0, false, 0},
		"too large":       {9 << 20, 0, true, 0},
		"full store":      {1, 1, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t, func(c *broker.Config) { c.StoreBytes = test.storeBytes })
				p := attach(t, b)
				p.publish(t, "q", 1, 1)
				require.NoError(t, p.sess.Begin("t", ""))
				for range 2 {
					p.post(t, "/topic/t", string(make([]byte, test.bodyBytes)), "t")
				}
				_, err := p.sess.XA.Prepare("t", "")
				require.NoError(t, err)
				require.NoError(t, p.sess.Drain())
				b.Close()

				b = log.Broker(t)
				c := attach(t, b)
				c.subscribeTo(t, "/topic/t", 10)
				require.NoError(t, attach(t, b).sess.XA.Decide("t", test.commit, ""))
				require.Len(t, c.drain(t), test.want)
			})
		})
	}
}

func TestSubscriberThatJoinsDuringTheCommitGetsNoPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		p := beginTransfer(t, b)
		p.post(t, "/queue/q", "needs the log", "t")
		log.Hold()
		require.NoError(t, p.sess.Commit("t", ""))
		c := subscriberKinds["non-durable"].subscribe(t, b)
		log.Release()
		require.Empty(t, c.drain(t))
	})
}

// commitInterrupted commits a spooled transaction, and calls during after the first of its messages is routed.
func commitInterrupted(t *testing.T, log *brokertest.Log, before, during func(*broker.Broker)) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	b := log.Broker(t, withRoutes(t, groupRoute), func(c *broker.Config) {
		c.TransactionMemory = 100_000
		c.SpoolFS = faults
	})
	before(b)
	p := attach(t, b)
	require.NoError(t, p.sess.Begin("t", ""))
	for range 4 {
		require.NoError(t, p.sess.Send(destinations(t, debitTopic), resultOf(60_000), "t", ""))
	}
	isRead := func(op vfs.Op) bool { return op.Kind == vfs.OpRead }
	interrupted := false
	faults.Set(vfstest.Rule{Match: isRead, Nth: 2, Before: func(vfs.Op) {
		interrupted = true
		during(b)
	}})
	require.NoError(t, p.sess.Commit("t", ""))
	require.True(t, interrupted)
	synctest.Wait()
}

func TestSubscriptionThatIsCreatedDuringTheRoutingGetsNoPart(t *testing.T) {
	for _, name := range []string{"non-durable", "durable", "consumer group"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var c *consumer
				subscribe := func(b *broker.Broker) { c = subscriberKinds[name].subscribe(t, b) }
				commitInterrupted(t, brokertest.NewLog(), func(*broker.Broker) {}, subscribe)
				require.Empty(t, c.drain(t))
			})
		})
	}
}

// The queue of a consumer group outlives the group.
func TestGroupThatIsRemovedDuringTheRoutingGetsNoPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const removed, kept = "P.a.vt.debit", "P.b.vt.debit"
		log := brokertest.NewLog()
		join := func(b *broker.Broker) {
			require.NoError(t, attach(t, b).sess.JMS.CreateDestination(slices.Concat(queueNamed(removed), queueNamed(kept))))
		}
		remove := func(b *broker.Broker) { require.NoError(t, b.Admin().RemoveDurable(t.Context(), "-", removed, 0)) }
		commitInterrupted(t, log, join, remove)
		require.Equal(t, []int{0, 4}, []int{log.Depth(removed), log.Depth(kept)})
	})
}

func TestTransactionKeepsTheOrderOfRoutedAndDirectSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const group = "/queue/P.a.vt.debit"
		b := brokertest.NewLog().Broker(t, withRoutes(t, groupRoute))
		c := attach(t, b)
		c.subscribeTo(t, group, 10)
		p := attach(t, b)
		require.NoError(t, p.sess.Begin("t", ""))
		for i, to := range []string{group, debitTopic, group, debitTopic} {
			p.post(t, to, sequence(4)[i], "t")
		}
		require.NoError(t, p.sess.Commit("t", ""))
		require.Equal(t, sequence(4), c.drain(t))
	})
}

// Only the copies count toward the size of a transaction, and its sends need no memory until the commit.
func TestSizeOfATransactionThatPublishes(t *testing.T) {
	const maxSize, messageSize = 1 << 20, 10_000
	for name, c := range map[string]struct {
		kind         string
		messages     int
		xa, tooLarge bool
	}{
		"durable":              {kind: "durable", messages: 90},
		"durable, XA":          {kind: "durable", messages: 90, xa: true},
		"non-durable":          {kind: "non-durable", messages: 90},
		"non-durable, XA":      {kind: "non-durable", messages: 90, xa: true},
		"no subscriber":        {messages: 300},
		"too large at the end": {kind: "durable", messages: 110, tooLarge: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
					c.TransactionBytes = maxSize
					c.TransactionMemory = maxSize / 4
				})
				subscriber := attach(t, b)
				if c.kind != "" {
					subscriber = subscriberKinds[c.kind].subscribe(t, b)
				}
				p := attach(t, b)
				require.NoError(t, p.sess.XA.Join("t", ""))
				var want []string
				for _, prefix := range sequence(c.messages) {
					body := prefix + strings.Repeat("x", messageSize)
					require.NoError(t, p.sess.Send(destinations(t, debitTopic), record.Message{Priority: 4, Body: []byte(body)}, "t", ""))
					if c.kind != "" && !c.tooLarge {
						want = append(want, body)
					}
				}
				require.LessOrEqual(t, b.Stats().TransactionBytes, int64(maxSize/4))

				switch {
				case c.tooLarge:
					require.ErrorContains(t, p.sess.Commit("t", ""), "--max-transaction-size")
				case c.xa:
					_, err := p.sess.XA.Prepare("t", "")
					require.NoError(t, err)
					require.NoError(t, p.sess.XA.Decide("t", true, ""))
				default:
					require.NoError(t, p.sess.Commit("t", ""))
				}
				require.True(t, slices.Equal(want, subscriber.drain(t)))
				require.Zero(t, b.Stats().TransactionBytes+b.Stats().SpoolBytes)
			})
		})
	}
}

func TestEndlessTransactionDoesNotFillTheSpool(t *testing.T) {
	const maxSize, messageSize = 1 << 20, 100_000
	b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.TransactionBytes = maxSize })
	subscriberKinds["durable"].subscribe(t, b)
	p := attach(t, b)
	require.NoError(t, p.sess.Begin("t", ""))
	var err error
	for sent := 0; err == nil && sent <= 2*maxSize; sent += messageSize {
		err = p.sess.Send(destinations(t, debitTopic), resultOf(messageSize), "t", "")
	}
	require.ErrorContains(t, err, "--max-transaction-size")
}

// Commits whose copies do not fit into the memory together wait for the log.
func TestCommitsWaitForTheMemoryOfTheirCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups, messages = 20, 10
		log := brokertest.NewLog()
		b := log.Broker(t, withRoutes(t, groupRoute), func(c *broker.Config) { c.TransactionBytes = 100_000 })
		for _, name := range sequence(groups) {
			require.NoError(t, attach(t, b).sess.JMS.CreateDestination(queueNamed("P."+name+".vt.debit")))
		}
		log.Hold()
		for range 3 {
			p := attach(t, b)
			require.NoError(t, p.sess.Begin("t", ""))
			for range messages {
				p.post(t, debitTopic, "x", "t")
			}
			go func() { require.NoError(t, p.sess.Commit("t", "")) }()
			synctest.Wait()
		}
		require.Equal(t, 1, log.Waiting())
		log.Release()
		synctest.Wait()
		require.Equal(t, 3*messages, log.Depth("P.0.vt.debit"))
		require.Zero(t, b.Stats().TransactionBytes)
	})
}

func TestExpiryPolicyStartsAtTheTransactedSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, with(func(p *policy.Policy) { p.Expiry.Default = time.Hour }))
		c := subscriberKinds["non-durable"].subscribe(t, b)
		want := time.Now().Add(time.Hour).UnixMilli()
		p := beginTransfer(t, b)
		synctest.Sleep(time.Second)
		require.NoError(t, p.sess.Commit("t", ""))
		require.Equal(t, want, c.next(t, 1)[0].Message.Deadline)
	})
}
