package client_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/client"
	"baton/node/protocol/stomp"
)

func TestConnDoesNotReconnect(t *testing.T) {
	s := serve(t, "127.0.0.1:0", nil)
	send := func(body string) *stomp.Frame {
		return &stomp.Frame{
			Command: stomp.CmdSend,
			Headers: []stomp.Header{{Name: "destination", Value: "/queue/a"}},
			Body:    []byte(body),
		}
	}
	c, err := client.Connect(within(t), client.Config{
		Addresses:      []string{freeAddr(t), s.Addr()},
		HeartBeat:      -1,
		ReceiptTimeout: patience,
	})
	require.NoError(t, err)
	got := make(chan string, 9)
	c.Start(func(f *stomp.Frame) { got <- string(f.Body) })
	defer c.Close()
	require.NoError(t, c.SendAsync(within(t), send("told")))
	require.NoError(t, c.Request(within(t), send("asked")))
	require.NoError(t, c.Request(within(t), &stomp.Frame{
		Command: stomp.CmdSubscribe,
		Headers: []stomp.Header{
			{Name: "id", Value: "s"},
			{Name: "destination", Value: "/queue/a"},
			{Name: "ack", Value: "client-individual"},
			{Name: "activemq.prefetchSize", Value: "9"},
		},
	}))
	require.Eventually(t, func() bool { return len(got) == 2 }, patience, time.Millisecond)
	require.Equal(t, []string{"told", "asked"}, []string{<-got, <-got}, "in their order")

	s.Mute(true)
	doubt := make(chan error, 1)
	go func() { doubt <- c.Request(within(t), send("lost")) }()
	require.Eventually(t, func() bool { return s.Stats().Enqueued == 3 }, patience, time.Millisecond)
	s.ResetConnections()
	require.ErrorIs(t, <-doubt, client.ErrInDoubt)
	<-c.Done()
	require.ErrorIs(t, c.Request(within(t), send("late")), client.ErrStale, "it is not made again")
}
