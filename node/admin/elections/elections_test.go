package elections

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/zkclient/group"
)

// Node n1 has the only log. The disks of n2 and n3 were replaced.
func TestRecoveryRefusesIncompleteOrStaleRequest(t *testing.T) {
	snap := group.Snapshot{
		Connected:      true,
		ClusterVersion: 7,
		Cluster: &group.ClusterData{
			ClusterID: "c",
			Replicas:  3,
			Epoch:     1,
			Members: map[string]group.Registration{
				"n1": {Incarnation: "n1"},
				"n2": {Incarnation: "lost"},
				"n3": {Incarnation: "lost"},
			},
		},
	}
	var nodes []adminapi.RecoveryNode
	for _, id := range []string{"n1", "n2", "n3"} {
		snap.Members = append(snap.Members, group.Member{Eid: id, Data: group.MemberData{Node: id, Incarnation: id}})
		nodes = append(nodes, adminapi.RecoveryNode{
			Node:        id,
			Incarnation: id,
			Storage:     &adminapi.Storage{Surveyed: true},
		})
	}
	nodes[0].Storage.End = adminapi.LogEnd{Epoch: 1, Position: 100}

	_, err := planRecovery(snap, group.ProgressData{}, nodes[1:])
	require.ErrorContains(t, err, "n1 is running, but the request lacks its status")

	r, err := planRecovery(snap, group.ProgressData{}, nodes)
	require.NoError(t, err)
	require.NoError(t, r.checkPreview(adminapi.RecoveryRequest{Source: "n1", Version: 7}))
	for _, stale := range []adminapi.RecoveryRequest{{Source: "n2", Version: 7}, {Source: "n1", Version: 6}, {}} {
		require.ErrorContains(t, r.checkPreview(stale), "changed after the preview")
	}
}
