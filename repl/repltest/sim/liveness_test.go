package sim_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/quorum"
	"baton/repl/repltest/sim"
)

// TestLiveness runs a fixed range of seeds in which only a majority is repaired.
func TestLiveness(t *testing.T) {
	var sum total
	for n := *fromFlag; n < *fromFlag+livenessSeeds.count() && sum.bad < 20; n++ {
		sum.run(t, sim.Config{Seed: n, Liveness: true})
	}
	sum.log(t)
	require.Greater(t, sum.outages[3].Incidents+sum.outages[5].Incidents, 2*sum.runs)
}

func TestSessionExpiresIfAPauseEndsDuringAPartition(t *testing.T) {
	expired := false
	trace := func(line string) { expired = expired || strings.HasSuffix(line, " expires") }
	c := sim.NewScenario(sim.Config{Seed: 1, Replicas: 3, Policy: quorum.Default, Trace: trace})
	for _, command := range []string{"cut-zookeeper n1", "pause n1", "continue n1"} {
		c.Do(command)
		c.Run(500 * time.Millisecond)
	}
	require.False(t, expired)
	c.Run(5 * time.Second)
	require.True(t, expired)
}

// In this run, a node resumes after its session has expired, and tries to start an election from its old view.
func TestWriteOfAnExpiredSessionStartsNoElection(t *testing.T) {
	require.Empty(t, sim.Run(sim.Config{Seed: 589818456151291, Liveness: true}).Violation)
}

// Two of five nodes stall, and a third is listed in ZooKeeper but cannot seal.
func TestLeaderSitsOutWhileAVoterCannotSeal(t *testing.T) {
	c, old, _ := startBusy(t, 1, 5)
	require.Equal(t, "n1", old)
	for _, command := range []string{"hang-disk n5", "heavy n2", "lose-large n1", "lose-large n2"} {
		c.Do(command)
	}
	requireNewLeader(t, c, old, 30*time.Second)
}

// requireNewLeader fails unless a node other than old confirms a send within the limit.
func requireNewLeader(t *testing.T, c *sim.Scenario, old string, limit time.Duration) {
	t.Helper()
	for range limit / time.Second {
		leader, _ := c.ServingLeader() // runs for one second
		if leader != "" && leader != old {
			return
		}
	}
	t.Fatalf("no node has replaced %s within %s", old, limit)
}

func TestFaultyLeaderIsReplaced(t *testing.T) {
	for _, fault := range []string{"hang-disk", "fill-disk", "exhaust-files", "slow-link", "lose-large", "block-port"} {
		t.Run(fault, func(t *testing.T) {
			c, old, _ := startBusy(t, 1, 3)
			c.Do(fault + " " + old)
			requireNewLeader(t, c, old, 15*time.Second)
		})
		t.Run(fault+" without ZooKeeper", func(t *testing.T) {
			c, old, _ := startBusy(t, 1, 3)
			c.Do("cut-zookeeper " + old)
			c.Run(6 * time.Second)
			leader, _ := c.ServingLeader()
			require.Equal(t, old, leader, "a leader needs no ZooKeeper")
			c.Do(fault + " " + old)
			requireNewLeader(t, c, old, 15*time.Second)
		})
	}
}

func TestLeaderWithOneFollowerOfFourIsReplaced(t *testing.T) {
	c, old, _ := startBusy(t, 1, 5)
	require.Equal(t, "n1", old)
	c.Do("kill n2")
	c.Run(6 * time.Second)
	c.Do("cut n1 n3")
	c.Do("cut n1 n4")
	requireNewLeader(t, c, old, 15*time.Second)
}

func TestOutageOfAnIdleClusterDoesNotDelayALaterFailover(t *testing.T) {
	c := sim.NewScenario(sim.Config{Seed: 1, Replicas: 3, Policy: quorum.Default})
	for _, n := range c.Nodes() {
		c.Do("block-port " + n.ID)
	}
	c.Run(28 * time.Second)
	for _, n := range c.Nodes() {
		c.Do("heal " + n.ID)
	}
	c.Run(20 * time.Second)

	old := c.ZooKeeper().Cluster.Leader
	c.Do("block-port " + old)
	requireNewLeader(t, c, old, 4*time.Second)
}
