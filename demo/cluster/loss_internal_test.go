package cluster

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/load"
	"baton/node/adminapi"
)

func TestStatusOfANewLeaderMakesTheLossUnknown(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	for mode, unknown := range map[string]bool{"local_disk": true, "quorum_disk": false} {
		l, err := load.Start(load.Config{Addresses: []string{silent.Addr().String()}})
		require.NoError(t, err)
		require.NoError(t, l.Close()) // the test needs only the ledger
		c := &Cluster{}
		c.load.Store(l)
		ledger := l.Ledger()
		ledger.Confirmed(ledger.Sent(ledger.AddProducer("orders", false)))
		c.noteLeader(&adminapi.Status{Role: adminapi.RoleLeader, Epoch: 1, Sync: mode})
		require.False(t, ledger.Summary().LossUnknown, "the first election is no failover")
		c.noteLeader(&adminapi.Status{Role: adminapi.RoleLeader, Epoch: 2, Sync: mode})
		require.Equal(t, unknown, ledger.Summary().LossUnknown, mode)
	}
}
