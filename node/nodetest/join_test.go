package nodetest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/nodetest"
)

func TestFullClusterRestart(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		orders.Send(200)
		before := c.Status(c.Healthy())

		c.StopAll()
		c.StartNodes(c.IDs()...)
		c.Converged()
		after := c.Status(c.Leader())
		require.Greater(t, after.Epoch, before.Epoch, "a leader never resumes its epoch")
		require.Equal(t, before.ClusterID, after.ClusterID)
		orders.Send(50)
		orders.ExactlyOnce()
	})
}

func TestIndexIsDerivedFromTheLog(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		done := c.Traffic("done")
		orders.Send(100)
		done.Send(30)
		done.Drain()
		c.Converged()

		c.StopAll()
		for _, id := range c.IDs() {
			c.Remove(id, "index")
		}
		c.StartNodes(c.IDs()...)
		c.Converged()
		for _, id := range c.IDs() {
			c.AwaitEvent(id, adminapi.KindRecovered, func(e nodetest.Event) bool {
				return contains(e.Text, "the index was rebuilt")
			})
			require.EqualValues(t, 100, c.Queue(id, "orders").Depth, id)
			require.EqualValues(t, 30, c.Queue(id, "done").Enqueued, id)
			require.EqualValues(t, 0, c.Queue(id, "done").Depth, "%s: what was acknowledged stays so", id)
		}
		orders.ExactlyOnce()
	})
}

func TestThirdNodeJoinsLater(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.New(t, nodetest.Config{})
		c.StartNodes("n1", "n2")
		leader := c.Healthy()
		require.Equal(t, 2, c.Status(leader).Quorum.InSync)
		orders := c.Traffic("orders")
		orders.Send(100)

		c.StartNodes("n3")
		require.Equal(t, leader, c.Healthy(), "who comes does not move leadership")
		c.Converged()
		require.EqualValues(t, 100, c.Queue("n3", "orders").Depth)
		require.Equal(t, 3, c.Status(leader).Quorum.InSync)

		c.Stop(c.Followers(leader)[0]) // the quorum needs n3 now
		orders.Send(20)
		c.Stop(leader)
		c.StartNodes(leader)
		c.Healthy()
		orders.ExactlyOnce()
	})
}

func TestWipedFollowerRejoinsAsLearner(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		leader := c.Healthy()
		orders := c.Traffic("orders")
		orders.Send(100)
		wiped := c.Followers(leader)[0]
		other := c.Followers(leader)[1]
		old := c.Status(wiped).Incarnation

		c.Stop(wiped)
		c.Wipe(wiped)
		c.StartNodes(wiped)
		require.Equal(t, leader, c.Healthy())
		fresh := c.Status(wiped).Incarnation
		require.NotEqual(t, old, fresh)
		registered := c.AwaitEvent(leader, adminapi.KindRegistered, func(e nodetest.Event) bool {
			return e.Fields["incarnation"] == fresh
		})
		require.Equal(t, wiped, registered.Fields["member"])
		c.Converged()
		require.EqualValues(t, 100, c.Queue(wiped, "orders").Depth)

		c.Stop(other) // now the quorum needs the new disk
		orders.Send(50)
		c.Stop(leader)
		c.StartNodes(other)
		require.Equal(t, wiped, c.Healthy(), "only the new disk holds the last messages")
		orders.ExactlyOnce()
	})
}

func TestNonMembersAreRefused(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		refused := func(id string) adminapi.Status {
			c.AwaitEvent(id, adminapi.KindRefused, nil)
			var s adminapi.Status
			c.Until(id+" is refused", func() string {
				s = c.Status(id)
				if s.Role != adminapi.RoleRefused {
					return "it is " + s.Role
				}
				return ""
			})
			return s
		}
		healthyWithout := func(id string) {
			c.Stop(id)
			c.Healthy()
			c.Traffic("after-" + id).Send(1)
		}

		// A non-member.
		id := c.Add()
		c.StartNodes(id)
		const reason = "n4 is not a cluster member (members: n1, n2, n3); " +
			"add it with baton member add n4, or baton member replace MEMBER --with n4"
		require.Equal(t, reason, refused(id).Reason)
		healthyWithout(id)

		// Member with a different replica count.
		id = c.Followers(c.Healthy())[0]
		c.Stop(id)
		cfg := c.NodeConfig(id)
		cfg.Replicas = 1
		c.StartAs(id, cfg)
		require.Equal(t, id+" is configured for 1 replicas, but the cluster has 3; restart it with --replicas 3", refused(id).Reason)
		healthyWithout(id)
		c.StartNodes(id)
		c.Converged()

		// Data directory of another cluster.
		id = c.Followers(c.Healthy())[0]
		c.Stop(id)
		other := nodetest.New(t, nodetest.Config{Nodes: 1, Edit: func(cfg *node.Config) { cfg.ID = id }})
		other.StartNodes("n1")
		other.Leader()
		other.Stop("n1")
		cfg = c.NodeConfig(id)
		cfg.DataDir = other.NodeConfig("n1").DataDir
		c.StartAs(id, cfg)
		require.Contains(t, refused(id).Reason, "check --zk-path and --data-dir")
		healthyWithout(id)
		c.StartNodes(id)
		c.Converged()

		// Data directory of another node.
		id = c.Followers(c.Healthy())[0]
		c.Stop(id)
		cfg = c.NodeConfig(id)
		cfg.ID = "n7"
		_, err := node.Start(cfg)
		require.ErrorContains(t, err, id)
		require.ErrorContains(t, err, cfg.DataDir)
		c.StartNodes(id)
		c.Converged()
	})
}

