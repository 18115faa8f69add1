package setupcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/zkclient/group"
)

// Files have every member, once, at its newest address.
func TestDeployedNodes(t *testing.T) {
	at := func(id, admin string) group.Member {
		return group.Member{Data: group.MemberData{Node: id, Admin: admin}}
	}
	snap := group.Snapshot{Cluster: &group.ClusterData{Members: map[string]group.Registration{"n1": {}, "n2": {}}}}
	snap.Members = []group.Member{at("n2", "old:1"), at("n2", "b:1")}
	_, err := deployedNodes(snap)
	require.ErrorContains(t, err, "n1 is down")
	snap.Members = append(snap.Members, at("n1", "a:1"))
	all, err := deployedNodes(snap)
	require.NoError(t, err)
	require.Equal(t, []deployedNode{{ID: "n1", Admin: "a:1"}, {ID: "n2", Admin: "b:1"}}, all)
}
