package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/health"
)

func TestWorkloadReportsStalledConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		defer b.Close()
		c := attach(t, b)
		c.sess.Identity.SetClientID("billing-7")
		sub := c.subscribe(t, "q", broker.Individual, 1)
		c.publish(t, "q", 1, 20)
		stalledAfter := func(d time.Duration) bool {
			synctest.Sleep(d)
			return len(b.Admin().Workload().Stalled) > 0
		}
		ack := func() {
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "", ""))
			require.NoError(t, c.sess.Flush())
		}
		require.False(t, stalledAfter(56*time.Second), "the first message may take longer")
		require.True(t, stalledAfter(15*time.Second))
		x := b.Admin().Workload().Stalled[0]
		require.Equal(t, []any{"q", "billing-7", uint64(1), 1}, []any{x.Name, x.Client, x.Messages, x.Prefetch})
		for range 3 {
			ack()
			require.False(t, stalledAfter(45*time.Second), "the consumer is known to be slow")
		}
		require.True(t, stalledAfter(90*time.Second))
	})
}

// The view role may read the problem list, so a reason from a client must not appear in it.
func TestWorkloadReportsDeadLettersWithoutClientText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		defer b.Close()
		c := attach(t, b)
		c.sess.Identity.SetClientID("pay-1")
		sub := c.subscribe(t, "q", broker.Individual, 1)
		c.publish(t, "q", 1, 1)
		require.NoError(t, c.sess.JMS.Reject(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "invalid card number 4111", ""))
		synctest.Wait()
		require.Equal(t, []health.Loss{{
			Kind:     health.DeadLettering,
			Name:     "q",
			Target:   "DLQ",
			Reason:   "poison ACK from pay-1",
			Since:    time.Now(),
			Messages: 1,
			Rate:     1,
		}},
			b.Admin().Workload().Losses)
	})
}

// The name of a temporary topic lets any client publish to it, so the problem list must omit it.
func TestWorkloadReportsBlockingSubscriber(t *testing.T) {
	for topic, want := range map[string]string{
		"/topic/prices":       "prices",
		"/temp-topic/replies": adminapi.TemporaryTopics,
	} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, slowPolicy(policy.Block, 1))
			c := attach(t, b)
			c.subscribeTo(t, topic, 1)
			for _, body := range sequence(5) {
				c.post(t, topic, body, "")
			}
			synctest.Wait()
			blocking := b.Admin().Workload().Blocking
			require.Len(t, blocking, 1)
			require.Equal(t, want, blocking[0].Name)
		})
	}
}

func TestWorkloadReportsFullQueueWithoutBlockedProducer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, with(func(p *policy.Policy) { p.Limits.Messages = 2 }))
		defer b.Close()
		c := attach(t, b)
		for _, want := range []string{"", "2 messages (limit 2)"} {
			c.publish(t, "q", 1, 1)
			synctest.Wait()
			require.Equal(t, want, b.Admin().Snapshot()[0].Full)
		}
	})
}
