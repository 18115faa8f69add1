package nodetest

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/demo/tcpproxy"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/zkclient/devserver"
	"baton/zkclient/resolver"
	"baton/zkclient/zktest"
)

// WaitTimeout is the timeout of every wait in a test. It is long because a few tests run in real time.
// Tests of timing guarantees use their own limits.
const WaitTimeout = 3 * time.Minute

// ElectionTimeout is the default election timeout of test nodes. It is long, so that a busy machine
// does not cause elections in unrelated tests. Followers detect a stopped leader without waiting
// for it.
const ElectionTimeout = 5 * time.Second

// latency is the one-way delay of the in-memory network. Without it, a producer that never pauses would stop
// the virtual clock.
const latency = 5 * time.Millisecond

// Config configures a test cluster. The zero value is a cluster of three nodes.
type Config struct {
	Nodes     int      // default 3; the node IDs are n1, n2, ...
	ZooKeeper []string // external servers; the default is an embedded server
	// VolatileZooKeeper keeps the embedded server's data in memory, so that stopping it loses all
	// znodes.
	VolatileZooKeeper bool
	// Links routes each direction of replication through a proxy; see [Cluster.Link].
	Links bool
	// Edit, if not nil, modifies a node's configuration before each start.
	Edit func(*node.Config)
}

// Cluster is a cluster of in-process nodes. Its methods can fail the test, so call them from the
// test's goroutine.
type Cluster struct {
	t       testing.TB
	cfg     Config
	dir     string
	network resolver.Network
	zk      *devserver.Server // nil while stopped, or if ZooKeeper is external
	zkAt    string
	log     *recorder
	nodes   map[string]*member
	links   map[[2]string]*tcpproxy.Proxy // keyed by dialing node and target node

	basePort, ports int // first reserved port, and the number of ports in use
}

// member is the state of one node that persists across restarts.
type member struct {
	id, dir, stomp string
	repl           string     // fixed replication address; set only with Config.Links
	node           *node.Node // nil while the node is stopped
	ended          chan error // receives the result of Run
}

// New creates a cluster and starts its ZooKeeper server, but no nodes.
func New(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if cfg.Nodes == 0 {
		cfg.Nodes = 3
	}
	c := &Cluster{
		t:        t,
		cfg:      cfg,
		dir:      t.TempDir(),
		network:  memnet.For(t),
		log:      &recorder{},
		nodes:    map[string]*member{},
		basePort: batontest.ReservePorts(t, portsMax),
	}
	if _, inMemory := c.network.(*memnet.Host); inMemory {
		memnet.NetworkOf(t).SetLink("127.0.0.1", "127.0.0.1", memnet.Link{Latency: latency})
	}
	t.Cleanup(c.close)
	if len(cfg.ZooKeeper) == 0 {
		c.zkAt = loopbackAddress(c.allocatePort())
		c.StartZooKeeper()
	}
	for i := range cfg.Nodes {
		id := fmt.Sprintf("n%d", i+1)
		c.nodes[id] = &member{id: id, dir: filepath.Join(c.dir, id), stomp: loopbackAddress(c.allocatePort())}
	}
	if cfg.Links {
		c.createLinks()
	}
	return c
}

// createLinks creates a proxy for each ordered pair of nodes.
func (c *Cluster) createLinks() {
	for _, m := range c.nodes {
		m.repl = loopbackAddress(c.allocatePort())
	}
	c.links = map[[2]string]*tcpproxy.Proxy{}
	for _, from := range c.IDs() {
		for _, to := range c.IDs() {
			if from == to {
				continue
			}
			p, err := tcpproxy.New(tcpproxy.Config{Name: from + "->" + to, Target: c.nodes[to].repl, Network: c.network})
			if err != nil {
				c.t.Fatal(err)
			}
			c.links[[2]string{from, to}] = p
		}
	}
}