func TestCopiedDirectoryIsRefused(t *testing.T) {
	skipUnlessLong(t)
	start := func(t *testing.T, c *nodetest.Cluster) (leader, id, twin string) {
		leader = c.Healthy()
		id, twin = c.Followers(leader)[0], c.Add()
		c.Traffic("before").Send(20)
		c.Converged()
		c.CopyData(id, twin)
		cfg := c.NodeConfig(twin)
		cfg.ID = id
		c.StartAs(twin, cfg)
		return leader, id, twin
	}
	memnet.Run(t, "original process is running", func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		leader, id, twin := start(t, c)
		refused := c.AwaitEvent(twin, adminapi.KindRefused, nil)
		require.Contains(t, refused.Text, "node ID "+id+" is in use by another process (admin address 127.0.0.1:")
		require.Equal(t, adminapi.RoleRefused, c.Status(twin).Role)
		told := c.AwaitEvent(id, adminapi.KindPeerRefused, nil)
		require.Contains(t, told.Text, "that tried to join as "+id)
		c.Traffic("during").Send(20)
		require.Empty(t, c.Events(id, adminapi.KindLinkLost), "the twin took its link")
		c.Stop(id)
		c.Traffic("without").Send(20)
		require.Never(t, func() bool {
			return c.Status(twin).Role != adminapi.RoleRefused
		}, time.Second, 20*time.Millisecond, "it would vote with an old log")
		c.StartAs(id, c.NodeConfig(id))
		c.Stop(twin)
		require.Equal(t, leader, c.Healthy())
		c.Converged()
	})
	memnet.Run(t, "original process is unreachable", func(t *testing.T) {
		nowhere := closedAddress(t)
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			if len(cfg.ID) == 2 && cfg.ID != "n4" {
				cfg.Advertise[listener.Admin] = nowhere
			}
		}})
		_, id, twin := start(t, c)
		err := c.Ended(id)
		require.ErrorContains(t, err, "has joined as "+id+"; give each node a unique --id")
		orders := c.Traffic("orders")
		orders.Send(20)
		orders.ExactlyOnce()
		c.Stop(twin)
	})
}

func TestWrongTokenIsRefusedOnBothSides(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	setup := func(t *testing.T, weight int) *nodetest.Cluster {
		return nodetest.New(t, nodetest.Config{Edit: func(cfg *node.Config) {
			cfg.Token = "right"
			if cfg.ID == "n3" {
				cfg.Token, cfg.Weight = "wrong", weight
			}
		}})
	}
	const refusal = "have different replication tokens; give both the same --repl-token-file"
	served := func(t *testing.T, c *nodetest.Cluster) {
		leader := c.Leader()
		require.NotEqual(t, "n3", leader)
		orders := c.Traffic("orders")
		orders.Send(20)
		for _, f := range c.Status(leader).Followers {
			require.False(t, f.Node == "n3" && f.Connected, "the leader lets it in")
		}
		c.Stop("n3")
		cfg := c.NodeConfig("n3")
		cfg.Token = "right"
		c.StartAs("n3", cfg)
		c.Converged()
		orders.ExactlyOnce()
	}
	memnet.Run(t, "follower has the wrong token", func(t *testing.T) {
		c := setup(t, 1)
		c.StartNodes("n1", "n2")
		c.Healthy()
		c.StartNodes("n3")
		heard := c.AwaitEvent("n3", adminapi.KindRefused, nil)
		require.Contains(t, heard.Text, refusal)
		require.Zero(t, c.Status("n3").Positions.Append, "nothing was given to it")
		leader := c.Leader()
		served(t, c)
		require.Empty(t, c.Events(leader, adminapi.KindPeerRefused), "an unauthenticated peer added an event")
	})
	memnet.Run(t, "leader has the wrong token", func(t *testing.T) {
		c := setup(t, 9)
		c.StartNodes("n3", "n1")
		heard := c.AwaitEvent("n1", adminapi.KindRefused, nil)
		require.Contains(t, heard.Text, refusal)
		c.StartNodes("n2")
		c.AwaitEvent("n3", adminapi.KindResigned, func(e nodetest.Event) bool {
			return contains(e.Text, "too few members are connected to it")
		})
		served(t, c)
	})
}
