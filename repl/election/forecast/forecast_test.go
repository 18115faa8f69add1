package forecast_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/repl/election/forecast"
	"baton/repl/quorum"
)

// healthyCluster returns three nodes that n1 leads in epoch 4. Package tui/data tests the
// situations that the simulator can produce, and this file tests the others.
func healthyCluster(change func(n []forecast.Node)) forecast.Situation {
	s := forecast.Situation{
		ZooKeeper: true,
		Exists:    true,
		Policy:    quorum.Default,
		Cluster: election.Cluster{
			ID:       "c",
			Replicas: 3,
			Epoch:    4,
			Phase:    election.PhaseElected,
			Leader:   "n1",
			Members:  map[string]string{"n1": "d1", "n2": "d2", "n3": "d3"},
		},
	}
	for i, id := range []string{"n1", "n2", "n3"} {
		s.Nodes = append(s.Nodes, forecast.Node{
			ID:          id,
			Incarnation: "d" + id[1:],
			Replicas:    3,
			Sequence:    uint64(i + 1),
			LastEpoch:   4,
			End:         100,
			Sealed:      4,
			Following:   4,
		})
	}
	s.Nodes[0].Leading, s.Nodes[0].Following = 4, 0
	if change != nil {
		change(s.Nodes)
	}
	return s
}

// A node that cannot apply its log may be elected, and then transfers leadership. If all nodes are
// halted, none serves.
func TestHaltedLeaderTransfersLeadership(t *testing.T) {
	s := healthyCluster(func(n []forecast.Node) { n[1].Halted = true })
	require.Equal(t, "n3", forecast.Simulate(s.Without("n1")).Leader)
	s = healthyCluster(func(n []forecast.Node) { n[0].Halted = true })
	require.NotEqual(t, "n1", forecast.Simulate(s).Leader, "it hands over")
	s = healthyCluster(func(n []forecast.Node) { n[1].Halted, n[2].Halted = true, true })
	require.Empty(t, forecast.Simulate(s.Without("n1")).Leader)
	require.Equal(t, [][]forecast.Remedy{{{Node: "n1"}}}, forecast.RecoveryPlans(s.Without("n1")))
}

func TestLeaderOfNewerEpochWins(t *testing.T) {
	s := healthyCluster(func(n []forecast.Node) {
		n[0].ZooKeeperUnreachable = true
		n[0].Leading = 3
		n[0].LastEpoch = 3
		n[0].End = 500
		n[1].Leading, n[1].Following = 4, 0
	})
	s.Cluster.Leader = "n2"
	s.Cut = map[forecast.Route]bool{{From: "n1", To: "n2"}: true, {From: "n1", To: "n3"}: true}
	o := forecast.Simulate(s)
	require.Equal(t, []any{"n2", 4}, []any{o.Leader, int(o.Epoch)})
	require.Empty(t, forecast.Simulate(s.Without("n2")).Leader)
	require.Equal(t, [][]forecast.Remedy{{{Node: "n1", Heal: true}}, {{Node: "n2"}}}, forecast.RecoveryPlans(s.Without("n2")))
}

func TestLocalPolicyServesWithoutFollowers(t *testing.T) {
	s := healthyCluster(nil).Without("n2", "n3")
	require.Empty(t, forecast.Simulate(s).Leader)
	s.Policy = quorum.LocalDisk
	require.Equal(t, "n1", forecast.Simulate(s).Leader)
}

func TestForecastIsDeterministic(t *testing.T) {
	s := healthyCluster(nil)
	s.Busy = true
	for range 20 {
		require.Equal(t, forecast.Candidates(s.Without("n1")), forecast.Candidates(s.Without("n1")))
	}
}

// The number of simulations would grow with the third power of the number of nodes.
func TestLargeClusterGetsOneSimulation(t *testing.T) {
	s := healthyCluster(nil)
	for i := range 10 {
		s.Nodes = append(s.Nodes, forecast.Node{ID: "spare" + strconv.Itoa(i), Down: true})
	}
	s.Busy = true
	require.Len(t, forecast.Candidates(s.Without("n1")), 1)
	require.Nil(t, forecast.RecoveryPlans(s.Without("n1", "n2")))
}
