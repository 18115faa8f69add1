package nodetest_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/demo/tcpproxy"
	"baton/node"
	"baton/node/nodetest"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// Such a leader cannot transfer its leadership, so the followers must elect another one if they have space.
func TestFullLeaderWithoutZooKeeper(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	const ample, belowHeadroom = 1 << 30, recoverySegment / 2
	for name, variant := range map[string]struct {
		leaderFree, followerFree int64
		isReplaced               bool
	}{
		"no free space":             {0, ample, true},
		"less than the headroom":    {belowHeadroom, ample, true},
		"every disk is full":        {0, 0, false},
		"every disk lacks headroom": {belowHeadroom, belowHeadroom, false},
		"the store is at its limit": {ample, ample, false},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				const storedOrders = 150
				disks := map[string]*vfstest.Disk{}
				zkLinks := map[string]*tcpproxy.Proxy{}
				c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
					link, err := tcpproxy.New(tcpproxy.Config{Target: cfg.ZK[0], Network: cfg.Network})
					require.NoError(t, err)
					t.Cleanup(func() { _ = link.Close() })
					zkLinks[cfg.ID] = link
					disks[cfg.ID] = vfstest.NewDisk(vfs.OS{}, ample)
					cfg.ZK = []string{link.Addr()}
					cfg.FS = disks[cfg.ID]
					cfg.SegmentSize = recoverySegment
					cfg.StoreLimit = (storedOrders + 10) * orderBytes
				}})
				leader := c.Healthy()
				orders := c.Traffic("orders").Padded(orderBytes)
				orders.Send(storedOrders)
				epoch := c.Status(leader).Epoch
				zkLinks[leader].Partition(tcpproxy.PartitionReset)
				for _, id := range c.Followers(leader) {
					disks[id].SetFree(variant.followerFree)
				}
				disks[leader].SetFree(variant.leaderFree)
				stop := orders.Produce(1)
				defer stop()

				synctest.Sleep(6 * nodetest.ElectionTimeout)
				for _, id := range c.Followers(leader) {
					s := c.Status(id)
					require.Equal(t, variant.isReplaced, s.Epoch > epoch)
					require.Equal(t, variant.isReplaced, s.Leader != leader)
				}
			})
		})
	}
}
