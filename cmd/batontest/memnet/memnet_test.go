package memnet_test

import (
	"context"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
)

const (
	clientIP      = "192.0.2.1"
	serverIP      = "192.0.2.2"
	serverAddress = serverIP + ":80"
)

// pair is a connection between two hosts.
type pair struct {
	*memnet.Network
	clientHost, serverHost *memnet.Host
	client, server         net.Conn
}

func runPair(t *testing.T, test func(*testing.T, pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := pair{Network: memnet.New()}
		p.clientHost = p.Host(clientIP)
		p.serverHost = p.Host(serverIP)
		ln, err := p.serverHost.Listen(t.Context(), ":80")
		require.NoError(t, err)
		p.client, err = p.clientHost.Dial(t.Context(), "tcp", serverAddress)
		require.NoError(t, err)
		p.server, err = ln.Accept()
		require.NoError(t, err)
		test(t, p)
	})
}

// read reads until an error occurs or a minute has passed. The error is nil at EOF.
func read(c net.Conn) (string, error) {
	c.SetReadDeadline(time.Now().Add(time.Minute))
	data, err := io.ReadAll(c)
	return string(data), err
}

func (p pair) dialError() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err := p.clientHost.Dial(ctx, "tcp", serverAddress)
	return err
}

func TestLatencyAndHalfClose(t *testing.T) {
	runPair(t, func(t *testing.T, p pair) {
		p.SetLink(clientIP, serverIP, memnet.Link{Latency: time.Second})
		start := time.Now()
		io.WriteString(p.client, "request")
		require.NoError(t, p.client.(*memnet.Conn).CloseWrite())
		text, err := read(p.server)
		require.NoError(t, err)
		require.Equal(t, "request", text)
		io.WriteString(p.server, "reply")
		p.server.Close()
		text, err = read(p.client)
		require.NoError(t, err)
		require.Equal(t, "reply", text)
		require.Equal(t, time.Second, time.Since(start))
	})
}

func TestFullBufferBlocksWrite(t *testing.T) {
	runPair(t, func(t *testing.T, p pair) {
		p.client.SetWriteDeadline(time.Now().Add(time.Second))
		n, err := p.client.Write(make([]byte, memnet.DefaultBufferSize+1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, memnet.DefaultBufferSize, n)
	})
}

func TestBlockedLinkHoldsDataBack(t *testing.T) {
	runPair(t, func(t *testing.T, p pair) {
		io.WriteString(p.client, "before")
		p.SetLink(clientIP, serverIP, memnet.Link{Blocked: true})
		io.WriteString(p.client, "during")
		p.client.Close()
		text, err := read(p.server)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, "before", text)
		require.ErrorIs(t, p.dialError(), context.DeadlineExceeded)

		p.SetLink(clientIP, serverIP, memnet.Link{})
		text, err = read(p.server)
		require.NoError(t, err)
		require.Equal(t, "during", text)
	})
}

func TestResetAndRefusal(t *testing.T) {
	runPair(t, func(t *testing.T, p pair) {
		p.SetLink(clientIP, serverIP, memnet.Link{Refused: true})
		p.Reset(serverIP, clientIP)
		_, err := read(p.client)
		require.ErrorIs(t, err, syscall.ECONNRESET)
		_, err = io.WriteString(p.server, "x")
		require.ErrorIs(t, err, syscall.ECONNRESET)
		require.ErrorIs(t, p.dialError(), syscall.ECONNREFUSED)
	})
}

func TestKilledProcessClosesAndRefuses(t *testing.T) {
	runPair(t, func(t *testing.T, p pair) {
		p.serverHost.Kill()
		_, err := read(p.client)
		require.NoError(t, err)
		_, err = p.client.Write(make([]byte, 2*memnet.DefaultBufferSize))
		require.ErrorIs(t, err, syscall.EPIPE)
		start := time.Now()
		require.ErrorIs(t, p.dialError(), syscall.ECONNREFUSED)
		require.Positive(t, time.Since(start))
	})
}

func TestPoweredOffHostIsSilent(t *testing.T) {
	runPair(t, func(t *testing.T, p pair) {
		p.serverHost.PowerOff()
		io.WriteString(p.client, "x")
		_, err := read(p.client)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.ErrorIs(t, p.dialError(), context.DeadlineExceeded)

		p.Host(serverIP)
		_, err = read(p.client)
		require.ErrorIs(t, err, syscall.ECONNRESET)
	})
}

func TestPausedProcessDoesNotRead(t *testing.T) {
	runPair(t, func(t *testing.T, p pair) {
		p.serverHost.SetPaused(true)
		require.NoError(t, p.dialError())
		p.client.Close()
		start := time.Now()
		time.AfterFunc(time.Second, func() { p.serverHost.SetPaused(false) })
		_, err := read(p.server)
		require.NoError(t, err)
		require.Equal(t, time.Second, time.Since(start))
	})
}
