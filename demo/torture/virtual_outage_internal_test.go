package torture

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/fault"
	"baton/demo/history"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/pkg/sleep"
	"baton/node/protocol/stomp"
)

const (
	// The manual states these tolerances for an exact and an approximate duration.
	exactTolerance = 500 * time.Millisecond
	aboutTolerance = 2500 * time.Millisecond
	// listedGapMin is the shortest gap that must be listed as an outage.
	listedGapMin = 2 * time.Second
	probeEvery   = 50 * time.Millisecond
)

// An observer that arrives after random faults, and is not told about them, lists the gaps that a client has
// seen. The clocks of the nodes differ by up to two hours.
func TestOutagesAgreeWithAClient(t *testing.T) {
	batontest.Long(t, "runs a cluster for minutes of virtual time")
	batontest.RunSeeds(t, 2, "BATON_CLUSTER_SECONDS", func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			c := startVirtualCluster(t, rng, []int{3, 3, 3, 5}[rng.IntN(4)])
			stopProbe := c.startProbe()
			synctest.Sleep(3 * time.Second)
			for range 5 {
				for range 1 + rng.IntN(2) {
					c.injectRandomFault()
					synctest.Sleep(time.Duration(rng.IntN(6000)) * time.Millisecond)
				}
				c.removeFaults()
				c.waitServing()
			}
			confirmations := stopProbe()
			checkOutages(t, c.readOutages(), confirmations)
		})
	})
}

// Outages are measured without traffic, and remain known after a power failure of all nodes.
func TestOutagesOfAnIdleCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtualCluster(t, rand.New(rand.NewPCG(1, 1)), 3)
		synctest.Sleep(5 * time.Second)
		require.Empty(t, c.readOutages(), "neither the first election nor idleness is an outage")

		leader := c.observe().Leader
		c.inject(fault.Fault{Name: "kill-follower"})
		c.inject(fault.Fault{Name: "kill-follower"})
		synctest.Sleep(8 * time.Second)
		c.removeFaults()
		c.waitServing()
		c.inject(fault.Fault{Name: "transfer"})
		c.waitServing()
		c.inject(fault.Fault{Name: "blackout"})
		synctest.Sleep(time.Hour)
		c.removeFaults()
		c.waitServing()

		outages := c.readOutages()
		require.Len(t, outages, 3)
		require.Equal(t, leader+" lost its quorum", outages[0].Cause)
		require.Equal(t, failover.Exact, outages[0].Accuracy)
		require.InDelta(t, 8, outages[0].Duration.Seconds(), 1)
		require.Equal(t, leader+" transferred leadership", outages[1].Cause)
		require.Less(t, outages[1].Duration, exactTolerance)
		require.Equal(t, "all nodes went down", outages[2].Cause)
		require.Equal(t, failover.About, outages[2].Accuracy)
		require.InDelta(t, 3600, outages[2].Duration.Seconds(), 1+aboutTolerance.Seconds())
	})
}

// injectRandomFault injects one fault into the leader, its followers, all nodes or a random subset.
func (c *virtualCluster) injectRandomFault() {
	names := []string{"kill", "power-loss", "stop", "pause", "cut", "cut-in", "cut-out", "transfer"}
	name := names[c.rng.IntN(len(names))]
	leader := c.observe().Leader
	selection := c.rng.IntN(4)
	for _, n := range c.nodes {
		selected := []bool{n.name == leader, n.name != leader, true, c.rng.IntN(2) == 0}[selection]
		if selected {
			c.inject(fault.Fault{Name: name, Node: n.name})
		}
	}
}

// waitServing waits until all nodes have been in sync with a serving leader for three seconds.
func (c *virtualCluster) waitServing() {
	isUnready := func(n *virtualNode) bool {
		state := n.process.Load().node.Status().State
		return state != adminapi.StateServing && state != adminapi.StateInSync
	}
	deadline := time.Now().Add(recoveryTimeout)
	for since := time.Now(); time.Since(since) < 3*time.Second; synctest.Sleep(virtualObserveEvery) {
		require.Less(c.t, time.Now(), deadline, "the cluster does not serve")
		if slices.ContainsFunc(c.nodes, isUnready) {
			since = time.Now()
		}
	}
}

// startProbe sends messages to all nodes, and retries at once. stop returns the times of the confirmations.
func (c *virtualCluster) startProbe() (stop func() []time.Time) {
	const patience = 150 * time.Millisecond
	ctx, cancel := context.WithCancel(c.t.Context())
	var probes sync.WaitGroup
	var mu sync.Mutex
	var confirmations []time.Time
	runSession := func(w *workers) {
		dialCtx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		cn, err := w.dial(dialCtx, "")
		if err != nil {
			return
		}
		defer cn.Close()
		cn.Start(ignoreFrames)
		for running := true; running; running = sleep.For(ctx, probeEvery) {
			timeout := time.AfterFunc(patience, func() { cn.Close() })
			outcome, _ := cn.request(stomp.CmdSend, nil, header{Name: "destination", Value: "/queue/probe"})
			timeout.Stop()
			if outcome != history.Done {
				return
			}
			mu.Lock()
			confirmations = append(confirmations, time.Now())
			mu.Unlock()
		}
	}
	for _, n := range c.nodes {
		w := c.newWorkers(nil)
		w.addresses = []string{n.stompAddress()}
		probes.Go(func() {
			for sleep.For(ctx, time.Millisecond) {
				runSession(w)
			}
		})
	}
	return func() []time.Time {
		cancel()
		probes.Wait()
		return confirmations
	}
}

// readOutages returns the outages that a new observer finds if each node has a wrong clock.
func (c *virtualCluster) readOutages() []failover.Outage {
	var observer failover.OutageHistory
	for _, n := range c.nodes {
		offset := time.Duration(c.rng.IntN(7200)-3600) * time.Second
		process := n.process.Load().node
		status := process.Status()
		status.Now = status.Now.Add(offset)
		observer.Observe(&status, time.Now(), time.Now(), func() ([]adminapi.ServicePeriod, error) {
			periods := process.ServicePeriods()
			for i := range periods {
				c.logf("%s recorded %+v", n.name, periods[i])
				periods[i].Start = periods[i].Start.Add(offset)
				periods[i].End = periods[i].End.Add(offset)
			}
			return periods, nil
		})
	}
	outages, _ := observer.Outages()
	return outages
}

// checkOutages checks that each outage is a gap between two confirmations, and that each long gap is an outage.
func checkOutages(t *testing.T, outages []failover.Outage, confirmations []time.Time) {
	agrees := func(o failover.Outage, gap int) bool {
		tolerance := exactTolerance
		if o.Accuracy == failover.About {
			tolerance = aboutTolerance
		}
		from, to := confirmations[gap], confirmations[gap+1]
		return (to.Sub(from)-o.Duration).Abs() <= tolerance && to.Sub(o.End()).Abs() <= exactTolerance
	}
	seen := map[int]bool{}
	for gap := range len(confirmations) - 1 {
		listed := false
		for i, o := range outages {
			if agrees(o, gap) {
				seen[i] = true
				listed = true
			}
		}
		length := confirmations[gap+1].Sub(confirmations[gap])
		if length > listedGapMin && !listed {
			t.Errorf("the gap of %v at %s is not listed", length, confirmations[gap].Format(time.StampMilli))
		}
	}
	for i, o := range outages {
		t.Logf("%s: %s: %s", o.Start.Format(time.StampMilli), o.Cause, o.DurationText())
		if !seen[i] {
			t.Error("the client saw no such gap")
		}
	}
}
