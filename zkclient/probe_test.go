package zkclient_test

import (
	"context"
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/zkclient"
	"baton/zkclient/devserver"
	"baton/zkclient/zktest"
)

func TestProbe(t *testing.T) {
	t.Parallel()
	server := zktest.StartDev(t, devserver.Config{MaxSessionTimeout: 3 * zktest.MinSessionTimeout})
	c, err := zkclient.Connect(zkclient.Config{Servers: []string{server.Addr()}, Password: "baton:secret"})
	require.NoError(t, err)
	defer c.Close()

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	replies := 0
	for ctx.Err() == nil { // a busy machine can expire the short session
		err = c.Probe(ctx, server.Addr(), func() {
			replies++
			if replies == 3 {
				cancel()
			}
		})
		require.Positive(t, replies, err)
	}

	t.Run("frozen server", func(t *testing.T) {
		batontest.Long(t, "waits for the probe timeout")
		frozen, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer frozen.Close()
		err = c.Probe(t.Context(), frozen.Addr().String(), func() { t.Error("a frozen server has replied") })
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	})
}
