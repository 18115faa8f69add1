package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/store/record"
)

func TestDetailsMeasureWaitsAndSubscriptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, limited(policy.Limits{Bytes: 10_000}))
		c := attach(t, b)
		c.sess.Identity.SetClientID("app")
		c.subscribeTo(t, "/topic/t", 1)
		for range 3 {
			require.NoError(t, c.sess.Send(destinations(t, "/queue/q,/topic/t"), record.Message{
				Priority:  4,
				Timestamp: time.Now().UnixMilli(),
			}, "", ""))
			require.NoError(t, c.sess.Flush())
			batontest.AdvanceClock(time.Second)
		}
		c.listen(t, broker.SubscribeOptions{From: destinations(t, "/queue/>"), Mode: broker.Individual, Prefetch: 2})
		synctest.Wait()

		d := b.Admin().Details()
		require.Equal(t, adminapi.Waits{Count: 2, Sum: 5000, Min: 2000, Max: 3000}, d.Queues["q"].Waits)
		require.Equal(t, adminapi.Utilization{Used: int64(row(b, "q").Bytes), Limit: 10_000}, d.Queues["q"].Memory)
		topic := d.Topics["t"]
		require.Equal(t, []uint64{3, 1}, []uint64{topic.Published, topic.Delivered})
		require.Equal(t, b.Stats().MemoryBytes, topic.Memory.Used)
		require.EqualValues(t, topic.Memory.Used/3, topic.AverageSize)
		require.Equal(t, []adminapi.ConsumerDetails{
			{ID: 1, Client: "app", Topics: []string{"t"}, Prefetch: 1, Delivered: 1, Unacked: 1, Backlog: 2},
			{ID: 2, Client: "app", Queues: []string{">"}, Prefetch: 2, Delivered: 2, Unacked: 2},
		}, d.Consumers)
	})
}
