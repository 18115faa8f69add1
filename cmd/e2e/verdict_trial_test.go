package e2e

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/internal/consolecmd"
	"baton/demo/cluster"
	"baton/demo/corruption"
	"baton/demo/fault"
	"baton/demo/load"
	"baton/tui/data"
	"baton/tui/local"
)

const (
	// trialElectionTimeout tolerates the stalls of a busy machine. The default is shorter, so it can only
	// shorten the delays.
	trialElectionTimeout = 2 * time.Second
	// trialSegmentSize is small, so that the log soon has a segment in the middle.
	trialSegmentSize = 64 << 10
)

// A trial runs one scenario on a new cluster.
type trial struct {
	t        *testing.T
	scenario scenario
	cluster  *cluster.Cluster
	console  *data.Source
	// client connects like any application. demoClient connects like the workload of the demo, through
	// the proxies that the client network faults affect.
	client     *serviceProbe
	demoClient *serviceProbe

	active []injectedFault
	damage []corruption.Damage // storage faults of the only active fault
}

// An injectedFault is a fault that has not been repaired.
type injectedFault struct {
	effect
	fault.Fault
	// targets holds the IDs of the affected nodes, or cluster.ZooKeeperName.
	targets []string
}

func startTrial(t *testing.T, s scenario) *trial {
	c := launch(t, func(cfg *cluster.Config) {
		cfg.DataDir = memoryDir(t)
		cfg.ElectionTimeout = trialElectionTimeout
		cfg.Ensemble = s.servers
		cfg.ClientProxies = true
		cfg.Policies = fault.DemoPolicies
		cfg.NodeArgs = []string{
			"--segment-size", fmt.Sprint(trialSegmentSize),
			"--compact-bytes", "1GiB", // the default depends on the segment size
			"--scrub-interval", "2s",
		}
	})
	c.SeedStorageFaults(batontest.Seed(t))
	workload := load.Config{Rate: 6, BodySize: 8 << 10, Producers: 2}
	name, _, _ := strings.Cut(s.faults[0], ":")
	if effects[name].needsLoad {
		workload.Rate = 24 // three times fault.ThrottleAmount
	}
	_, err := c.StartLoad(workload)
	require.NoError(t, err)

	logger := slog.New(slog.DiscardHandler)
	adapter := local.NewCluster(c, data.CLI{})
	console, closeTree, err := consolecmd.LocalSource(t.Context(), "demo", c, adapter, nil, logger)
	require.NoError(t, err)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		_ = console.Run(t.Context(), func(*data.Snapshot) {}) // returns when the test ends
	}()
	t.Cleanup(func() {
		<-stopped
		closeTree()
	})
	return &trial{
		t:          t,
		scenario:   s,
		cluster:    c,
		console:    console,
		client:     startServiceProbe(t, c.StompAddresses(), roundTripInterval),
		demoClient: startServiceProbe(t, c.ClientAddresses(), roundTripInterval),
	}
}

func (r *trial) run() {
	r.awaitAgreement("before the fault", 0, patience, 1)
	for range r.scenario.rehearsals {
		r.injectAll()
		r.awaitAgreement("during a rehearsal", 0, faultDelay, 1)
		r.repairAll()
		r.awaitAgreement("after a rehearsal", 0, repairDelay, 1)
	}

	r.injectAll()
	untilVerdict := faultDelay
	untilHealthy := repairDelay
	for _, f := range r.active {
		untilVerdict = max(untilVerdict, f.delay)
		untilHealthy = max(untilHealthy, f.repairDelay)
	}
	// The verdict is still true at the end of faultDelay, when all timeouts of the nodes have expired.
	r.awaitAgreement("during the fault", faultDelay, untilVerdict, agreeingSamples)
	r.repairAll()
	r.awaitAgreement("after the repair", 0, untilHealthy, agreeingSamples)
	require.Empty(r.t, r.cluster.TakeUnexpectedExits())
}

