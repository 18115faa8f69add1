package nodetest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/demo/tcpproxy"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/nodetest"
	"baton/store/snapshot"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// backUp reads and verifies a backup from a node, and returns its warning.
func backUp(t *testing.T, c *nodetest.Cluster, id string) (warning string) {
	t.Helper()
	admin := adminapi.Client{Address: c.Status(id).Addresses[listener.Admin], HTTP: c.HTTP(adminapi.HTTPConfig{})}
	file, warning, err := admin.Backup(c.RequestContext())
	require.NoError(t, err)
	defer file.Close()
	err = snapshot.ReadBackup(file, func(m snapshot.Manifest) (snapshot.ChunkWriter, error) {
		return snapshot.NewVerifier(m), nil
	})
	require.NoError(t, err)
	return warning
}

func TestBackupOfIsolatedLeaderHasWarning(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := startPartitionable(t)
		leader := c.Healthy()
		c.Traffic("orders").Send(3)
		followers := c.Followers(leader)
		disconnect := func(follower string) {
			c.Link(follower, leader).Partition(tcpproxy.PartitionSilent)
			c.Link(leader, follower).Partition(tcpproxy.PartitionSilent)
		}
		require.Empty(t, backUp(t, c, leader))

		disconnect(followers[0])
		require.Empty(t, backUp(t, c, leader), "one follower completes the quorum")

		disconnect(followers[1])
		require.Contains(t, backUp(t, c, leader), "may lack messages")
	})
}

func TestBackupAfterQuorumLossHasWarning(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		leader := c.Healthy()
		c.Traffic("orders").Send(3)
		c.Stop(c.Followers(leader)...)
		c.Until("the leader loses its quorum", func() string {
			if c.Status(leader).Quorum.OK {
				return "it has a quorum"
			}
			return ""
		})
		require.Contains(t, backUp(t, c, leader), "may lack messages")
	})
}

func TestBackupOfSingleNodeHasNoWarning(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Nodes: 1})
		require.Empty(t, backUp(t, c, c.Healthy()))
	})
}

func TestBackupWithFullDisksHasNoWarning(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		var disks []*vfstest.Disk
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			disk := vfstest.NewDisk(vfs.OS{}, 1<<30)
			disks = append(disks, disk)
			cfg.FS = disk
			cfg.SegmentSize = recoverySegment
		}})
		c.Healthy()
		c.Traffic("orders").Send(3)
		for _, disk := range disks {
			disk.SetFree(0)
		}
		require.Empty(t, backUp(t, c, c.Leader()))
	})
}
