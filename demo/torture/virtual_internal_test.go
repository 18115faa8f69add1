package torture

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/fault"
	"baton/demo/history"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/node/protocol/stomp"
)

const (
	virtualRate         = 20 // messages per second
	virtualRound        = 30 * time.Second
	virtualObserveEvery = 200 * time.Millisecond
	zooKeeperLatencyMax = 1500 * time.Millisecond
	linkLatencyMax      = 600 * time.Millisecond
	// steadyTime is how long one leader must confirm sends before service counts as restored. It is
	// longer than the time after which a leader is stable.
	steadyTime = 12 * time.Second
)

// TestRandomCluster runs the clients, the fault plans and the checker of the torture test against complete
// nodes in virtual time. It runs five consecutive seeds, or as many as start within BATON_CLUSTER_SECONDS of real time.
//
// A seed determines the faults, but not the order of goroutines. Repeat a failed seed with -count.
func TestRandomCluster(t *testing.T) {
	seconds, err := strconv.Atoi(cmp.Or(os.Getenv("BATON_CLUSTER_SECONDS"), "0"))
	require.NoError(t, err, "BATON_CLUSTER_SECONDS")
	minSeeds := uint64(1)
	if seconds == 0 {
		minSeeds = 5 // one seed misses many bugs in Leader and Follower
		batontest.Long(t, "runs a cluster through a series of faults")
	}
	end := time.Now().Add(time.Duration(seconds) * time.Second)
	first := batontest.Seed(t)
	seed := first
	failovers := 0
	for ; !t.Failed() && (seed-first < minSeeds || time.Now().Before(end)); seed++ {
		t.Run(fmt.Sprint("BATON_SEED=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { failovers += runVirtualSeed(t, seed) })
		})
	}
	t.Logf("seeds %d to %d: %d failovers", first, seed-1, failovers)
}

func TestFailoverWithSlowZooKeeper(t *testing.T) {
	for _, latency := range []time.Duration{600 * time.Millisecond, zooKeeperLatencyMax} {
		synctest.Test(t, func(t *testing.T) {
			c := startVirtualCluster(t, rand.New(rand.NewPCG(1, 1)), 3)
			c.setZooKeeperLatency(latency)
			c.inject(fault.Fault{Name: "kill-leader"})
			deadline := time.Now().Add(c.promisedTime())
			for !strings.Contains(c.observe().Problem, "ZooKeeper is slow") {
				require.Less(t, time.Now(), deadline, "the status does not name the slow ZooKeeper")
				synctest.Sleep(virtualObserveEvery)
			}
			c.waitService(time.Until(deadline))
		})
	}
}

// runVirtualSeed injects random faults under load, then checks the time of three failovers, and finally
// checks the history of all messages. It returns the number of failovers.
func runVirtualSeed(t *testing.T, seed uint64) int {
	rng := rand.New(rand.NewPCG(seed, 0))
	size := []int{3, 3, 3, 5}[rng.IntN(4)]
	plan := virtualPlan(rng, size)
	c := startVirtualCluster(t, rand.New(rand.NewPCG(seed, 1)), size)
	w := c.newWorkers(rng)

	loadCtx, stopLoad := context.WithCancel(t.Context())
	defer stopLoad()
	w.start(loadCtx, t.Context(), virtualRate, 0)
	began := time.Now()
	for _, f := range plan {
		c.runUntil(began.Add(f.At))
		w.rec.addFault(f)
		c.inject(f)
	}
	c.runUntil(time.Now().Add(lastFaultTime))
	c.removeFaults()
	stopLoad()
	c.waitRepaired()
	w.load.Wait()

	slow := zooKeeperLatencyMax - time.Duration(c.rng.Int64N(int64(time.Second)))
	latencies := []struct{ zooKeeper, link time.Duration }{
		{0, 0},
		{slow, 0},
		{linkLatencyMax * time.Duration(c.rng.IntN(2)), linkLatencyMax},
	}
	for _, latency := range latencies {
		lastingFaults := []string{"kill", "power-loss", "stop", "pause", "cut", "cut-in", "cut-out", "fill-disk"}
		c.checkFailover(lastingFaults[c.rng.IntN(len(lastingFaults))], latency.zooKeeper, latency.link)
	}

	c.drain(w)
	counts, violations := w.rec.h.Check()
	require.Empty(t, violations)
	require.Positive(t, counts.Messages)
	return len(c.leaderships) - 1
}

