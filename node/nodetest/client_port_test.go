package nodetest_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/health"
	"baton/node/listener"
	"baton/node/nodetest"
)

// clusterHealth returns the health of the running nodes.
func clusterHealth(c *nodetest.Cluster) health.Health {
	var cluster health.Cluster
	for _, id := range c.Running() {
		status := c.Status(id)
		cluster.Now = status.Now
		cluster.Nodes = append(cluster.Nodes, adminapi.NodeReport{Node: id, Status: &status})
	}
	return health.Find(cluster)
}

// startWeighted starts three nodes with default OpenWire ports. n1 leads, and n2 wins a tie with n3.
func startWeighted(t *testing.T) *nodetest.Cluster {
	c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
		useDefaultOpenWirePort(cfg)
		cfg.Weight = map[string]int{"n1": 3, "n2": 2, "n3": 1}[cfg.ID]
	}})
	if leader := c.Healthy(); leader != "n1" {
		require.NoError(t, c.Transfer(leader, "n1"))
	}
	require.Equal(t, "n1", c.Healthy())
	return c
}

func TestClientPortOfAFollower(t *testing.T) {
	t.Parallel()
	memnet.Run(t, "is reported", func(t *testing.T) {
		c := startWeighted(t)
		stomp, err := memnet.For(t).Listen(t.Context(), c.NodeConfig("n2").Listen[listener.STOMP])
		require.NoError(t, err)
		synctest.Sleep(manyRetries)
		require.Equal(t, health.Degraded, clusterHealth(c).Condition)
		require.Contains(t, clusterHealth(c).Reason, "n2 would not serve STOMP")
		require.ErrorContains(t, c.Transfer("n1", "n2"), "another process uses a client port of n2")
		stomp.Close()
		synctest.Sleep(manyRetries)
		require.Equal(t, health.Healthy, clusterHealth(c).Condition)
		require.Equal(t, 1, c.CountLogLines("n2", "another process uses a client port"))
	})
	for name, endLeadership := range map[string]func(*nodetest.Cluster){
		"loses the election": func(c *nodetest.Cluster) {
			c.StopAll()
			c.StartNodes("n2", "n3")
		},
		"is not the successor": func(c *nodetest.Cluster) { c.Stop("n1") },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := startWeighted(t)
			epoch := c.Status("n1").Epoch
			takeOpenWirePort(t, c, "n2")
			synctest.Sleep(manyRetries)
			require.Contains(t, clusterHealth(c).Reason, "n2 would not serve OpenWire")
			endLeadership(c)
			require.Equal(t, "n3", c.Healthy())
			require.Equal(t, epoch+1, c.Status("n3").Epoch)
		})
	}
}

func TestLeaderWithoutItsOpenWirePort(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*node.Config){
		"own ports": useDefaultOpenWirePort,
		"one port for all nodes": func(cfg *node.Config) {
			cfg.Listen[listener.STOMP] = "127.0.0.1:1003"
			cfg.Listen[listener.OpenWire] = ""
		},
	} {
		memnet.Run(t, "stays if all nodes lack it: "+name, func(t *testing.T) {
			c := nodetest.New(t, nodetest.Config{Edit: edit})
			takeOpenWirePort(t, c, "n1")
			if name == "own ports" {
				takeOpenWirePort(t, c, "n2")
				takeOpenWirePort(t, c, "n3")
			}
			c.StartNodes(c.IDs()...)
			epoch := c.Status(c.Healthy()).Epoch
			synctest.Sleep(manyRetries)
			require.Equal(t, epoch, c.Status(c.Healthy()).Epoch)
		})
	}
	memnet.Run(t, "transfers once", func(t *testing.T) {
		c := startWeighted(t)
		takeOpenWirePort(t, c, "n2")
		require.NoError(t, c.Transfer("n1", "n2")) // before n2 has checked its ports
		takeOpenWirePort(t, c, "n1")
		epoch := c.Status(c.Healthy()).Epoch
		synctest.Sleep(manyRetries)
		require.Equal(t, "n3", c.Healthy())
		require.Equal(t, epoch+1, c.Status("n3").Epoch)
		awaitOpenWire(t, c)
	})
}

func TestNodesOnOneMachineShareClientPorts(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			// The OpenWire port of each node is the STOMP port of the next.
			cfg.Listen[listener.STOMP] = map[string]string{"n1": "127.0.0.1:1003", "n2": "127.0.0.1:1006", "n3": "127.0.0.1:1009"}[cfg.ID]
			cfg.Listen[listener.OpenWire] = ""
		}})
		for range 2 {
			leader := c.Healthy()
			synctest.Sleep(manyRetries)
			require.Equal(t, health.Healthy, clusterHealth(c).Condition, clusterHealth(c).Reason)
			require.NoError(t, c.Transfer(leader, c.Followers(leader)[0]))
		}
	})
}
