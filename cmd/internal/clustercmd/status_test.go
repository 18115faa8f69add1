package clustercmd

import (
	"context"
	"encoding/json"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/listener"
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
	s.Incompatible = 1
	require.Contains(t, s.versionNote(), "incompatible version of Baton: 1")
}

func TestStatusShowsTheEffectiveStoreLimit(t *testing.T) {
	leader := &adminapi.Status{}
	leader.Usage = adminapi.Usage{Store: adminapi.Utilization{Used: 12 << 20, Limit: 80 << 20}, ConfiguredStoreLimit: 80 << 20}
	s := clusterStatus{Nodes: []nodeStatus{{Node: "n1", Status: leader}}}
	s.Leader = "n1"
	require.Equal(t, "Store: 12 MiB of 80 MiB, limited by --store-limit", s.storeNote())
	leader.Usage.Store.Limit = 30 << 20
	leader.Usage.LimitingNodes = []string{"n2", "n3"}
	require.Equal(t, "Store: 12 MiB of 30 MiB, limited by the volumes of n2 and n3, although store-limit is 80 MiB", s.storeNote())
	s.Nodes[0].Status.DiskShortage = adminapi.DiskShortage{Nodes: []string{"n2", "n3"}, HeadroomBytes: 1 << 20}
	require.Equal(t, "Store: 12 MiB, with no space for more on the volumes of n2 and n3", s.storeNote())
}

