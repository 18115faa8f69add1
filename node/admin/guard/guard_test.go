package guard

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/zkclient/group"
)

// newLeaderGuard returns the Guard of n1, which leads two followers that are in sync.
func newLeaderGuard(reachesZooKeeper bool) *Guard {
	status := adminapi.Status{
		Node:      "n1",
		Role:      adminapi.RoleLeader,
		State:     adminapi.StateServing,
		Leader:    "n1",
		Epoch:     1,
		Quorum:    adminapi.Quorum{Replicas: 3, Size: 2, InSync: 3, OK: true},
		ZooKeeper: adminapi.ZooKeeper{Connected: reachesZooKeeper},
	}
	cluster := &group.ClusterData{Replicas: 3, Members: map[string]group.Registration{"n1": {}, "n2": {}, "n3": {}}}
	for _, id := range []string{"n2", "n3"} {
		status.Peers = append(status.Peers, adminapi.Peer{Node: id})
		status.Followers = append(status.Followers, adminapi.Follower{
			Node:      id,
			State:     adminapi.StateInSync,
			Voter:     true,
			Connected: true,
		})
	}
	return New(func() adminapi.Status { return status }, func() group.Snapshot {
		return group.Snapshot{Cluster: cluster}
	})
}

func TestReservationCountsUntilTheNodeReturns(t *testing.T) {
	g := newLeaderGuard(true)
	require.NoError(t, g.ReserveStop("n2", false))
	require.Error(t, g.ReserveStop("n3", false))
	g.ReleaseStop("n2")
	require.NoError(t, g.ReserveStop("n3", false))
}

func TestLeaderWithoutZooKeeperDoesNotBlameTheFollowers(t *testing.T) {
	g := newLeaderGuard(false)
	for _, err := range []error{g.CheckTransfer(), g.ReserveStop("n1", false), g.CheckChange(nil, []string{"n1"})} {
		require.ErrorContains(t, err, "n1 cannot reach ZooKeeper")
		require.NotContains(t, err.Error(), "n2")
	}
	require.NoError(t, g.ReserveStop("n2", false), "the stop of a follower needs no election")
}
