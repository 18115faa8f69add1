package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/supervisor"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/broker/policy"
	"baton/repl/quorum"
	"baton/store/vfs/vfstest"
	"baton/zkclient/devserver"
)

const (
	zooKeeperIP      = "198.51.100.1" // not loopback, because a leader would query a local server on the real network
	zooKeeperAddress = zooKeeperIP + ":2181"
	clientIP         = "127.0.1.200"
)

// virtualCluster runs complete nodes and the embedded ZooKeeper in a synctest bubble, on an in-memory
// network and in-memory disks.
type virtualCluster struct {
	t       *testing.T
	rng     *rand.Rand
	dir     string
	config  node.Config // settings that all nodes share
	network *memnet.Network
	clients *memnet.Host
	nodes   []*virtualNode
	budget  *faultBudget

	zooKeeper        *devserver.Server // nil while it is stopped
	zooKeeperHost    *memnet.Host
	zooKeeperLatency time.Duration // round-trip time
	linkLatency      time.Duration // round-trip time between all nodes

	processes     sync.WaitGroup
	schedule, log timedLog
	leaderships   map[uint64]bool // epochs whose leader was seen to serve
	badCommit     atomic.Bool
}

// startVirtualCluster returns a healthy cluster. If the test fails, it prints the schedule and the logs.
func startVirtualCluster(t *testing.T, rng *rand.Rand, size int) *virtualCluster {
	base, err := policy.Like("")
	require.NoError(t, err)
	table, err := policy.Parse([]byte(policies), base)
	require.NoError(t, err)
	c := &virtualCluster{
		t:           t,
		rng:         rng,
		dir:         t.TempDir(),
		network:     memnet.New(),
		budget:      newFaultBudget(size),
		schedule:    timedLog{began: time.Now()},
		log:         timedLog{began: time.Now()},
		leaderships: map[uint64]bool{},
		config: node.Config{ // launchCluster explains these settings
			Replicas:     size,
			ZK:           []string{zooKeeperAddress},
			Policies:     table,
			SegmentSize:  segmentSize,
			CompactBytes: 2 * segmentSize,
			RetainBytes:  64 << 20,
			DedupCount:   int64(dedupCount(virtualRate)),
			DedupWindow:  2 * recoveryTimeout,
			DedupBytes:   1 << 30,
		},
	}
	c.clients = c.network.Host(clientIP)
	for i := range size {
		c.nodes = append(c.nodes, &virtualNode{name: nodeName(i), ip: fmt.Sprintf("127.0.1.%d", i+1), files: c.newDisk()})
	}
	t.Cleanup(c.close)
	c.removeFaults()
	c.waitRepaired()
	return c
}

// newDisk returns a disk that has only the parent directory of the data directories.
func (c *virtualCluster) newDisk() *vfstest.Mem {
	disk := vfstest.NewMem()
	var create func(dir string)
	create = func(dir string) {
		if parent := filepath.Dir(dir); parent != dir {
			create(parent)
			require.NoError(c.t, disk.Mkdir(dir))
			require.NoError(c.t, disk.SyncDir(parent))
		}
	}
	create(c.dir)
	return disk
}

func (c *virtualCluster) close() {
	for _, n := range c.nodes {
		c.kill(n)
	}
	c.stopZooKeeper()
	c.clients.Kill()
	c.processes.Wait()
	synctest.Sleep(time.Minute) // goleveldb has a goroutine that ends some time after Close
	if c.t.Failed() {
		c.t.Logf("schedule:\n%s\nlogs:\n%s", &c.schedule, &c.log)
	}
}

// logf adds a line to the schedule and to the log.
func (c *virtualCluster) logf(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	c.schedule.add(line)
	c.log.add("=== " + line)
}

func (c *virtualCluster) startZooKeeper() {
	if c.zooKeeper != nil {
		return
	}
	c.zooKeeperHost = c.network.Host(zooKeeperIP)
	var err error
	c.zooKeeper, err = devserver.Start(devserver.Config{
		Listen:  zooKeeperAddress,
		Network: c.zooKeeperHost,
		DataDir: filepath.Join(c.dir, "zookeeper"),
		NoSync:  true,
	})
	require.NoError(c.t, err)
}

func (c *virtualCluster) stopZooKeeper() {
	if c.zooKeeper != nil {
		c.zooKeeperHost.Kill()
		require.NoError(c.t, c.zooKeeper.Close())
		c.zooKeeper = nil
	}
}

