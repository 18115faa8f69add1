package broker_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

func slowPolicy(action policy.Action, messages int64) func(*broker.Config) {
	return with(func(p *policy.Policy) { p.SlowSubscriber = policy.SlowSubscriber{Action: action, Messages: messages} })
}

func destinations(t testing.TB, text string) []destination.Destination {
	t.Helper()
	list, err := destination.Append(nil, text)
	require.NoError(t, err)
	return list
}

// post sends a message. Its body is also its receipt.
func (c *consumer) post(t testing.TB, to, body, tx string) {
	t.Helper()
	require.NoError(t, c.sess.Send(destinations(t, to), record.Message{Priority: 4, Body: []byte(body)}, tx, body))
	require.NoError(t, c.sess.Flush())
}

// drain acknowledges deliveries until none arrives, and returns their bodies. It
// must run in a synctest bubble.
func (c *consumer) drain(t testing.TB) (bodies []string) {
	t.Helper()
	for synctest.Wait(); c.count() > 0; synctest.Wait() {
		bodies = append(bodies, c.ackNext(t))
	}
	return bodies
}

func (c *consumer) ackNext(t testing.TB) (body string) {
	t.Helper()
	d := c.next(t, 1)[0]
	require.NoError(t, c.sess.Ack(d.Subscription, broker.Ref{Tag: d.Tag}, "", ""))
	require.NoError(t, c.sess.Flush())
	return string(d.Message.Body)
}

func sequence(n int) (list []string) {
	for i := range n {
		list = append(list, strconv.Itoa(i))
	}
	return list
}

func requireNoBacklog(t testing.TB, b *broker.Broker) {
	t.Helper()
	s := b.Stats()
	require.Zero(t, s.MemoryBytes)
	require.Zero(t, s.WaitingBytes)
	require.Zero(t, s.TopicBlockedProducers)
}

func TestBlockPolicyDeliversEveryMessage(t *testing.T) {
	for _, x := range []struct{ from, to string }{
		{"/topic/t", "/topic/t"}, {"/topic/>", "/topic/t"}, {"/topic/t,/queue/other", "/topic/t"},
		{"/topic/t", "/queue/copy,/topic/t"}, {"/temp-topic/t", "/temp-topic/t"},
	} {
		t.Run("subscribe to "+x.from+", send to "+x.to, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t, slowPolicy(policy.Block, 5))
				c := attach(t, b) // the connection both produces and subscribes
				c.subscribeTo(t, x.from, 1)
				for _, body := range sequence(50) {
					c.post(t, x.to, body, "")
				}
				synctest.Sleep(time.Hour)
				require.Len(t, c.outcomes(), 1+5, "prefetch and backlog")
				require.Equal(t, 1, b.Stats().TopicBlockedProducers)
				require.LessOrEqual(t, log.Depth("copy"), 6, "a composite send is atomic")

				start := time.Now()
				require.Equal(t, sequence(50), c.drain(t))
				require.Zero(t, time.Since(start), "acks wake the producer")
				for _, body := range sequence(50) {
					require.Contains(t, c.outcomes(), body)
					require.NoError(t, c.outcomes()[body])
				}
				require.Zero(t, b.Stats().Dropped)
				requireNoBacklog(t, b)
			})
		})
	}
}

func TestActiveMQCompatibilityDropsNoTopicMessages(t *testing.T) {
	batontest.Long(t, "sends 20,000 messages")
	synctest.Test(t, func(t *testing.T) {
		like, err := policy.Like("activemq")
		require.NoError(t, err)
		const memory, n = 16 << 20, 20000
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
			c.Policies = policy.Table{}.WithFallback(like)
			c.MemoryBytes = memory
		})
		p, c := attach(t, b), attach(t, b)
		c.subscribeTo(t, "/topic/t", 10)
		to := destinations(t, "/topic/t")
		go func() {
			for _, body := range sequence(n) {
				if p.sess.Send(to, record.Message{Priority: 4, Body: []byte(body)}, "", body) != nil || p.sess.Flush() != nil {
					return
				}
			}
		}()
		synctest.Sleep(time.Minute)
		require.Greater(t, len(p.outcomes()), 11000)
		require.Less(t, len(p.outcomes()), n)
		require.LessOrEqual(t, b.Stats().MemoryBytes, int64(memory/4+11*400), "a quarter, the ten delivered messages, and one more")
		require.Equal(t, sequence(n), c.drain(t))
		require.Zero(t, b.Stats().Dropped)
	})
}

