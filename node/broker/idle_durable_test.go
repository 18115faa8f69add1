package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
)

// offlineTest is a broker with an offline timeout of one hour, and a subscription that has just
// gone offline with a backlog of two messages.
type offlineTest struct {
	*testing.T
	log     *brokertest.Log
	b       *broker.Broker
	expired chan broker.ExpiredSubscription
}

func runOfflineTest(t *testing.T, scenario func(*offlineTest)) {
	synctest.Test(t, func(t *testing.T) {
		x := &offlineTest{T: t, log: brokertest.NewLog(), expired: make(chan broker.ExpiredSubscription, 10)}
		x.startLeader()
		c := x.connect()
		require.NoError(t, c.sess.Close(false))
		p := attach(t, x.b)
		p.post(t, "/topic/t", "1", "")
		p.post(t, "/topic/t", "2", "")
		scenario(x)
	})
}

func (x *offlineTest) startLeader() {
	x.b = x.log.Broker(x, withRules(x.T, `{match: /topic/>, offline-timeout: 1h}`), func(c *broker.Config) {
		c.OnSubscriptionExpired = func(s broker.ExpiredSubscription) { x.expired <- s }
	})
}

func (x *offlineTest) connect() *consumer {
	c := attach(x, x.b)
	c.sess.Identity.SetClientID("app")
	c.listen(x, broker.SubscribeOptions{
		From:     destinations(x, "/topic/t"),
		Durable:  "s",
		Mode:     broker.Individual,
		Prefetch: 1,
	})
	return c
}

func (x *offlineTest) requireSubscriptionsAfter(d time.Duration, n int) {
	x.Helper()
	batontest.AdvanceClock(d)
	synctest.Wait()
	require.Len(x, x.b.Admin().DurableSubscriptions(), n)
}

func TestOfflineSubscriptionIsRemovedAndReported(t *testing.T) {
	runOfflineTest(t, func(x *offlineTest) {
		x.requireSubscriptionsAfter(time.Hour-time.Second, 1)
		x.requireSubscriptionsAfter(time.Second, 0)
		require.Equal(x, broker.ExpiredSubscription{
			ClientID: "app",
			Name:     "s",
			Topic:    "/topic/t",
			Timeout:  time.Hour,
			Messages: 2,
		}, <-x.expired)
		require.Empty(x, x.log.Queues())
	})
}

func TestConnectionAndFailoverRestartOfflineTimeout(t *testing.T) {
	runOfflineTest(t, func(x *offlineTest) {
		c := x.connect()
		require.Len(x, c.drain(x), 2)
		x.requireSubscriptionsAfter(150*time.Minute, 1)
		require.NoError(x, c.sess.Close(true))
		x.requireSubscriptionsAfter(59*time.Minute, 1)
		x.b.Close()
		x.startLeader()
		x.requireSubscriptionsAfter(59*time.Minute, 1)
		x.requireSubscriptionsAfter(time.Minute, 0)
	})
}

func TestOfflineTimeoutSparesConsumerGroups(t *testing.T) {
	runOfflineTest(t, func(x *offlineTest) {
		attach(x, x.b).useQueue(x.T, groupQueue)
		x.requireSubscriptionsAfter(2*time.Hour, 1)
		require.Equal(x, groupQueue, x.b.Admin().DurableSubscriptions()[0].Name)
	})
}

func TestPreparedTransactionDelaysOfflineRemoval(t *testing.T) {
	runOfflineTest(t, func(x *offlineTest) {
		c := x.connect()
		d := c.next(x, 1)[0]
		require.NoError(x, c.sess.Begin("xa", ""))
		require.NoError(x, c.sess.Ack(d.Subscription, broker.Ref{Tag: d.Tag}, "xa", ""))
		_, err := c.sess.XA.Prepare("xa", "")
		require.NoError(x, err)
		require.NoError(x, c.sess.Drain())
		require.NoError(x, c.sess.Close(false))
		x.requireSubscriptionsAfter(61*time.Minute, 1)
		require.NoError(x, x.b.Admin().DecidePrepared(x.Context(), "xa", true))
		x.requireSubscriptionsAfter(time.Minute, 0)
	})
}

func TestClientWaitsForRemovalInDoubt(t *testing.T) {
	runOfflineTest(t, func(x *offlineTest) {
		x.log.DelayApply(broker.ErrNoQuorum)
		x.requireSubscriptionsAfter(61*time.Minute, 1)
		connected := make(chan *consumer)
		go func() { connected <- x.connect() }()
		synctest.Wait()
		x.log.CatchUp()
		c := <-connected
		attach(x, x.b).post(x, "/topic/t", "new", "")
		require.Equal(x, []string{"new"}, c.drain(x))
		require.Len(x, x.expired, 1)
	})
}

func TestRefusedRemovalKeepsSubscriptionUsable(t *testing.T) {
	runOfflineTest(t, func(x *offlineTest) {
		x.log.FailProposals(broker.ErrBusy)
		x.requireSubscriptionsAfter(61*time.Minute, 1)
		c := x.connect()
		x.log.FailProposals(nil)
		require.Equal(x, []string{"1", "2"}, c.drain(x))
		require.Empty(x, x.expired)
	})
}

func TestOfflineTimeoutMustCoverWildcardSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, withRules(t, `{match: /topic/t.*, offline-timeout: 1h}`))
		c := attach(t, b)
		c.sess.Identity.SetClientID("app")
		for _, topic := range []string{"t.*", "t.>"} {
			c.sess.Unsubscribe(c.listen(t, broker.SubscribeOptions{
				From:    destinations(t, "/topic/"+topic),
				Durable: topic,
			}))
		}
		batontest.AdvanceClock(2 * time.Hour)
		left := b.Admin().DurableSubscriptions()
		require.Len(t, left, 1)
		require.Equal(t, "t.>", left[0].Name)
	})
}

func TestSubscriptionReportsItsOfflineTime(t *testing.T) {
	runOfflineTest(t, func(x *offlineTest) {
		after := func(d time.Duration) []string {
			batontest.AdvanceClock(d)
			s := x.b.Admin().DurableSubscriptionsWithTimes()[0]
			return []string{s.Offline().String(), s.OldestText()}
		}
		require.Equal(x, []string{"10m00s", "10m00s"}, after(10*time.Minute))

		x.b.Close()
		x.startLeader()
		require.Equal(x, []string{"at least 5m00s", "15m00s"}, after(5*time.Minute))

		c := x.connect()
		require.Equal(x, []string{"unknown", "16m00s"}, after(time.Minute), "it is not offline")
		require.NoError(x, c.sess.Close(false))
		require.Equal(x, []string{"2m00s", "18m00s"}, after(2*time.Minute))
	})
}

func TestConsumerGroupIsOfflineSinceItsLastConsumerLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const queue = "Consumer.A.VirtualTopic.t"
		b := brokertest.NewLog().Broker(t)
		c := attach(t, b)
		first := c.consumeWhere(t, queue, "")
		c.sendBody(t, "/topic/VirtualTopic.t", "1")
		wildcard := c.consumeWhere(t, ">", "")
		for _, sub := range []*broker.Subscription{first, wildcard} {
			batontest.AdvanceClock(time.Hour)
			require.Nil(t, b.Admin().DurableSubscriptionsWithTimes()[0].OfflineMS)
			c.sess.Unsubscribe(sub)
		}
		batontest.AdvanceClock(time.Minute)
		require.Equal(t, "1m00s", b.Admin().DurableSubscriptionsWithTimes()[0].Offline().String())
	})
}
