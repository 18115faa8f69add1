package e2e

import (
	"context"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo"
	"baton/demo/cluster"
	"baton/demo/cluster/clustertest"
	"baton/demo/load"
	"baton/demo/runreport"
	"baton/node/adminapi"
)

// runHeadlessWith runs a headless demo on the queue orders. It pauses that queue, waits for a backlog, calls
// operate, and ends the run.
func runHeadlessWith(t *testing.T, sync string, operate func(*cluster.Cluster, *adminapi.Client)) runreport.Report {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	report, err := demo.Headless(ctx, demo.Config{
		Cluster: cluster.Config{
			Binary:          os.Getenv(builtAs),
			BasePort:        clustertest.FreeBase(t),
			DataDir:         memoryDir(t),
			Sync:            sync,
			ElectionTimeout: silence,
			StartTimeout:    patience,
		},
		Load: load.Config{Rate: 200, Queues: []string{"orders"}},
		For:  time.Hour,
		Watch: func(c *cluster.Cluster) (stop func(), err error) {
			defer cancel()
			leader, err := c.LeaderAPI()
			require.NoError(t, err)
			awaitReceived(t, c)
			require.NoError(t, leader.PauseQueue(within(t), "orders", true))
			require.Eventually(t, func() bool { return c.Load().Summary().Outstanding > 100 }, patience, 10*time.Millisecond)
			operate(c, leader)
			return func() {}, nil
		},
	})
	require.NoError(t, err)
	return report
}

// awaitReceived waits until the consumers have received 20 more messages.
func awaitReceived(t *testing.T, c *cluster.Cluster) {
	before := c.Load().Summary().Received
	require.Eventually(t, func() bool { return c.Load().Summary().Received > before+20 }, patience, 10*time.Millisecond)
}

func moveAll(t *testing.T, leader *adminapi.Client, from, to string) {
	progress, err := leader.MoveMessages(within(t), from, adminapi.Move{To: to, All: true}, nil)
	require.NoError(t, err)
	require.NotZero(t, progress.Done)
}

func TestHeadlessDemoPassesAfterQueueOperations(t *testing.T) {
	batontest.Long(t, "runs a demo for each operation")
	for name, operate := range map[string]func(*testing.T, *cluster.Cluster, *adminapi.Client){
		"pause": func(*testing.T, *cluster.Cluster, *adminapi.Client) {},
		"purge and kill the leader": func(t *testing.T, c *cluster.Cluster, leader *adminapi.Client) {
			_, err := leader.Purge(within(t), "orders", nil)
			require.NoError(t, err)
			require.NoError(t, c.Do(within(t), "kill", leaderOf(t, c)))
		},
		"purge between refused operations": func(t *testing.T, _ *cluster.Cluster, leader *adminapi.Client) {
			_, err := leader.MoveMessages(within(t), "orders", adminapi.Move{To: "orders", All: true}, nil)
			require.Error(t, err)
			_, err = leader.Purge(within(t), "orders", nil)
			require.NoError(t, err)
			require.Error(t, leader.DeleteQueue(within(t), "orders"), "the queue has consumers")
		},
		"move away": func(t *testing.T, _ *cluster.Cluster, leader *adminapi.Client) {
			moveAll(t, leader, "orders", "parked")
		},
		"move away and back": func(t *testing.T, c *cluster.Cluster, leader *adminapi.Client) {
			moveAll(t, leader, "orders", "parked")
			require.NoError(t, leader.PauseQueue(within(t), "orders", false))
			awaitReceived(t, c)
			moveAll(t, leader, "parked", "orders")
		},
	} {
		t.Run(name, func(t *testing.T) {
			report := runHeadlessWith(t, "quorum_disk", func(c *cluster.Cluster, leader *adminapi.Client) { operate(t, c, leader) })
			require.NoError(t, report.Err())
			require.Equal(t, report.Confirmed, report.Received+report.Removed)
		})
	}
}

func TestHeadlessDemoCountsLossAfterPurge(t *testing.T) {
	batontest.Long(t, "runs a demo with a partition")
	var purged adminapi.Progress
	report := runHeadlessWith(t, "local_disk", func(c *cluster.Cluster, leader *adminapi.Client) {
		var err error
		purged, err = leader.Purge(within(t), "orders", nil)
		require.NoError(t, err)
		status, err := leader.Status(within(t))
		require.NoError(t, err)
		lacksPurge := func(n cluster.NodeStatus) bool { return n.Status.Positions.Append < status.Positions.Append }
		require.Eventually(t, func() bool { return !slices.ContainsFunc(c.Poll(t.Context()), lacksPurge) }, patience, 10*time.Millisecond)
		old := leaderOf(t, c)
		require.NoError(t, c.Do(within(t), "cut", old))
		require.Eventually(t, func() bool {
			current, _ := c.Tracker().Leader()
			return current != "" && current != old
		}, patience, 10*time.Millisecond)
		require.NoError(t, c.Heal(""))
	})
	require.ErrorContains(t, report.Err(), " lost")
	require.Equal(t, purged.Done, report.Removed)
	require.NotZero(t, report.Lost)
	require.Equal(t, report.Confirmed, report.Received+report.Removed+report.Lost)
}
