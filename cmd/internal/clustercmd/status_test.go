package clustercmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
	"baton/zkclient/group"
)

// The status lists the nodes by version during a rolling upgrade.
func TestStatusShowsMixedVersions(t *testing.T) {
	is := func(node, version string) nodeStatus {
		return nodeStatus{Node: node, Status: &adminapi.Status{Version: version}}
	}
	s := clusterStatus{Nodes: []nodeStatus{is("n1", "v2"), is("n2", "v2"), {Node: "n3"}}}
	require.Empty(t, s.versionNote())
	s.Nodes[2] = is("n3", "v1")
	require.Equal(t, "the nodes run different versions: v1 on n3, v2 on n1 and n2", s.versionNote())
}

// The status lists a restarted node once, and reports a pending membership change.
func TestStatusShowsMembershipChange(t *testing.T) {
	n1 := cli.Node{Member: group.Member{Data: group.MemberData{Node: "n1", Admin: "a:1"}}}
	c := &group.ClusterData{Members: map[string]group.Registration{"n1": {}}}
	s := assessCluster(cli.Cluster{Snapshot: group.Snapshot{Cluster: c}, Nodes: []cli.Node{n1, n1}})
	require.Len(t, s.Nodes, 1)
	require.Empty(t, s.membershipNote())
	c.Target = []string{"n1", "n2"}
	require.Equal(t, "membership change in progress: the new members are n1, n2; waiting for n2 to start", s.membershipNote())
}

// The JSON value "no leader" also covers a leader without a quorum. The text must not contradict
// itself in that case.
func TestStatusHeadlineOfLeaderWithoutQuorum(t *testing.T) {
	for leader, want := range map[string]string{"n1": "unavailable: reason\n", "": "no leader: reason\n"} {
		var out strings.Builder
		require.NoError(t, clusterStatus{Health: "no leader", Leader: leader, Reason: "reason"}.print(&out))
		require.True(t, strings.HasPrefix(out.String(), want), out.String())
	}
}
