package nodetest_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/nodetest"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// A leader stops after one failed fsync, even though the next would succeed. Another node serves
// and no message is lost. After a restart, the node rejoins.
func TestFailedFsyncStopsNode(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		disks := map[string]*vfstest.Faults{}
		c := nodetest.New(t, nodetest.Config{Edit: func(cfg *node.Config) {
			if disks[cfg.ID] == nil {
				disks[cfg.ID] = vfstest.NewFaults(vfs.OS{})
			}
			cfg.FS = disks[cfg.ID]
		}})
		c.StartNodes(c.IDs()...)
		leader := c.Healthy()
		orders := c.Traffic("orders")
		stop := orders.Produce(4)
		orders.AwaitReceipts(100)
		disks[leader].Set(vfstest.Rule{
			Err: syscall.EIO,
			Match: func(op vfs.Op) bool {
				return op.Kind == vfs.OpSync && strings.Contains(op.Name, "/log/")
			},
		})
		err := c.Ended(leader)
		require.ErrorIs(t, err, syscall.EIO)
		require.ErrorContains(t, err, "sync ")
		require.ErrorContains(t, err, "the write-ahead log stopped after an I/O error")
		orders.AwaitReceipts(100)
		require.NotEqual(t, leader, c.Leader())
		stop()
		c.StartNodes(leader)
		c.Healthy()
		orders.ExactlyOnce()
		c.Converged()
	})
}
