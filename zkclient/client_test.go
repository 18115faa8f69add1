package zkclient_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/ensemble/ensembletest"
	"baton/demo/tcpproxy"
	"baton/zkclient"
	"baton/zkclient/fourletter"
	"baton/zkclient/zktest"
)

const (
	waitMax = time.Minute // timeout of every wait; long because the machine may be busy
	poll    = 5 * time.Millisecond

	// sessionTimeout exceeds the stalls of a busy machine. Tests of session expiry use a shorter
	// timeout.
	sessionTimeout = 10 * time.Second
)

// servers are the kinds of server that the tests run against.
var servers = map[string]func(testing.TB) string{"zookeeper": real, "devserver": zktest.Dev, "ensemble": follower}

func real(t testing.TB) string {
	batontest.Long(t, "starts a Java process")
	return ensembletest.Standalone(t)
}

// follower is a server of a real ensemble that is not its leader.
func follower(t testing.TB) string {
	batontest.Exhaustive(t, "starts three Java processes")
	for _, s := range ensembletest.Start(t, 3).Servers() {
		if s.Mode() == fourletter.ModeFollower {
			return s.Address
		}
	}
	t.Fatal("no server follows")
	return ""
}

func TestClient(t *testing.T) {
	batontest.Long(t, "waits for session timeouts")
	for kind, start := range servers {
		t.Run(kind, func(t *testing.T) {
			addr := start(t)
			t.Run("reads, writes and transactions", func(t *testing.T) { testOps(t, addr) })
			t.Run("server errors map to sentinel errors", func(t *testing.T) { testErrors(t, addr) })
			t.Run("watches fire on a change and on a disconnect", func(t *testing.T) { testWatch(t, addr) })
			t.Run("session survives a disconnect", func(t *testing.T) { testCut(t, addr) })
			t.Run("queued write is not sent after the session expires", func(t *testing.T) { testExpiry(t, addr) })
			t.Run("Verify switches away from an unresponsive server", func(t *testing.T) { testVerify(t, addr) })
			t.Run("session survives a hung server", func(t *testing.T) { testHungServer(t, addr) })
			t.Run("password authentication", func(t *testing.T) { testPassword(t, addr) })
			t.Run("Close ends the session without leaking goroutines", func(t *testing.T) { testClose(t, addr) })
			t.Run("State reports disconnects and reconnects", func(t *testing.T) { testStates(t, addr) })
			t.Run("unread watch events do not block the client", func(t *testing.T) { testBlocked(t, addr) })
			t.Run("recovers after the server loses its data", func(t *testing.T) {
				if kind == "ensemble" { // an empty copy of the ensemble would need three more processes
					start = ensembletest.Standalone
				}
				testWiped(t, addr, start(t), kind)
			})
		})
	}
}