// virtualPlan returns a plan of the torture test, in which the faults that need real files or slow disks
// are replaced.
func virtualPlan(rng *rand.Rand, size int) []fault.Fault {
	replacements := map[string]string{
		"hang-disk":  "slow-zookeeper",
		"ignore-log": "slow-links",
		"slow-disk":  "delay",
		"throttle":   "reset",
	}
	plan := Plan(rng, virtualRound, size, true)
	for i, f := range plan {
		plan[i].Name = cmp.Or(replacements[f.Name], f.Name)
		if isDamaging(f.Name) && f.Name != "roll-back-dir" {
			plan[i].Name = "wipe"
		}
	}
	return slices.DeleteFunc(plan, func(f fault.Fault) bool { return f.Name == "stray-files" })
}

func (c *virtualCluster) newWorkers(rng *rand.Rand) *workers {
	w := &workers{
		rec:       newRecorder(1),
		dialer:    c.clients.Dial,
		sizeShift: 3, // copying large bodies would take most of the CPU time
		rng:       rng,
		dedup:     newDedupBudget(dedupCount(virtualRate)),
		refusals:  map[string]int{},
	}
	for _, n := range c.nodes {
		w.addresses = append(w.addresses, n.stompAddress())
	}
	return w
}

// checkFailover injects a lasting fault into the leader of a healthy cluster, and checks that service
// returns within the time that guarantees.md states. It then repairs the cluster.
func (c *virtualCluster) checkFailover(name string, zooKeeperLatency, linkLatency time.Duration) {
	c.waitService(recoveryTimeout)
	c.setZooKeeperLatency(zooKeeperLatency)
	c.setLinkLatency(linkLatency)
	c.runUntil(time.Now().Add(3 * (zooKeeperLatency + linkLatency)))
	if linkLatency > 0 {
		c.waitService(recoveryTimeout) // the sudden delay can itself cause a failover
	}
	injected := time.Now()
	c.inject(fault.Fault{Name: name, Node: fault.LeaderNode})
	c.waitService(c.promisedTime() - time.Since(injected))
	c.removeFaults()
	c.waitRepaired()
}

// promisedTime returns the time within which guarantees.md promises that sends are confirmed again.
func (c *virtualCluster) promisedTime() time.Duration {
	bySize := map[int]time.Duration{3: 15 * time.Second, 5: 30 * time.Second}
	return bySize[len(c.nodes)] + 30*(c.zooKeeperLatency+c.linkLatency)
}

// waitService sends messages until one connection has confirmed them for steadyTime. The first of these
// confirmations must arrive within the limit.
func (c *virtualCluster) waitService(limit time.Duration) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	w := c.newWorkers(nil)
	for {
		// The address changes with each attempt, because an isolated leader can accept connections.
		w.addresses = append(w.addresses[1:], w.addresses[0])
		cn, err := w.dial(ctx, "")
		if err != nil {
			c.t.Fatalf("no leader has begun to serve steadily within %v: %s", limit, c.observe().Problem)
		}
		cn.Start(ignoreFrames)
		first := c.sendSteadily(cn)
		cn.Close()
		if !first.IsZero() {
			c.logf("service after %v", first.Sub(began))
			require.LessOrEqual(c.t, first.Sub(began), limit, "time until sends were confirmed")
			return
		}
		sleep.For(ctx, dialEvery)
	}
}

// sendSteadily returns the time of the first confirmation, or the zero time if a send fails within steadyTime.
func (c *virtualCluster) sendSteadily(cn *conn) (first time.Time) {
	for first.IsZero() || time.Since(first) < steadyTime {
		timeout := time.AfterFunc(time.Second, func() { cn.Close() })
		outcome, _ := cn.request(stomp.CmdSend, nil, header{Name: "destination", Value: "/queue/" + fillerQueue})
		timeout.Stop()
		if outcome != history.Done {
			return time.Time{}
		}
		if first.IsZero() {
			first = time.Now()
		}
		c.runUntil(time.Now().Add(virtualObserveEvery))
	}
	return first
}

// drain consumes until all expected messages have arrived and the queues are empty.
func (c *virtualCluster) drain(w *workers) {
	ctx, cancel := context.WithCancel(c.t.Context())
	defer w.drain.Wait()
	defer cancel()
	w.startDrain(ctx)
	hasBacklog := func(n *virtualNode) bool {
		queues := n.process.Load().node.Queues()
		return slices.ContainsFunc(queues, func(q adminapi.Queue) bool { return q.Depth > 0 && q.Name != fillerQueue })
	}
	for began := time.Now(); time.Since(began) < drainTimeout; {
		c.runUntil(time.Now().Add(quietTime))
		if w.rec.sinceLastDelivery() > quietTime && w.rec.missingCopies() == 0 && !slices.ContainsFunc(c.nodes, hasBacklog) {
			return
		}
	}
	c.t.Errorf("cannot drain the queues: %d messages are missing", w.rec.missingCopies())
}
