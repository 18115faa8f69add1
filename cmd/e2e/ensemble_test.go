package e2e

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster/clustertest"
	"baton/demo/ensemble/ensembletest"
)

// TestDemoOnARealEnsemble runs the demo with three real ZooKeeper servers. It kills one server,
// then both the ZooKeeper leader and the Baton leader. Finally, all servers are unavailable for a
// while.
func TestDemoOnARealEnsemble(t *testing.T) {
	batontest.Exhaustive(t, "starts three Java processes")
	t.Parallel()
	ensembletest.RequireInstalled(t)
	o := batonWithin(t, 5*patience, nil, "", "demo", "--headless", "-o", "json", "--for", "14s", "--rate", "200", "--zk", "ensemble",
		"--election-timeout", silence.String(),
		"--data-dir", memoryDir(t), "--base-port", strconv.Itoa(clustertest.FreeBase(t)), "--fault",
		"kill-zookeeper:1@1s,start-zookeeper@3s,kill-zookeeper:leader@6s,kill-leader@6s,restart@8s,start-zookeeper@8s,stop-zookeeper@11s,start-zookeeper@12s")
	require.Zero(t, o.code, o.stderr)
	var r struct {
		Confirmed, Lost, Refused int
		Failovers                []struct{ Cause string }
		Faults                   []struct{ Name, Node, Error string }
	}
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &r), o.stdout)
	require.NotZero(t, r.Confirmed)
	require.Zero(t, r.Lost)
	require.Zero(t, r.Refused, "no producer receives an error")
	require.Len(t, r.Failovers, 1, "only Baton's own leader was lost: %s", o.stdout)
	require.Contains(t, r.Failovers[0].Cause, "kill n")
	require.Len(t, r.Faults, 8)
	for _, f := range r.Faults {
		require.Empty(t, f.Error, f.Name)
	}
	i := slices.IndexFunc(r.Faults[1:], func(f struct{ Name, Node, Error string }) bool {
		return f.Name == "kill-zookeeper"
	})
	require.True(t, strings.HasPrefix(r.Faults[1+i].Node, "zookeeper"), "the leader is named: %v", r.Faults)
}

func TestZooKeeperCommandRunsRealServers(t *testing.T) {
	batontest.Long(t, "starts three Java processes")
	t.Parallel()
	ensembletest.RequireInstalled(t)
	base := ensembletest.FreeBase(t, 3)
	p := start(t, "dev", "zookeeper", "--ensemble", "3", "--listen", "127.0.0.1:"+strconv.Itoa(base), "--data-dir", t.TempDir())
	at, ok := strings.CutPrefix(p.line(t), "listening on ")
	require.True(t, ok)
	require.Len(t, strings.Split(at, ","), 3)
	baton(t, "", "status", "--zk", at, "--zk-path", "/x").refused(t, 3, "there is no cluster at /x")
}
