package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/load"
	"baton/node/adminapi"
)

func TestStatusOfANewLeaderMakesTheLossUnknown(t *testing.T) {
	for mode, unknown := range map[string]bool{"local_disk": true, "quorum_disk": false} {
		c, l := &Cluster{}, &load.Load{}
		c.load.Store(l)
		ledger := l.Ledger()
		ledger.Confirmed(ledger.Sent(ledger.AddProducer("orders", false)))
		c.noteLeader(&adminapi.Status{Role: adminapi.RoleLeader, Epoch: 1, Sync: mode})
		require.False(t, ledger.Summary().LossUnknown, "the first election is no failover")
		c.noteLeader(&adminapi.Status{Role: adminapi.RoleLeader, Epoch: 2, Sync: mode})
		require.Equal(t, unknown, ledger.Summary().LossUnknown, mode)
	}
}
