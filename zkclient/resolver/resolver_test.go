package resolver

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	errNotFound = &net.DNSError{Err: "no such host", IsNotFound: true}
	errTimeout  = &net.DNSError{Err: "i/o timeout", IsTimeout: true}
)

// fakeDNS gives the same response for every name.
type fakeDNS struct {
	mu      sync.Mutex
	delay   time.Duration
	result  Result
	queries int
}

func parseAddrs(ips ...string) (addrs []netip.Addr) {
	for _, ip := range ips {
		addrs = append(addrs, netip.MustParseAddr(ip))
	}
	return addrs
}

func (d *fakeDNS) set(delay time.Duration, err error, ips ...string) *fakeDNS {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delay, d.result = delay, Result{parseAddrs(ips...), err}
	return d
}

// queryCount waits until the running lookups block, and returns the number of queries so far.
func (d *fakeDNS) queryCount() int {
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.queries
}

func (d *fakeDNS) lookup(ctx context.Context, _ string) ([]netip.Addr, error) {
	d.mu.Lock()
	delay, r := d.delay, d.result
	d.queries++
	d.mu.Unlock()
	select {
	case <-time.After(delay):
		return r.Addrs, r.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type fakeConn struct {
	net.Conn
	address string
}

func (fakeConn) Close() error { return nil }

// connectFake accepts connections in 10.0.0.0/24, refuses them in 10.0.1.0/24, and drops all others.
func connectFake(ctx context.Context, address string) (net.Conn, error) {
	switch {
	case strings.HasPrefix(address, "10.0.0."):
		return fakeConn{address: address}, nil
	case strings.HasPrefix(address, "10.0.1."):
		return nil, syscall.ECONNREFUSED
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// withCache runs a test with a fake clock. dial connects to "mq:1" with a timeout of 1 s. It returns
// the address or the error, and the elapsed time.
func withCache(t *testing.T, test func(t *testing.T, dns *fakeDNS, c *cache, dial func() string)) {
	synctest.Test(t, func(t *testing.T) {
		dns := new(fakeDNS)
		c := newCache(dns.lookup)
		test(t, dns, c, func() string {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			began := time.Now()
			conn, err := c.dial(ctx, "mq:1", connectFake)
			if err != nil {
				return fmt.Sprintf("%v after %v", err, time.Since(began))
			}
			return fmt.Sprintf("%s after %v", conn.(fakeConn).address, time.Since(began))
		})
		c.mu.Lock()
		clear(c.names) // ends the background lookups
		c.mu.Unlock()
		synctest.Sleep(lookupTimeout)
	})
}

func TestSlowLookupOutlivesTheDial(t *testing.T) {
	withCache(t, func(t *testing.T, dns *fakeDNS, _ *cache, dial func() string) {
		dns.set(1500*time.Millisecond, nil, "10.0.0.1")
		require.Equal(t, "lookup mq: no response from a name server after 1s", dial())
		require.Equal(t, "10.0.0.1:1 after 500ms", dial())
	})
}

func TestOutageKeepsLastKnownAddresses(t *testing.T) {
	withCache(t, func(t *testing.T, dns *fakeDNS, c *cache, dial func() string) {
		dns.set(0, nil, "10.0.0.1")
		dial()
		dns.set(0, errNotFound)
		synctest.Sleep(notFoundRetention - time.Minute)
		require.Equal(t, "10.0.0.1:1 after 0s", dial())
		dns.set(10*time.Second, errTimeout)
		synctest.Sleep(2 * notFoundRetention)
		require.Equal(t, "10.0.0.1:1 after 0s", dial())
		r, _ := c.get("mq", refreshInterval)
		require.Equal(t, errTimeout, r.Err)

		dns.set(0, errNotFound)
		synctest.Sleep(time.Minute)
		require.Contains(t, dial(), "no such host after 0s", "a deleted name eventually loses its addresses")
	})
}

func TestAddressChange(t *testing.T) {
	for old, want := range map[string]string{
		"10.0.0.1": "10.0.0.1:1 after 0s", // another process accepts the connection
		"10.0.1.1": "connection refused after 0s",
		"10.0.2.1": "10.0.0.2:1 after 10ms", // the host is gone
	} {
		withCache(t, func(t *testing.T, dns *fakeDNS, _ *cache, dial func() string) {
			dns.set(0, nil, old)
			dial()
			synctest.Sleep(minInterval)
			dns.set(10*time.Millisecond, nil, "10.0.0.2")
			require.Equal(t, want, dial())
			synctest.Sleep(11 * time.Millisecond)
			require.Equal(t, "10.0.0.2:1 after 0s", dial())

			dns.set(0, nil, "10.0.0.3")
			synctest.Sleep(refreshInterval + time.Second)
			dns.set(time.Minute, errTimeout)
			require.Equal(t, "10.0.0.3:1 after 0s", dial(), "an unused name is refreshed in the background")
		})
	}
}

// A second name server still returns the old address.
func TestDialTriesPreferredAddressFirst(t *testing.T) {
	withCache(t, func(t *testing.T, dns *fakeDNS, c *cache, dial func() string) {
		dns.set(0, nil, "10.0.0.1")
		dial()
		c.prefer("mq", netip.MustParseAddr("10.0.0.2"))
		synctest.Sleep(2 * refreshInterval)
		require.Equal(t, "10.0.0.2:1 after 0s", dial())
		c.prefer("mq", netip.MustParseAddr("10.0.2.2"))
		require.Equal(t, "10.0.0.1:1 after 100ms", dial(), "the preferred address does not respond")
		c.prefer("mq", netip.Addr{})
		require.Equal(t, "10.0.0.1:1 after 0s", dial())
	})
}

func TestDialTriesEveryAddress(t *testing.T) {
	for ips, want := range map[string]string{
		"10.0.1.1 10.0.0.1":         "10.0.0.1:1 after 0s",
		"fd00::1 10.0.2.1 10.0.0.1": "10.0.0.1:1 after 200ms",
		"10.0.1.1 10.0.2.1":         "connection refused after 1s",
	} {
		withCache(t, func(t *testing.T, dns *fakeDNS, _ *cache, dial func() string) {
			dns.set(0, nil, strings.Fields(ips)...)
			require.Equal(t, want, dial())
		})
	}
}

func TestQueriesAndNamesAreBounded(t *testing.T) {
	withCache(t, func(t *testing.T, dns *fakeDNS, c *cache, dial func() string) {
		dns.set(0, errNotFound)
		for range 1000 {
			dial()
			synctest.Sleep(minInterval / 100)
		}
		require.Equal(t, 10, dns.queryCount())

		dns.set(0, nil, "10.0.0.1")
		for i := range 2 * maxNames {
			c.get(fmt.Sprint("host", i), minInterval)
			synctest.Sleep(time.Millisecond)
			dial()
		}
		require.Equal(t, "10.0.0.1:1 after 0s", dial())
		before := dns.queryCount()
		synctest.Sleep(refreshInterval)
		require.Equal(t, maxNames, dns.queryCount()-before, "evicted names are not refreshed")
	})
}

func TestHedgedLookup(t *testing.T) {
	down := new(fakeDNS).set(10*time.Second, errTimeout)
	up := new(fakeDNS).set(time.Millisecond, nil, "10.0.0.2")
	for want, servers := range map[string][2]*fakeDNS{
		"[10.0.0.1] <nil> after 1ms":        {new(fakeDNS).set(time.Millisecond, nil, "10.0.0.1"), up},
		"[10.0.0.2] <nil> after 101ms":      {down, up},
		"[10.0.0.1] <nil> after 1s":         {new(fakeDNS).set(time.Second, nil, "10.0.0.1"), new(fakeDNS).set(0, errNotFound)},
		"[] lookup : no such host after 0s": {new(fakeDNS).set(0, errNotFound), up},
		"[] lookup : i/o timeout after 10s": {down, down},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			addrs, err := lookupHedged(t.Context(), "mq", servers[0].lookup, func() []lookupFunc {
				return []lookupFunc{servers[0].lookup, servers[1].lookup}
			})
			require.Equal(t, want, fmt.Sprintf("%v %v after %v", addrs, err, time.Since(began)))
		})
	}
}

func TestParseNameServers(t *testing.T) {
	require.Equal(t, []string{"10.0.0.1:53", "[fe80::1%eth0]:53", "10.0.0.3:53"}, parseNameServers(
		"# nameserver 10.9.9.9\nsearch a b\nnameserver\nnameserver dns\nnameserver 10.0.0.1 # first\nnameserver\tfe80::1%eth0\nnameserver 10.0.0.3\nnameserver 10.0.0.4"))
}

func TestCheckHost(t *testing.T) {
	for _, host := range []string{"mq1", "mq-0.mq.ns.svc.cluster.local.", "app_zk_1", "tasks.zk.1", "3f2a", "10.0.0.1", "fe80::1%eth0"} {
		require.NoError(t, CheckHost(host))
	}
	for _, host := range []string{"", "10.0.0.256", "10.0.1", "a..b", "-a", "a b", "a;b", "$HOST", strings.Repeat("a", 64)} {
		require.Error(t, CheckHost(host), host)
	}
}

// The system resolver reports success if only one of the A and AAAA queries fails.
func TestPartialResponseKeepsOtherAddressFamily(t *testing.T) {
	for _, family := range [][2]string{{"10.0.0.1", "fd00::1"}, {"fd00::1", "10.0.0.1"}} {
		withCache(t, func(t *testing.T, dns *fakeDNS, c *cache, dial func() string) {
			missing, answered := family[0], family[1]
			cachedAfter := func(d time.Duration) []netip.Addr {
				synctest.Sleep(d)
				r, _ := c.get("mq", time.Hour)
				return r.Addrs
			}
			dns.set(0, nil, missing, answered)
			dial()
			synctest.Sleep(2 * notFoundRetention)
			dns.set(0, nil, answered)
			require.Equal(t, parseAddrs(answered, missing), cachedAfter(notFoundRetention-time.Minute))
			require.Equal(t, parseAddrs(answered), cachedAfter(2*time.Minute), "a deleted record eventually expires")
		})
	}
}

// findRemoteAddress returns an IPv4 address on which this host cannot listen. Some hosts use the
// documentation ranges of RFC 5737, so it tries one address from each.
func findRemoteAddress(t *testing.T) string {
	for _, ip := range []string{"203.0.113.77", "198.51.100.77", "192.0.2.77"} {
		ln, err := net.Listen("tcp", ip+":0")
		if err != nil {
			return ip
		}
		ln.Close()
	}
	t.Skip("this host can listen on any address")
	return ""
}

func TestListenSkipsAddressesOfOtherHosts(t *testing.T) {
	remote := findRemoteAddress(t)
	ln, err := listenOnFirstLocal(t.Context(), net.ListenConfig{}, parseAddrs("::1", remote, "127.0.0.1"), "0")
	require.NoError(t, err)
	defer ln.Close()
	host, port, _ := net.SplitHostPort(ln.Addr().String())
	require.Equal(t, "127.0.0.1", host)

	_, err = listenOnFirstLocal(t.Context(), net.ListenConfig{}, parseAddrs("127.0.0.1", "::1"), port)
	require.ErrorIs(t, err, syscall.EADDRINUSE, "another address must not hide a port conflict")
	_, err = listenOnFirstLocal(t.Context(), net.ListenConfig{}, parseAddrs(remote), "0")
	require.ErrorIs(t, err, syscall.EADDRNOTAVAIL)
}

// answerOnlyA reads one DNS query in TCP framing. It answers an A query with 10.0.0.1, and counts
// all other queries as dropped.
func answerOnlyA(conn net.Conn, dropped *atomic.Int32) {
	defer conn.Close()
	query := make([]byte, 512)
	if _, err := conn.Read(query); err != nil {
		return
	}
	question, rest, _ := strings.Cut(string(query[14:]), "\x00")
	if typeA := "\x00\x01\x00\x01"; strings.HasPrefix(rest, typeA) {
		header := string(query[2:4]) + "\x85\x80\x00\x01\x00\x01\x00\x00\x00\x00"
		response := header + question + "\x00" + typeA + "\xc0\x0c" + typeA + "\x00\x00\x00\x01\x00\x04\x0a\x00\x00\x01"
		conn.Write(append([]byte{0, byte(len(response))}, response...))
	} else {
		dropped.Add(1)
	}
	io.Copy(io.Discard, conn)
}

func TestLookupSucceedsIfAAAAQueriesAreDropped(t *testing.T) {
	var dropped atomic.Int32
	system := &net.Resolver{
		PreferGo: true,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go answerOnlyA(server, &dropped)
			return client, nil
		},
	}
	timesOut := new(fakeDNS).set(lookupTimeout, errTimeout)
	ctx, cancel := context.WithTimeout(t.Context(), lookupTimeout)
	defer cancel()
	addrs, err := lookupHedged(ctx, "mq.test.", timesOut.lookup, func() []lookupFunc { return newHedges(system, nil) })
	require.NoError(t, err)
	require.Equal(t, parseAddrs("10.0.0.1"), addrs)
	require.Zero(t, dropped.Load(), "the lookup must not wait for an AAAA query to time out")
}
