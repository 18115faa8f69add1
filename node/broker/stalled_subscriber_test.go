package broker_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
)

var slowActions = []policy.Action{policy.DisconnectSlowest, policy.DropOldest, policy.Disconnect, policy.Block}

// feedTwiceAsFast sends 2n messages of 10 KB, while the reader acknowledges one in 50 ms. The reader must get all of them.
func feedTwiceAsFast(t *testing.T, reader *consumer, to string, n int, meanwhile func(step int)) {
	t.Helper()
	for step := range n {
		reader.sendSized(t, to, 10_000)
		reader.sendSized(t, to, 10_000)
		synctest.Sleep(50 * time.Millisecond)
		require.Empty(t, reader.evictions())
		reader.ackNext(t)
		meanwhile(step)
	}
	require.Equal(t, n, len(reader.drain(t)))
	require.Empty(t, reader.evictions())
}

func TestReaderOutlastsStalledSubscribers(t *testing.T) {
	for _, x := range []struct {
		name     string
		from, to string // the destinations of the stalled subscribers, and that of the reader
		prefetch int
		stalled  time.Duration
		trickles bool // each stalled subscriber acknowledges one message per second
	}{
		{name: "for a second", from: "/topic/tab.", to: "/topic/feed", prefetch: 1, stalled: time.Second},
		{name: "for a minute", from: "/topic/tab.", to: "/topic/feed", prefetch: 1, stalled: time.Minute},
		{name: "without acks", from: "/topic/tab.", to: "/topic/feed", prefetch: 10, stalled: time.Second},
		{name: "trickling", from: "/topic/tab.", to: "/topic/feed", prefetch: 1, stalled: time.Second, trickles: true},
		{name: "temporary queues", from: "/temp-queue/tab.", to: "/topic/feed", prefetch: 100, stalled: time.Second},
		{name: "beside replies", from: "/topic/tab.", to: "/temp-queue/feed", prefetch: 1, stalled: time.Second},
	} {
		t.Run(x.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
				p := attach(t, b)
				var stalled []*consumer
				for i := range 40 {
					c := attach(t, b)
					c.subscribeTo(t, fmt.Sprint(x.from, i), x.prefetch)
					for range 20 {
						c.sendSized(t, fmt.Sprint(x.from, i), 1000)
					}
					stalled = append(stalled, c)
				}
				synctest.Sleep(x.stalled)
				trickle := func(step int) {
					for i, c := range stalled {
						if x.trickles && step%20 == 0 && c.count() > 0 {
							c.ackNext(t)
							p.sendSized(t, fmt.Sprint(x.from, i), 1000)
						}
					}
				}
				feedTwiceAsFast(t, stall(t, b, x.to, 0), x.to, 45, trickle)
			})
		})
	}
}

// A reader that acknowledges in batches takes nothing for longer than the others have been stalled.
func TestBatchReaderOutlastsStalledSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
		reader := &batchConsumer{consumer: attach(t, b), size: 10}
		reader.sub = reader.subscribeTo(t, "/topic/feed", reader.size)
		for range 50 {
			reader.sendSized(t, "/topic/feed", 10_000)
		}
		synctest.Sleep(2 * time.Second)
		reader.process(t)
		synctest.Sleep(time.Second / 2)
		for i := range 20 {
			stall(t, b, fmt.Sprint("/topic/tab.", i), 3)
		}
		synctest.Sleep(time.Second)
		stall(t, b, "/topic/more", 35)
		require.Positive(t, b.Stats().DisconnectedSubscribers)
		require.Empty(t, reader.evictions())
	})
}

func TestIdleSubscriptionDoesNotMakeItsConnectionStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
		reader := stall(t, b, "/topic/idle", 2)
		reader.next(t, 1)
		synctest.Sleep(time.Minute)
		for i := range 32 {
			stall(t, b, fmt.Sprint("/topic/tab.", i), 3)
		}
		synctest.Sleep(2 * time.Second)
		reader.subscribeTo(t, "/topic/feed", 1)
		feedTwiceAsFast(t, reader, "/topic/feed", 45, func(int) {})
	})
}

// The subscriber has no backlog before the burst, but it has not acknowledged its only delivery.
func TestBurstForStalledSubscriberSparesReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
		stalled := stall(t, b, "/topic/burst", 1)
		synctest.Sleep(time.Minute)
		reader := stall(t, b, "/topic/feed", 30)
		synctest.Sleep(100 * time.Millisecond)
		for range 90 {
			stalled.sendSized(t, "/topic/burst", 10_000)
		}
		require.Len(t, stalled.evictions(), 1)
		require.Empty(t, reader.evictions())
	})
}

