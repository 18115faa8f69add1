package memnet_test

import (
	"io"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
)

func TestUnbufferedWriteWaitsForRead(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		memnet.NetworkOf(t).SetBufferSize(0)
		ln := memnet.Listen(t)
		client, err := memnet.Dial(t, ln.Addr().String())
		require.NoError(t, err)
		server, err := ln.Accept()
		require.NoError(t, err)

		go io.ReadFull(server, make([]byte, 2))
		client.SetWriteDeadline(time.Now().Add(time.Hour))
		n, err := io.WriteString(client, "abc")
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, 2, n)

		client.SetWriteDeadline(time.Time{})
		go server.Close()
		_, err = io.WriteString(client, "c")
		require.ErrorIs(t, err, syscall.EPIPE)
	})
}
