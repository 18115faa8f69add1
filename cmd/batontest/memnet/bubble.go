package memnet

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/zkclient/resolver"
)

// drainTime is the virtual time that passes after a test. goleveldb ends a goroutine one second after Close.
const drainTime = time.Minute

// loopbacks maps the [*testing.T] of each running bubble to its [*Host].
var loopbacks sync.Map

// Test runs f in virtual time, as [synctest.Test] does. The bubble has its own network with the single host
// 127.0.0.1; see [For]. f must not call t.Run or t.Parallel.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		loopbacks.Store(t, New().Host("127.0.0.1"))
		t.Cleanup(func() {
			time.Sleep(drainTime)
			loopbacks.Delete(t)
		})
		f(t)
	})
}

// Run runs f as a subtest in virtual time; see [Test].
func Run(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, f) })
}

// For returns the network of a test. That is the in-memory network if t comes from [Test] or [Run], and
// otherwise the network of the operating system.
func For(t testing.TB) resolver.Network {
	host, ok := loopbacks.Load(t)
	if !ok {
		return resolver.OrSystem(nil)
	}
	return host.(*Host)
}

// NetworkOf returns the in-memory network of t, which must come from [Test] or [Run].
func NetworkOf(t testing.TB) *Network { return For(t).(*Host).network }

// Listen listens on a free loopback port of the network of t, until the test ends.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	ln, err := For(t).Listen(context.Background(), "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	return ln
}

// Dial connects to an address on the network of t. The caller closes the connection.
func Dial(t testing.TB, address string) (net.Conn, error) {
	return For(t).Dial(context.Background(), "tcp", address)
}
