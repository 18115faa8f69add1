package guard

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/zkclient/group"
)

func TestReservationCountsUntilTheNodeReturns(t *testing.T) {
	status := adminapi.Status{
		Node:      "n1",
		Role:      adminapi.RoleLeader,
		State:     adminapi.StateServing,
		Leader:    "n1",
		Epoch:     1,
		Quorum:    adminapi.Quorum{Replicas: 3, Size: 2, InSync: 3, OK: true},
		ZooKeeper: adminapi.ZooKeeper{Connected: true},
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
	g := New(func() adminapi.Status { return status }, func() group.Snapshot {
		return group.Snapshot{Cluster: cluster}
	})

	require.NoError(t, g.ReserveStop("n2", false))
	require.Error(t, g.ReserveStop("n3", false))
	g.ReleaseStop("n2")
	require.NoError(t, g.ReserveStop("n3", false))
}
