package nodetest_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/nodetest"
)

// skipUnlessLong skips the test unless long tests are enabled.
func skipUnlessLong(t *testing.T) {
	t.Helper()
	batontest.Long(t, "runs a cluster for seconds")
}

func TestClusterServes(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		leader := c.Healthy()
		orders := c.Traffic("orders")

		// A confirmed message is on every node.
		orders.Send(20)
		c.Converged()
		for _, id := range c.IDs() {
			require.EqualValues(t, 20, c.Queue(id, "orders").Depth, id)
		}

		// Followers refuse clients.
		for _, id := range c.Followers(leader) {
			conn, err := memnet.Dial(t, c.Stomp(id))
			if err == nil {
				conn.Close()
			}
			require.ErrorContains(t, err, "connection refused", id)
		}

		// Leadership transfers to the requested node.
		to := c.Followers(leader)[1]
		require.ErrorContains(t, c.Transfer(to, leader), "send the request to the leader, "+leader)
		require.ErrorContains(t, c.Transfer(leader, leader), "is already the leader")
		require.ErrorContains(t, c.Transfer(leader, "n9"), "n9")
		require.Equal(t, leader, c.Healthy(), "what cannot be done changes nothing")
		stop := orders.Produce(2)
		orders.AwaitReceipts(20)
		require.NoError(t, c.Transfer(leader, to))
		require.Equal(t, to, c.Healthy())
		orders.AwaitReceipts(20)
		stop()
		require.Equal(t, adminapi.RoleFollower, c.Status(leader).Role)
		leader = to

		// A stopping leader transfers leadership.
		stop = orders.Produce(2)
		orders.AwaitReceipts(20)
		c.Stop(leader)
		orders.AwaitReceipts(20)
		stop()
		require.NotEmpty(t, c.Events(leader, adminapi.KindTransfer))
		require.NotEqual(t, leader, c.Leader())
		c.StartNodes(leader)
		c.Converged()

		// No loss and no duplicates.
		orders.ExactlyOnce()
		c.Converged()
		t.Logf("longest time between two receipts: %v", orders.Gap())
	})
}

func TestStoppedNodesLeakNothing(t *testing.T) {
	before := runtime.NumGoroutine() + 1 // Eventually calls from one of its own
	memnet.Run(t, "cluster lifetime", func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		orders.Send(5)
		leader := c.Healthy()
		c.Stop(leader)
		orders.ExactlyOnce()
	})
	require.Eventually(t, func() bool {
		return runtime.NumGoroutine() <= before
	}, nodetest.WaitTimeout, time.Millisecond,
		"goroutines: %d before", before)
}
