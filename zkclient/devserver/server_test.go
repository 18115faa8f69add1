package devserver_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/zkclient/devserver"
	"baton/zkclient/devserver/wire"
	"baton/zkclient/zktest"
)

func TestConfig(t *testing.T) {
	require.NoError(t, devserver.Config{}.Validate())
	bad := map[string]devserver.Config{
		"listen address":          {Listen: "nowhere"},
		"minimum session timeout": {MinSessionTimeout: time.Hour},
		"maximum session timeout": {MaxSessionTimeout: 48 * time.Hour},
		"connection limit":        {MaxConnections: -1},
		"send queue limit":        {MaxQueuedBytes: 10},
		"write timeout -1":        {WriteTimeout: -1},
		"handshake timeout -1":    {HandshakeTimeout: -1},
	}
	for field, cfg := range bad {
		err := cfg.Validate()
		require.ErrorIs(t, err, devserver.ErrConfig, field)
		require.ErrorContains(t, err, field)
		_, err = devserver.Start(cfg)
		require.ErrorIs(t, err, devserver.ErrConfig, field)
	}
}

func TestAddressInUseErrorNamesAddress(t *testing.T) {
	first := start(t, devserver.Config{})
	_, err := devserver.Start(devserver.Config{Listen: first.Addr()})
	require.ErrorIs(t, err, devserver.ErrAddressInUse)
	require.ErrorContains(t, err, first.Addr())
}

func TestStartReportsAnAddressThatTheHostLacks(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, err := devserver.Start(devserver.Config{Listen: "192.0.2.1:2181", Network: memnet.For(t)})
		require.ErrorContains(t, err, "cannot listen on 192.0.2.1:2181: this host does not have that address")
	})
}

func TestCloseStopsAllGoroutines(t *testing.T) {
	before := runtime.NumGoroutine()
	s := start(t, devserver.Config{DataDir: t.TempDir()})
	var clients []*client
	for range 20 {
		clients = append(clients, connect(t, s.Addr(), time.Second))
	}
	dial(t, s.Addr()) // this client sends nothing
	require.NoError(t, s.Close())
	require.NoError(t, s.Close(), "twice")
	for _, c := range clients {
		c.ended()
	}
	require.Eventually(t, func() bool {
		return runtime.NumGoroutine() <= before+1
	}, patience, time.Millisecond, "goroutines end")
	select {
	case <-s.Done():
	default:
		require.Fail(t, "Done is open after Close")
	}
	again := start(t, devserver.Config{Listen: s.Addr()})
	require.Equal(t, s.Addr(), again.Addr())
}

func TestMntrStatistics(t *testing.T) {
	batontest.Long(t, "waits for session timeouts")
	t.Parallel()
	s := start(t, devserver.Config{})
	c := connect(t, s.Addr(), 2*time.Second)
	c.must(wire.OpCreate, create("/a", []byte("x"), wire.ModeEphemeral))
	c.must(wire.OpGetData, path("/a", true))
	f := figures(t, s)
	require.Equal(t, []int64{5, 1, 1, 2, 1, 4}, []int64{f["znode_count"], f["ephemerals_count"], f["global_sessions"],
		f["num_alive_connections"], f["watch_count"], f["packets_received"]}, "who asks is counted, too")
	c.net.Close()
	require.Eventually(t, func() bool {
		return figures(t, s)["stale_sessions_expired"] == 1
	}, patience, time.Millisecond)
	require.Eventually(t, func() bool {
		f := figures(t, s)
		return f["ephemerals_count"]+f["global_sessions"]+f["watch_count"] == 0 && f["num_alive_connections"] == 1
	}, patience, time.Millisecond)
}

func TestConnectionsAreBounded(t *testing.T) {
	s := start(t, devserver.Config{MaxConnections: 3})
	var clients []*client
	for range 3 {
		clients = append(clients, connect(t, s.Addr(), 10*time.Second))
	}
	dial(t, s.Addr()).ended()
	clients[0].must(wire.OpExists, path("/", false))
	clients[1].net.Close()
	require.Eventually(t, func() bool {
		c := dial(t, s.Addr())
		return c.attach(wire.ConnectRequest{TimeoutMillis: 1000, Password: make([]byte, 16)}) == nil
	}, patience, time.Millisecond, "a free place is taken again")
}

func TestConnectionWithoutHandshakeIsClosed(t *testing.T) {
	s := start(t, devserver.Config{HandshakeTimeout: 50 * time.Millisecond})
	c := dial(t, s.Addr())
	c.ended()
	half := dial(t, s.Addr())
	_, err := half.net.Write([]byte{0, 0, 0, 44, 0})
	require.NoError(t, err)
	half.ended()
}

