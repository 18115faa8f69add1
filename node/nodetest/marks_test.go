package nodetest_test

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/nodetest"
	"baton/node/protocol/openwire"
	"baton/store"
)

// countFlagged receives n messages of the queue "orders" without acknowledging them, and returns how many have
// JMSRedelivered. It leaves the connection open, and returns when the delivery mark has fallen back to the last delivery.
func countFlagged(t *testing.T, c *nodetest.Cluster, n int) (flagged int) {
	t.Helper()
	j := dialAsJava(t, c)
	j.write(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: "ID:java", Value: 1}})
	j.write(&openwire.ConsumerInfo{
		ConsumerID:   openwire.ConsumerID{ConnectionID: "ID:java", SessionID: 1, Value: 1},
		Destination:  openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: "orders"},
		PrefetchSize: int32(n),
	})
	for n > 0 {
		if d, ok := j.read().(*openwire.MessageDispatch); ok {
			n--
			flagged += int(min(d.Message.RedeliveryCounter, 1))
		}
	}
	synctest.Sleep(2 * time.Second)
	return flagged
}

func TestFailoverFlagsDeliveredMessagesForJMS(t *testing.T) {
	t.Parallel()
	for mode, want := range map[string]int{"quorum_disk": 5, "local_disk": 40} {
		memnet.Run(t, mode, func(t *testing.T) {
			c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
				enableOpenWire(cfg)
				cfg.Sync = mode
			}})
			c.Healthy()
			c.Traffic("orders").Send(40)
			require.Zero(t, countFlagged(t, c, 5))
			for range 2 {
				leader := c.Healthy()
				c.Stop(leader)
				c.Leader()
				c.StartNodes(leader)
			}
			require.Equal(t, want, countFlagged(t, c, 40))
		})
	}
}

// The original cluster can have delivered any message after the backup.
func TestRestoredBackupFlagsAllMessagesForJMS(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		cfg := nodetest.Config{Nodes: 1, Edit: enableOpenWire}
		c := nodetest.Start(t, cfg)
		c.Traffic("orders").Send(40)
		admin := adminapi.Client{Address: c.Status(c.Leader()).Addresses[listener.Admin], HTTP: c.HTTP(adminapi.HTTPConfig{})}
		file, _, err := admin.Backup(c.RequestContext())
		require.NoError(t, err)
		backup, err := io.ReadAll(file)
		require.NoError(t, err)
		require.NoError(t, file.Close())
		c.StopAll()

		c = nodetest.New(t, cfg)
		_, err = store.Restore(t.Context(), store.Config{Dir: c.NodeConfig("n1").DataDir}, "n1", bytes.NewReader(backup))
		require.NoError(t, err)
		c.StartNodes("n1")
		require.Equal(t, 40, countFlagged(t, c, 40))
	})
}

// The log of a forced recovery can lack the latest marks.
func TestForcedRecoveryFlagsAllMessagesForJMS(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: enableOpenWire})
		leader := c.Healthy()
		c.Traffic("orders").Send(40)
		c.Converged()
		followers := c.Followers(leader)
		c.Stop(followers[0])
		require.Zero(t, countFlagged(t, c, 5))

		c.Stop(leader, followers[1])
		c.Wipe(leader)
		c.Wipe(followers[1])
		c.StartNodes(c.IDs()...)
		c.Until("the operator can accept the loss", func() string { return forceRecovery(t, c) })
		require.Equal(t, 40, countFlagged(t, c, 40))
	})
}
