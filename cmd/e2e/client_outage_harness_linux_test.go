package e2e

import (
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/client"
)

// resumeWithin is the longest accepted outage of a client. A Java client with its default inactivity time
// needs at least 60 s.
const resumeWithin = 55 * time.Second

// hostLossCluster is a cluster of three hosts with clients on host 0. It has the settings of baton cluster init.
// It also accepts plaintext, WebSocket and anonymous clients, so that the examples run unchanged.
type hostLossCluster struct {
	*hosts
	trustStore string
	clients    []outageClient
	page       *browser     // nil without the browser example
	sequence   atomic.Int64 // the body of the latest message

	mu        sync.Mutex
	confirmed map[int64]string // name of the producer, by body
	received  map[int64]bool   // by body; the examples share a queue, so any consumer may receive a message
}

// outageClient is a running producer and consumer.
type outageClient struct {
	name string
	// watch returns a function that reports whether the client has both sent and received a message that was
	// created after the call of watch.
	watch func() (served func() bool)
}

const browserExampleOrigin = "http://127.0.0.1:8000"

func newHostLossCluster(h *hosts) *hostLossCluster {
	h.startZooKeepers()
	h.setUp()
	h.typed("baton user add anonymous --anonymous --users prod/users.yaml --send '>' --receive '>'")
	for i := 1; i <= 3; i++ {
		h.typed(fmt.Sprintf("cp prod/users.yaml '%s/etc/baton'", h.machine(i)))
		h.node(i, "--plain", "stomp,openwire", "--websocket", "--websocket-origins", browserExampleOrigin)

		// A failed ARP request would end a connection attempt early. A client behind a router gets no such error.
		mac := strings.TrimSpace(h.run(h.in(i, "cat", "/sys/class/net/eth0/address")))
		h.run(h.in(0, "ip", "neigh", "replace", h.address(i), "lladdr", mac, "nud", "permanent", "dev", "eth0"))
	}
	h.leader()
	return &hostLossCluster{
		hosts:      h,
		trustStore: h.createTrustStore(),
		confirmed:  map[int64]string{},
		received:   map[int64]bool{},
	}
}

// nodeAddresses formats the IP address of each node.
func (h *hosts) nodeAddresses(format string) (addresses []string) {
	for i := 1; i <= 3; i++ {
		addresses = append(addresses, fmt.Sprintf(format, h.address(i)))
	}
	return addresses
}

// createTrustStore returns the path of a Java trust store that contains the cluster's CA.
func (h *hosts) createTrustStore() string {
	path := filepath.Join(h.dir, "trust.p12")
	h.run(exec.Command("keytool", "-importcert", "-noprompt", "-file", filepath.Join(h.dir, "prod", "ca.crt"),
		"-keystore", path, "-storepass", "changeit"))
	return path
}

// startJavaClients starts four clients with the jars of a Maven profile: with the plain and the recommended URI,
// each with and without TLS.
func (c *hostLossCluster) startJavaClients(profile string) {
	java := javac(c.t, filepath.Join("testdata", "outage"), profile)
	prefix := filepath.Join(requireLibrary(c.t, jmsAt, profile), profile, "activemq-client-")
	jars, err := filepath.Glob(prefix + "*.jar")
	require.NoError(c.t, err)
	require.Len(c.t, jars, 1)
	version := strings.TrimSuffix(strings.TrimPrefix(jars[0], prefix), ".jar")

	for _, variant := range []struct{ name, uri string }{
		{"plain URI", "failover:(" + strings.Join(c.nodeAddresses("tcp://%s:61616"), ",") + ")"},
		{"plain URI, TLS", "failover:(" + strings.Join(c.nodeAddresses("ssl://%s:61616"), ",") + ")"},
		{"recommended URI", client.JMSURI(c.nodeAddresses("%s:61616"), false)},
		{"recommended URI, TLS", client.JMSURI(c.nodeAddresses("%s:61616"), true)},
	} {
		queue := fmt.Sprint("java", len(c.clients))
		c.startClient("Java "+version+", "+variant.name, nil, java("Client", variant.uri, queue, c.trustStore))
	}
}

// startExample starts the producer and the consumer of an example.
func (c *hostLossCluster) startExample(name string, e example) {
	format := "%s:61613"
	if e.openWire {
		format = "tcp://%s:61616?connectionTimeout=2000" // as in docs/examples/README.md
	}
	env := append([]string{"BROKERS=" + strings.Join(c.nodeAddresses(format), ",")}, e.env...)
	c.startClient(name, env, e.command("produce"), e.command("consume"))
}

// startClient starts the programs of a client on host 0, and waits until the client is served. The programs print
// the same lines as the examples. The first one reads message bodies from its standard input.
func (c *hostLossCluster) startClient(name string, env []string, programs ...*exec.Cmd) {
	var lastConfirmed, lastReceived int64 // guarded by c.mu
	record := func(line string) {
		match := exampleLine.FindStringSubmatch(line)
		if match == nil {
			return
		}
		body, err := strconv.ParseInt(match[1], 10, 64)
		if err != nil {
			return // requireNoLoss reports the original message
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if strings.HasPrefix(line, "confirmed") {
			c.confirmed[body] = name
			lastConfirmed = body
		} else {
			c.received[body] = true
			lastReceived = max(lastReceived, body)
		}
	}
	for i, program := range programs {
		cmd := c.in(0, slices.Concat([]string{"env"}, env, program.Args)...)
		if i == 0 {
			stdin, err := cmd.StdinPipe()
			require.NoError(c.t, err)
			go c.writeBodies(stdin)
		}
		p := c.startCommand(fmt.Sprint(name, " ", i), cmd)
		c.t.Cleanup(func() { _ = cmd.Process.Kill() }) // a graceful exit may wait for the lost host
		go func() {
			for line := range p.lines {
				record(line)
			}
		}()
	}
	c.addClient(name, func() func() bool {
		latest := c.sequence.Load()
		return func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return lastConfirmed > latest && lastReceived > latest
		}
	})
}

