package nodetest_test

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/health"
	"baton/node/listener"
	"baton/node/nodetest"
)

// manyRetries is a span of simulated time in which a leader tries its default port many times.
const manyRetries = 20 * time.Second

// useDefaultOpenWirePort makes a node derive its OpenWire port from its STOMP port.
func useDefaultOpenWirePort(cfg *node.Config) {
	cfg.Listen[listener.STOMP] = "127.0.0.1:10" + cfg.ID[1:] + "3"
	cfg.Listen[listener.OpenWire] = ""
}

// takeOpenWirePort listens on the default OpenWire port of a node.
func takeOpenWirePort(t *testing.T, c *nodetest.Cluster, id string) net.Listener {
	t.Helper()
	ln, err := memnet.For(t).Listen(t.Context(), listener.OpenWire.Derive(c.NodeConfig(id).Listen[listener.STOMP]))
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	return ln
}

// awaitOpenWire waits until the leader reports no closed port, and then connects to its published OpenWire address.
func awaitOpenWire(t *testing.T, c *nodetest.Cluster) {
	t.Helper()
	c.Until("the OpenWire port is open", func() string { return c.Status(c.Leader()).ClosedPort })
	dialAsJava(t, c)
}

// suspendService stops ZooKeeper and the followers, and waits until the leader has closed its client ports.
func suspendService(c *nodetest.Cluster, leader string) {
	c.StopZooKeeper()
	c.Stop(c.Followers(leader)...)
	c.Until("the leader has closed its client ports", func() string {
		if c.CountLogLines(leader, "stopped accepting client connections") == 0 {
			return "they are open"
		}
		return ""
	})
}

func TestDefaultOpenWirePortInUse(t *testing.T) {
	t.Parallel()
	memnet.Run(t, "before the node starts", func(t *testing.T) {
		c := nodetest.New(t, nodetest.Config{Nodes: 1, Edit: useDefaultOpenWirePort})
		taken := takeOpenWirePort(t, c, "n1")
		c.StartNodes("n1")
		epoch := c.Status(c.Leader()).Epoch
		synctest.Sleep(manyRetries)
		findHealth := func() health.Health {
			status := c.Status("n1")
			return health.Find(health.Cluster{Now: status.Now, Nodes: []adminapi.NodeReport{{Node: "n1", Status: &status}}})
		}
		verdict := findHealth()
		require.Equal(t, health.Degraded, verdict.Condition)
		require.Contains(t, verdict.Reason, "n1 does not serve OpenWire")
		for _, p := range verdict.Problems {
			require.NotContains(t, p.Remedy, "estart")
		}
		stomp, err := memnet.Dial(t, c.Status("n1").Addresses[listener.STOMP])
		require.NoError(t, err)
		defer stomp.Close()

		taken.Close()
		awaitOpenWire(t, c)
		require.Equal(t, health.Healthy, findHealth().Condition)
		require.Equal(t, epoch, c.Status("n1").Epoch)
		require.Zero(t, c.CountLogLines("n1", "stopped accepting client connections"))
		require.Equal(t, 1, c.CountLogLines("n1", "cannot open the default client port; retrying"))
		require.Equal(t, 1, c.CountLogLines("n1", "default client port opened"))
	})
	memnet.Run(t, "during a leadership transfer", func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: useDefaultOpenWirePort})
		first := c.Healthy()
		second := c.Followers(first)[0]
		taken := takeOpenWirePort(t, c, second)
		require.NoError(t, c.Transfer(first, second))
		require.Equal(t, second, c.Healthy())
		require.NotEmpty(t, c.Status(second).ClosedPort)
		taken.Close()
		awaitOpenWire(t, c)

		require.NoError(t, c.Transfer(second, first))
		require.Equal(t, first, c.Healthy())
		takeOpenWirePort(t, c, second) // a follower has released the port
	})
	memnet.Run(t, "until the leader has stepped down", func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: useDefaultOpenWirePort})
		first := c.Healthy()
		second := c.Followers(first)[0]
		taken := takeOpenWirePort(t, c, second)
		require.NoError(t, c.Transfer(first, second))
		require.Equal(t, second, c.Healthy())
		require.NoError(t, c.Transfer(second, first))
		require.Equal(t, first, c.Healthy())
		taken.Close()
		synctest.Sleep(manyRetries)
		require.Empty(t, c.Status(second).ClosedPort)
		takeOpenWirePort(t, c, second) // a follower does not open the port
	})
	memnet.Run(t, "around a suspension", func(t *testing.T) {
		c := nodetest.New(t, nodetest.Config{Edit: useDefaultOpenWirePort})
		taken := map[string]net.Listener{}
		for _, id := range c.IDs() {
			taken[id] = takeOpenWirePort(t, c, id)
		}
		c.StartNodes(c.IDs()...)
		leader := c.Healthy()
		followers := c.Followers(leader)
		suspendService(c, leader)
		taken[leader].Close()
		synctest.Sleep(manyRetries)
		require.Empty(t, c.Status(leader).ClosedPort)
		taken[leader] = takeOpenWirePort(t, c, leader) // a suspended leader does not open the port

		c.StartZooKeeper()
		c.StartNodes(followers...)
		require.NotEmpty(t, c.Status(c.Healthy()).ClosedPort)
		for _, ln := range taken {
			ln.Close()
		}
		awaitOpenWire(t, c)
	})
}
