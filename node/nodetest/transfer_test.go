package nodetest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/nodetest"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver/stomptest"
)

// The leader's view of the cluster znode lags behind recent writes, such as a membership change.
func TestTransferRetriesAfterVersionConflict(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.New(t, nodetest.Config{})
		c.StartNodes(c.IDs()...)
		leader := c.Healthy()
		conn, _, err := zk.Connect(c.NodeConfig(leader).ZK, 10*time.Second, zk.WithLogInfo(false), zk.WithDialer(zooKeeperDialer(t)))
		require.NoError(t, err)
		defer conn.Close()
		const path = "/baton/cluster"
		for range 5 {
			started := make(chan struct{})
			done := make(chan struct{})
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
	})
}

// A client distinguishes a stale leader from a new one by the epoch in CONNECTED.
func TestConnectedReportsEpoch(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		leader := c.Healthy()
		require.NoError(t, c.Transfer(leader, c.Followers(leader)[0]))
		leader = c.Healthy()
		socket, err := memnet.Dial(t, c.Stomp(leader))
		require.NoError(t, err)
		conn := stomptest.NewConn(socket)
		defer conn.Close()
		require.NoError(t, conn.Write(stomp.CmdConnect, ""))
		connected, err := conn.Await(stomp.CmdConnected)
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(c.Status(leader).Epoch), connected.Get(stomp.HeaderEpoch))
	})
}