func TestBlockedProducerResumesWhenSubscriberLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.Block, 2))
		p := attach(t, b)
		slow := attach(t, b)
		fast := attach(t, b)
		slow.subscribeTo(t, "/topic/t", 1)
		fast.subscribeTo(t, "/topic/t", 100)
		for _, body := range sequence(20) {
			p.post(t, "/topic/t", body, "")
		}
		require.Equal(t, sequence(3), fast.drain(t))
		require.NoError(t, slow.sess.Close(true))
		require.Equal(t, sequence(20)[3:], fast.drain(t))
		requireNoBacklog(t, b)
	})
}

func TestBlockedSendTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, with(func(p *policy.Policy) {
			p.SlowSubscriber = policy.SlowSubscriber{Action: policy.Block, Messages: 1, Timeout: time.Minute}
		}))
		p, c := attach(t, b), attach(t, b)
		c.subscribeTo(t, "/topic/t", 1)
		for _, body := range sequence(3) {
			p.post(t, "/topic/t", body, "")
		}
		p.sendSized(t, "/topic/t", 1) // without a receipt
		synctest.Sleep(time.Minute - time.Millisecond)
		require.Len(t, p.outcomes(), 2)
		synctest.Sleep(2 * time.Millisecond)
		require.ErrorIs(t, p.outcomes()["2"], broker.ErrFull)
		require.EqualValues(t, 1, b.Stats().Dropped)
		require.Equal(t, sequence(2), c.drain(t))
		requireNoBacklog(t, b)
	})
}

// A connection that consumes only queues cannot make room in a topic backlog, so
// the broker stops reading it instead of refusing its sends.
func TestSenderWithQueueConsumerIsBlockedNotRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.Block, 1), func(c *broker.Config) { c.InFlight = 4 })
		p, c := attach(t, b), attach(t, b)
		p.subscribeTo(t, "/queue/in", 1)
		c.subscribeTo(t, "/topic/t", 1)
		go func() {
			for _, body := range sequence(20) {
				p.post(t, "/topic/t", body, "")
			}
		}()
		synctest.Sleep(time.Minute)
		require.Equal(t, sequence(20), c.drain(t))
	})
}

// A transaction that is larger than the limit commits into an empty backlog. Later
// sends wait behind it.
func TestBlockedTransactionIsNotStarved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.Block, 3))
		large := attach(t, b)
		small := attach(t, b)
		c := attach(t, b)
		c.subscribeTo(t, "/topic/t", 1)
		small.post(t, "/topic/t", "a", "")
		small.post(t, "/topic/t", "b", "")
		require.NoError(t, large.sess.Begin("tx", ""))
		for _, body := range sequence(10) {
			large.post(t, "/topic/t", body, "tx")
		}
		require.NoError(t, large.sess.Commit("tx", "commit"))
		synctest.Wait()
		require.NotContains(t, large.outcomes(), "commit")
		small.post(t, "/topic/t", "c", "")
		require.Equal(t, "a b 0 1 2 3 4 5 6 7 8 9 c", strings.Join(c.drain(t), " "))
		requireNoBacklog(t, b)
	})
}

func TestPrepareReservesBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.Block, 1))
		p, c := attach(t, b), attach(t, b)
		c.subscribeTo(t, "/topic/t", 1)
		prepare := func(id string) error {
			require.NoError(t, p.sess.Begin(id, ""))
			p.post(t, "/topic/t", id, id)
			_, err := p.sess.XA.Prepare(id, "")
			return err
		}
		require.NoError(t, prepare("a"))
		require.NoError(t, prepare("b"))
		require.NoError(t, prepare("c"))
		synctest.Wait()
		require.False(t, p.sess.XA.IsPrepared("c"))
		require.NoError(t, p.sess.XA.Decide("a", false, ""))
		require.NoError(t, p.sess.Finish())
		require.NoError(t, p.sess.XA.Decide("b", true, ""))
		require.NoError(t, p.sess.XA.Decide("c", true, ""))
		require.Equal(t, []string{"b", "c"}, c.drain(t))
	})
}

func TestScheduledMessagesWaitForSlowSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, slowPolicy(policy.Block, 2))
		p, c := attach(t, b), attach(t, b)
		c.subscribeTo(t, "/topic/t", 1)
		for i, body := range sequence(30) {
			m := record.Message{Priority: 4, Body: []byte(body)}
			require.NoError(t, p.sess.Schedules.Send(destinations(t, "/topic/t"), m, deliverytime.Plan{Delay: int64(1000 + i/4)}, "", ""))
		}
		p.scheduleMessage(t, "q", "unrelated", deliverytime.Plan{Delay: 5000})
		synctest.Sleep(time.Minute)
		require.Equal(t, 27, log.Depth(destination.Schedule))
		require.Equal(t, 1, log.Depth("q"), "other scheduled messages are sent on time")
		require.Equal(t, sequence(30), c.drain(t))
		require.Zero(t, log.Depth(destination.Schedule))
		requireNoBacklog(t, b)
	})
}

func TestWildcardSubscriberFollowsEachTopicsPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keep := policy.Default()
		drop := policy.Default()
		keep.SlowSubscriber = policy.SlowSubscriber{Action: policy.Block, Messages: 3}
		drop.SlowSubscriber = policy.SlowSubscriber{Action: policy.DropOldest, Messages: 3}
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
			c.Policies = policy.Table{{Match: destinations(t, "/topic/keep")[0], Policy: keep}}.WithFallback(drop)
		})
		p, c := attach(t, b), attach(t, b)
		c.subscribeTo(t, "/topic/>", 1)
		for _, body := range sequence(10) {
			p.post(t, "/topic/keep", body, "")
		}
		for range 10 {
			p.post(t, "/topic/drop", "x", "")
		}
		require.Equal(t, sequence(10), c.drain(t))
		require.EqualValues(t, 10, b.Stats().Dropped)
	})
}

func TestSubscriberLimitYieldsToBlockAndDisconnect(t *testing.T) {
	for action, want := range map[policy.Action][]string{
		policy.DropOldest:        {"0", "8", "9"},
		policy.DisconnectSlowest: {"0", "8", "9"},
		policy.Block:             sequence(10),
		policy.Disconnect:        sequence(10),
	} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, slowPolicy(action, 20))
			p, c := attach(t, b), attach(t, b)
			c.listen(t, broker.SubscribeOptions{
				From:     destinations(t, "/topic/t"),
				Mode:     broker.Individual,
				Prefetch: 1,
				Pending:  2,
			})
			for _, body := range sequence(10) {
				p.post(t, "/topic/t", body, "")
				synctest.Wait()
			}
			require.Equal(t, want, c.drain(t), action)
		})
	}
}

func TestDisconnectPolicyLeavesNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.Disconnect, 3))
		p := attach(t, b)
		slow := attach(t, b)
		fast := attach(t, b)
		slow.subscribeTo(t, "/topic/t", 2)
		fast.subscribeTo(t, "/topic/t", 100)
		for i, body := range sequence(10) {
			p.post(t, "/topic/t", body, "")
			synctest.Wait()
			require.Equal(t, i >= 5, len(slow.evictions()) == 1, "after message %d", i)
		}
		require.Equal(t, sequence(2), slow.drain(t))
		require.Equal(t, sequence(10), fast.drain(t))
		require.EqualValues(t, 8, b.Stats().Dropped)
		require.EqualValues(t, 1, b.Stats().DisconnectedSubscribers)
		requireNoBacklog(t, b)
	})
}

