package broker_test

import (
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

// The backlog of a topic subscriber has no dead letters, so the limit would delete the message.
func TestDefaultRedeliveryLimitSparesInMemoryQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := attach(t, brokertest.NewLog().Broker(t))
		news := []destination.Destination{{Kind: destination.Topic, Name: "news"}}
		sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: news, Mode: broker.Individual, Prefetch: 1, Pending: -1})
		require.NoError(t, err)
		c.sess.Start(sub)
		sub.Resume()
		require.NoError(t, c.sess.Send(news, record.Message{Priority: 4}, "", ""))
		require.NoError(t, c.sess.Flush())
		for n := range 10 {
			d := c.next(t, 1)[0]
			require.Equal(t, n, d.Redeliveries)
			require.NoError(t, c.sess.Nack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		}
	})
}

func TestExpiredLetterHasActiveMQsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		like, err := policy.Like("activemq")
		require.NoError(t, err)
		c := attach(t, brokertest.NewLog().Broker(t, with(func(p *policy.Policy) { *p = like })))
		c.subscribe(t, "ActiveMQ.DLQ", broker.Individual, 1)
		m := record.Message{Priority: 4, Deadline: time.Now().Add(time.Second).UnixMilli()}
		require.NoError(t, c.sess.Send(queueNamed("q"), m, "", ""))
		require.NoError(t, c.sess.Flush())
		require.Contains(t, header(c.next(t, 1)[0].Message, broker.HeaderDeadLetterCause), "Message Expired")
	})
}