// The status reports anonymous access even if only a follower has loaded the anonymous user.
func TestStatusShowsAnonymousAccess(t *testing.T) {
	leader, follower := &adminapi.Users{}, &adminapi.Users{}
	nodes := []cli.Node{
		{Status: adminapi.Status{Node: "n1", Users: leader}},
		{Status: adminapi.Status{Node: "n2", Users: follower}},
	}
	nodes[0].Member.Data.Node, nodes[1].Member.Data.Node = "n1", "n2"
	printStatus := func() string {
		var out strings.Builder
		require.NoError(t, assessCluster(cli.Cluster{Nodes: nodes}).print(&out))
		return out.String()
	}
	require.NotContains(t, printStatus(), "anonymous")
	follower.Anonymous = &adminapi.AnonymousAccess{User: "guest"}
	require.Contains(t, printStatus(), "anonymous access is on: clients without a login from any address act as the user guest")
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

func TestStatusNamesZooKeeperOutageOnceWithoutLeader(t *testing.T) {
	for _, reason := range []string{"ZooKeeper is unreachable", "ZooKeeper is unreachable; this node cannot vote until it returns"} {
		n1 := cli.Node{
			Member: group.Member{Data: group.MemberData{Node: "n1"}},
			Status: adminapi.Status{Node: "n1", Role: adminapi.RoleElecting, Reason: reason},
		}
		s := assessCluster(cli.Cluster{
			Nodes:            []cli.Node{n1},
			WithoutZooKeeper: true,
			ZooKeeperErr:     cli.ErrZooKeeperUnreachable,
		})
		require.Equal(t, 1, strings.Count(s.Reason, "ZooKeeper is unreachable"), s.Reason)
	}
}

// Removing a member revokes its certificate. The cluster is healthy even if that node still runs.
func TestStatusIgnoresRevokedCertificateOfRemovedNode(t *testing.T) {
	node := func(s adminapi.Status) cli.Node {
		s.ZooKeeper.Connected = true
		return cli.Node{
			Member: group.Member{Data: group.MemberData{Node: s.Node, UnhealthyReason: s.Security.Problem}},
			Status: s,
		}
	}
	s := assessCluster(cli.Cluster{
		Snapshot: group.Snapshot{Cluster: &group.ClusterData{Members: map[string]group.Registration{"n1": {}}}},
		Nodes: []cli.Node{
			node(adminapi.Status{
				Node:   "n1",
				Role:   adminapi.RoleLeader,
				State:  adminapi.StateServing,
				Quorum: adminapi.Quorum{Replicas: 1, Size: 1, InSync: 1, OK: true},
			}),
			node(adminapi.Status{
				Node:     "n2",
				Role:     adminapi.RoleRefused,
				Security: adminapi.Security{Problem: "the certificate was revoked"},
			}),
		},
	})
	require.Equal(t, "healthy", s.Health, s.Reason)
	require.Contains(t, s.Problems[0].Remedy, "n2 is not a member")
}

// After ZooKeeper has lost its data, the leader can return to it before its followers do.
func TestStatusListsFollowersThatZooKeeperDoesNotKnow(t *testing.T) {
	leader := cli.Node{Member: group.Member{Eid: "0000000000", Data: group.MemberData{Node: "n2"}}}
	leader.Status = adminapi.Status{
		Node:   "n2",
		Role:   adminapi.RoleLeader,
		State:  adminapi.StateServing,
		Quorum: adminapi.Quorum{Replicas: 3, Size: 2, InSync: 3, OK: true},
		Followers: []adminapi.Follower{
			{Node: "n1", Voter: true, Connected: true, State: adminapi.StateInSync},
			{Node: "n3", Voter: true, Connected: true, State: adminapi.StateInSync},
		},
	}
	leader.Status.ZooKeeper.Connected = true
	s := assessCluster(cli.Cluster{Nodes: []cli.Node{leader}})
	require.Equal(t, "degraded", s.Health)
	require.Contains(t, s.Reason, "ZooKeeper")
	require.Len(t, s.Nodes, 3)
}

func TestStatusFitsInTheTerminal(t *testing.T) {
	node := &adminapi.Status{
		Node:      "n1",
		Role:      adminapi.RoleFollower,
		State:     adminapi.StateCatchingUp,
		Positions: adminapi.Positions{Append: 1 << 40, Commit: 1 << 40},
		Addresses: adminapi.Addresses{listener.STOMP: "mq1.example.com:61613", listener.Admin: "mq1.example.com:61611"},
	}
	longText := strings.Repeat("word ", 30)
	s := clusterStatus{Health: "degraded", Reason: longText, Advice: longText, Nodes: []nodeStatus{{Node: "n1", Status: node}}}
	var out strings.Builder
	require.NoError(t, s.printWithin(&out, 80))
	for line := range strings.SplitSeq(out.String(), "\n") {
		require.LessOrEqual(t, len(line), 80, line)
	}
	require.Contains(t, out.String(), "catching up")

	out.Reset()
	require.NoError(t, s.print(&out))
	require.Contains(t, out.String(), "mq1.example.com:61611", "a pipe gets all columns")
}

// The JSON status has no epoch and no number of waiting sends unless a leader has reported them.
func TestStatusOmitsUnknownValues(t *testing.T) {
	encoded, err := json.Marshal(assessCluster(cli.Cluster{}))
	require.NoError(t, err)
	for _, key := range []string{"epoch", "waiting_sends", "duration_seconds"} {
		require.NotContains(t, string(encoded), `"`+key+`"`)
	}
}

// An isolated node cannot tell lost hosts from a partition, behind which the other nodes may serve clients.
func TestStatusClaimsNoOutageOfASilentQuorum(t *testing.T) {
	node := func(id string, err error) cli.Node {
		return cli.Node{Member: group.Member{Data: group.MemberData{Node: id}}, Err: err}
	}
	oldLeader := node("n1", nil)
	oldLeader.Status = adminapi.Status{
		Node:   "n1",
		Role:   adminapi.RoleLeader,
		State:  adminapi.StateNoQuorum,
		Quorum: adminapi.Quorum{Replicas: 3, Size: 2, InSync: 1},
	}
	assess := func(err error) clusterStatus {
		return assessCluster(cli.Cluster{
			Nodes:            []cli.Node{oldLeader, node("n2", err), node("n3", err)},
			WithoutZooKeeper: true,
			ZooKeeperErr:     cli.ErrZooKeeperUnreachable,
		})
	}

	s := assess(context.DeadlineExceeded)
	require.Equal(t, "no leader", s.Health)
	require.Regexp(t, "^no quorum reachable: n2 and n3 do not respond", s.headline())
	require.Contains(t, s.Problems[0].Cause, "behind a network partition")
	require.Contains(t, s.Problems[0].Remedy, "n2 and n3 may still serve clients")
	for _, text := range []string{s.Reason, s.Problems[0].Cause, s.Problems[1].Cause} {
		require.NotRegexp(t, "sends are blocked|failover", text)
	}

	// A firewall that rejects the connections to ZooKeeper can also reject those to the other nodes.
	s = assess(syscall.ECONNREFUSED)
	require.Regexp(t, "^no quorum reachable: n2 and n3 do not respond", s.headline())

	oldLeader.Status.ZooKeeper.Connected = true
	s = assess(syscall.ECONNREFUSED)
	require.Regexp(t, "^unavailable: .*sends are blocked", s.headline())
}

// One node without a connection does not show that the ZooKeeper servers are down.
func TestStatusCountsAllServersAsDownOnlyInAnOutage(t *testing.T) {
	n1 := cli.Node{Member: group.Member{Data: group.MemberData{Node: "n1"}}}
	n1.Status.Quorum.Replicas = 3
	n1.Status.ZooKeeper.Ensemble = []adminapi.ZooKeeperServer{{Address: "z1:2181"}, {Address: "z2:2181"}}
	cluster := cli.Cluster{Nodes: []cli.Node{n1}, WithoutZooKeeper: true}
	require.Zero(t, assessCluster(cluster).ZooKeeper)

	cluster.ZooKeeperErr = cli.ErrZooKeeperUnreachable
	var out strings.Builder
	require.NoError(t, assessCluster(cluster).print(&out))
	require.Contains(t, out.String(), "0 of 2 servers are serving; not serving: z1:2181, z2:2181")
}

func TestStatusDoesNotCallASilentHostSlow(t *testing.T) {
	var out strings.Builder
	clusterStatus{}.printNodeRow(&out, nodeStatus{Node: "n1", Unreachable: adminapi.NodeSlow})
	require.Equal(t, "n1\t?\ttimed out\n", out.String())
}

func TestFollowerThatFallsFurtherBehindIsLagging(t *testing.T) {
	for catchUp, want := range map[adminapi.CatchUp]string{
		{}:                               "catching up",
		{Rate: 2, Growth: 1, ETASecs: 9}: "catching up",
		{Rate: 1, Growth: 2}:             "lagging",
		{Stalled: true}:                  "lagging",
	} {
		link := adminapi.Follower{Node: "n2", State: adminapi.StateCatchingUp, LagBytes: new(uint64(9)), CatchUp: &catchUp}
		s := clusterStatus{Leader: "n1", Nodes: []nodeStatus{{Node: "n1", Status: &adminapi.Status{Followers: []adminapi.Follower{link}}}}}
		state, _ := s.describeReplication(&adminapi.Status{Node: "n2", State: adminapi.StateCatchingUp})
		require.Equal(t, want, state, "%+v", catchUp)
	}
}
