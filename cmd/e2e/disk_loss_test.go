package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/bench"
	"baton/demo/cluster"
	"baton/demo/cluster/clustertest"
)

// TestLossOfAllDisksRequiresForcedRecovery wipes every member. The cluster must wait for a forced
// recovery, and the status must name the command.
func TestLossOfAllDisksRequiresForcedRecovery(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := launch(t, func(cfg *cluster.Config) { cfg.DataDir = t.TempDir() })
	connection := []string{"--zk", strings.Join(c.ZooKeeper(), ","), "--zk-path", c.ZKPath()}
	run := func(args ...string) outcome {
		return baton(t, "", append(args, connection...)...)
	}
	o := baton(t, "before", "send", "orders", "--uri", uri(c))
	require.Zero(t, o.code, o.stderr)
	healthy := func() status {
		await(t, "status is healthy", func() bool {
			o = run("status", "-o", "json")
			return o.code == 0
		})
		return statusJSON(t, o, 0)
	}
	before := healthy()

	require.NoError(t, c.Do(t.Context(), "kill-all", ""))
	for _, n := range c.NodeNames() {
		require.NoError(t, os.RemoveAll(filepath.Join(c.DataDir(), n)))
	}
	require.NoError(t, c.StartAll())
	await(t, "status names the recovery command", func() bool {
		o := run("status")
		return o.code == 2 && strings.Contains(o.stdout, "baton cluster recover --yes")
	})
	o = run("cluster", "recover")
	require.Equal(t, exitUsage, o.code)
	require.Contains(t, o.stderr, "Use --yes to confirm")
	require.Contains(t, o.stdout, "are LOST")
	o = batonOnTerminal(t, "y", append([]string{"cluster", "recover"}, connection...)...)
	require.Zero(t, o.code, o.stderr)
	require.Contains(t, o.stderr, "Continue?")
	require.Contains(t, o.stdout, "Recovered: ")
	require.NoError(t, c.WaitHealthy(within(t)))
	after := healthy()
	require.Greater(t, after.Epoch, before.Epoch, "no epoch is used twice")

	o = baton(t, "after", "send", "orders", "--uri", uri(c))
	require.Zero(t, o.code, o.stderr)
	require.Equal(t, map[string]int{"after": 1}, drain(t, c, "orders"))
}

func TestBenchCatchUp(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	o := batonWithin(t, 3*patience, nil, "", "bench", "catchup", "--bytes", "32MiB", "--for", "1s", "-o", "json",
		"--data-dir", memoryDir(t), "--base-port", strconv.Itoa(clustertest.FreeBase(t)))
	require.Zero(t, o.code, o.stderr)
	var r bench.CatchUpReport
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &r))
	require.GreaterOrEqual(t, r.LagBytes, uint64(32<<20))
	require.GreaterOrEqual(t, r.Bytes, r.LagBytes)
	require.Positive(t, r.Rate)
	require.Positive(t, r.SendRateBefore)
	require.Positive(t, r.SendRateDuring)
	require.True(t, r.ChainsEqual)
	require.Zero(t, r.Unreceived)
	for _, bad := range []string{"12", "two", "-1", "3TB"} {
		baton(t, "", "bench", "catchup", "--bytes", bad).refused(t, exitUsage)
	}
}