func connect(t *testing.T, cfg zkclient.Config) *zkclient.Client {
	t.Helper()
	if cfg.SessionTimeout == 0 {
		cfg.SessionTimeout = sessionTimeout
	}
	c, err := zkclient.Connect(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func proxy(t *testing.T, target string) *tcpproxy.Proxy {
	t.Helper()
	return proxyAt(t, batontest.ReserveAddress(t), target)
}

// proxyAt starts a proxy on a reserved address, such as that of a closed proxy.
func proxyAt(t *testing.T, listen, target string) *tcpproxy.Proxy {
	t.Helper()
	p, err := tcpproxy.New(tcpproxy.Config{Listen: listen, Target: target})
	require.NoError(t, err)
	t.Cleanup(func() { p.Close() })
	return p
}

func within(t *testing.T, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// root creates a znode for the exclusive use of the test.
func root(t *testing.T, c *zkclient.Client) string {
	t.Helper()
	path := "/" + strings.NewReplacer("/", "_", " ", "_").Replace(t.Name()) + fmt.Sprint(time.Now().UnixNano())
	require.NoError(t, c.CreateAll(within(t, waitMax), path))
	return path
}

func connected(t *testing.T, c *zkclient.Client) zkclient.State {
	t.Helper()
	require.Eventually(t, func() bool { return c.State().Connected }, waitMax, poll)
	return c.State()
}

func testOps(t *testing.T, addr string) {
	c := connect(t, zkclient.Config{Servers: []string{addr}})
	ctx := within(t, waitMax)
	r := root(t, c)
	require.NoError(t, c.CreateAll(ctx, r+"/a/b/c"))
	require.NoError(t, c.CreateAll(ctx, r+"/a/b/c"), "again")

	path, err := c.Create(ctx, r+"/x", []byte("one"), zkclient.Persistent)
	require.NoError(t, err)
	require.Equal(t, r+"/x", path)
	stat, err := c.Set(ctx, path, []byte("two"), 0)
	require.NoError(t, err)
	require.EqualValues(t, 1, stat.Version)
	data, stat, err := c.Get(ctx, path)
	require.NoError(t, err)
	require.Equal(t, "two", string(data))
	require.EqualValues(t, 1, stat.Version)

	seq, err := c.Create(ctx, r+"/0", nil, zkclient.Ephemeral|zkclient.Sequential)
	require.NoError(t, err)
	require.Len(t, seq, len(r)+12)
	exists, stat, err := c.Exists(ctx, seq)
	require.NoError(t, err)
	require.True(t, exists)
	require.Equal(t, c.State().SessionID, stat.EphemeralOwner)

	names, _, err := c.Children(ctx, r)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"a", "x", seq[len(r)+1:]}, names)
}

func testErrors(t *testing.T, addr string) {
	c := connect(t, zkclient.Config{Servers: []string{addr}})
	ctx := within(t, waitMax)
	r := root(t, c)
	_, err := c.Create(ctx, r+"/x", nil, zkclient.Persistent)
	require.NoError(t, err)
	_, err = c.Create(ctx, r+"/x/y", nil, zkclient.Persistent)
	require.NoError(t, err)
	for _, row := range []struct {
		name string
		call func() error
		want error
	}{
		{"create an existing znode", func() error {
			_, err := c.Create(ctx, r+"/x", nil, 0)
			return err
		}, zkclient.ErrNodeExists},
		{"create without parent", func() error {
			_, err := c.Create(ctx, r+"/no/x", nil, 0)
			return err
		}, zkclient.ErrNoNode},
		{"read a missing znode", func() error {
			_, _, err := c.Get(ctx, r+"/no")
			return err
		}, zkclient.ErrNoNode},
		{"write with the wrong version", func() error {
			_, err := c.Set(ctx, r+"/x", nil, 7)
			return err
		}, zkclient.ErrVersion},
		{"delete with the wrong version", func() error { return c.Delete(ctx, r+"/x/y", 7) }, zkclient.ErrVersion},
		{"delete with children", func() error { return c.Delete(ctx, r+"/x", 0) }, zkclient.ErrNotEmpty},
		{
			"data too large",
			func() error {
				_, err := c.Set(ctx, r+"/x", make([]byte, zkclient.DataMax+1), 0)
				return err
			},
			zkclient.ErrTooLarge,
		},
	} {
		err := row.call()
		require.ErrorIs(t, err, row.want, row.name)
		require.Contains(t, err.Error(), r, row.name)
	}
	_, _, err = c.Get(ctx, "no-slash")
	require.Error(t, err)
	require.NotErrorIs(t, err, zkclient.ErrDisconnected, "a bad path is no disconnect: nobody should retry it")
	data := make([]byte, zkclient.DataMax)
	_, err = c.Set(ctx, r+"/x", data, 0)
	require.NoError(t, err)
	got, _, err := c.Get(ctx, r+"/x")
	require.NoError(t, err)
	require.Len(t, got, len(data))
}

func testWatch(t *testing.T, addr string) {
	p := proxy(t, addr)
	c := connect(t, zkclient.Config{Servers: []string{p.Addr()}})
	other := connect(t, zkclient.Config{Servers: []string{addr}})
	ctx := within(t, waitMax)
	r := root(t, other)
	arm := func() map[string]<-chan zkclient.Event {
		_, _, children, err := c.ChildrenW(ctx, r)
		require.NoError(t, err)
		exists, _, created, err := c.ExistsW(ctx, r+"/x")
		require.NoError(t, err)
		require.False(t, exists)
		_, _, data, err := c.GetW(ctx, r)
		require.NoError(t, err)
		return map[string]<-chan zkclient.Event{"children": children, "exists": created, "data": data}
	}
	fired := func(watches map[string]<-chan zkclient.Event) {
		t.Helper()
		for name, ch := range watches {
			select {
			case ev, ok := <-ch:
				require.True(t, ok, name)
				require.NoError(t, ev.Err, name)
			case <-ctx.Done():
				t.Fatalf("watch of %s did not fire", name)
			}
		}
	}
	session := connected(t, c).SessionID
	for range 3 {
		watches := arm()
		again := arm() // two watches on the same znode
		_, err := other.Create(ctx, r+"/x", nil, zkclient.Persistent)
		require.NoError(t, err)
		_, err = other.Set(ctx, r, []byte("new"), zkclient.AnyVersion)
		require.NoError(t, err)
		fired(watches)
		fired(again)
		require.NoError(t, other.Delete(ctx, r+"/x", zkclient.AnyVersion))
		watches = arm()
		s, err := c.Session(ctx)
		require.NoError(t, err)
		detached := s.Detached()
		p.ResetConnections()
		fired(watches)
		<-detached
		require.Equal(t, session, connected(t, c).SessionID)
	}
	_, _, gone, err := c.GetW(ctx, r)
	require.NoError(t, err)
	require.NoError(t, other.Delete(ctx, r, zkclient.AnyVersion))
	fired(map[string]<-chan zkclient.Event{"deleted": gone})
	_, _, last, err := c.ExistsW(ctx, r)
	require.NoError(t, err)
	c.Close()
	<-last
}

func testCut(t *testing.T, addr string) {
	p := proxy(t, addr)
	c := connect(t, zkclient.Config{Servers: []string{p.Addr()}})
	before := connected(t, c)
	require.Equal(t, sessionTimeout, before.SessionTimeout)
	require.Equal(t, p.Addr(), before.Server)
	fastest := waitMax
	for range 5 {
		s, err := c.Session(within(t, waitMax))
		require.NoError(t, err)
		detached := s.Detached()
		start := time.Now()
		p.ResetConnections()
		<-detached
		_, _, err = c.Exists(within(t, waitMax), "/")
		require.NoError(t, err)
		fastest = min(fastest, time.Since(start))
	}
	require.Less(t, fastest, 900*time.Millisecond, "the library's own pause is 1 s, each time")
	after := c.State()
	require.Equal(t, before.SessionID, after.SessionID)
	require.Zero(t, after.Expiries)
}

// testExpiry expires the session while a write is in go-zookeeper's queue. The unwrapped library
// would send that write in the next session.
func testExpiry(t *testing.T, addr string) {
	t.Parallel()
	p := proxy(t, addr)
	other := connect(t, zkclient.Config{Servers: []string{addr}})
	c := connect(t, zkclient.Config{Servers: []string{p.Addr()}, SessionTimeout: 2 * time.Second})
	ctx := within(t, waitMax)
	r := root(t, other)
	node, err := c.Create(ctx, r+"/e", nil, zkclient.Ephemeral)
	require.NoError(t, err)
	first, err := c.Session(ctx)
	require.NoError(t, err)
	p.Partition(tcpproxy.PartitionSilent)
	const writes = 40 // more than go-zookeeper's queue holds
	errs := make(chan error, writes)
	for range writes {
		go func() {
			_, err := first.Set(ctx, r, []byte("old leader"), zkclient.AnyVersion)
			errs <- err
		}()
	}
	require.Eventually(t, func() bool { return !c.State().Connected }, waitMax, poll)
	queued := make(chan error, 1)
	go func() {
		_, err := first.Set(ctx, r, []byte("old leader"), zkclient.AnyVersion)
		queued <- err
	}()
	require.Eventually(t, func() bool {
		exists, _, err := other.Exists(ctx, node)
		return err == nil && !exists
	}, waitMax, poll, "ephemeral node outlives the session")
	// The proxy must not forward the bytes that it held, because they belong to a closed
	// connection.
	p.ResetConnections()
	p.Heal()
	for range writes {
		require.Error(t, <-errs)
	}
	require.ErrorIs(t, <-queued, zkclient.ErrSessionExpired)
	<-first.Done()
	st := connected(t, c)
	require.EqualValues(t, 1, st.Expiries)
	require.EqualValues(t, 2, st.Sessions)
	require.NotEqual(t, first.ID(), st.SessionID)
	_, err = c.Create(ctx, r+"/barrier", nil, zkclient.Persistent) // this request runs after all queued requests
	require.NoError(t, err)
	data, stat, err := c.Get(ctx, r)
	require.NoError(t, err)
	require.Empty(t, data, "a write of the dead session was executed")
	require.Zero(t, stat.Version)
	_, err = first.Set(ctx, r, nil, zkclient.AnyVersion)
	require.ErrorIs(t, err, zkclient.ErrSessionExpired)
}

func testVerify(t *testing.T, addr string) {
	a, b := proxy(t, addr), proxy(t, addr)
	c := connect(t, zkclient.Config{Servers: []string{a.Addr(), b.Addr()}, SessionTimeout: 30 * time.Second})
	st := connected(t, c)
	c.Verify(within(t, waitMax))
	require.Equal(t, st, c.State(), "it answers")
	current := a
	if st.Server == b.Addr() {
		current = b
	}
	current.Partition(tcpproxy.PartitionSilent)
	began := time.Now()
	c.Verify(within(t, 50*time.Millisecond))
	require.Eventually(t, func() bool {
		s := c.State()
		return s.Connected && s.Server != st.Server
	}, waitMax, poll)
	require.Less(t, time.Since(began), 20*time.Second, "sooner than by itself")
	require.Equal(t, st.SessionID, c.State().SessionID)
}

func testHungServer(t *testing.T, addr string) {
	t.Parallel()
	a, b := proxy(t, addr), proxy(t, addr)
	const timeout = 6 * time.Second // an unresponsive server uses up part of this timeout
	c := connect(t, zkclient.Config{Servers: []string{a.Addr(), b.Addr()}, SessionTimeout: timeout})
	st := connected(t, c)
	current, hung := a, b
	if st.Server == b.Addr() {
		current, hung = b, a
	}
	hung.Partition(tcpproxy.PartitionSilent)
	current.ResetConnections() // the next server in turn is the hung one
	require.Eventually(t, func() bool { return !c.State().Connected }, waitMax, poll)
	after := connected(t, c)
	require.Equal(t, st.SessionID, after.SessionID)
	require.Zero(t, after.Expiries)

	fresh := connect(t, zkclient.Config{Servers: []string{a.Addr(), b.Addr()}, SessionTimeout: timeout})
	require.Equal(t, current.Addr(), connected(t, fresh).Server)
}

func testWiped(t *testing.T, addr, wiped, kind string) {
	p := proxy(t, addr)
	c := connect(t, zkclient.Config{Servers: []string{p.Addr()}, RefusedLimit: 500 * time.Millisecond})
	root(t, c) // the client has seen more than the fresh server ever did
	before := connected(t, c)
	s, err := c.Session(within(t, waitMax))
	require.NoError(t, err)
	p.Close()
	proxyAt(t, p.Addr(), wiped)
	<-s.Done()
	_, _, err = s.Get(within(t, waitMax), "/")
	require.ErrorIs(t, err, zkclient.ErrSessionExpired)
	if kind != "devserver" { // a real server closes every connection without reporting an expiry
		require.ErrorIs(t, err, zkclient.ErrRefused)
	}
	after := connected(t, c)
	require.NotEqual(t, before.SessionID, after.SessionID)
	require.EqualValues(t, 1, after.Expiries)
	names, _, err := c.Children(within(t, waitMax), "/")
	require.NoError(t, err)
	require.Equal(t, []string{"zookeeper"}, names)
}

func testPassword(t *testing.T, addr string) {
	p := proxy(t, addr)
	owner := connect(t, zkclient.Config{Servers: []string{p.Addr()}, Password: "secret"})
	stranger := connect(t, zkclient.Config{Servers: []string{addr}})
	wrong := connect(t, zkclient.Config{Servers: []string{addr}, Password: "guess"})
	ctx := within(t, waitMax)
	r := root(t, owner)
	for name, c := range map[string]*zkclient.Client{"no password": stranger, "wrong password": wrong} {
		_, _, err := c.Get(ctx, r)
		require.ErrorIs(t, err, zkclient.ErrAuth, name)
		_, err = c.Create(ctx, r+"/x", nil, zkclient.Persistent)
		require.ErrorIs(t, err, zkclient.ErrAuth, name)
	}
	for range 3 { // each connection authenticates anew
		s, err := owner.Session(ctx)
		require.NoError(t, err)
		detached := s.Detached()
		p.ResetConnections()
		<-detached
		_, err = owner.Set(ctx, r, []byte("mine"), zkclient.AnyVersion)
		require.NoError(t, err)
	}
	open, err := owner.WorldWritable(ctx, r)
	require.NoError(t, err)
	require.False(t, open)

	named := connect(t, zkclient.Config{Servers: []string{addr}, Password: "ann:with:colons"})
	hers := root(t, named)
	other, events, err := zk.Connect([]string{addr}, waitMax, zk.WithLogInfo(false))
	require.NoError(t, err)
	defer other.Close()
	for e := range events {
		if e.State == zk.StateHasSession {
			break
		}
	}
	_, _, err = other.Get(hers)
	require.ErrorIs(t, err, zk.ErrNoAuth)
	require.NoError(t, other.AddAuth("digest", []byte("ann:with:colons")), "as zkCli.sh does with addauth digest")
	_, _, err = other.Get(hers)
	require.NoError(t, err)
	open, err = owner.WorldWritable(ctx, "/")
	require.NoError(t, err)
	require.True(t, open)
}

func testClose(t *testing.T, addr string) {
	other := connect(t, zkclient.Config{Servers: []string{addr}})
	ctx := within(t, waitMax)
	r := root(t, other)
	before := runtime.NumGoroutine()
	refused := batontest.ReserveAddress(t)
	hung := proxy(t, addr)
	hung.Partition(tcpproxy.PartitionSilent)
	var clients []*zkclient.Client
	for _, server := range []string{addr, addr, refused, hung.Addr()} {
		c, err := zkclient.Connect(zkclient.Config{Servers: []string{server}, SessionTimeout: 30 * time.Second})
		require.NoError(t, err)
		clients = append(clients, c)
	}
	_, err := clients[0].Create(ctx, r+"/e", nil, zkclient.Ephemeral)
	require.NoError(t, err)
	pending := make(chan error, 1)
	go func() {
		_, _, err := clients[3].Get(ctx, r)
		pending <- err
	}()
	for _, c := range clients {
		start := time.Now()
		require.NoError(t, c.Close())
		require.NoError(t, c.Close(), "again")
		require.Less(t, time.Since(start), 20*time.Second, "Close waits for no session to expire")
		_, _, err := c.Get(ctx, r)
		require.ErrorIs(t, err, zkclient.ErrClosed)
	}
	require.ErrorIs(t, <-pending, zkclient.ErrClosed)
	closed := time.Now()
	require.Eventually(t, func() bool {
		exists, _, err := other.Exists(ctx, r+"/e")
		return err == nil && !exists
	}, waitMax, poll)
	require.Less(t, time.Since(closed), 20*time.Second, "the session of 30 s outlives Close")
	hung.Close()
	requireGoroutines(t, before)
}

func testStates(t *testing.T, addr string) {
	p := proxy(t, addr)
	c := connect(t, zkclient.Config{Servers: []string{p.Addr()}})
	require.Eventually(t, func() bool { return c.State().Connected }, waitMax, poll)
	p.Close()
	require.Eventually(t, func() bool { return !c.State().Connected && c.State().Err != nil }, waitMax, poll)
	proxyAt(t, p.Addr(), addr)
	require.Eventually(t, func() bool { return c.State().Connected }, waitMax, poll)
}

// testBlocked checks that unread watch channels never block go-zookeeper's goroutines.
func testBlocked(t *testing.T, addr string) {
	p := proxy(t, addr)
	c := connect(t, zkclient.Config{Servers: []string{p.Addr()}})
	other := connect(t, zkclient.Config{Servers: []string{addr}})
	ctx := within(t, waitMax)
	r := root(t, c)
	before := connected(t, c)
	for range 5 { // each makes more session events than the library's channel holds
		for range 20 {
			_, _, _, err := c.GetW(ctx, r)
			require.NoError(t, err)
			_, err = other.Set(ctx, r, nil, zkclient.AnyVersion)
			require.NoError(t, err)
		}
		s, err := c.Session(ctx)
		require.NoError(t, err)
		detached := s.Detached()
		p.ResetConnections()
		<-detached
		_, _, err = c.Get(ctx, r)
		require.NoError(t, err)
	}
	after := connected(t, c)
	require.Equal(t, before.SessionID, after.SessionID)
	require.Zero(t, after.Expiries)
}

// TestRolledBackServer restores a real server from an older copy of its data while a client is
// connected. The client has seen a later zxid, so the server refuses it forever without reporting a
// session expiry.
func TestRolledBackServer(t *testing.T) {
	batontest.Long(t, "starts a Java process twice")
	e := ensembletest.Start(t, 1)
	server, data := e.Servers()[0], e.Dir()
	writer := connect(t, zkclient.Config{Servers: e.Addresses()})
	ctx := within(t, 3*waitMax)
	_, err := writer.Create(ctx, "/kept", nil, zkclient.Persistent)
	require.NoError(t, err)
	require.NoError(t, server.Process.Stop())
	backup := t.TempDir()
	require.NoError(t, os.CopyFS(backup, os.DirFS(data)))
	require.NoError(t, server.Process.Start())
	require.NoError(t, e.WaitReady(ctx))

	c := connect(t, zkclient.Config{
		Servers:        e.Addresses(),
		SessionTimeout: 30 * time.Second,
		RefusedLimit:   500 * time.Millisecond,
	})
	_, err = c.Create(ctx, "/lost", nil, zkclient.Persistent)
	require.NoError(t, err)
	s, err := c.Session(ctx)
	require.NoError(t, err)
	require.NoError(t, server.Process.Kill())
	require.NoError(t, os.RemoveAll(data))
	require.NoError(t, os.CopyFS(data, os.DirFS(backup)))
	require.NoError(t, server.Process.Start())
	require.NoError(t, e.WaitReady(ctx))
	select {
	case <-s.Done():
	case <-ctx.Done():
		t.Fatal("the client waits for ever")
	}
	_, _, err = s.Get(ctx, "/kept")
	require.ErrorIs(t, err, zkclient.ErrRefused)
	exists, _, err := c.Exists(ctx, "/lost")
	require.NoError(t, err)
	require.False(t, exists)
	require.EqualValues(t, 1, c.State().Expiries)
}

func TestNoZooKeeper(t *testing.T) {
	addr := batontest.ReserveAddress(t)
	c := connect(t, zkclient.Config{Servers: []string{addr}})
	require.Eventually(t, func() bool { return c.State().Err != nil }, waitMax, poll)
	_, _, err := c.Get(within(t, 100*time.Millisecond), "/x")
	require.ErrorIs(t, err, zkclient.ErrDisconnected)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Contains(t, err.Error(), "cannot reach ZooKeeper at "+addr)
	require.Contains(t, err.Error(), "refused")
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, err = c.Session(ctx)
	require.ErrorIs(t, err, context.Canceled)
}

func TestConfig(t *testing.T) {
	for name, cfg := range map[string]zkclient.Config{
		"no server":               {},
		"bad address":             {Servers: []string{"a:b:c"}},
		"no host":                 {Servers: []string{":2181"}},
		"timeout too short":       {Servers: []string{"a"}, SessionTimeout: time.Millisecond},
		"timeout too long":        {Servers: []string{"a"}, SessionTimeout: time.Hour},
		"negative timeout":        {Servers: []string{"a"}, SessionTimeout: -1},
		"password without a user": {Servers: []string{"a"}, Password: ":b"},
	} {
		_, err := zkclient.Connect(cfg)
		require.Error(t, err, name)
		require.False(t, errors.Is(err, zkclient.ErrDisconnected), name)
	}
	require.NoError(t, zkclient.Config{Servers: []string{"a", "b:1", "[::1]:2181"}}.Validate())
}

// requireGoroutines waits until the number of goroutines is back to its earlier value. It prints
// their stacks on a timeout.
func requireGoroutines(t *testing.T, before int) {
	t.Helper()
	deadline := time.NewTimer(waitMax)
	defer deadline.Stop()
	tick := time.NewTicker(poll)
	defer tick.Stop()
	for runtime.NumGoroutine() > before {
		select {
		case <-tick.C:
		case <-deadline.C:
			buf := make([]byte, 1<<20)
			t.Fatalf("%d goroutines, %d before:\n%s", runtime.NumGoroutine(), before, buf[:runtime.Stack(buf, true)])
		}
	}
}

func TestFrozenServerDoesNotDelayTheFirstSession(t *testing.T) {
	t.Parallel()
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer frozen.Close()
	first := frozen.Addr().String()
	c, err := zkclient.Connect(zkclient.Config{
		Servers:        []string{first, zktest.Dev(t)},
		First:          first,
		SessionTimeout: time.Minute, // the usual handshake timeout is then 15 s
	})
	require.NoError(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
	defer cancel()
	_, err = c.Session(ctx)
	require.NoError(t, err)
}
