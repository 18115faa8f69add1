package health_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/health"
)

func TestZooKeeperOutageShowsTheCurrentError(t *testing.T) {
	c := newCluster()
	fail := func(message string, tls bool, nodes ...*adminapi.Status) {
		for _, s := range nodes {
			s.ZooKeeper = adminapi.ZooKeeper{Error: message, TLSFailed: tls}
		}
	}
	c.input.ZooKeeperUnreachable = true
	c.input.ZooKeeperError = "zk:2181: timed out"
	require.Contains(t, describe(c.run(0, nil)), "still connected to it; zk:2181: timed out")

	c.input.ZooKeeperUnreachable = false
	fail("connection refused", false, c.n2)
	require.Contains(t, describe(c.run(0, nil)), "it cannot vote; connection refused")

	fail("connection refused", false, c.n1, c.n2, c.n3)
	fail("unknown authority", true, c.n2)
	list := c.run(0, nil)
	require.Len(t, list, 1)
	require.Contains(t, list[0].Cause, "unknown authority")
	require.Contains(t, list[0].Remedy, "--zk-tls directory of n2")
}

func TestZooKeeperOutageMentionsOnlyAnExistingLeader(t *testing.T) {
	c := newCluster()
	for _, s := range []*adminapi.Status{c.n1, c.n2, c.n3} {
		s.ZooKeeper = adminapi.ZooKeeper{Error: "connection refused"}
	}
	remedy := func() string {
		list := c.run(0, nil)
		i := slices.IndexFunc(list, func(p health.Problem) bool { return p.Object == health.OnZooKeeper })
		require.GreaterOrEqual(t, i, 0, describe(list))
		return list[i].Remedy
	}
	require.Contains(t, remedy(), "Do not restart any node")

	c.n1.Role = adminapi.RoleFollower
	require.NotContains(t, remedy(), "restart")
}

// A leader that does not respond to the caller can still serve clients.
func TestZooKeeperOutageMentionsALeaderWithoutAStatus(t *testing.T) {
	for _, silent := range []int{1, 2} {
		nodes := healthyNodes(3)
		for i := range nodes {
			nodes[i].Status.ZooKeeper = adminapi.ZooKeeper{Error: "connection refused"}
		}
		for i := range silent {
			nodes[i] = adminapi.NodeReport{Node: nodes[i].Node, Unreachable: adminapi.NodeSlow}
		}
		list := health.Find(health.Cluster{Nodes: nodes, ZooKeeperUnreachable: true}).Problems
		i := slices.IndexFunc(list, func(p health.Problem) bool { return p.Object == health.OnZooKeeper })
		require.GreaterOrEqual(t, i, 0, describe(list))
		require.Contains(t, list[i].Remedy, "Do not restart any node", "%d nodes without a status", silent)
	}
}

// setEnsemble makes a node see the servers zk1, zk2 and so on. Their state has held for one minute.
func setEnsemble(s *adminapi.Status, servers int, missing ...int) {
	s.ZooKeeper.Ensemble = nil
	for i := 1; i <= servers; i++ {
		server := adminapi.ZooKeeperServer{Address: fmt.Sprint("zk", i), Since: s.Now.Add(-time.Minute)}
		server.Missing = slices.Contains(missing, i)
		server.Serving = !server.Missing
		s.ZooKeeper.Ensemble = append(s.ZooKeeper.Ensemble, server)
	}
}

