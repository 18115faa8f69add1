package client_test

import (
	"testing"

	"github.com/go-stomp/stomp/v3/server"
	"github.com/stretchr/testify/require"

	"baton/node/client"
)

// The client works with a third-party server. Acknowledgements are not tested, because that server
// expects STOMP 1.1 headers from a 1.2 client.
func TestAgainstGoStompServer(t *testing.T) {
	ln := listen(t, "127.0.0.1:0")
	go server.Serve(ln) // ends with the listener
	t.Cleanup(func() { ln.Close() })
	c := connect(t, client.Config{Addresses: []string{ln.Addr().String()}})
	bodies := []string{"one", "two\x00with a NUL", ""}
	for _, body := range bodies {
		_, err := c.Send(within(t), "/queue/a", "text/plain", []byte(body), map[string]string{"odd": "a:b\\c\nd"})
		require.NoError(t, err)
	}
	got := make(chan *client.Message, 10)
	sub, err := c.Subscribe(within(t), "/queue/a", client.AckAuto, 1, func(m *client.Message) { got <- m })
	require.NoError(t, err)
	for _, body := range bodies {
		m := <-got
		require.Equal(t, body, string(m.Body))
		require.Equal(t, "a:b\\c\nd", m.Get("odd"))
		require.Equal(t, "text/plain", m.Get("content-type"))
	}
	require.NoError(t, sub.Close())
}
