package nodetest_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/nodetest"
)

// The data directory of one of three members serves as a single node under another ZooKeeper path.
// It then rejoins the original cluster without conversion.
func TestMemberRunsStandaloneAndRejoins(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		orders.Send(30)
		c.Converged()
		id := c.Healthy()
		incarnation := c.Status(id).Incarnation
		c.StopAll()

		alone := c.NodeConfig(id)
		alone.Replicas, alone.ZKPath = 1, "/alone"
		c.StartAs(id, alone)
		c.Until("it serves alone", func() string {
			if s, ok := c.Status(id), true; ok && s.State != "serving" {
				return s.Role + " " + s.State + " " + s.Reason
			}
			return ""
		})
		c.Until("it has applied what it had", func() string {
			if d := c.Queue(id, "orders").Depth; d != 30 {
				return fmt.Sprintf("depth is %d", d)
			}
			return ""
		})
		orders.Send(20)
		c.Until("it has applied them", func() string {
			if d := c.Queue(id, "orders").Depth; d != 50 {
				return fmt.Sprintf("depth is %d", d)
			}
			return ""
		})
		c.Stop(id)

		c.StartNodes(id) // this node starts first, or the other two could elect a leader and truncate its new messages
		c.Until("it has joined", func() string {
			if c.Status(id).ZooKeeper.Eid == "" {
				return "not in ZooKeeper"
			}
			return ""
		})
		for _, n := range c.IDs() {
			if n != id {
				c.StartNodes(n)
			}
		}
		require.Equal(t, id, c.Healthy(), "what it took alone makes its log the newest")
		c.Converged()
		require.Equal(t, incarnation, c.Status(id).Incarnation)
		for _, n := range c.IDs() {
			require.EqualValues(t, 50, c.Queue(n, "orders").Depth, n)
		}
		orders.ExactlyOnce()
	})
}
