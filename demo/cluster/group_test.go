package cluster_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/supervisor"
)

// sidesOf describes the working links of a cluster, such as "n1+n2 n3+zookeeper1". Each word lists what one or
// more nodes reach.
func sidesOf(c *cluster.Cluster) string {
	var sides []string
	for _, p := range c.Nodes() {
		reached := []string{p.Name}
		for _, l := range c.Links() {
			if to, ok := strings.CutPrefix(l.Name, p.Name+"->"); ok && !l.Partitioned {
				reached = append(reached, to)
			}
		}
		if side := fault.JoinTarget(reached); !slices.Contains(sides, side) {
			sides = append(sides, side)
		}
	}
	return strings.Join(sides, " ")
}

func expectedDown(c *cluster.Cluster) string {
	var names []string
	for _, p := range c.Nodes() {
		if p.ExpectedDown() {
			names = append(names, p.Name)
		}
	}
	return fault.JoinTarget(names)
}

func TestCutsOfGroupsAddUp(t *testing.T) {
	cfg := config(t, "")
	cfg.Nodes = 5
	c, err := cluster.Open(cfg) // the proxies suffice
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	for _, step := range []struct{ action, sides, cutOff string }{
		{"cut n2+n1", "n1+n2 n3+n4+n5+zookeeper1", "n1+n2"},
		{"heal n3", "n1+n2 n3+n4+n5+zookeeper1", "n1+n2"},
		{"heal n2", "n1 n2+n3+n4+n5+zookeeper1", "n1"},
		{"cut n1+n2", "n1 n2 n3+n4+n5+zookeeper1", "n1+n2"},
		{"heal n1+n2", "n1+n2+n3+n4+n5+zookeeper1", ""},
		{"cut n1+n2+n3", "n1+n2+n3 n4+n5+zookeeper1", "n4+n5"},
		{"cut n3+n4", "n1+n2 n3 n4 n5+zookeeper1", "n1+n2+n3+n4"},
		{"heal n3+n4", "n1+n2 n3+n4+n5+zookeeper1", "n1+n2"},
		{"heal", "n1+n2+n3+n4+n5+zookeeper1", ""},
		{"cut-peers n3+n4+n5", "n1+n2+zookeeper1 n3+n4+n5+zookeeper1", "n1+n2"},
		{"heal n3+n4+n5", "n1+n2+n3+n4+n5+zookeeper1", ""},
		{"cut n1+n2+n3+n4+n5", "n1+n2+n3+n4+n5", ""},
	} {
		verb, target, _ := strings.Cut(step.action, " ")
		require.NoError(t, c.Do(t.Context(), verb, target))
		require.Equal(t, step.sides, sidesOf(c), "after %s", step.action)
		var cutOff []string
		for _, p := range c.Nodes() {
			if p.Partitioned {
				cutOff = append(cutOff, p.Name)
			}
		}
		require.Equal(t, step.cutOff, fault.JoinTarget(cutOff), "after %s", step.action)
	}
}

func TestActionOnAGroupAppliesToAllMembersOrToNone(t *testing.T) {
	batontest.Long(t, "starts a cluster")
	c := launch(t, config(t, ""))
	inject(t, c, "kill:n3")
	_, lastEvent := c.Events(0)
	for action, want := range map[string]error{
		"kill n1+n9":        cluster.ErrUnknownNode,
		"kill n1+zookeeper": cluster.ErrUnknownNode,
		"cut n1+n9":         cluster.ErrUnknownNode,
		"cut n1+":           fault.ErrInvalid,
		"kill n1+n1":        fault.ErrInvalid,
		"transfer n1+n2":    fault.ErrInvalid,
		"flip-log n1+n2":    fault.ErrInvalid,
		"kill n1+n3":        supervisor.ErrNotRunning,
		"power-loss n1+n3":  supervisor.ErrNotRunning,
		"start n2+n3":       supervisor.ErrRunning,
	} {
		verb, target, _ := strings.Cut(action, " ")
		require.ErrorIs(t, c.Do(testContext(t), verb, target), want, action)
		require.Equal(t, "n3", expectedDown(c), action)
	}
	events, _ := c.Events(lastEvent)
	for _, e := range events {
		require.NotEqual(t, cluster.KindFault, e.Kind, e.Text)
	}

	inject(t, c, "start:n3")
	require.NoError(t, c.WaitHealthy(testContext(t)))
	old := leader(t, c)
	group := inject(t, c, "kill:leader+follower")
	require.Len(t, fault.Members(group), 2)
	require.True(t, fault.Includes(group, old))
	require.Equal(t, group, expectedDown(c))
	require.Len(t, c.Injected(), 2)
	inject(t, c, "start:"+group)
	require.Empty(t, c.Injected())
	require.Empty(t, c.TakeUnexpectedExits())
}

func TestPlanRefusesAGroupThatTheClusterLacks(t *testing.T) {
	cfg := cluster.Config{Nodes: 3}
	require.NoError(t, cfg.CheckFault(fault.Fault{Name: "cut", Node: "leader+follower+n3"}))
	for _, target := range []string{"n1+n4", "n1+zookeeper", "follower+follower+follower", "n1+n2+n3+leader"} {
		require.ErrorIs(t, cfg.CheckFault(fault.Fault{Name: "kill", Node: target}), fault.ErrInvalid, target)
	}
}