func (r *trial) injectAll() {
	leader := leaderOf(r.t, r.cluster)
	followers := slices.DeleteFunc(r.cluster.NodeNames(), func(id string) bool { return id == leader })
	nodes := map[string]string{
		fault.LeaderNode:   leader,
		fault.FollowerNode: followers[0],
		otherFollower:      followers[1],
	}
	servers := r.serversByRole()
	for _, text := range r.scenario.faults {
		name, role, _ := strings.Cut(text, ":")
		f := injectedFault{effect: effects[name]}
		f.Name = name
		switch {
		case slices.Contains(fault.ZooKeeperFaultNames(), name):
			f.Node = servers[role]
			f.targets = []string{cluster.ZooKeeperName}
			if role != "" {
				f.delay = serverDelay
			}
		case role == "":
			f.targets = r.cluster.NodeNames()
		default:
			f.Node = nodes[role]
			f.targets = []string{f.Node}
		}
		if name == "throttle" && role == fault.LeaderNode {
			f.loses = false // the producers wait for the followers, which therefore stay in sync
		}
		r.inject(f.Fault)
		r.active = append(r.active, f)
	}
	r.damage = r.cluster.TakeDamage()
}

// serversByRole returns the numbers of the leader and of one follower of a ZooKeeper ensemble.
func (r *trial) serversByRole() map[string]string {
	servers := map[string]string{}
	if r.scenario.servers == 0 {
		return servers
	}
	require.Eventually(r.t, func() bool {
		for _, p := range r.cluster.Processes() {
			if p.Mode != "" {
				servers[p.Mode] = strings.TrimPrefix(p.Name, cluster.ZooKeeperName)
			}
		}
		return servers[fault.LeaderNode] != "" && servers[fault.FollowerNode] != ""
	}, patience, sampleInterval, "the ensemble has no leader")
	return servers
}

// inject injects a fault with the steps that it requires.
func (r *trial) inject(f fault.Fault) {
	if f.Name == "roll-back-dir" {
		r.apply("copy-dir", f.Node)
	}
	if f.Verb().LosesSynced {
		r.awaitSegments(3)
	}
	if f.Verb().Needs != fault.NeedsDown {
		r.apply(f.Name, f.Node)
		return
	}
	r.apply("kill", f.Node)
	r.apply(f.Name, f.Node)
	r.apply("start", f.Node)
}

func (r *trial) apply(name, target string) {
	_, err := r.cluster.Inject(within(r.t), fault.Fault{Name: name, Node: target})
	require.NoError(r.t, err, "%s %s", name, target)
}

// awaitSegments waits until the log of every node has grown by a number of segments.
func (r *trial) awaitSegments(n uint64) {
	shortest := func() uint64 {
		var ends []uint64
		for _, s := range r.cluster.Statuses() {
			ends = append(ends, s.Status.Positions.Append)
		}
		return slices.Min(ends)
	}
	end := shortest() + n*trialSegmentSize
	require.Eventually(r.t, func() bool { return shortest() >= end }, patience, 100*time.Millisecond)
}

func (r *trial) repairAll() {
	for _, f := range r.active {
		undo := cmp.Or(f.undo, f.Verb().Undo)
		if undo != "" {
			r.apply(undo, f.Node)
		}
		if f.Verb().LosesSynced {
			require.NoError(r.t, r.cluster.DeleteQuarantinedLogs(f.Node))
		}
	}
	r.active = nil
	r.damage = nil
}

// lostTargets returns the nodes that would not help the cluster to survive another failure, and
// cluster.ZooKeeperName if a ZooKeeper server is missing. It does not use the status of any node.
func (r *trial) lostTargets() []string {
	damaged := slices.ContainsFunc(r.damage, corruption.Damage.Present)
	var lost []string
	for _, f := range r.active {
		if f.loses || damaged {
			lost = append(lost, f.targets...)
		}
	}
	return lost
}