// Together the idle subscribers hold little, because they share their messages.
func TestFloodSparesIdleSubscribersOfOneTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
		for range 50 {
			stall(t, b, "/topic/idle", 0)
		}
		stall(t, b, "/topic/idle", 3)
		synctest.Sleep(time.Hour)
		require.Len(t, stall(t, b, "/topic/flood", 110).evictions(), 1)
		require.EqualValues(t, 1, b.Stats().DisconnectedSubscribers)
	})
}

func TestNackIsRedeliveredBesideStalledSubscribers(t *testing.T) {
	for _, action := range slowActions {
		for _, prefetch := range []int{1, 100} { // of the stalled subscribers
			t.Run(fmt.Sprint(action, " ", prefetch), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					rule := withTopicRule(t, "/topic/orders", policy.SlowSubscriber{Action: action})
					b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory), rule)
					fill := func(prefix string) {
						for i := range 30 {
							c := attach(t, b)
							c.subscribeTo(t, fmt.Sprint(prefix, i), prefetch)
							for range 3 {
								c.sendSized(t, fmt.Sprint(prefix, i), 10_000)
								synctest.Wait()
							}
						}
					}
					fill("/topic/old.")
					synctest.Sleep(time.Second)
					reader := stall(t, b, "/topic/orders", 0)
					reader.post(t, "/topic/orders", "order", "")
					d := reader.next(t, 1)[0]
					synctest.Sleep(time.Minute)
					fill("/topic/new.")
					require.NoError(t, reader.sess.Nack(d.Subscription, broker.Ref{Tag: d.Tag}, "", ""))
					synctest.Sleep(time.Minute)
					require.Equal(t, []string{"order"}, reader.drain(t))
					require.Empty(t, reader.evictions())
					require.LessOrEqual(t, b.Stats().MemoryBytes, int64(topicMemory))
				})
			})
		}
	}
}

// The broker frees the messages that a subscriber has received before it disconnects a reader.
func TestUnacknowledgedMessagesYieldToReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
		batch := attach(t, b)
		batch.subscribeTo(t, "/topic/batch", 1000)
		for range 90 {
			batch.sendSized(t, "/topic/batch", 10_000)
			synctest.Wait()
		}
		require.Len(t, stall(t, b, "/topic/feed", 95).drain(t), 95)
		require.Len(t, batch.drain(t), 90)
		require.Zero(t, b.Stats().DisconnectedSubscribers)
		requireNoBacklog(t, b)
	})
}

func TestReaderKeepsItsShareBesideStalledSubscribersWithItsAction(t *testing.T) {
	for _, action := range []policy.Action{policy.DropOldest, policy.Disconnect} {
		t.Run(string(action), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory), slowPolicy(action, 100))
				idle := stall(t, b, "/topic/idle", 0)
				for _, body := range sequence(3) {
					idle.post(t, "/topic/idle", body, "")
				}
				for i := range 22 {
					stall(t, b, fmt.Sprint("/topic/tab.", i), 3)
				}
				synctest.Sleep(time.Second)
				feedTwiceAsFast(t, stall(t, b, "/topic/feed", 0), "/topic/feed", 18, func(int) {})
				require.Equal(t, sequence(3), idle.drain(t))
			})
		})
	}
}

// Each stalled subscriber holds only its newest message, and together they fill the memory.
func TestReaderHasRoomBesideStalledSubscribersWithAnotherAction(t *testing.T) {
	for action, backlog := range map[policy.Action]int{policy.DropOldest: 40, policy.Disconnect: 40, policy.Block: 8} {
		for _, to := range []string{"/topic/feed", "/temp-queue/feed"} {
			t.Run(string(action)+to, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					rule := withTopicRule(t, "/topic/tab.>", policy.SlowSubscriber{Action: action})
					b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory), rule)
					for i := range 110 {
						name := fmt.Sprint("/topic/tab.", i)
						attach(t, b).subscribeTo(t, name, 1)
						p := attach(t, b)
						for range 2 {
							p.sendSized(t, name, 10_000)
							synctest.Wait()
						}
					}
					synctest.Sleep(time.Second)
					feedTwiceAsFast(t, stall(t, b, to, 0), to, backlog, func(int) {})
				})
			})
		}
	}
}

func TestReaderTakesOnlyTheMemoryThatItNeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dropOldest := policy.SlowSubscriber{Action: policy.DropOldest}
		b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory), withTopicRule(t, "/topic/>", dropOldest))
		var stalled []*consumer
		for i := range 8 {
			stalled = append(stalled, stall(t, b, fmt.Sprint("/topic/tab.", i), 6))
		}
		synctest.Sleep(2 * time.Second)
		require.Zero(t, b.Stats().Dropped)

		reader := stall(t, b, "/topic/feed", 7)
		require.Len(t, reader.drain(t), 7)
		var received []int
		for _, c := range stalled {
			received = append(received, len(c.drain(t)))
		}
		require.ElementsMatch(t, []int{2, 6, 6, 6, 6, 6, 6, 6}, received, "one backlog shrinks to its newest message")
	})
}