func TestSlowEventReaderIsDisconnected(t *testing.T) {
	s := start(t, devserver.Config{MaxQueuedBytes: 2 << 20, WriteTimeout: time.Minute})
	slow := connect(t, s.Addr(), time.Minute)
	other := connect(t, s.Addr(), time.Minute)
	require.NoError(t, slow.net.(*net.TCPConn).SetReadBuffer(4096))
	gone := slices.Repeat([]string{"/" + strings.Repeat("n", 20000)}, 40) // there is an event for each, which names it
	for range 30 {
		err := slow.send(wire.OpSetWatches, func(e *wire.Encoder) {
			e.Int64(0)
			e.Strings(gone)
			e.Strings(nil)
			e.Strings(nil)
		})
		if err != nil {
			break
		}
	}
	// The count includes the connection that sent the command.
	require.Eventually(t, func() bool { return figures(t, s)["num_alive_connections"] == 2 },
		patience, time.Millisecond, "the reader is cut")
	other.must(wire.OpExists, path("/", false))
}

// TestLargeReplies checks that a list of children may exceed the limits for requests and for queued
// events, and that the session survives.
func TestLargeReplies(t *testing.T) {
	batontest.Long(t, "transfers 72 MB")
	s := start(t, devserver.Config{MaxQueuedBytes: 2 << 20})
	c := connect(t, s.Addr(), time.Minute)
	const children, name = 20, 900_000
	for i := range children {
		c.must(wire.OpCreate, create(fmt.Sprintf("/%0*d", name, i), nil, 0))
	}
	for range 3 { // in flight together
		require.NoError(t, c.send(wire.OpGetChildren, path("/", false)))
	}
	for range 3 {
		var length uint32
		require.NoError(t, binary.Read(c.net, binary.BigEndian, &length))
		require.Greater(t, int(length), children*name)
		_, err := io.CopyN(io.Discard, c.net, int64(length))
		require.NoError(t, err)
	}
	c.must(wire.OpExists, path("/", false))
}

// TestSessionTimeouts checks that the granted timeout is always between 2 and 20 ticks.
func TestSessionTimeouts(t *testing.T) {
	for tick, granted := range map[time.Duration][3]int32{
		2 * time.Second:        {4000, 10_000, 40_000},
		100 * time.Millisecond: {200, 2000, 2000},
	} {
		s := start(t, devserver.Config{TickTime: tick})
		for i, asked := range []time.Duration{time.Millisecond, 10 * time.Second, time.Hour} {
			require.Equal(t, granted[i], connect(t, s.Addr(), asked).timeout, "%v of ticks of %v", asked, tick)
		}
	}
}

func TestSlowReplyReaderIsDisconnected(t *testing.T) {
	s := start(t, devserver.Config{WriteTimeout: 100 * time.Millisecond})
	writer := connect(t, s.Addr(), time.Minute)
	writer.must(wire.OpCreate, create("/big", make([]byte, 1000000), 0))
	slow := connect(t, s.Addr(), time.Minute)
	require.NoError(t, slow.net.(*net.TCPConn).SetReadBuffer(4096))
	for range 2000 { // far more than it reads; the server must not keep all the answers
		if slow.send(wire.OpGetData, path("/big", false)) != nil {
			break
		}
	}
	require.Eventually(t, func() bool {
		return figures(t, s)["num_alive_connections"] == 2
	}, patience, time.Millisecond)
	require.Less(t, figures(t, s)["packets_received"], int64(200), "requests are not read while answers wait")
}

// TestPipelining sends many requests without reading; all are answered in
// order although only some may be in flight.
func TestPipelining(t *testing.T) {
	s := start(t, devserver.Config{})
	c := connect(t, s.Addr(), time.Minute)
	const count = 5000
	sent := make(chan error, 1)
	go func() {
		var all []byte
		for xid := int32(1); xid <= count; xid++ {
			var e wire.Encoder
			e.Int32(xid)
			e.Int32(int32(wire.OpCreate))
			create("/n", nil, wire.ModePersistentSequential)(&e)
			all = append(all, wire.Frame(e.Bytes())...)
		}
		_, err := c.net.Write(all)
		sent <- err
	}()
	for xid := int32(1); xid <= count; xid++ {
		packet, err := wire.ReadFrame(c.net)
		require.NoError(t, err)
		d := wire.NewDecoder(packet)
		require.Equal(t, xid, d.Int32())
		_, code := d.Int64(), d.Int32()
		require.Zero(t, code)
		require.Equal(t, fmt.Sprintf("/n%010d", xid-1), d.String())
	}
	require.NoError(t, <-sent)
}

// TestExpiryIsExact measures when an idle session expires, also while other clients keep the server
// busy.
func TestExpiryIsExact(t *testing.T) {
	batontest.Long(t, "waits for session timeouts")
	t.Parallel()
	s := start(t, devserver.Config{})
	t.Run("idle server", func(t *testing.T) { testExpiry(t, s) })
	t.Run("busy server", func(t *testing.T) {
		busy := connect(t, s.Addr(), time.Minute)
		done := make(chan struct{})
		go func() {
			defer close(done)
			for {
				if _, _, _, err := busy.call(wire.OpExists, path("/", false)); err != nil {
					return
				}
			}
		}()
		testExpiry(t, s)
		busy.net.Close()
		<-done
	})
}

