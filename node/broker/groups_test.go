package broker_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/store/record"
)

func (c *consumer) sendToGroup(t *testing.T, to []destination.Destination, group, body string) {
	m := record.Message{
		Priority: 4,
		Body:     []byte(body),
		Headers:  []record.HeaderField{{Name: "JMSXGroupID", Value: group}},
	}
	require.NoError(t, c.sess.Send(to, m, "", ""))
	require.NoError(t, c.sess.Drain())
}

// useGroups subscribes to a destination, and consumes one message of each of n groups.
func (c *consumer) useGroups(t *testing.T, from []destination.Destination, n int) {
	sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: from, Mode: broker.Individual, Prefetch: 1})
	require.NoError(t, err)
	c.sess.Start(sub)
	sub.Resume()
	for i := range n {
		c.sendToGroup(t, from, strconv.Itoa(i), "")
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
	}
	synctest.Wait()
}

func TestQueuesShareTheLimitOnIdleGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.IdleGroups = 30 })
		defer b.Close()
		c := attach(t, b)
		c.useGroups(t, []destination.Destination{{Kind: destination.Topic, Name: "t"}}, 5)
		require.Zero(t, broker.IdleGroups(b), "a topic subscriber needs no groups")

		temporary := destination.Destination{Kind: destination.RemoteTempQueue, Name: "ID:a:1"}
		require.NoError(t, c.sess.Temporaries.Create(temporary))
		c.useGroups(t, []destination.Destination{temporary}, 100)
		require.EqualValues(t, 30, broker.IdleGroups(b))
		c.useGroups(t, queueNamed("a"), 100)
		c.useGroups(t, queueNamed("b"), 100)
		require.EqualValues(t, 30+15+10, broker.IdleGroups(b), "each queue has received its share")
		synctest.Sleep(5 * time.Second)
		require.EqualValues(t, 30, broker.IdleGroups(b), "the queues without traffic have returned their excess")

		require.NoError(t, c.sess.Close(false))
		require.Zero(t, broker.IdleGroups(b))
	})
}

func TestGroupKeepsItsOrderIfTheOwnerDisconnectsInATransaction(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	owner := attach(t, b)
	next := attach(t, b)
	sub := owner.subscribe(t, "q", broker.Individual, 10)
	for range 2000 { // the session needs some time to end these subscriptions
		owner.subscribe(t, "other", broker.Individual, 1)
	}
	next.sendToGroup(t, queueNamed("q"), "g", "1")
	next.sendToGroup(t, queueNamed("q"), "g", "2")
	require.NoError(t, owner.sess.Begin("tx", ""))
	require.NoError(t, owner.sess.Ack(sub, broker.Ref{Tag: owner.next(t, 2)[0].Tag}, "tx", ""))
	next.subscribe(t, "q", broker.Individual, 10)
	require.NoError(t, owner.sess.Close(true))
	require.Equal(t, "1", string(next.next(t, 2)[0].Message.Body))
}