// applyFaults configures the links, the disks and the processes according to the lasting faults.
func (c *virtualCluster) applyFaults() {
	for _, n := range c.nodes {
		for _, to := range c.nodes {
			link := memnet.Link{Blocked: n.faults.cutOut || to.faults.cutIn, Latency: max(n.faults.delay+to.faults.delay, c.linkLatency/2)}
			c.network.SetLink(n.ip, to.ip, link)
		}
		link := memnet.Link{Blocked: n.faults.cutZooKeeper, Latency: c.zooKeeperLatency / 2}
		c.network.SetLink(n.ip, zooKeeperIP, link)
		c.network.SetLink(zooKeeperIP, n.ip, link)
		if p := n.process.Load(); p != nil {
			p.disk.SetFree(c.freeBytes(n))
			p.host.SetPaused(n.faults.paused)
		}
	}
}

// removeFaults undoes all faults and starts every process.
func (c *virtualCluster) removeFaults() {
	for _, name := range []string{"start-zookeeper", "resume-zookeeper", "resume", "heal", "restart"} {
		c.inject(fault.Fault{Name: name})
	}
}

// inject injects a fault of the torture test, unless its target is missing or the budget forbids it.
func (c *virtualCluster) inject(f fault.Fault) {
	targets := c.targetsOf(f)
	if len(targets) == 0 {
		c.logf("skipped %s %s: no such node", f.Name, f.Node)
		return
	}
	if f.Node != "" || len(targets) == 1 {
		f.Node = targets[0].name
	}
	if err := c.budget.check(f.Name, f.Node); err != nil {
		c.logf("skipped %s %s: %v", f.Name, f.Node, err)
		return
	}
	c.logf("%s %s", f.Name, f.Node)
	switch f.Name {
	case "stop-zookeeper":
		c.stopZooKeeper()
	case "start-zookeeper":
		c.startZooKeeper()
	case "pause-zookeeper", "resume-zookeeper":
		c.zooKeeperHost.SetPaused(f.Name == "pause-zookeeper")
	case "slow-zookeeper":
		c.setZooKeeperLatency(time.Duration(c.rng.Int64N(int64(zooKeeperLatencyMax))))
	case "slow-links":
		c.setLinkLatency(time.Duration(c.rng.Int64N(int64(linkLatencyMax))))
	default:
		for _, n := range targets {
			c.injectInto(n, f.Name)
		}
	}
	c.budget.record(f.Name, f.Node, nil)
	c.applyFaults()
}

func (c *virtualCluster) setZooKeeperLatency(d time.Duration) {
	c.zooKeeperLatency = d.Round(time.Millisecond)
	c.logf("ZooKeeper responds after %v", c.zooKeeperLatency)
	c.applyFaults()
}

func (c *virtualCluster) setLinkLatency(d time.Duration) {
	c.linkLatency = d.Round(time.Millisecond)
	c.logf("the round trip between the nodes is %v", c.linkLatency)
	c.applyFaults()
}

// targetsOf returns the nodes that a fault affects. A fault without a target affects all nodes.
func (c *virtualCluster) targetsOf(f fault.Fault) (targets []*virtualNode) {
	leader := c.observe().Leader
	for _, n := range c.nodes {
		switch {
		case f.Node == fault.LeaderNode || f.Name == "kill-leader" || f.Name == "transfer":
			if n.name == leader {
				return []*virtualNode{n}
			}
		case f.Name == "kill-follower":
			if n.name != leader && n.process.Load() != nil {
				return []*virtualNode{n}
			}
		case f.Node == "" || f.Node == n.name:
			targets = append(targets, n)
		}
	}
	return targets
}

func (c *virtualCluster) injectInto(n *virtualNode, name string) {
	switch name {
	case "kill", "kill-leader", "kill-follower", "kill-all":
		c.kill(n)
	case "power-loss", "blackout":
		c.powerOff(n)
	case "stop":
		c.stop(n)
	case "start", "restart":
		c.start(n)
	case "pause", "resume":
		n.faults.paused = name == "pause"
	case "cut":
		n.faults.cutIn = true
		n.faults.cutOut = true
		n.faults.cutZooKeeper = true
	case "cut-in":
		n.faults.cutIn = true
	case "cut-out":
		n.faults.cutOut = true
	case "cut-zookeeper":
		n.faults.cutZooKeeper = true
	case "delay":
		n.faults.delay = time.Duration(1+c.rng.IntN(600)) * time.Millisecond
		c.logf("the links of %s have a latency of %v", n.name, n.faults.delay)
	case "reset":
		c.network.Reset(n.ip, zooKeeperIP)
		for _, peer := range c.nodes {
			c.network.Reset(n.ip, peer.ip)
		}
	case "fill-disk":
		n.faults.diskFull = true
	case "heal":
		n.faults = nodeFaults{paused: n.faults.paused}
		c.zooKeeperLatency = 0
		c.linkLatency = 0
	case "transfer":
		c.transferFrom(n)
	case "copy-dir":
		n.copy = n.files.Clone()
	case "roll-back-dir":
		c.replaceDisk(n, n.copy)
	case "wipe":
		c.replaceDisk(n, c.newDisk())
	default:
		c.t.Fatalf("unknown fault %s", name)
	}
}

