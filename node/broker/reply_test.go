package broker_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/advisory"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/store/record"
)

const (
	replyQueue = "/remote-temp-queue/ID:shop:1"
	replyGrace = 10 * time.Second
)

// attachOwner connects a user that creates a temporary queue and subscribes to it.
func attachOwner(t *testing.T, b *broker.Broker, user, name string) *consumer {
	c := attach(t, b)
	c.sess.Identity.SetUser(user, "", nil)
	require.NoError(t, c.sess.Temporaries.Create(destinations(t, name)[0]))
	c.subscribeTo(t, name, 100)
	return c
}

func (c *consumer) reply(t *testing.T, body, tx string) {
	t.Helper()
	require.NoError(t, c.sess.Send(destinations(t, replyQueue), record.Message{Priority: 4, Body: []byte(body)}, tx, ""))
	require.NoError(t, c.sess.Drain())
}

func TestEachReplyIsKeptForTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		responder := attach(t, b)
		responder.reply(t, "expired", "")
		synctest.Sleep(replyGrace - time.Second)
		require.Zero(t, b.Stats().Dropped)
		responder.reply(t, "kept", "")
		scheduled := record.Message{Priority: 4, Body: []byte("scheduled")}
		require.NoError(t, responder.sess.Schedules.Send(destinations(t, replyQueue), scheduled, deliverytime.Plan{Delay: 3000}, "", ""))
		require.NoError(t, responder.sess.Drain())
		synctest.Sleep(replyGrace - time.Second)

		owner := attachOwner(t, b, "", replyQueue)
		responder.reply(t, "live", "")
		require.Equal(t, []string{"kept", "scheduled", "live"}, owner.drain(t))
		synctest.Sleep(time.Minute)
		require.EqualValues(t, 1, b.Stats().Dropped)
	})
}

func TestTransactedReplyFollowsItsOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		responder := attach(t, b)
		owner := attachOwner(t, b, "shop", replyQueue)
		require.NoError(t, responder.sess.Begin("t", ""))
		responder.reply(t, "present", "t")
		owner.sess.Temporaries.DeleteAll()
		responder.reply(t, "absent", "t")
		synctest.Sleep(2 * replyGrace)

		owner = attachOwner(t, b, "shop", replyQueue)
		require.Empty(t, owner.drain(t))
		require.NoError(t, responder.sess.Commit("t", ""))
		require.NoError(t, responder.sess.Drain())
		require.Equal(t, []string{"present", "absent"}, owner.drain(t))
	})
}

func TestLaterClaimReceivesNoKeptReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		attach(t, b).reply(t, "private", "")
		require.Empty(t, attachOwner(t, b, "thief", replyQueue).drain(t))
		require.EqualValues(t, 1, b.Stats().Dropped)
	})
}

func TestKeptRepliesDisplaceNoOtherMessages(t *testing.T) {
	const memory, keptBytes = 1 << 20, 256 << 10
	for _, flood := range []struct{ replies, queues, size int }{{100, 1, 50_000}, {100, 100, 50_000}, {2000, 2000, 1}, {2, 2, memory}} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
				c.MemoryBytes = memory
				c.ReplyBytes = keptBytes
			})
			attachOwner(t, b, "shop", replyQueue).sess.Temporaries.DeleteAll()
			attachOwner(t, b, "rival", "/remote-temp-queue/ID:rival:0").sess.Temporaries.DeleteAll()
			responder := attach(t, b)
			responder.reply(t, "before", "")
			for i := range flood.replies {
				responder.sendSized(t, fmt.Sprint("/remote-temp-queue/ID:rival:", i%flood.queues), flood.size)
			}
			responder.reply(t, "after", "")
			kept := flood.replies - int(b.Stats().Dropped)
			require.LessOrEqual(t, kept*(flood.size+512), keptBytes)
			require.Positive(t, b.Stats().ReplyBytes)

			// A live queue still has its full capacity, which is a quarter of the memory.
			for range 10 {
				responder.sendSized(t, "/temp-queue/live", memory/41)
				synctest.Wait()
			}
			require.Equal(t, []string{"before", "after"}, attachOwner(t, b, "shop", replyQueue).drain(t))
			synctest.Sleep(replyGrace + time.Second)
			require.EqualValues(t, flood.replies, b.Stats().Dropped)
			require.Zero(t, b.Stats().ReplyBytes)
		})
	}
}