// writeBodies writes five unique message bodies per second until a write fails.
func (c *hostLossCluster) writeBodies(w io.Writer) {
	for range time.Tick(200 * time.Millisecond) {
		if _, err := fmt.Fprintln(w, c.sequence.Add(1)); err != nil {
			return
		}
	}
}

// startBrowserExample opens the browser example in Chromium on host 0.
func (c *hostLossCluster) startBrowserExample() {
	server := c.start(0, "http", python, "-u", "-m", "http.server", "--bind", "127.0.0.1",
		"--directory", examplePath(c.t, "browser"), "8000")
	require.Contains(c.t, server.line(c.t), "Serving HTTP")
	// Chromium connects only to the excluded addresses.
	c.page = startBrowserCommand(c.t, c.in(0, "chromium"), "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE 10.0.0.*")
	nodes := strings.Join(c.nodeAddresses("ws://%s:61613"), ",")
	c.page.call("Page.navigate", map[string]any{"url": browserExampleOrigin + "/?nodes=" + nodes})
	c.addClient("Browser example", func() func() bool {
		sent := c.page.counter("sent")
		return func() bool { return c.page.counter("confirmed") > sent && c.page.counter("received") > sent }
	})
}

// addClient waits until a new client is served. Clients that start at the same time could starve the nodes of CPU.
func (c *hostLossCluster) addClient(name string, watch func() func() bool) {
	require.Eventually(c.t, watch(), 3*patience, 50*time.Millisecond, "%s starts", name)
	c.clients = append(c.clients, outageClient{name: name, watch: watch})
}

// awaitClients waits until every client has sent and received a new message. It returns the times by client name.
func (c *hostLossCluster) awaitClients(limit time.Duration) map[string]time.Duration {
	c.t.Helper()
	start := time.Now()
	waiting := map[string]func() bool{}
	for _, each := range c.clients {
		waiting[each.name] = each.watch()
	}
	times := map[string]time.Duration{}
	tick := time.Tick(100 * time.Millisecond)
	for len(waiting) > 0 && time.Since(start) < limit {
		<-tick
		for name, served := range waiting {
			if served() {
				times[name] = time.Since(start)
				delete(waiting, name)
			}
		}
	}
	require.Empty(c.t, slices.Sorted(maps.Keys(waiting)), "these clients were not served within %v; the others: %v", limit, times)
	return times
}

// requireNoLoss waits until the consumers have received every message that was confirmed before the call.
func (c *hostLossCluster) requireNoLoss() {
	c.t.Helper()
	c.mu.Lock()
	pending := maps.Clone(c.confirmed)
	c.mu.Unlock()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		c.mu.Lock()
		defer c.mu.Unlock()
		maps.DeleteFunc(pending, func(body int64, _ string) bool { return c.received[body] })
		require.Empty(t, pending)
	}, patience, 50*time.Millisecond, "confirmed messages were not received")

	if c.page != nil {
		complete := fmt.Sprintf("[...Array(%d).keys()].every((i) => processed.has(`${pageID}-${i + 1}`))", c.page.counter("sent"))
		await(c.t, "the page receives every message", func() bool { return c.page.evaluate(complete) == "true" })
	}
}

// placeLeader moves the leader onto or off the host of ZooKeeper's leader, and returns the leader's host.
// When it returns, every client has exchanged at least the given number of messages with that leader.
func (c *hostLossCluster) placeLeader(withZooKeeperLeader bool, messages int) int {
	c.t.Helper()
	var output []byte
	for start := time.Now(); time.Since(start) < 3*patience; {
		target := c.zooKeeperLeader()
		leader := c.leader()
		if (leader == target) != withZooKeeperLeader {
			if !withZooKeeperLeader {
				target = target%3 + 1
			}
			// The next iteration repeats a failed transfer.
			output, _ = c.baton(0, "cluster", "transfer-leader", "--to", fmt.Sprint("n", target)).CombinedOutput()
			continue
		}
		for range messages {
			c.awaitClients(patience)
		}
		if c.leader() == leader { // a busy machine can cause a failover
			return leader
		}
	}
	c.t.Fatalf("the leader does not stay on the requested host: %s", output)
	return 0
}

// loseHost drops all packets of the leader's host until every client has resumed, and every confirmed message has
// arrived. It returns the time until a new leader was ready, and the outages by client name.
func (c *hostLossCluster) loseHost(leader int) (election time.Duration, outages map[string]time.Duration) {
	c.t.Helper()
	lost := time.Now()
	c.cut(leader, true, true)
	outages = c.awaitClients(resumeWithin)
	c.requireNoLoss()
	election = c.failoverTime(lost)
	c.heal()
	return election, outages
}
