package broker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/store/record"
)

const topicMemory = 1 << 20

func withTopicMemory(bytes int64) func(*broker.Config) {
	return func(c *broker.Config) { c.MemoryBytes = bytes }
}

// withTopicRule gives one topic an explicit slow-subscriber policy.
func withTopicRule(t *testing.T, topic string, slow policy.SlowSubscriber) func(*broker.Config) {
	p := policy.Default()
	p.SlowSubscriber = slow
	return func(c *broker.Config) {
		c.Policies = policy.Table{{Match: destinations(t, topic)[0], Policy: p}}
	}
}

// stall connects a subscriber with a prefetch of 1, and sends it messages of 10 KB.
func stall(t *testing.T, b *broker.Broker, name string, messages int) *consumer {
	c := attach(t, b)
	c.subscribeTo(t, name, 1)
	for range messages {
		c.sendSized(t, name, 10_000)
		synctest.Wait()
	}
	return c
}

func TestDefaultBacklogUsesAllFreeMemory(t *testing.T) {
	for _, x := range []struct{ from, to, listed string }{
		{"/topic/t", "/topic/t", "t"},
		{"/topic/>", "/topic/t", "t"},
		{"/queue/q,/topic/s,/topic/t", "/topic/t", "t"},
		{"/temp-topic/t", "/temp-topic/t", adminapi.TemporaryTopics},
	} {
		t.Run(x.from, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
				c := attach(t, b)
				c.subscribeTo(t, x.from, 1)
				for range 100 {
					c.sendSized(t, x.to, 10_000)
				}
				require.Len(t, c.drain(t), 100)
				require.Empty(t, c.evictions())

				for range 110 {
					c.sendSized(t, x.to, 10_000)
					synctest.Wait()
				}
				require.Len(t, c.evictions(), 1)
				require.Contains(t, c.evictions()[0], "--memory, share topics")
				require.Contains(t, c.evictions()[0], "use a durable subscription")
				require.Zero(t, b.Stats().MemoryBytes, "the memory is free before the connection has closed")
				require.Len(t, c.drain(t), 1, "no message follows the gap")
				require.EqualValues(t, 109, b.Stats().Dropped)
				require.EqualValues(t, 1, b.Stats().DisconnectedSubscribers)

				losses := b.Admin().Workload().Losses
				require.Len(t, losses, 1)
				require.Equal(t, x.listed, losses[0].Name)
				require.EqualValues(t, 109, losses[0].Messages)
				require.Contains(t, losses[0].Reason, "was disconnected")
			})
		})
	}
}

func TestDefaultBacklogHasNoMessageLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		c := attach(t, b)
		c.subscribeTo(t, "/topic/t", 1)
		for range 10_100 {
			c.sendSized(t, "/topic/t", 1)
		}
		synctest.Wait()
		require.Zero(t, b.Stats().Dropped)
	})
}

func TestStalledConnectionsYieldToReader(t *testing.T) {
	for _, stalledOn := range []string{"/topic/tab.", "/temp-queue/tab."} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
			for i := range 20 {
				stall(t, b, fmt.Sprint(stalledOn, i), 5)
			}
			synctest.Sleep(time.Second)

			reader := attach(t, b)
			reader.subscribeTo(t, "/topic/reports", 1)
			reader.sendSized(t, "/topic/reports", topicMemory/4)
			require.NoError(t, reader.sess.Begin("tx", ""))
			for range 25 {
				m := record.Message{Priority: 4, Body: make([]byte, 10_000)}
				require.NoError(t, reader.sess.Send(destinations(t, "/topic/reports"), m, "tx", ""))
			}
			require.NoError(t, reader.sess.Commit("tx", ""))
			require.NoError(t, reader.sess.Drain())
			require.LessOrEqual(t, b.Stats().MemoryBytes, int64(topicMemory))
			require.Len(t, reader.drain(t), 26)
			require.Empty(t, reader.evictions())
			require.InDelta(t, 6, b.Stats().DisconnectedSubscribers, 5, "some stalled connections stay")
			require.NotEmpty(t, b.Admin().Workload().Losses)
		})
	}
}

// Neither a few old messages nor delivered ones make a client the slowest.
func TestFloodDisconnectsOnlyItsSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
		idle := stall(t, b, "/topic/idle", 2)
		batch := attach(t, b)
		batch.subscribeTo(t, "/topic/batch", 100)
		for range 12 {
			batch.sendSized(t, "/topic/batch", 10_000)
		}
		synctest.Sleep(time.Hour)

		flooded := stall(t, b, "/topic/flood", 0)
		for range 100 {
			flooded.sendSized(t, "/topic/flood", 10_000)
			synctest.Sleep(5 * time.Millisecond)
		}
		require.Len(t, flooded.evictions(), 1)
		require.Empty(t, idle.evictions())
		require.Empty(t, batch.evictions())
	})
}

func TestSubscribersShareTheirPayloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const memory, subscribers = 8 << 20, 1000
		b := brokertest.NewLog().Broker(t, withTopicMemory(memory))
		for range subscribers {
			stall(t, b, "/topic/t", 0)
		}
		reader := stall(t, b, "/topic/t", 0)
		publish := func(n int) {
			for range n {
				reader.sendSized(t, "/topic/t", 200_000)
				require.Len(t, reader.drain(t), 1)
				require.LessOrEqual(t, b.Stats().MemoryBytes, int64(memory))
				synctest.Sleep(10 * time.Millisecond)
			}
		}
		publish(20)
		require.Zero(t, b.Stats().Dropped, "a payload counts once")
		publish(25)
		require.EqualValues(t, subscribers, b.Stats().DisconnectedSubscribers)
		require.Empty(t, reader.evictions())
		requireNoBacklog(t, b)
	})
}

