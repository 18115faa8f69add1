package broker_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// memoryBytes is the budget for all in-memory queues in these tests.
const memoryBytes = 100_000

func (c *consumer) sendSized(t testing.TB, to string, size int) {
	t.Helper()
	d, err := destination.Append(nil, to)
	require.NoError(t, err)
	require.NoError(t, c.sess.Send(d, record.Message{Priority: 4, Body: make([]byte, size)}, "", ""))
	require.NoError(t, c.sess.Flush())
}

func (c *consumer) subscribeTo(t testing.TB, from string, prefetch int) *broker.Subscription {
	t.Helper()
	d, err := destination.Append(nil, from)
	require.NoError(t, err)
	return c.listen(t, broker.SubscribeOptions{From: d, Mode: broker.Individual, Prefetch: prefetch, Pending: -1})
}

// One message of any size fits, regardless of the number of subscribers and their backlogs.
func TestOneLargeMessageFitsInMemory(t *testing.T) {
	for _, from := range []string{"/topic/t", "/topic/>", "/temp-topic/t", "/temp-queue/t"} {
		for _, size := range []int{memoryBytes * 2 / 5, memoryBytes * 9 / 10, memoryBytes * 2} {
			t.Run(fmt.Sprintf("destination %s, %d bytes", from, size), func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, slowPolicy(policy.DropOldest, 0), withTopicMemory(memoryBytes))
				for i := range 10 {
					hoarder := attach(t, b)
					name := fmt.Sprint("/topic/of.", i)
					hoarder.subscribeTo(t, name, 1)
					for range 200 {
						hoarder.sendSized(t, name, 1000)
					}
				}
				require.Less(t, b.Stats().MemoryBytes, int64(memoryBytes*3/4))
				before := b.Stats().Dropped

				c, to := attach(t, b), from
				if from == "/topic/>" {
					to = "/topic/t"
				}
				subs := make([]*broker.Subscription, 20)
				if from == "/temp-queue/t" {
					subs = subs[:1]
				}
				for i := range subs {
					subs[i] = c.subscribeTo(t, from, 1)
				}
				for range 3 {
					c.sendSized(t, to, size)
					for range subs {
						d := c.next(t, 1)[0]
						require.Len(t, d.Message.Body, size)
						require.NoError(t, c.sess.Ack(d.Subscription, broker.Ref{Tag: d.Tag}, "", ""))
					}
					require.NoError(t, c.sess.Flush())
				}
				require.Equal(t, before, b.Stats().Dropped)
			})
		}
	}
}

// A slightly slow subscriber gets all messages while memory lasts. A stalled one keeps the newest.
// Total memory is bounded.
func TestSubscribersShareMemoryLimit(t *testing.T) {
	b := brokertest.NewLog().Broker(t, slowPolicy(policy.DropOldest, 0), withTopicMemory(memoryBytes))
	p, late := attach(t, b), attach(t, b)
	sub := late.subscribeTo(t, "/topic/a", 1)
	for range 4 {
		p.sendSized(t, "/topic/a", 5000)
	}
	for range 4 {
		d := late.next(t, 1)[0]
		require.NoError(t, late.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, late.sess.Flush())
	}
	require.Zero(t, b.Stats().Dropped)
	require.Zero(t, b.Stats().MemoryBytes)
	for i := range 100 {
		name := fmt.Sprint("/topic/", i)
		attach(t, b).subscribeTo(t, name, 1)
		for range 100 {
			p.sendSized(t, name, 100)
		}
	}
	require.Less(t, b.Stats().MemoryBytes, int64(memoryBytes+1000), "all of it and one message")
}

// A full temporary queue rejects new messages and never drops accepted ones.
func TestTemporaryQueueDropsNothing(t *testing.T) {
	b := brokertest.NewLog().Broker(t, slowPolicy(policy.DropOldest, 10))
	c := attach(t, b)
	for range 100 {
		c.sendSized(t, "/temp-queue/t", 1)
	}
	sub := c.subscribeTo(t, "/temp-queue/t", 1)
	for range 100 {
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
	}
	require.Zero(t, b.Stats().Dropped)
}

// Every dropped message is counted in the log output, in few lines.
func TestDroppedMessagesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said bytes.Buffer
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.DropOldest, 5), func(c *broker.Config) {
			c.Logger = slog.New(slog.NewTextHandler(&said, nil))
		})
		c := attach(t, b)
		c.subscribeTo(t, "/topic/t", 1)
		count := func() (lines int, all uint64) {
			for _, m := range regexp.MustCompile(`dropped" destination=/topic/t count=(\d+) `).FindAllStringSubmatch(said.String(), -1) {
				n, err := strconv.ParseUint(m[1], 10, 64)
				require.NoError(t, err)
				lines, all = lines+1, all+n
			}
			return lines, all
		}
		for range 7 {
			c.sendSized(t, "/topic/t", 1)
		}
		synctest.Wait()
		lines, all := count()
		require.Equal(t, []uint64{1, 1}, []uint64{uint64(lines), all}, said.String())
		for range 60 {
			c.sendSized(t, "/topic/t", 1)
			synctest.Sleep(time.Second)
		}
		b.Close()
		lines, all = count()
		require.Equal(t, b.Stats().Dropped, all, said.String())
		require.Less(t, lines, 10)
	})
}
