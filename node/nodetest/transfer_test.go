package nodetest_test

import (
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"baton/node/nodetest"
)

// The leader's view of the cluster znode lags behind recent writes, such as a membership change.
func TestTransferRetriesAfterVersionConflict(t *testing.T) {
	c := nodetest.New(t, nodetest.Config{})
	c.StartNodes(c.IDs()...)
	leader := c.Healthy()
	conn, _, err := zk.Connect(c.NodeConfig(leader).ZK, 10*time.Second, zk.WithLogInfo(false))
	require.NoError(t, err)
	defer conn.Close()
	const path = "/baton/cluster"
	for range 5 {
		started, done := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(done)
			for i := range 100 {
				if data, stat, err := conn.Get(path); err == nil {
					_, _ = conn.Set(path, data, stat.Version) // fails if a node wrote first
				}
				if i == 10 {
					close(started)
				}
			}
		}()
		<-started
		to := c.Followers(leader)[0]
		err := c.Transfer(leader, to)
		<-done
		require.NoError(t, err)
		leader = c.Healthy()
	}
}
