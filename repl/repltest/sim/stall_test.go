package sim_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/repl/quorum"
	"baton/repl/repltest/sim"
	"baton/store/record"
)

// startBusy returns a cluster under load, its leader and the leader's epoch.
func startBusy(t *testing.T, seed uint64, replicas int) (c *sim.Scenario, leader string, epoch record.Epoch) {
	t.Helper()
	c = sim.NewScenario(sim.Config{Seed: seed, Replicas: replicas, Policy: quorum.Default})
	c.Do("busy")
	leader, epoch = c.ServingLeader()
	require.NotEmpty(t, leader, "seed %d", seed)
	return c, leader, epoch
}

func TestServiceResumesIfTheLeaderLosesLargeFrames(t *testing.T) {
	for _, replicas := range []int{3, 5} {
		for seed := uint64(0); seed < 30; seed += uint64(batontest.Stride(10)) {
			c, old, first := startBusy(t, seed, replicas)
			c.Do("heavy " + old)
			c.Do("lose-large " + old)
			c.Run(7 * time.Second)
			leader, epoch := c.ServingLeader()
			require.NotContains(t, []string{"", old}, leader, "seed %d, %d replicas", seed, replicas)
			require.LessOrEqual(t, epoch, first+3, "seed %d, %d replicas", seed, replicas)
			for _, n := range c.Nodes() {
				require.Zero(t, n.Self.Stall, "seed %d: %s still sits out after a confirmed send", seed, n.ID)
			}
		}
	}
}

func TestServiceResumesIfOnlyOneHostDeliversLargeFrames(t *testing.T) {
	for seed := uint64(0); seed < 30; seed += uint64(batontest.Stride(10)) {
		c, _, _ := startBusy(t, seed, 3)
		good := fmt.Sprintf("n%d", 1+seed%3)
		for _, n := range c.Nodes() {
			if n.ID != good {
				c.Do("lose-large " + n.ID)
			}
		}
		c.Run(15 * time.Second)
		leader, _ := c.ServingLeader()
		require.Equal(t, good, leader, "seed %d", seed)
	}
}

func TestElectionsBackOffWhileEveryLeaderStalls(t *testing.T) {
	for seed := uint64(0); seed < 10; seed += uint64(batontest.Stride(10)) {
		c, _, first := startBusy(t, seed, 3)
		for _, n := range c.Nodes() {
			c.Do("lose-large " + n.ID)
		}
		c.Run(2 * time.Minute)
		require.LessOrEqual(t, c.ZooKeeper().Cluster.Epoch, first+8, "seed %d", seed)
		require.Greater(t, c.ZooKeeper().Cluster.Epoch, first+3, "seed %d", seed)

		for _, n := range c.Nodes() {
			c.Do("heal " + n.ID)
		}
		c.Run(3 * time.Second)
		old, _ := c.ServingLeader()
		require.NotEmpty(t, old, "seed %d", seed)

		c.Do("lose-large " + old)
		c.Run(7 * time.Second)
		leader, _ := c.ServingLeader()
		require.NotContains(t, []string{"", old}, leader, "seed %d: the backoff did not end", seed)
	}
}

func TestStalledLeaderStaysIfNoOtherCanBeElected(t *testing.T) {
	for name, commands := range map[string]struct{ fault, repair []string }{
		"ZooKeeper is down": {
			fault:  []string{"zookeeper-down", "lose-large n1"},
			repair: []string{"heal n1"},
		},
		"one follower is down": {
			fault:  []string{"kill n2", "lose-large n1"},
			repair: []string{"heal n1"},
		},
		"both followers are down": {
			fault:  []string{"kill n2", "kill n3"},
			repair: []string{"start n2", "start n3"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, leader, epoch := startBusy(t, 1, 3)
			require.Equal(t, "n1", leader)
			for _, command := range commands.fault {
				c.Do(command)
			}
			c.Run(time.Minute)
			for _, command := range commands.repair {
				c.Do(command)
			}
			c.Run(5 * time.Second)
			leaderAfter, epochAfter := c.ServingLeader()
			require.Equal(t, leader, leaderAfter)
			require.Equal(t, epoch, epochAfter)
		})
	}
}
