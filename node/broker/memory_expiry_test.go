package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/broker/selector"
	"baton/store/record"
)

// sendExpiring sends n messages of 10 KB with a time to live of one second, ten in each second.
func (c *consumer) sendExpiring(t testing.TB, to string, n int) {
	t.Helper()
	for i := range n {
		m := record.Message{Priority: uint8(i % 3), Body: make([]byte, 10_000), Deadline: time.Now().Add(time.Second).UnixMilli()}
		require.NoError(t, c.sess.Send(destinations(t, to), m, "", ""))
		require.NoError(t, c.sess.Flush())
		synctest.Sleep(100 * time.Millisecond)
	}
}

func TestExpiredMessagesFreeTheMemoryOfAPausedConsumer(t *testing.T) {
	for _, name := range []string{"/topic/t", "/temp-topic/t", "/temp-queue/t"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
				c := stall(t, b, name, 0)
				for _, body := range sequence(3) {
					c.post(t, name, body, "")
					c.sendExpiring(t, name, 200)
				}
				require.LessOrEqual(t, b.Stats().MemoryBytes, int64(topicMemory))
				require.Empty(t, c.evictions())

				synctest.Sleep(time.Second)
				require.Equal(t, sequence(3), c.drain(t))
				require.EqualValues(t, 600, b.Stats().Dropped)
				require.Empty(t, b.Admin().Workload().Losses)
				requireNoBacklog(t, b)
			})
		})
	}
}

func TestExpiredMessagesYieldToOtherSubscribers(t *testing.T) {
	for _, name := range []string{"/topic/t", "/temp-queue/t"} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
			stall(t, b, name, 0).sendExpiring(t, name, 45)
			synctest.Sleep(time.Second)
			other := stall(t, b, "/topic/other", 90)
			require.Zero(t, b.Stats().DisconnectedSubscribers, name)
			require.Len(t, other.drain(t), 90, name)
		})
	}
}

func TestLargeMessageReplacesManyExpiredOnes(t *testing.T) {
	const memory = 16 << 20
	for name, large := range map[string]int{"/topic/t": memory * 9 / 10, "/temp-queue/t": memory * 9 / 20} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, withTopicMemory(memory))
			c := stall(t, b, name, 2)
			var others []*consumer // have no expired message
			for range 10 {
				others = append(others, stall(t, b, "/topic/other", 2))
			}
			to := destinations(t, name)
			for range 15_000 {
				require.NoError(t, c.sess.Send(to, record.Message{Deadline: time.Now().Add(time.Second).UnixMilli()}, "", ""))
			}
			require.NoError(t, c.sess.Drain())
			synctest.Sleep(time.Second)
			c.sendSized(t, name, large)
			require.Len(t, c.drain(t), 3, name)
			require.Empty(t, c.evictions(), name)
			for _, other := range others {
				other.drain(t)
			}
			requireNoBacklog(t, b)
		})
	}
}

// Dead letters for a full store would take the memory of other clients.
func TestExpiredRepliesWithDeadLettersStayInTheirQueue(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		const name = "/temp-queue/t"
		owner := stall(f.T, f.b, name, 0)
		owner.sendExpiring(f, name, 51)
		err := owner.sess.Send(destinations(f, name), record.Message{Body: make([]byte, 10_000)}, "", "")
		require.ErrorContains(f, err, "temporary queue is full")
		require.LessOrEqual(f, f.b.Stats().MemoryBytes, int64(topicMemory/2))
	}, withTopicMemory(topicMemory), with(func(p *policy.Policy) { p.DeadLetterTemporary = true }))
}

// The selector index and the list of returned messages must forget an expired message.
func TestExpiredMessagesLeaveATemporaryQueueWithSelectors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "/temp-queue/t"
		b := brokertest.NewLog().Broker(t, withTopicMemory(topicMemory))
		c := attach(t, b)
		listen := func(text string) *broker.Subscription {
			parsed, err := selector.Parse(text)
			require.NoError(t, err)
			return c.listen(t, broker.SubscribeOptions{From: destinations(t, name), Mode: broker.Individual, Prefetch: 5, Selector: parsed})
		}
		listen("JMSPriority = 4")
		first := listen("JMSPriority < 4")
		c.sendExpiring(t, name, 5)
		c.next(t, 5)
		c.sess.Unsubscribe(first)
		c.sendExpiring(t, name, 200)
		synctest.Sleep(time.Second)

		listen("JMSPriority < 4")
		c.post(t, name, "reply", "")
		require.Equal(t, []string{"reply"}, c.drain(t))
		require.EqualValues(t, 205, b.Stats().Dropped)
		requireNoBacklog(t, b)
	})
}
