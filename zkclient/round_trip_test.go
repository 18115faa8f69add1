package zkclient_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/pkg/sleep"
	"baton/zkclient"
	"baton/zkclient/devserver"
)

func TestSlowLink(t *testing.T) {
	const roundTrip = 600 * time.Millisecond
	memnet.Test(t, func(t *testing.T) {
		const ip = "127.0.0.1"
		network := memnet.NetworkOf(t)
		network.SetLink(ip, ip, memnet.Link{Latency: roundTrip / 2})
		server, err := devserver.Start(devserver.Config{Listen: ip + ":2181", Network: memnet.For(t)})
		require.NoError(t, err)
		defer server.Close()
		dialLikeTLS12 := func(ctx context.Context, kind, address string) (net.Conn, error) {
			sleep.For(ctx, 2*roundTrip)
			return memnet.For(t).Dial(ctx, kind, address)
		}

		began := time.Now()
		c, err := zkclient.Connect(zkclient.Config{Servers: []string{server.Addr()}, Dial: dialLikeTLS12})
		require.NoError(t, err)
		defer c.Close()
		_, err = c.Session(t.Context())
		require.NoError(t, err)
		require.Equal(t, 4*roundTrip, time.Since(began), "the first attempt succeeds")
		require.Equal(t, roundTrip, c.RoundTrip())

		for _, latency := range []time.Duration{time.Millisecond, roundTrip / 2} {
			network.SetLink(ip, ip, memnet.Link{Latency: latency})
			synctest.Sleep(2 * c.State().SessionTimeout)
			require.Equal(t, 2*latency, c.RoundTrip())
		}
	})
}
