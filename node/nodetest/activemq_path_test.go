package nodetest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/nodetest"
	"baton/zkclient"
	"baton/zkclient/group"
)

const activeMQMember = `{"id":"localhost","container":null,"address":null,"position":-1,"weight":1,"elected":null}`

func TestNodeRefusesThePathOfActiveMQ(t *testing.T) {
	t.Parallel()
	for name, suffix := range map[string]string{"same path": "", "child": "/baton", "grandchild": "/baton/prod"} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				c := nodetest.New(t, nodetest.Config{Nodes: 1})
				zk, path := createZnode(t, c, "0", activeMQMember, zkclient.Ephemeral|zkclient.Sequential)
				cfg := c.NodeConfig("n1")
				cfg.ZKPath = path + suffix
				cfg.ZKPassword = "baton:secret-of-the-test"
				c.StartAs("n1", cfg)
				err := c.Ended("n1")
				require.ErrorIs(t, err, group.ErrActiveMQ)
				require.ErrorIs(t, err, node.ErrConfig)
				_, stat, err := zk.Children(t.Context(), path)
				require.NoError(t, err)
				require.EqualValues(t, 1, stat.Cversion, "the node must not create any znode")

				cfg.ZKPath = path + "-baton"
				c.StartAs("n1", cfg)
				c.Healthy()
			})
		})
	}
}

// The stray broker can have the name of Baton's group.
func TestActiveMQStopsNoNodeOfAnEstablishedCluster(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		leader := c.Healthy()
		createZnode(t, c, "0", activeMQMember, zkclient.Ephemeral|zkclient.Sequential)
		namesake := strings.Replace(activeMQMember, "localhost", "baton", 1)
		zk, path := createZnode(t, c, "0", namesake, zkclient.Ephemeral|zkclient.Sequential)
		observer := group.Observe(group.Config{Client: zk, Path: path})
		defer observer.Close()
		require.Eventually(t, func() bool { return observer.Snapshot().Connected }, time.Minute, time.Millisecond)
		require.Len(t, observer.Snapshot().Members, 3, "the status must list no stray broker as a node")

		c.Stop(leader)
		require.NotEqual(t, leader, c.Leader())
		require.NoError(t, node.CheckRejoin(t.Context(), c.NodeConfig(leader), node.Predecessor{}))
		c.StartNodes(leader)
		c.Healthy()

		nodes := []string{"n1", "n2", "n3"}
		for _, id := range nodes {
			c.Stop(id)
		}
		c.StartNodes(nodes...)
		c.Healthy()
	})
}
