package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/internal/topicstats"
	"baton/node/broker/policy"
	"baton/store/record"
)

func topicNamed(t *testing.T, b *broker.Broker, name string) adminapi.Topic {
	t.Helper()
	synctest.Wait()
	list := b.Admin().Topics()
	i := slices.IndexFunc(list, func(x adminapi.Topic) bool { return x.Name == name })
	require.GreaterOrEqual(t, i, 0, "topic %s is not listed", name)
	return list[i]
}

func TestTopicStatistics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.DropOldest, 2))
		producer := attach(t, b)
		slow := attach(t, b)
		durable := attach(t, b)
		slow.sess.Identity.SetClientID("ticker")
		slow.subscribeTo(t, "/topic/prices.>", 1)
		durable.sess.Identity.SetClientID("archive")
		durable.listen(t, broker.SubscribeOptions{
			From:     destinations(t, "/topic/prices.eur"),
			Durable:  "all",
			Mode:     broker.Individual,
			Prefetch: 100,
		})
		for _, body := range sequence(10) {
			producer.post(t, "/topic/prices.eur", body, "")
			synctest.Wait()
		}
		producer.post(t, "/topic/unheard", "x", "")
		require.NoError(t, producer.sess.Begin("tx", ""))
		producer.post(t, "/topic/unheard", "uncommitted", "tx")
		slow.subscribeTo(t, "/temp-topic/replies", 1)
		slow.post(t, "/temp-topic/replies", "x", "")

		require.Equal(t, adminapi.Topic{
			Name:        "prices.eur",
			Subscribers: 2,
			Durable:     1,
			Backlog:     13,
			Published:   10,
			Delivered:   11,
			Dropped:     7,
			LastDrop: &adminapi.TopicDrop{
				At:         time.Now(),
				Subscriber: "ticker",
				Reason:     "the subscriber's backlog is full",
			},
			Subscriptions: []adminapi.TopicSubscription{{
				Client:    "archive",
				Durable:   "all",
				Connected: true,
				Backlog:   10,
			}},
		}, topicNamed(t, b, "prices.eur"))
		require.Equal(t, adminapi.Topic{
			Name:          "prices.>",
			Wildcard:      true,
			Subscribers:   1,
			Backlog:       3,
			Subscriptions: []adminapi.TopicSubscription{{Client: "ticker", Connected: true, Backlog: 3, Dropped: 7}},
		}, topicNamed(t, b, "prices.>"))
		require.Equal(t, adminapi.Topic{Name: "unheard", Published: 1}, topicNamed(t, b, "unheard"))
		temporary := topicNamed(t, b, adminapi.TemporaryTopics)
		require.Equal(t, []uint64{1, 1, 1}, []uint64{uint64(temporary.Subscribers), temporary.Published, temporary.Delivered})
		require.Len(t, b.Admin().Topics(), 4)
	})
}

// The admin API can publish a message with any headers to a queue.
func TestTopicStatisticsIgnoreInvalidNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		c := attach(t, b)
		c.subscribeTo(t, "/queue/q", 10)
		for _, name := range []string{"", strings.Repeat("x", 10_000), adminapi.OtherTopics} {
			_, err := b.Admin().Publish(t.Context(), "q",
				record.Message{Headers: []record.HeaderField{{Name: "destination", Value: "/topic/" + name}}})
			require.NoError(t, err)
		}
		require.EqualValues(t, 3, topicNamed(t, b, adminapi.OtherTopics).Delivered)
		require.Len(t, b.Admin().Topics(), 1)
	})
}

func TestTopicStatisticsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.DropOldest, 1))
		c := attach(t, b)
		const names = 2 * topicstats.TopicsMax
		for i := range names {
			c.post(t, fmt.Sprint("/topic/session.", i), "x", "")
		}
		var published uint64
		for _, topic := range b.Admin().Topics() {
			published += topic.Published
		}
		require.EqualValues(t, names, published)
		require.LessOrEqual(t, len(b.Admin().Topics()), topicstats.TopicsMax)

		c.subscribeTo(t, "/topic/prices", 1)
		for _, body := range sequence(5) {
			c.post(t, "/topic/prices", body, "")
		}
		require.EqualValues(t, 3, topicNamed(t, b, "prices").Dropped, "a subscribed topic has its own entry")

		synctest.Sleep(time.Hour)
		c.post(t, "/topic/new", "x", "")
		require.EqualValues(t, 1, topicNamed(t, b, "new").Published, "idle topics are forgotten")
	})
}

func TestEndedTopicsMakeRoomForCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		c := attach(t, b)
		c.subscribeTo(t, "/topic/quiet", 10)
		c.post(t, "/topic/quiet", "x", "")
		sessions := attach(t, b)
		sessions.subscribeTo(t, "/topic/session.*", 1)
		for i := range topicstats.SubscribedMax {
			c.post(t, fmt.Sprint("/topic/session.", i), "x", "")
		}
		c.subscribeTo(t, "/topic/prices", 10)
		c.post(t, "/topic/prices", "x", "")
		b.Admin().TrimTopicCounters()
		require.True(t, topicNamed(t, b, "prices").Uncounted, "all topics with counters have a subscriber")

		sessions.sess.Close(false)
		b.Admin().TrimTopicCounters()
		c.post(t, "/topic/prices", "x", "")
		require.False(t, topicNamed(t, b, "prices").Uncounted)
		require.EqualValues(t, 1, topicNamed(t, b, "prices").Published)
		require.EqualValues(t, 1, topicNamed(t, b, "quiet").Published)
	})
}
