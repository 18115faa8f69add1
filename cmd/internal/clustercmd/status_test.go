package clustercmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
	"baton/zkclient/group"
)

// The status says who still has to be upgraded.
func TestStatusShowsMixedVersions(t *testing.T) {
	is := func(node, version string) nodeStatus {
		return nodeStatus{Node: node, Status: &adminapi.Status{Version: version}}
	}
	s := clusterStatus{Nodes: []nodeStatus{is("n1", "v2"), is("n2", "v2"), {Node: "n3"}}}
	require.Empty(t, s.versionNote())
	s.Nodes[2] = is("n3", "v1")
	require.Equal(t, "the nodes run different versions: v1 on n3, v2 on n1 and n2", s.versionNote())
}

// A node that came back with a new disk is there once, and a change that waits is told.
func TestStatusShowsMembershipChange(t *testing.T) {
	n1 := cli.Node{Member: group.Member{Data: group.MemberData{Node: "n1", Admin: "a:1"}}}
	c := &group.ClusterData{Members: map[string]group.Registration{"n1": {}}}
	s := assessCluster(cli.Cluster{Snapshot: group.Snapshot{Cluster: c}, Nodes: []cli.Node{n1, n1}})
	require.Len(t, s.Nodes, 1)
	require.Empty(t, s.membershipNote())
	c.Target = []string{"n1", "n2"}
	require.Equal(t, "the members are to be n1, n2; n2 has to be started", s.membershipNote())
}