// replaceDisk restarts a running node with another disk. A node that is down stays down.
func (c *virtualCluster) replaceDisk(n *virtualNode, files *vfstest.Mem) {
	wasRunning := n.process.Load() != nil
	c.kill(n)
	n.files = files
	if wasRunning {
		c.start(n)
	}
}

func (c *virtualCluster) transferFrom(n *virtualNode) {
	leader := n.process.Load().node
	c.processes.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), faultTimeout)
		defer cancel()
		if err := leader.Transfer(ctx, ""); err != nil {
			c.logf("transfer: %v", err)
		}
	})
}

// observe returns the health of the cluster. It also checks the commits, and tells the fault budget which
// nodes are repaired.
func (c *virtualCluster) observe() cluster.Health {
	c.checkCommits()
	var processes []cluster.Process
	var statuses []cluster.NodeStatus
	reachesZooKeeper := map[string]bool{}
	for _, n := range c.nodes {
		process := cluster.Process{Status: supervisor.Status{Name: n.name, PID: os.Getpid(), State: supervisor.StateIdle}}
		status := cluster.NodeStatus{Node: n.name, At: time.Now()}
		if p := n.process.Load(); p != nil && !n.faults.paused {
			process.State = supervisor.StateRunning
			status.Status = p.node.Status()
			status.Status.History.Crashes = nil // injected crashes are no problem of the node
		}
		processes = append(processes, process)
		statuses = append(statuses, status)
		reachesZooKeeper[n.name] = !n.faults.cutZooKeeper && c.zooKeeperLatency == 0
	}
	replicas := healthyReplicas(processes, statuses, func(node string) bool { return reachesZooKeeper[node] })
	for _, name := range c.budget.update(time.Now(), replicas) {
		c.logf("%s is repaired", name)
	}
	health := cluster.EvaluateHealth(processes, statuses)
	if health.Leader != "" {
		c.leaderships[health.Epoch] = true
	}
	return health
}

// checkCommits checks that a quorum has flushed the log up to each leader's commit position. It is safe
// for concurrent use.
func (c *virtualCluster) checkCommits() {
	for _, leader := range c.nodes {
		p := leader.process.Load()
		if p == nil {
			continue
		}
		status := p.node.Status()
		if status.Role != adminapi.RoleLeader || p.killed.Load() {
			continue
		}
		var flushed []uint64
		copies := 0
		for _, n := range c.nodes {
			position := n.readFlushed()
			flushed = append(flushed, position)
			if position >= status.Positions.Commit {
				copies++
			}
		}
		if copies < quorum.Size(len(c.nodes)) && !c.badCommit.Swap(true) {
			c.logf("commit without a quorum")
			c.t.Errorf("%s has committed position %d, but the nodes have flushed %v", leader.name, status.Positions.Commit, flushed)
		}
	}
}

// runUntil observes the cluster until the given time.
func (c *virtualCluster) runUntil(end time.Time) {
	for time.Now().Before(end) {
		synctest.Sleep(min(virtualObserveEvery, time.Until(end)))
		c.observe()
	}
}

// waitRepaired waits until the cluster is healthy and no node has an unrepaired storage fault.
func (c *virtualCluster) waitRepaired() {
	for began := time.Now(); ; synctest.Sleep(virtualObserveEvery) {
		health := c.observe()
		if health.OK && len(c.budget.damaged) == 0 {
			c.logf("the cluster is healthy")
			return
		}
		if time.Since(began) > recoveryTimeout {
			c.t.Fatalf("the cluster has not recovered within %v: %s; unrepaired storage faults: %s",
				recoveryTimeout, health.Problem, c.budget)
		}
	}
}
