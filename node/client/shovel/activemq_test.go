package shovel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/protocol/openwire"
)

func TestTargetQueue(t *testing.T) {
	for _, x := range []struct{ queue, topic, want string }{
		{"orders", "", "orders"},
		{"Consumer.A.VirtualTopic.orders", "VirtualTopic.orders", "Consumer.A.VirtualTopic.orders"},
		{"Consumer.A.VirtualTopic.orders.>", "VirtualTopic.orders.new", "Consumer.A.VirtualTopic.orders.new"},
		{"Consumer.A.VirtualTopic.*.new", "VirtualTopic.orders.new", "Consumer.A.VirtualTopic.orders.new"},
		{"Consumer.A.VirtualTopic.orders.>", "VirtualTopic.other", ""},
		{"Consumer.A.VirtualTopic.orders.>", "", ""},
		{"Consumer.*.VirtualTopic.>", "VirtualTopic.orders", ""},
		{"P.g.vt.>", "vt.a.b", "P.g.vt.a.b"},
		{"P.vt.vt.*", "vt.a", "P.vt.vt.a"},
		{"P.g.>", "vt.a", "P.g.vt.a"},
	} {
		queue, ok := targetQueue(&openwire.MessageDispatch{Destination: queueNamed(x.queue), Message: &openwire.Message{OriginalDestination: topicNamed(x.topic)}})
		if require.Equal(t, x.want != "", ok, x); ok {
			require.Equal(t, x.want, queue)
		}
	}
}

func TestUncountableBacklogs(t *testing.T) {
	virtual := []string{"VirtualTopic.orders"}
	for _, x := range []struct {
		catalog  catalog
		selected string
		places   int
	}{
		{catalog{}, ">", 0},
		{catalog{topics: []string{"news"}}, ">", 1},
		{catalog{topics: virtual}, ">", 2},
		{catalog{topics: virtual, complete: true}, ">", 1},
		{catalog{topics: virtual}, "Consumer.>", 1},
		{catalog{topics: virtual}, "Consumer.A.VirtualTopic.>", 0},
		{catalog{topics: virtual}, "orders.>", 0},
		{catalog{topics: []string{"vt.a"}, queues: []string{"P.g.vt.a"}}, ">", 2},
		{catalog{topics: []string{"new"}, queues: []string{"orders.new"}}, "orders.>", 0},
	} {
		require.Len(t, uncountableBacklogs(x.catalog, []string{x.selected}), x.places, x)
	}
}

func TestQueueListAdviceMatchesBroker(t *testing.T) {
	require.ErrorContains(t, noQueueListError(false), "statisticsBrokerPlugin")
	require.ErrorIs(t, noQueueListError(true), errNoQueueList)
	require.NotContains(t, noQueueListError(true).Error(), "ActiveMQ")
}