func TestZooKeeperServers(t *testing.T) {
	c := newCluster()
	c.run(0, nil)
	find := func(servers int, missing ...int) health.Health {
		for _, s := range []*adminapi.Status{c.n1, c.n2, c.n3} {
			setEnsemble(s, servers, missing...)
		}
		return health.Find(c.input)
	}
	require.Empty(t, find(1).Problems)
	require.Empty(t, find(3).Problems)

	h := find(3, 2)
	require.Equal(t, health.Degraded, h.Condition)
	require.Equal(t, health.Ensemble{Servers: 3, Serving: 2, Down: []string{"zk2"}}, h.ZooKeeper)
	require.Len(t, h.Problems, 1)
	require.Regexp(t, "^server zk2 down for .*; 2 of 3 servers are serving; one more failure", h.Problems[0].Cause)
	require.Len(t, health.FindLocal(c.n2), 1)

	c.n3.ZooKeeper.Ensemble[1].Address = "alias"
	require.Len(t, health.Find(c.input).Problems, 1, "two names of one server")

	require.Contains(t, describe(find(5, 2).Problems), "ZooKeeper tolerates 1 more failure")
	require.Len(t, find(5, 2, 4).Problems, 2)

	find(3, 2)
	c.n1.ZooKeeper.Ensemble[1] = adminapi.ZooKeeperServer{Address: "zk2", Serving: true, Since: c.n1.Now}
	require.Empty(t, health.Find(c.input).Problems, "n1 is the first to notice that the server has returned")

	find(3)
	setEnsemble(c.n2, 3, 3)
	h = health.Find(c.input)
	require.Equal(t, health.Healthy, h.Condition)
	require.Equal(t, 3, h.ZooKeeper.Serving)
	require.Len(t, h.Problems, 1)
	require.Contains(t, describe(h.Problems), "n2 | cannot reach ZooKeeper at zk3")

	for _, s := range []*adminapi.Status{c.n1, c.n2, c.n3} {
		s.ZooKeeper.Connected = false
	}
	h = find(3, 1, 2)
	require.Len(t, h.Problems, 1)
	require.Equal(t, health.ZooKeeperLost, h.Problems[0].Kind)
}

func TestMajorityWithoutASessionPreventsFailover(t *testing.T) {
	nodes := healthyNodes(5)
	for i, want := range []health.Severity{health.Warning, health.Warning, health.Critical} {
		nodes[i].Status.ZooKeeper.Connected = false
		h := health.Find(health.Cluster{Nodes: nodes})
		require.Equal(t, health.Degraded, h.Condition)
		require.Equal(t, want, h.Problems[0].Severity)
	}
	require.Contains(t, health.Find(health.Cluster{Nodes: nodes}).Reason, "failover is unavailable")
}

func TestStoppedNodeCountsTowardALostFailover(t *testing.T) {
	nodes := healthyNodes(5)
	nodes[2].Status.ZooKeeper.Connected = false
	nodes[3].Status.ZooKeeper.Connected = false
	nodes[4].Status = nil
	nodes[4].Unreachable = adminapi.NodeNoSession
	require.Contains(t, health.Find(health.Cluster{Nodes: nodes}).Reason, "failover is unavailable")
}

// A follower that starts without ZooKeeper cannot look up the leader's address.
func TestRestartedFollowerNeedsZooKeeper(t *testing.T) {
	for _, role := range []string{adminapi.RoleStarting, adminapi.RoleElecting} {
		c := newCluster()
		c.run(0, nil)
		c.loseSync(0, adminapi.Follower{})
		c.loseSync(1, adminapi.Follower{})
		c.input.Nodes[1] = adminapi.NodeReport{Node: "n2", Unreachable: adminapi.NodePortClosed}
		c.n1.ZooKeeper.Connected = false
		c.n3.ZooKeeper.Connected = false
		c.n3.Role = role
		c.n3.Link = nil
		list := health.Find(c.input).Problems
		require.Equal(t, health.QuorumLost, list[0].Kind)
		require.Equal(t, "Restore the connection from n3 to ZooKeeper, which has the leader's address.", list[0].Remedy)
		require.NotContains(t, fmt.Sprint(list), "reason in the logs of n3")
	}
}

func TestRefusalByZooKeeperExplainsTheMissingLeader(t *testing.T) {
	s := newCluster().n2
	s.Role = adminapi.RoleStarting
	s.Link = nil
	s.ZooKeeper.JoinError = "create /mq/staging: ZooKeeper denied access"
	h := health.Find(health.Cluster{Nodes: []adminapi.NodeReport{{Node: s.Node, Status: s}}})
	require.Contains(t, h.Reason, s.ZooKeeper.JoinError)
	require.Equal(t, health.NoLeader, h.Problems[0].Kind)
	require.Contains(t, h.Problems[0].Remedy, "ACLs")
}
