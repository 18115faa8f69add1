package nodetest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/ensemble/ensembletest"
	"baton/node/nodetest"
)

func TestClusterOnRealZooKeeper(t *testing.T) {
	// Real time: ZooKeeper runs in another process.
	skipUnlessLong(t)
	c := nodetest.Start(t, nodetest.Config{ZooKeeper: []string{ensembletest.Standalone(t)}})
	orders := c.Traffic("orders")
	leader := c.Healthy()
	stop := orders.Produce(2)
	orders.AwaitReceipts(50)
	c.Stop(leader)
	require.NotEqual(t, leader, c.Healthy())
	orders.AwaitReceipts(50)
	stop()
	c.StopAll()
	c.StartNodes(c.IDs()...)
	c.Converged()
	orders.ExactlyOnce()
}
