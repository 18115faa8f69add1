package broker_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/store/record"
)

func TestRollbackOfPreparedTransactionReleasesQueueCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		c := attach(t, log.Broker(t, limited(policy.Limits{Messages: 3})))
		require.NoError(t, c.sess.Begin("xa", ""))
		for range 2 {
			require.NoError(t, c.sess.Send(queueNamed("q"), record.Message{Priority: 4}, "xa", ""))
		}
		_, err := c.sess.XA.Prepare("xa", "")
		require.NoError(t, err)
		require.NoError(t, c.sess.XA.Decide("xa", false, ""))
		require.NoError(t, c.sess.Drain())

		c.publish(t, "q", 1, 4)
		require.NoError(t, c.sess.Finish())
		require.Equal(t, 3, log.Depth("q"), "the queue fills up to its limit")
	})
}

// received waits until the broker is idle, and returns the bodies of the new deliveries. It needs a
// synctest bubble.
func (c *consumer) received(t *testing.T) (bodies []string) {
	synctest.Wait()
	for _, d := range c.next(t, c.count()) {
		bodies = append(bodies, string(d.Message.Body))
	}
	return bodies
}

func TestNewLeaderRecoversOutOfOrderPreparedAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		c.publish(t, "q", 1, 6)
		sub := c.subscribe(t, "q", broker.Individual, 6)
		got := c.next(t, 6)
		// The gap makes an index scan for the messages 1 to 4 pass the end of that range.
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: got[2].Tag}, "", ""))
		require.NoError(t, c.sess.Begin("xa", ""))
		for _, i := range []int{0, 3, 1} {
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: got[i].Tag}, "xa", ""))
		}
		_, err := c.sess.XA.Prepare("xa", "")
		require.NoError(t, err)
		require.NoError(t, c.sess.Drain())
		b.Close()

		c = attach(t, log.Broker(t))
		c.subscribe(t, "q", broker.Individual, 5)
		require.Equal(t, []string{"5", "6"}, c.received(t), "the prepared transaction holds 1, 2 and 4")
	})
}