func TestReplyAddressesAreAnnouncedWhileTheyAreNeeded(t *testing.T) {
	const requests = 11_000
	for _, from := range []string{"/queue/q", "/queue/q,/queue/other"} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t)
			c := attach(t, b)
			countAnnounced := func() (n int) {
				stop, err := c.sess.Advisories.Watch([]destination.Kind{destination.RemoteTempQueue}, func(advisory.Event) { n++ },
					func() {})
				require.NoError(t, err)
				stop()
				return n
			}
			for i := range requests {
				replyTo := record.HeaderField{Name: jms.HeaderReplyTo, Value: fmt.Sprint("/remote-temp-queue/ID:gone:", i)}
				require.NoError(t, c.sess.Send(queueNamed("q"), record.Message{Priority: 4, Headers: []record.HeaderField{replyTo}}, "",
					""))
			}
			require.NoError(t, c.sess.Drain())

			quitter := attach(t, b)
			quitter.subscribeTo(t, from, 1)
			synctest.Wait()
			require.Equal(t, 1, countAnnounced())
			require.NoError(t, quitter.sess.Close(false))
			require.Zero(t, countAnnounced())

			sub := c.subscribeTo(t, from, requests)
			synctest.Sleep(2 * replyGrace)
			require.Equal(t, requests, countAnnounced())
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: requests, UpTo: true}, "", ""))
			require.NoError(t, c.sess.Drain())
			synctest.Sleep(replyGrace - time.Second)
			require.Equal(t, 128, countAnnounced())
			synctest.Sleep(3 * time.Second)
			require.Zero(t, countAnnounced())
			require.Less(t, b.Stats().ConnectionBytes, int64(16<<10))
		})
	}
}

func TestReplyAddressesLeaveMemoryForConsumers(t *testing.T) {
	const memory, subscribers, requests = 1 << 20, 30, 200
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.ConnectionBytes = memory })
		var responders []*consumer
		for range subscribers {
			c := attach(t, b)
			c.subscribeTo(t, "/topic/t", 1)
			responders = append(responders, c)
		}
		requester := attach(t, b)
		for i := range requests {
			replyTo := record.HeaderField{Name: jms.HeaderReplyTo, Value: fmt.Sprint("/remote-temp-queue/ID:gone:", i)}
			request := record.Message{Priority: 4, Headers: []record.HeaderField{replyTo}}
			require.NoError(t, requester.sess.Send(destinations(t, "/topic/t"), request, "", ""))
			require.NoError(t, requester.sess.Drain())
			for _, c := range responders {
				require.Len(t, c.drain(t), 1)
			}
			require.Less(t, b.Stats().ConnectionBytes, int64(memory))
		}
	})
}

func TestReplyIsKeptWhileTheStoreIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.StoreBytes = 100_000 })
		producer := attach(t, b)
		for range 20 {
			producer.sendSized(t, "/queue/q", 10_000)
		}
		synctest.Wait()
		require.NotZero(t, b.Stats().StoreFull)

		began := time.Now()
		attach(t, b).reply(t, "kept", "")
		require.Zero(t, time.Since(began))
		require.Equal(t, []string{"kept"}, attachOwner(t, b, "", replyQueue).drain(t))
	})
}

func TestRecreatedTopicReceivesKeptReplies(t *testing.T) {
	const replyTopic = "/remote-temp-topic/ID:shop:1"
	for user, want := range map[string][]string{"": {"first", "second", "live"}, "thief": {"live"}} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t)
			responder := attach(t, b)
			reply := func(body string) {
				m := record.Message{Priority: 4, Body: []byte(body)}
				require.NoError(t, responder.sess.Send(destinations(t, replyTopic), m, "", ""))
				require.NoError(t, responder.sess.Drain())
			}
			reply("first")
			reply("second")
			owner := attachOwner(t, b, user, replyTopic)
			reply("live")
			require.Equal(t, want, owner.drain(t))
			require.EqualValues(t, 3-len(want), b.Stats().Dropped)
			require.Zero(t, b.Stats().ReplyBytes)
		})
	}
}