func TestTopicMemoryIsBoundedUnderEveryPolicy(t *testing.T) {
	for _, action := range []policy.Action{policy.DisconnectSlowest, policy.DropOldest, policy.Block, policy.Disconnect} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, slowPolicy(action, 0), func(c *broker.Config) {
				c.MemoryBytes = memoryBytes
			})
			p := attach(t, b)
			for i := range 100 {
				name := fmt.Sprint("/topic/", i)
				attach(t, b).subscribeTo(t, name, 5)
				for range 15 {
					p.sendSized(t, name, 2000)
				}
			}
			require.Less(t, b.Stats().MemoryBytes, int64(memoryBytes+3000), action)
			p.sess.Abort()
		})
	}
}

// An ack that commits after its subscriber has left must not free the message again.
func TestTopicMemoryIsFreedOnce(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	c := attach(t, b)
	sub := c.subscribeTo(t, "/topic/t", 1)
	other := attach(t, b)
	other.subscribeTo(t, "/topic/t", 1)
	c.sendSized(t, "/topic/t", 100)
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "", ""))
	c.sess.Unsubscribe(sub)
	used := b.Stats().MemoryBytes
	require.Greater(t, used, int64(100))
	require.NoError(t, c.sess.Drain())
	require.Equal(t, used, b.Stats().MemoryBytes, "the other subscriber still holds the message")
}

// Several producers send to overlapping topics while subscribers consume at random.
// Every subscriber must get every message, in order per producer and topic.
func TestBlockPolicyUnderRandomLoad(t *testing.T) {
	seed := batontest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, with(func(p *policy.Policy) {
			p.SlowSubscriber = policy.SlowSubscriber{Action: policy.Block, Messages: 3}
		}))
		producers := []*consumer{attach(t, b), attach(t, b), attach(t, b)}
		subscribers := map[string]*consumer{}
		topics := []string{"/topic/a", "/topic/b", "/topic/>"}
		for _, from := range topics {
			subscribers[from] = attach(t, b)
			subscribers[from].subscribeTo(t, from, 1+rng.IntN(3))
		}
		want, got := map[string][]string{}, map[string][]string{}
		record := func(into map[string][]string, from, body string) {
			stream, _, _ := strings.Cut(body, "#")
			into[from+stream] = append(into[from+stream], body)
		}
		send := func(p, n int, tx string) {
			to := topics[rng.IntN(2)]
			body := fmt.Sprint(" ", p, to, "#", n)
			producers[p].post(t, to, body, tx)
			record(want, to, body)
			record(want, "/topic/>", body)
		}
		for n := 0; n < 6000; n += 10 {
			p := rng.IntN(len(producers))
			if rng.IntN(4) > 0 {
				send(p, n, "")
			} else {
				require.NoError(t, producers[p].sess.Begin("tx", ""))
				for i := range 1 + rng.IntN(8) {
					send(p, n+i, "tx")
				}
				require.NoError(t, producers[p].sess.Commit("tx", ""))
			}
			for range rng.IntN(12) {
				if from := topics[rng.IntN(len(topics))]; subscribers[from].count() > 0 {
					record(got, from, subscribers[from].ackNext(t))
				}
			}
		}
		for progress := true; progress; {
			progress = false
			for from, c := range subscribers {
				for _, body := range c.drain(t) {
					record(got, from, body)
					progress = true
				}
			}
		}
		require.Equal(t, want, got)
		requireNoBacklog(t, b)
	})
}

// A send that needs no commit gets its receipt even if its batch is refused, so
// the message must be delivered.
func TestTopicSendSurvivesARefusedBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		p, c := attach(t, b), attach(t, b)
		c.subscribeTo(t, "/topic/t", 10)
		log.Hold()
		for _, to := range []string{"/topic/t", "/topic/t,/queue/q"} {
			require.NoError(t, p.sess.Send(destinations(t, to), record.Message{Priority: 4, Body: []byte(to)}, "", to))
		}
		require.NoError(t, p.sess.Flush())
		log.Fail(1, broker.ErrDiskFull)
		require.Equal(t, []string{"/topic/t"}, c.drain(t))
	})
}
