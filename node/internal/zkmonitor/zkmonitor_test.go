package zkmonitor_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/internal/zkmonitor"
	"baton/node/pkg/sleep"
	"baton/zkclient"
	"baton/zkclient/resolver"
)

// An ensemble simulates the servers and DNS.
type ensemble struct {
	*zkmonitor.Monitor

	mu     sync.Mutex
	down   []string // IP addresses
	names  map[string]string
	probes int
}

func start(t *testing.T, names map[string]string, servers ...string) *ensemble {
	e := &ensemble{names: names}
	e.Monitor = zkmonitor.New(zkmonitor.Config{Client: e, Servers: servers, Resolve: e.resolve})
	go e.Run(t.Context())
	return e
}

func (e *ensemble) State() zkclient.State { return zkclient.State{Connected: true} }

func (e *ensemble) Probe(ctx context.Context, address string, onReply func()) error {
	for {
		e.mu.Lock()
		e.probes++
		down := slices.Contains(e.down, netip.MustParseAddrPort(address).Addr().String())
		e.mu.Unlock()
		if down {
			return errors.New("refused")
		}
		onReply()
		if !sleep.For(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

func (e *ensemble) resolve(host string) resolver.Result {
	e.mu.Lock()
	defer e.mu.Unlock()
	var r resolver.Result
	for ip := range strings.FieldsSeq(e.names[host]) {
		r.Addrs = append(r.Addrs, netip.MustParseAddr(ip))
	}
	if r.Addrs == nil {
		r.Err = errors.New("no such host")
	}
	return r
}

func (e *ensemble) setName(host, addresses string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.names[host] = addresses
}

// run lets time pass while the given addresses are down. It returns the missing servers.
func (e *ensemble) run(seconds time.Duration, down ...string) string {
	e.mu.Lock()
	e.down = down
	e.mu.Unlock()
	synctest.Sleep(seconds * time.Second)
	var missing []string
	for _, s := range e.Servers() {
		if s.Missing {
			missing = append(missing, s.Address+" "+s.Error)
		}
	}
	return strings.Join(missing, ", ")
}

func TestOnlyALastingFailureIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, map[string]string{"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3 ::3"}, "a:1", "b:1", "c:1")
		require.Empty(t, e.run(60, "::3"), "a second address family is not a second server")
		require.Empty(t, e.run(12, "10.0.0.2"), "restart")
		require.Empty(t, e.run(5))
		require.Empty(t, e.run(60, "10.0.0.1", "10.0.0.2", "10.0.0.3"), "outage")
		require.Empty(t, e.run(5, "10.0.0.3"), "the servers return one after another")
		require.Equal(t, "c:1 refused", e.run(15, "10.0.0.3"))
		require.Equal(t, "c:1 refused", e.run(5, "10.0.0.1", "10.0.0.2", "10.0.0.3"), "election")
		require.Empty(t, e.run(3))
	})
}

func TestNameWithSeveralServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, map[string]string{"zk": "10.0.0.1 10.0.0.2 10.0.0.3"}, "zk:1")
		require.Empty(t, e.run(5))
		e.setName("zk", "10.0.0.1 10.0.0.2")
		require.Equal(t, "10.0.0.3:1 refused", e.run(20, "10.0.0.3"), "DNS omits the failed server")
		e.setName("zk", "10.0.0.1 10.0.0.2 10.0.0.4")
		require.Empty(t, e.run(20, "10.0.0.3"), "the server has a new address")
		e.setName("zk", "10.0.0.1 10.0.0.2 10.0.0.4 10.0.0.5")
		e.run(5)
		e.setName("zk", "10.0.0.2 10.0.0.4 10.0.0.5")
		require.Empty(t, e.run(20, "10.0.0.1"), "the server was replaced")
		require.Len(t, e.Servers(), 3)
	})
}

func TestUnresolvedNameIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, map[string]string{"a": "10.0.0.1", "b": "10.0.0.2"}, "a:1", "b:1", "c:1")
		require.Equal(t, "c:1 no such host", e.run(20))
	})
}

func TestSingleServerIsNotProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, map[string]string{"a": "10.0.0.1", "alias": "10.0.0.1"}, "a:1", "alias:1")
		require.Empty(t, e.run(60))
		require.Len(t, e.Servers(), 1)
		require.True(t, e.Servers()[0].Serving)
		require.Zero(t, e.probes)
	})
}
