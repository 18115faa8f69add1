package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/client"
	"baton/node/client/clienttest"
)

// Each further connection would raise the redelivery count of the prefetched messages.
func TestBusyHandlerNeedsOneReconnect(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		broker, err := clienttest.New(clienttest.Config{Listener: memnet.Listen(t)}, nil)
		require.NoError(t, err)
		t.Cleanup(broker.Close)
		c := connect(t, client.Config{Addresses: []string{broker.Addr()}, Dial: memnet.For(t).Dial})
		const prefetch = 10
		for range prefetch {
			_, err := c.Send(t.Context(), "/queue/q", "", nil, nil)
			require.NoError(t, err)
		}
		_, err = c.Subscribe(t.Context(), "/queue/q", client.AckIndividual, prefetch, func(*client.Message) { <-t.Context().Done() })
		require.NoError(t, err)
		synctest.Sleep(time.Minute)
		broker.ResetConnections()
		synctest.Sleep(time.Minute)
		require.Equal(t, 2, c.Connections())
	})
}
