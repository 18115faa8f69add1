package broker_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/store/record"
)

func TestSnapshotReportsCounters(t *testing.T) {
	b := brokertest.NewLog().Broker(t, with(func(p *policy.Policy) {
		p.Redelivery = policy.Redelivery{Max: 1, Nack: policy.NackRedeliver}
	}))
	for _, priority := range []uint8{4, 9} {
		put(t, b, "q", priority, "1", "2")
	}
	for range 3 {
		_, err := b.Admin().Publish(context.Background(), "q", record.Message{Priority: 4, DedupID: "same"})
		require.NoError(t, err)
	}
	q := row(b, "q")
	require.Equal(t, []uint64{5, 5, 2}, []uint64{q.Depth, q.Enqueued, q.Duplicates}, "of all levels")
	require.Equal(t, "no consumer", q.Waiting)

	c := attach(t, b)
	sub := c.subscribe(t, "q", broker.Individual, 1)
	d := c.next(t, 1)[0]
	q = row(b, "q")
	require.Equal(t, []int{1, 1}, []int{q.Consumers, q.Unacked})
	require.Contains(t, q.Waiting, "prefetch limit reached")
	for n := 1; ; n++ { // each message is delivered twice
		require.NoError(t, c.sess.Nack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
		if n == 10 {
			break
		}
		d = c.next(t, 1)[0]
	}
	eventually(t, "all are dead", func() bool { return row(b, "DLQ").Depth == 5 && row(b, "q").Depth == 0 })
	eventually(t, "the outcome of the last batch is counted", func() bool { return row(b, "q").DeadLettered >= 5 })
	q = row(b, "q")
	require.Equal(t, []uint64{5, 0}, []uint64{q.DeadLettered, q.Discarded})
	require.Positive(t, q.Redelivered)
	require.Empty(t, row(b, "q").Waiting)
}

func TestQueueLabel(t *testing.T) {
	require.Equal(t, "a b/ä", adminapi.Queue{Name: "a b/ä"}.Label())
	require.Equal(t, `a\x0a\u202e`, adminapi.Queue{Name: "a\n\u202e"}.Label())
}

func TestConsumedCountsOnlyAcknowledgedMessages(t *testing.T) {
	b := brokertest.NewLog().Broker(t, with(func(p *policy.Policy) { p.Redelivery.Nack = policy.NackDeadLetter }))
	put(t, b, "q", 4, "acknowledged", "rejected")
	c := attach(t, b)
	sub := c.subscribe(t, "q", broker.Individual, 2)
	deliveries := c.next(t, 2)
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: deliveries[0].Tag}, "", ""))
	require.NoError(t, c.sess.Nack(sub, broker.Ref{Tag: deliveries[1].Tag}, "", ""))
	require.NoError(t, c.sess.Flush())
	_, err := b.Admin().Publish(context.Background(), "q", record.Message{Priority: 4, Deadline: 1})
	require.NoError(t, err)
	eventually(t, "all are removed", func() bool { return row(b, "q").Acked == 3 && b.Stats().Consumed > 0 })
	require.EqualValues(t, 1, row(b, "q").Consumed)
	require.EqualValues(t, 1, b.Stats().Consumed)
	taken := map[string]uint64{}
	eventually(t, "the monitor has the count", func() bool {
		taken = b.Admin().TakeConsumed()
		return len(taken) > 0
	})
	require.Equal(t, map[string]uint64{"q": 1}, taken)
}
