package tcpproxy_test

import (
	"io"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/tcpproxy"
)

const waitTimeout = time.Minute

// startEchoServer starts a TCP server that echoes its input.
func startEchoServer(t *testing.T) net.Listener {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				io.Copy(c, c)
				c.Close()
			}()
		}
	}()
	return ln
}

func proxy(t *testing.T, target string) *tcpproxy.Proxy {
	p, err := tcpproxy.New(tcpproxy.Config{Name: "a->b", Target: target})
	require.NoError(t, err)
	t.Cleanup(func() { p.Close() })
	return p
}

func dial(t *testing.T, addr string) net.Conn {
	c, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func writeString(t *testing.T, c net.Conn, s string) {
	_, err := c.Write([]byte(s))
	require.NoError(t, err)
}

func expectString(t *testing.T, c net.Conn, s string, d time.Duration) error {
	require.NoError(t, c.SetReadDeadline(time.Now().Add(d)))
	b := make([]byte, len(s))
	_, err := io.ReadFull(c, b)
	if err == nil {
		require.Equal(t, s, string(b))
	}
	return err
}

// requireRefused checks that a connection to addr fails or is reset immediately.
func requireRefused(t *testing.T, addr string) {
	c, err := net.Dial("tcp", addr)
	if err == nil {
		defer c.Close()
		err = expectString(t, c, "x", waitTimeout)
	}
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

func TestProxyForwardsAndInjectsFaults(t *testing.T) {
	const long, short = waitTimeout, 30 * time.Millisecond
	t.Run("forwards data and EOF", func(t *testing.T) {
		p := proxy(t, startEchoServer(t).Addr().String())
		c := dial(t, p.Addr())
		writeString(t, c, "hello")
		require.NoError(t, expectString(t, c, "hello", long))
		require.NoError(t, c.(*net.TCPConn).CloseWrite())
		require.ErrorIs(t, expectString(t, c, "x", long), io.EOF)
		require.Eventually(t, func() bool { return p.State().Connections == 0 }, long, time.Millisecond)
		require.Equal(t, uint64(10), p.State().Bytes)
	})
	t.Run("silent partition blocks all data until healed", func(t *testing.T) {
		p := proxy(t, startEchoServer(t).Addr().String())
		c := dial(t, p.Addr())
		writeString(t, c, "a")
		require.NoError(t, expectString(t, c, "a", long))
		p.Partition(tcpproxy.PartitionSilent)
		require.True(t, p.State().Partitioned)
		writeString(t, c, "b")
		fresh := dial(t, p.Addr())
		writeString(t, fresh, "c")
		require.ErrorIs(t, expectString(t, c, "b", short), os.ErrDeadlineExceeded)
		require.ErrorIs(t, expectString(t, fresh, "c", short), os.ErrDeadlineExceeded)
		p.Heal()
		require.NoError(t, expectString(t, c, "b", long))
		require.NoError(t, expectString(t, fresh, "c", long))
	})
	t.Run("silent partition hides a closed connection until healed", func(t *testing.T) {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer ln.Close()
		p := proxy(t, ln.Addr().String())
		c := dial(t, p.Addr())
		peer, err := ln.Accept()
		require.NoError(t, err)
		p.Partition(tcpproxy.PartitionSilent)
		peer.Close()
		require.ErrorIs(t, expectString(t, c, "x", short), os.ErrDeadlineExceeded)
		p.Heal()
		require.ErrorIs(t, expectString(t, c, "x", long), io.EOF)
	})
	t.Run("reset partition closes connections and refuses new ones", func(t *testing.T) {
		p := proxy(t, startEchoServer(t).Addr().String())
		c := dial(t, p.Addr())
		writeString(t, c, "a")
		require.NoError(t, expectString(t, c, "a", long))
		p.Partition(tcpproxy.PartitionReset)
		require.Error(t, expectString(t, c, "b", long))
		requireRefused(t, p.Addr())
		p.Heal()
		c = dial(t, p.Addr())
		writeString(t, c, "d")
		require.NoError(t, expectString(t, c, "d", long))
	})
	t.Run("client is disconnected if the target is unreachable", func(t *testing.T) {
		ln := startEchoServer(t)
		require.NoError(t, ln.Close())
		requireRefused(t, proxy(t, ln.Addr().String()).Addr())
	})
	t.Run("adds latency and limits bandwidth", func(t *testing.T) {
		p := proxy(t, startEchoServer(t).Addr().String())
		c := dial(t, p.Addr())
		p.Delay(20 * time.Millisecond)
		began := time.Now()
		writeString(t, c, "slow")
		require.NoError(t, expectString(t, c, "slow", long))
		require.GreaterOrEqual(t, time.Since(began), 40*time.Millisecond, "each way")
		p.Delay(0)
		p.Throttle(10_000)
		began = time.Now()
		msg := string(make([]byte, 1000))
		writeString(t, c, msg)
		require.NoError(t, expectString(t, c, msg, long))
		require.GreaterOrEqual(t, time.Since(began), 90*time.Millisecond)
	})
	t.Run("refuses connections above the limit", func(t *testing.T) {
		p, err := tcpproxy.New(tcpproxy.Config{Target: startEchoServer(t).Addr().String(), ConnectionsMax: 1})
		require.NoError(t, err)
		defer p.Close()
		c := dial(t, p.Addr())
		writeString(t, c, "a")
		require.NoError(t, expectString(t, c, "a", long))
		requireRefused(t, p.Addr())
	})
	t.Run("Close succeeds during a partition with buffered data", func(t *testing.T) {
		p := proxy(t, startEchoServer(t).Addr().String())
		c := dial(t, p.Addr())
		p.Partition(tcpproxy.PartitionSilent)
		c.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
		c.Write(make([]byte, 8<<20)) // exceeds the buffer of the proxy
		require.NoError(t, p.Close())
		_, err := net.Dial("tcp", p.Addr())
		require.Error(t, err)
	})
	t.Run("New requires a target and a free port", func(t *testing.T) {
		_, err := tcpproxy.New(tcpproxy.Config{})
		require.Error(t, err)
		ln := startEchoServer(t)
		_, err = tcpproxy.New(tcpproxy.Config{Name: "x", Listen: ln.Addr().String(), Target: "127.0.0.1:1"})
		require.ErrorContains(t, err, "open proxy x")
	})
}

func TestProxyDoesNotAllocateForEachRead(t *testing.T) {
	c := dial(t, proxy(t, startEchoServer(t).Addr().String()).Addr())
	const rounds = 200
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range rounds {
		writeString(t, c, "ping")
		require.NoError(t, expectString(t, c, "ping", time.Minute))
	}
	runtime.ReadMemStats(&after)
	perRound := (after.TotalAlloc - before.TotalAlloc) / rounds
	require.Less(t, perRound, uint64(8<<10))
}

func TestProxyKeepsTheOrderWhenADelayEnds(t *testing.T) {
	p := proxy(t, startEchoServer(t).Addr().String())
	c := dial(t, p.Addr())
	var sent strings.Builder
	for i := range 2000 {
		p.Delay(time.Duration(i/50%2) * 5 * time.Millisecond)
		text := strconv.Itoa(i) + " "
		writeString(t, c, text)
		sent.WriteString(text)
		runtime.Gosched()
	}
	require.NoError(t, expectString(t, c, sent.String(), time.Minute))
}