// Link returns the proxy through which the node from dials the leader to. It requires Config.Links.
func (c *Cluster) Link(from, to string) *tcpproxy.Proxy {
	c.t.Helper()
	p := c.links[[2]string{from, to}]
	if p == nil {
		c.t.Fatalf("no link from %s to %s", from, to)
	}
	return p
}

// HealLinks ends all network partitions.
func (c *Cluster) HealLinks() {
	for _, p := range c.links {
		p.Heal()
	}
}

// Start creates a cluster, starts all nodes and waits until it is healthy.
func Start(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	c := New(t, cfg)
	c.StartNodes(c.IDs()...)
	c.Healthy()
	return c
}

// StartZooKeeper starts the embedded server. Its address stays the same across restarts.
func (c *Cluster) StartZooKeeper() {
	c.t.Helper()
	cfg := devserver.Config{
		Listen:            c.zkAt,
		Network:           c.network,
		NoSync:            true, // no test loses power
		MinSessionTimeout: zktest.MinSessionTimeout,
		MaxSessionTimeout: zktest.MaxSessionTimeout,
	}
	if !c.cfg.VolatileZooKeeper {
		cfg.DataDir = filepath.Join(c.dir, "zookeeper")
	}
	s, err := devserver.Start(cfg)
	if err != nil {
		c.t.Fatalf("start ZooKeeper: %v", err)
	}
	c.zk = s
}

// StopZooKeeper stops the embedded server.
func (c *Cluster) StopZooKeeper() {
	c.t.Helper()
	if err := c.zk.Close(); err != nil {
		c.t.Fatalf("stop ZooKeeper: %v", err)
	}
	c.zk = nil
}

// NodeConfig returns the configuration with which StartNodes starts a node.
func (c *Cluster) NodeConfig(id string) node.Config {
	m := c.lookupMember(id)
	cfg := node.Config{
		ID:       id,
		DataDir:  m.dir,
		Replicas: c.cfg.Nodes,
		ZK:       c.cfg.ZooKeeper,
		Network:  c.network,
		Listen: listener.Addresses{
			listener.STOMP:    m.stomp,
			listener.OpenWire: listener.None,
			listener.Repl:     "127.0.0.1:0",
			listener.Admin:    "127.0.0.1:0",
		},
		ElectionTimeout: ElectionTimeout,
		Logger:          slog.New(nodeHandler{rec: c.log, node: id}),
		OnEvent:         func(e adminapi.Event) { c.log.recordEvent(id, e) },
	}
	if m.repl != "" {
		cfg.Listen[listener.Repl] = m.repl
		cfg.ReplVia = map[string]string{}
		for pair, p := range c.links {
			if pair[0] == id {
				cfg.ReplVia[pair[1]] = p.Addr()
			}
		}
	}
	if len(cfg.ZK) == 0 {
		cfg.ZK = []string{c.zkAt}
	}
	if c.cfg.Edit != nil {
		c.cfg.Edit(&cfg)
	}
	return cfg
}

// StartNodes starts nodes. It does not wait for them to join the cluster.
func (c *Cluster) StartNodes(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		c.StartAs(id, c.NodeConfig(id))
	}
}

// StartAs starts a node with the given configuration.
func (c *Cluster) StartAs(id string, cfg node.Config) {
	c.t.Helper()
	m := c.lookupMember(id)
	if m.node != nil {
		c.t.Fatalf("%s is already running", id)
	}
	n, err := node.Start(cfg)
	if err != nil {
		c.t.Fatalf("start %s: %v", id, err)
	}
	ended := make(chan error, 1)
	go func() { ended <- n.Run(context.Background()) }()
	m.node, m.ended = n, ended
}

// Stop stops nodes gracefully, one at a time.
func (c *Cluster) Stop(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		m := c.lookupMember(id)
		m.node.Shutdown()
		c.awaitStop(m)
	}
}

// Shutdown asks a node to stop. It does not wait.
func (c *Cluster) Shutdown(id string) {
	c.t.Helper()
	c.lookupMember(id).node.Shutdown()
}

