package nodetest_test

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/demo/tcpproxy"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/nodetest"
	"baton/zkclient/group"
)

// zooKeeperDialer returns a dialer on the network of t.
func zooKeeperDialer(t *testing.T) zk.Dialer {
	return func(_, address string, _ time.Duration) (net.Conn, error) { return memnet.Dial(t, address) }
}

// startWithUnreachableFollower returns a cluster that n1 leads. n2 follows it, but accepts no connection. n2 would
// win every tie against n3, because it has the higher weight and the lower ID.
func startWithUnreachableFollower(t *testing.T) *nodetest.Cluster {
	c := nodetest.Start(t, nodetest.Config{Links: true, Edit: func(cfg *node.Config) {
		cfg.ElectionTimeout = 2 * time.Second // also the time limit of a probe
		if cfg.ID == "n2" {
			cfg.Weight = 9
		}
	}})
	if leader := c.Healthy(); leader != "n3" {
		require.NoError(t, c.Transfer(leader, "n3"))
	}
	require.Equal(t, "n3", c.Healthy())
	c.Link("n1", "n2").Partition(tcpproxy.PartitionSilent)
	c.Link("n3", "n2").Partition(tcpproxy.PartitionSilent)
	awaitUnreachable(t, c, "n1", "n2")
	awaitUnreachable(t, c, "n3", "n2")

	// A node reads a change of ZooKeeper later than the test. n1 has read both reports when it wins a later election.
	require.NoError(t, c.Transfer("n3", "n1"))
	require.Equal(t, "n1", c.Healthy())
	c.Traffic("orders").Send(1)
	c.Converged()
	return c
}

// awaitUnreachable waits until the member znode of a node lists exactly the given nodes as unreachable.
func awaitUnreachable(t *testing.T, c *nodetest.Cluster, id string, want ...string) {
	conn, _, err := zk.Connect(c.NodeConfig(id).ZK, nodetest.WaitTimeout, zk.WithLogInfo(false), zk.WithDialer(zooKeeperDialer(t)))
	require.NoError(t, err)
	defer conn.Close()
	c.Until(id+" publishes its probes", func() string {
		data, _, err := conn.Get("/baton/0" + c.Status(id).ZooKeeper.Eid)
		if err != nil {
			return err.Error()
		}
		member, err := group.DecodeMember(data)
		require.NoError(t, err)
		if !slices.Equal(member.Unreachable, want) {
			return fmt.Sprintf("it cannot reach %v", member.Unreachable)
		}
		return ""
	})
}

func TestUnreachableFollowerLosesATiedElection(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := startWithUnreachableFollower(t)
		epoch := c.Status("n1").Epoch
		c.StopZooKeeper() // the leader cannot transfer leadership when it stops
		c.Stop("n1")
		c.StartZooKeeper()
		var elected []nodetest.Event
		c.Until("a leader is elected", func() string {
			elected = slices.Concat(c.Events("n2", adminapi.KindElected), c.Events("n3", adminapi.KindElected))
			elected = slices.DeleteFunc(elected, func(e nodetest.Event) bool { return e.Epoch <= epoch })
			if len(elected) == 0 {
				return "no election"
			}
			return ""
		})
		require.Contains(t, elected[0].Text, "it is the most reachable")
		require.Equal(t, "n3", c.Leader())
		c.Traffic("later").Send(1)
	})
}

func TestTransferAvoidsAnUnreachableFollower(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := startWithUnreachableFollower(t)
		require.ErrorContains(t, c.Transfer("n1", "n2"), "n2 would have no quorum, because n1 and n3 cannot reach")
		require.NoError(t, c.Transfer("n1", ""))
		require.Equal(t, "n3", c.Healthy())

		// A transfer right after the repair waits for the next probes.
		c.HealLinks()
		require.NoError(t, c.Transfer("n3", "n2"))
		require.Equal(t, "n2", c.Healthy())
		awaitUnreachable(t, c, "n1")
		awaitUnreachable(t, c, "n3")
	})
}
