package main_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/client"
)

func (b *testBroker) send(t *testing.T, to string, n int) {
	t.Helper()
	stream := b.dial(t).NewStream(100)
	for i := range n {
		require.NoError(t, stream.Send(within(t), to, "", fmt.Append(nil, i), nil))
	}
	require.NoError(t, stream.Flush(within(t)))
}

func TestForwardToTopicNeedsASubscriber(t *testing.T) {
	for name, c := range map[string]struct {
		subscription []client.Option // nil: there is no subscriber
		toQueue      string
		left         int
	}{
		"no subscriber":        {nil, "/topic/t", 3},
		"selector rejects":     {[]client.Option{client.WithHeader("selector", "color = 'red'")}, "/topic/t", 3},
		"connected subscriber": {[]client.Option{}, "/topic/t", 0},
		"durable subscription": {[]client.Option{client.WithHeader("activemq.subscriptionName", "s")}, "/topic/t", 0},
		"topic and queue":      {nil, "/topic/t,/queue/r", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := startBroker(t), startBroker(t)
			from.send(t, "/queue/q", 3)
			if c.subscription != nil {
				subscriber := dialSTOMP(t, client.Config{Addresses: []string{to.stomp}, ClientID: "c"})
				_, err := subscriber.Subscribe(within(t), "/topic/t", client.AckAuto, 0, func(*client.Message) {}, c.subscription...)
				require.NoError(t, err)
			}
			o := baton(t, "", append(shovelCommands["forward"]("q", from, to), "--to-queue", c.toQueue)...)
			require.Equal(t, c.left, from.log.Depth("q"))
			require.Equal(t, min(c.left, 1), o.code, o.stderr)
			require.Equal(t, c.left > 0, strings.Contains(o.stderr, "no queue or subscriber"), o.stderr)
			require.Equal(t, 1, strings.Count(o.stderr, "warning:"), o.stderr)
		})
	}
}
