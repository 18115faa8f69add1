package nodetest_test

import (
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/nodetest"
	"baton/store/vfs"
)

// A follower that cannot create files still replicates, but it could not save a seal.
func TestFollowerThatCannotVoteIsNoRedundancy(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		var readOnly atomic.Value // node ID
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			id := cfg.ID
			cfg.FS = vfs.NewHook(vfs.OS{}, func(op vfs.Op) error {
				if op.Kind == vfs.OpCreate && readOnly.Load() == id {
					return syscall.EROFS
				}
				return nil
			})
		}})
		leader := c.Healthy()
		follower := c.Followers(leader)[0]
		readOnly.Store(follower)
		c.Until("the leader discounts the follower", func() string {
			if c.Status(leader).Quorum.InSync != 2 {
				return "it counts all nodes"
			}
			return ""
		})
		require.False(t, c.Status(follower).Ready)
		availability := adminapi.AvailabilityOf([]adminapi.NodeReport{{Node: leader, Status: new(c.Status(leader))}})
		require.ErrorContains(t, availability.CheckStop(leader), follower+" cannot create files")

		readOnly.Store("")
		require.Equal(t, leader, c.Healthy())
	})
}
