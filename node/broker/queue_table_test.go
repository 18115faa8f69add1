package broker_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/store/index"
)

// failOverWithQueues returns a new broker for the queues q.0.x to q.99.x, which hold one message
// each.
func failOverWithQueues(t *testing.T, change ...func(*broker.Config)) *broker.Broker {
	log := brokertest.NewLog()
	old := log.Broker(t)
	p := attach(t, old)
	for i := range 100 {
		p.send(t, fmt.Sprintf("q.%d.x", i), "old")
	}
	old.Close()
	return log.Broker(t, change...)
}

func TestFailoverLoadsOnlyUsedQueues(t *testing.T) {
	b := failOverWithQueues(t)
	require.Zero(t, broker.LoadedQueues(b))
	c := attach(t, b)
	c.send(t, "q.7.x", "new")
	c.subscribe(t, "q.7.x", broker.Individual, 10)
	got := c.next(t, 2)
	require.Equal(t, []string{"old", "new"}, []string{string(got[0].Message.Body), string(got[1].Message.Body)})
	require.True(t, got[0].Inherited, "the old leader may have delivered the message")
	require.False(t, got[1].Inherited)
	require.Equal(t, 1, broker.LoadedQueues(b))

	rows := b.Admin().Snapshot()
	require.Len(t, rows, 100)
	require.Equal(t, 100, broker.LoadedQueues(b))
}

// unlistedIndex fails the test if the broker lists all queues.
type unlistedIndex struct {
	broker.Index
	t *testing.T
}

func (x unlistedIndex) UnsortedQueues() []index.QueueInfo {
	x.t.Error("the broker listed all queues")
	return x.Index.UnsortedQueues()
}

func TestWildcardsAfterFailoverLoadTheirQueues(t *testing.T) {
	b := failOverWithQueues(t, func(c *broker.Config) {
		unlisted := unlistedIndex{c.Index(), t}
		c.Index = func() broker.Index { return unlisted }
	})
	for i := range 100 {
		c := attach(t, b)
		from, err := destination.Append(nil, fmt.Sprintf("/queue/q.%d.*", i))
		require.NoError(t, err)
		sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: from, Mode: broker.Individual, Prefetch: 1})
		require.NoError(t, err)
		c.sess.Start(sub)
		sub.Resume()
		require.Equal(t, "old", string(c.next(t, 1)[0].Message.Body))
		switch i {
		case 1:
			require.Equal(t, 2, broker.LoadedQueues(b))
		case 50:
			require.Equal(t, 100, broker.LoadedQueues(b), "many wildcards must not search all queues each")
		}
	}
}
