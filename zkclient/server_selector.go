package zkclient

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"baton/zkclient/resolver"
)

const (
	backoffBase    = 20 * time.Millisecond
	backoffJitter  = 30 * time.Millisecond
	backoffGrowth  = 20 // rounds through the server list per increase of the delay
	backoffFactor  = 8  // maximum multiple of the initial delay
	stableConnAge  = 500 * time.Millisecond
	handshakeFloor = 200 * time.Millisecond
	handshakeMax   = 15 * time.Second
	connectFirst   = 300 * time.Millisecond // connect timeout until every server has been tried once
)

// serverSelector selects the next server and the delay before trying it. It lives as long as the client, so
// a new session starts with the server that answered last. It replaces go-zookeeper's host
// provider, whose 1 s sleep after each round can expire the session.
type serverSelector struct {
	servers []string

	mu struct {
		sync.Mutex
		next  int            // index of the next server to try
		tried int            // attempts since the last stable connection
		dials map[string]int // attempts per server, which select one of its IP addresses
	}
}

// newServerSelector returns a selector that starts with the server first, or with a random one if first is
// not listed. It starts to resolve the host names in the background.
func newServerSelector(servers []string, first string) *serverSelector {
	r := &serverSelector{servers: servers}
	r.mu.dials = map[string]int{}
	for _, s := range servers {
		resolver.Refresh(resolver.HostName(s)) // a later reconnect then needs no lookup
	}
	r.mu.next = slices.Index(servers, first)
	if r.mu.next < 0 {
		r.mu.next = rand.IntN(len(servers)) // spread clients over the servers
	}
	return r
}

// nextServer returns the next server to try.
func (r *serverSelector) nextServer() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.servers[r.mu.next]
	r.mu.next = (r.mu.next + 1) % len(r.servers)
	r.mu.tried++
	return s
}

// repeatServer makes nextServer return the same server again. Call it when that server has replied.
func (r *serverSelector) repeatServer() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.next = (r.mu.next + len(r.servers) - 1) % len(r.servers)
}

// recordUptime resets the backoff if a connection stayed up long enough. Short connections do not
// count, so that the client does not flood a server that drops every connection.
func (r *serverSelector) recordUptime(d time.Duration) {
	if d < stableConnAge {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.tried = 0
}

// backoff returns the delay before the current attempt. It is 0 while untried servers remain, and
// then grows slowly.
func (r *serverSelector) backoff() time.Duration {
	r.mu.Lock()
	round := (r.mu.tried - 1) / len(r.servers) // completed rounds; tried includes the current attempt
	r.mu.Unlock()
	if round <= 0 {
		return 0
	}
	delay := backoffBase + rand.N(backoffJitter)
	factor := min(1+round/backoffGrowth, backoffFactor)
	return delay * time.Duration(factor)
}

// hasUntriedServers reports whether any server has not been tried since the last stable connection.
func (r *serverSelector) hasUntriedServers() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.tried < len(r.servers)
}

// resolveServer returns one address of a server. Successive calls rotate through its addresses.
func (r *serverSelector) resolveServer(ctx context.Context, server string) (string, error) {
	host, port, err := net.SplitHostPort(server)
	if err != nil {
		return "", fmt.Errorf("resolve %s: %w", server, err)
	}
	addrs, err := resolver.Lookup(ctx, host)
	if err != nil {
		return "", fmt.Errorf("resolve %s: %w", server, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	ip := addrs[r.mu.dials[server]%len(addrs)]
	r.mu.dials[server]++
	return net.JoinHostPort(ip.String(), port), nil
}

// hostProvider adapts a serverSelector to zk.HostProvider for one session.
type hostProvider struct {
	*serverSelector
	s *Session
}

func (h hostProvider) Init([]string) error { return nil } // the server list is already in the serverSelector
func (h hostProvider) Len() int            { return len(h.servers) }
func (h hostProvider) Connected()          {}

// Next returns the next server. It must not sleep, because go-zookeeper holds a lock during the
// call. Once the session has ended, it sets retryStart, which makes the library check for shutdown.
func (h hostProvider) Next() (server string, retryStart bool) {
	if h.s.ctx.Err() != nil {
		return h.servers[0], true
	}
	return h.nextServer(), false
}
