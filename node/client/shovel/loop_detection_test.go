package shovel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/client"
)

func TestReaches(t *testing.T) {
	for _, x := range []struct {
		to, from string
		want     bool
	}{
		{"/queue/a", "/queue/a", true},
		{"/queue/a", "/queue/b", false},
		{"/queue/a", "/topic/a", false},
		{"/queue/x,/queue/a.b", "/queue/y,/queue/a.>", true},
		{"/topic/a", "/topic/>", true},
		{"/topic/a", "/queue/>", false},
		{"/topic/VirtualTopic.a", "/queue/>", true},
		{"/topic/VirtualTopic.a", "/queue/Consumer.G.VirtualTopic.a", true},
		{"/topic/VirtualTopic.a", "/queue/Consumer.*.VirtualTopic.a", true},
		{"/topic/VirtualTopic.a", "/queue/Consumer.G.VirtualTopic.b", false},
	} {
		require.Equal(t, x.want, Reaches(x.to, x.from), x)
	}
}

func TestSameSTOMPBroker(t *testing.T) {
	peer := func(id, remote string) client.Peer { return client.Peer{BrokerID: id, Remote: remote} }
	require.True(t, SameSTOMPBroker(peer("c1", "a:1"), peer("c1", "b:1")))
	require.False(t, SameSTOMPBroker(peer("c1", "a:1"), peer("c2", "a:1")))
	require.True(t, SameSTOMPBroker(peer("c1", "a:1"), peer("", "a:1")))
	require.True(t, SameSTOMPBroker(peer("", "a:1"), peer("c1", "a:1")))
	require.False(t, SameSTOMPBroker(peer("", "a:1"), peer("", "b:1")))
	require.False(t, SameSTOMPBroker(peer("", ""), peer("", "")))
}