// StopAll stops all running nodes at once, so that none takes over leadership.
func (c *Cluster) StopAll() {
	c.t.Helper()
	for _, m := range c.nodes {
		if m.node != nil {
			m.node.Shutdown()
		}
	}
	for _, m := range c.nodes {
		if m.node != nil {
			c.awaitStop(m)
		}
	}
}

func (c *Cluster) awaitStop(m *member) {
	c.t.Helper()
	select {
	case err := <-m.ended:
		if err != nil {
			c.t.Errorf("%s ended with an error: %v", m.id, err)
		}
	case <-time.After(WaitTimeout):
		c.t.Fatalf("%s did not stop", m.id)
	}
	m.node = nil
}

// Ended waits until a node stops by itself, and returns its error.
func (c *Cluster) Ended(id string) error {
	c.t.Helper()
	m := c.lookupMember(id)
	select {
	case err := <-m.ended:
		m.node = nil
		return err
	case <-time.After(WaitTimeout):
		c.t.Fatalf("%s did not end", id)
		return nil
	}
}

// CopyData copies the data directory of the node from to the stopped node to.
func (c *Cluster) CopyData(from, to string) {
	c.t.Helper()
	m := c.lookupMember(to)
	if m.node != nil {
		c.t.Fatalf("%s is still running", to)
	}
	if err := os.CopyFS(m.dir, os.DirFS(c.lookupMember(from).dir)); err != nil {
		c.t.Fatal(err)
	}
}

// Wipe deletes the data directory of a stopped node.
func (c *Cluster) Wipe(id string) {
	c.t.Helper()
	c.Remove(id, "")
}

// Remove deletes a path within the data directory of a stopped node.
func (c *Cluster) Remove(id, path string) {
	c.t.Helper()
	m := c.lookupMember(id)
	if m.node != nil {
		c.t.Fatalf("%s is still running", id)
	}
	if err := os.RemoveAll(filepath.Join(m.dir, path)); err != nil {
		c.t.Fatal(err)
	}
}

// close stops the cluster, and prints the nodes' logs if the test has failed.
func (c *Cluster) close() {
	c.HealLinks()
	c.StopAll()
	for _, p := range c.links {
		p.Close()
	}
	if c.zk != nil {
		c.StopZooKeeper()
	}
	if c.t.Failed() {
		c.t.Logf("node logs:\n%s", c.log)
	}
}

func (c *Cluster) lookupMember(id string) *member {
	c.t.Helper()
	m := c.nodes[id]
	if m == nil {
		c.t.Fatalf("unknown node %s", id)
	}
	return m
}

// Add defines another node and returns its ID. It does not start the node.
func (c *Cluster) Add() string {
	id := fmt.Sprintf("n%d", len(c.nodes)+1)
	c.nodes[id] = &member{id: id, dir: filepath.Join(c.dir, id), stomp: loopbackAddress(c.allocatePort())}
	return id
}

// portsMax is the number of ports reserved for a cluster. STOMP and ZooKeeper need fixed ports,
// because their listeners open late or reopen.
const portsMax = 40

func (c *Cluster) allocatePort() int {
	c.t.Helper()
	if c.ports == portsMax {
		c.t.Fatalf("a cluster under test has %d ports", portsMax)
	}
	c.ports++
	return c.basePort + c.ports - 1
}

func loopbackAddress(port int) string { return batontest.Loopback(port) }

// HTTP returns a client for admin ports on the cluster's network. It sets cfg.Network.
func (c *Cluster) HTTP(cfg adminapi.HTTPConfig) *http.Client {
	cfg.Network = c.network
	client := adminapi.NewHTTPClient(cfg)
	c.t.Cleanup(client.CloseIdleConnections)
	return client
}

// Reload asks a node to reload its certificate and user files.
func (c *Cluster) Reload(id string) {
	c.t.Helper()
	c.lookupMember(id).node.Reload()
}
