package data_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/repl/repltest/sim"
	"baton/tui/data"
)

// doOnGroup applies an action to a simulated cluster as a demo does. It returns the faults that a demo then lists.
func doOnGroup(scenario *sim.Scenario, action, group string) (faults []data.Fault) {
	for _, id := range fault.Members(group) {
		faults = append(faults, data.Fault{Action: action, Target: id})
		if action != data.ActionCut && action != fault.CutPeers {
			scenario.Do(action + " " + id)
			continue
		}
		if action == data.ActionCut {
			scenario.Do("cut-zookeeper " + id)
		}
		for _, peer := range scenario.Nodes() {
			if !fault.Includes(group, peer.ID) {
				scenario.Do("cut " + id + " " + peer.ID)
			}
		}
	}
	return faults
}

// In each case, n1 leads before the action.
func TestForecastsOfGroupsMatchSimulatedCluster(t *testing.T) {
	const blocked = "Producers block or get errors until the cluster recovers."
	for _, c := range []struct {
		replicas int
		action   string
		says     []string
		sides    string
	}{
		{3, "cut n1+n2", []string{"n1 remains leader. Producers are not affected."}, "n1+n2 (quorum, no ZooKeeper) | n3 (no quorum)"},
		{3, "cut n2+n3", []string{"n1 remains leader but cannot commit", blocked}, "n1 (no quorum) | n2+n3 (quorum, no ZooKeeper)"},
		{3, "cut n1+n2+n3", []string{"A failure of n1 stops the cluster."}, "n1+n2+n3 (quorum, no ZooKeeper)"},
		{3, "kill n1+n2", []string{"No leader can be elected", "1 of 3 nodes remain", "start n1 or start n2."}, ""},
		{3, "kill n1+n2+n3", []string{"start any 2 of n1, n2, n3"}, ""},
		{5, "cut n1+n2", []string{"n3 takes over.", "3 of 5 nodes remain."}, "n1+n2 (no quorum) | n3+n4+n5 (quorum)"},
		{3, "cut-peers n2+n3", []string{"takes over", "a second round"}, "n1 (no quorum) | n2+n3 (quorum)"},
		{5, "cut-peers n4+n5", []string{"n1 remains leader. Producers are not affected."}, "n1+n2+n3 (quorum) | n4+n5 (no quorum)"},
		{5, "cut n4+n5", []string{"n1 remains leader. Producers are not affected."}, "n1+n2+n3 (quorum) | n4+n5 (no quorum)"},
		{
			5, "cut n2+n3+n4",
			[]string{"n2+n3+n4 have a quorum, but need ZooKeeper", "heal n2 or heal n3 or heal n4."},
			"n1+n5 (no quorum) | n2+n3+n4 (quorum, no ZooKeeper)",
		},
		{5, "kill n1+n2", []string{"n3 takes over.", "One more failure stops the cluster."}, ""},
		{5, "pause n2+n3+n4", []string{"n1 remains leader but cannot commit", "resume n2 or resume n3 or resume n4."}, ""},
		{7, "cut n1+n2+n3", []string{"n4 takes over.", "4 of 7 nodes remain."}, "n1+n2+n3 (no quorum) | n4+n5+n6+n7 (quorum)"},
	} {
		scenario, _ := runScript(c.replicas, "1s")
		action, group, _ := strings.Cut(c.action, " ")
		before := snapshotOf(scenario, false)
		verb, _ := data.VerbByName(action)
		warning := strings.Join(verb.Warning(before, group), " ")
		for _, text := range append(c.says, c.sides) {
			require.Contains(t, warning, text, c.action)
		}

		faults := doOnGroup(scenario, action, group)
		scenario.Run(40 * time.Second)
		leader, _ := scenario.ServingLeader()
		require.Equal(t, leader == "", verb.StopsCluster(before, group), c.action)
		if leader != "" {
			require.Contains(t, before.Forecast(action, group).Candidates, leader, c.action)
		}
		after := snapshotOf(scenario, false)
		after.Faults = faults
		require.Equal(t, c.sides, after.DescribeSides(), c.action)
	}
}

// A healed node leaves its group, so it cannot form a quorum with the nodes that are still cut.
func TestRecoveryDoesNotJoinBothSides(t *testing.T) {
	scenario, _ := runScript(5, "kill n4, kill n5, 8s")
	f := snapshotOf(scenario, false).Forecast(data.ActionCut, "n1+n2")
	require.True(t, f.Unavailable)
	require.Equal(t, "heal n1 and n2, or heal n1 and start n4, or heal n1 and start n5", f.Recovery)
}