func TestDefaultBacklogsLeaveExplicitPoliciesTheirRoom(t *testing.T) {
	for _, action := range []policy.Action{policy.DropOldest, policy.Block, policy.Disconnect} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory),
				withTopicRule(t, "/topic/explicit", policy.SlowSubscriber{Action: action}))
			stall(t, b, "/temp-queue/t", 45)
			stall(t, b, "/topic/default", 50)
			c := stall(t, b, "/topic/explicit", 24)
			require.EqualValues(t, 1, b.Stats().DisconnectedSubscribers, action)
			require.LessOrEqual(t, b.Stats().MemoryBytes, int64(topicMemory), action)
			require.Zero(t, b.Stats().TopicBlockedProducers, action)
			require.Len(t, c.drain(t), 24, action)
		})
	}
}

func TestWildcardSubscriberDropsOnlyUnderExplicitPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicRule(t, "/topic/drop", policy.SlowSubscriber{Action: policy.DropOldest, Messages: 2}))
		c := stall(t, b, "/topic/>", 0)
		for _, n := range sequence(5) {
			c.post(t, "/topic/keep", "k"+n, "")
			synctest.Wait()
			c.post(t, "/topic/drop", "d"+n, "")
		}
		require.Equal(t, []string{"k0", "k1", "k2", "k3", "d3", "k4", "d4"}, c.drain(t))
		requireNoBacklog(t, b)
	})
}

func TestReaderStaysWhileExplicitPoliciesFillTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicMemory(memoryBytes),
			withTopicRule(t, "/topic/explicit.>", policy.SlowSubscriber{Action: policy.DropOldest}))
		for i := range 12 {
			stall(t, b, fmt.Sprint("/topic/explicit.", i), 3)
		}
		require.Greater(t, b.Stats().MemoryBytes, int64(memoryBytes))
		reader := stall(t, b, "/topic/t", 0)
		for _, body := range sequence(3) {
			reader.post(t, "/topic/t", body, "")
			require.Equal(t, []string{body}, reader.drain(t))
		}
		require.Empty(t, reader.evictions())
	})
}

func TestTemporaryQueueTakesHalfOfTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
		stall(t, b, "/topic/t", 40)
		owner := stall(t, b, "/temp-queue/t", 51)
		err := owner.sess.Send(destinations(t, "/temp-queue/t"), record.Message{Body: make([]byte, 10_000)}, "", "")
		require.ErrorContains(t, err, "temporary queue is full")
		require.Len(t, owner.drain(t), 51)
		require.Zero(t, b.Stats().DisconnectedSubscribers)
	})
}

// Under random load, a subscriber receives every message, or a prefix of them and an error.
func TestSubscriberGetsEveryMessageOrAnError(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withTopicMemory(memoryBytes))
		type subscriber struct {
			*consumer
			from      string
			want, got []string
		}
		sources := []string{"/topic/a", "/topic/b", "/topic/>"}
		subscribers := make([]*subscriber, 8)
		finish := func(s *subscriber) {
			s.got = append(s.got, s.drain(t)...)
			if len(s.evictions()) > 0 {
				s.want = s.want[:len(s.got)]
			}
			require.True(t, slices.Equal(s.want, s.got), "%d of %d messages", len(s.got), len(s.want))
			require.NoError(t, s.sess.Close(false))
		}
		p := attach(t, b)
		for n := range 2000 {
			to := sources[rng.IntN(2)]
			body := fmt.Sprintf("%*d", rng.IntN(4000), n)
			for i, s := range subscribers {
				if s != nil && len(s.evictions()) > 0 {
					finish(s)
					s = nil
				}
				if s == nil {
					s = &subscriber{consumer: attach(t, b), from: sources[rng.IntN(3)]}
					s.subscribeTo(t, s.from, 1+rng.IntN(5))
					subscribers[i] = s
				}
				if s.from == to || s.from == "/topic/>" {
					s.want = append(s.want, body)
				}
				if s.count() > 0 && rng.IntN(len(subscribers)) < i {
					s.got = append(s.got, s.ackNext(t))
				}
			}
			p.post(t, to, body, "")
			synctest.Sleep(time.Duration(rng.IntN(20)) * time.Millisecond)
			require.LessOrEqual(t, b.Stats().MemoryBytes, int64(memoryBytes))
		}
		for _, s := range subscribers {
			finish(s)
		}
		require.Positive(t, b.Stats().DisconnectedSubscribers)
		requireNoBacklog(t, b)
	})
}

// The subscriber's own unacknowledged messages exceed the memory.
func TestSubscriberHearsOfNackWithoutRedelivery(t *testing.T) {
	for action, errors := range map[policy.Action]int{policy.DisconnectSlowest: 1, policy.Disconnect: 1, policy.DropOldest: 0} {
		for _, tx := range []string{"", "tx"} {
			synctest.Test(t, func(t *testing.T) {
				rule := withTopicRule(t, "/topic/t", policy.SlowSubscriber{Action: action})
				b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory), rule)
				c := attach(t, b)
				c.subscribeTo(t, "/topic/t", 1000)
				for range 110 {
					c.sendSized(t, "/topic/t", 10_000)
					synctest.Wait()
				}
				require.Empty(t, c.evictions())
				d := c.next(t, 1)[0]
				require.NoError(t, c.sess.Begin("tx", ""))
				require.NoError(t, c.sess.Nack(d.Subscription, broker.Ref{Tag: d.Tag}, tx, ""))
				require.NoError(t, c.sess.Commit("tx", ""))
				synctest.Wait()
				require.EqualValues(t, 1, b.Stats().Dropped)
				require.Len(t, c.evictions(), errors)
				for _, why := range c.evictions() {
					require.Contains(t, why, "--memory, share topics")
				}
			})
		}
	}
}
