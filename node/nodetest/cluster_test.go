package nodetest_test

import (
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/nodetest"
)

// skipUnlessLong skips the test unless long tests are enabled.
func skipUnlessLong(t *testing.T) {
	t.Helper()
	batontest.Long(t, "runs a cluster for seconds")
}

func TestClusterServes(t *testing.T) {
	c := nodetest.Start(t, nodetest.Config{})
	leader := c.Healthy()
	orders := c.Traffic("orders")

	t.Run("a confirmed message is on every node", func(t *testing.T) {
		orders.Send(20)
		c.Converged()
		for _, id := range c.IDs() {
			require.EqualValues(t, 20, c.Queue(id, "orders").Depth, id)
		}
	})
	t.Run("followers refuse clients", func(t *testing.T) {
		for _, id := range c.Followers(leader) {
			conn, err := net.DialTimeout("tcp", c.Stomp(id), time.Second)
			if err == nil {
				conn.Close()
			}
			require.ErrorContains(t, err, "connection refused", id)
		}
	})
	t.Run("leadership transfers to the requested node", func(t *testing.T) {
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
	})
	t.Run("a stopping leader transfers leadership", func(t *testing.T) {
		stop := orders.Produce(2)
		orders.AwaitReceipts(20)
		c.Stop(leader)
		orders.AwaitReceipts(20)
		stop()
		require.NotEmpty(t, c.Events(leader, adminapi.KindTransfer))
		require.NotEqual(t, leader, c.Leader())
		c.StartNodes(leader)
		c.Converged()
	})
	t.Run("no loss and no duplicates", func(t *testing.T) {
		orders.ExactlyOnce()
		c.Converged()
		t.Logf("longest time between two receipts: %v", orders.Gap())
	})
}

func TestStoppedNodesLeakNothing(t *testing.T) {
	before := runtime.NumGoroutine() + 1 // Eventually calls from one of its own
	t.Run("cluster lifetime", func(t *testing.T) {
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