// testExpiry checks that a session expires neither early nor late. Only a pause of the machine excuses a delay.
func testExpiry(t *testing.T, s *devserver.Server) {
	watcher := connect(t, s.Addr(), time.Minute)
	const timeout = time.Second
	const tolerance = 200 * time.Millisecond // 5 ms is usual
	try := 0
	batontest.RepeatAfterPause(t, tolerance/4, func() error {
		try++
		name := fmt.Sprintf("/%s-%d", filepath.Base(t.Name()), try)
		holder := connect(t, s.Addr(), timeout)
		holder.must(wire.OpCreate, create(name, nil, wire.ModeEphemeral))
		watcher.must(wire.OpExists, path(name, true))
		begin := time.Now()
		holder.must(wire.OpExists, path(name, false))
		_, err := wire.ReadFrame(watcher.net)
		took := time.Since(begin)
		require.NoError(t, err)
		require.GreaterOrEqual(t, took, timeout)
		holder.ended()
		if took >= timeout+tolerance {
			return fmt.Errorf("the session expired after %v", took)
		}
		return nil
	})
}

func TestStorageFailureStopsTheServer(t *testing.T) {
	dir := t.TempDir()
	s := start(t, devserver.Config{DataDir: dir})
	c := connect(t, s.Addr(), time.Minute)
	c.must(wire.OpCreate, create("/kept", nil, 0))
	require.NoError(t, os.RemoveAll(dir))
	var err error
	for i := 0; err == nil && i < 20; i++ { // until the next file is begun
		_, _, _, err = c.call(wire.OpCreate, create(fmt.Sprintf("/lost%d", i), make([]byte, 512<<10), 0))
	}
	require.Error(t, err, "a change that cannot be kept must not be answered")
	<-s.Done()
	require.ErrorIs(t, s.Close(), devserver.ErrStorage)
	require.ErrorIs(t, s.Err(), devserver.ErrStorage)
	require.ErrorContains(t, s.Err(), dir)
}

func TestDataDirInUseErrorNamesDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	start(t, devserver.Config{DataDir: dir})
	_, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0", DataDir: dir})
	require.ErrorContains(t, err, dir)
}

// FuzzConnection sends arbitrary bytes, both raw and as packets of a session. The server must still
// serve another client.
func FuzzConnection(f *testing.F) {
	var e wire.Encoder
	e.Int32(1)
	e.Int32(int32(wire.OpCreate))
	create("/fuzz", []byte("x"), 0)(&e)
	f.Add(e.Bytes(), false)
	for _, op := range []int32{2, 3, 4, 5, 6, 7, 8, 9, 11, 12, 13, 14, 15, 16, 17, 18, 19, 21, 22, 100, 101, 103, 104, 105, 106, 107, -11} {
		var e wire.Encoder
		e.Int32(7)
		e.Int32(op)
		e.String("/")
		e.Int32(-1)
		f.Add(e.Bytes(), false)
	}
	f.Add([]byte("ruok"), true)
	f.Add([]byte("stat\xff\x00mntr"), true)
	f.Add(wire.Frame(zktest.EncodeConnect(wire.ConnectRequest{TimeoutMillis: 1, Password: make([]byte, 16)})), true)
	s := start(f, devserver.Config{MinSessionTimeout: 10 * time.Millisecond})
	observer := connect(f, s.Addr(), time.Minute)
	require.NoError(f, observer.net.SetDeadline(time.Time{}))
	f.Fuzz(func(t *testing.T, input []byte, unframed bool) {
		nc, err := net.DialTimeout("tcp", s.Addr(), patience)
		require.NoError(t, err)
		defer nc.Close()
		if !unframed {
			c := &client{t: t, net: nc}
			require.NoError(t, c.attach(wire.ConnectRequest{TimeoutMillis: 10, Password: make([]byte, 16)}))
			input = wire.Frame(input)
		}
		nc.Write(input) // the server may have closed the connection
		nc.(*net.TCPConn).CloseWrite()
		_, err = io.Copy(io.Discard, nc)
		if nerr, ok := err.(net.Error); ok {
			require.False(t, nerr.Timeout())
		}
		observer.t = t
		observer.must(wire.OpExists, path("/", false))
	})
}

// A web page can choose any word as the method of an HTTP request.
func TestFourLetterCommandIsNotAnHTTPMethod(t *testing.T) {
	s := start(t, devserver.Config{})
	ask := func(request string) string {
		c, err := net.Dial("tcp", s.Addr())
		require.NoError(t, err)
		defer c.Close()
		_, err = io.WriteString(c, request)
		require.NoError(t, err)
		reply, _ := io.ReadAll(c) // the server may reset the connection
		return string(reply)
	}
	for _, request := range []string{"ruok", "ruok\n", "ruok\r\n"} {
		require.Equal(t, "imok", ask(request))
	}
	for _, method := range []string{"srvr", "mntrX", "GET"} {
		require.Empty(t, ask(method+" / HTTP/1.1\r\nHost: page.example\r\n\r\n"), method)
	}
}
