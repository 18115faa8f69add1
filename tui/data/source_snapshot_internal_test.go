package data

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
)

func TestSnapshotsShareAnUnchangedFailoverList(t *testing.T) {
	var s Source
	first := s.shareRuns([]failover.Run{{ID: 1}})
	require.Same(t, &first[0], &s.shareRuns([]failover.Run{{ID: 1}})[0])
	changed := []failover.Run{{ID: 1, LeaderAfter: "n2"}}
	require.Equal(t, changed, s.shareRuns(changed))
	require.Empty(t, first[0].LeaderAfter)
}

// A leader without a quorum closes its client ports, and then has no list of connections.
func TestProducersDoNotExceedTheConnections(t *testing.T) {
	var s Source
	now := time.Unix(1e9, 0)
	producer := adminapi.Connection{Activity: adminapi.Activity{SendsTo: []string{"/queue/a"}}}
	s.mu.clients.Observe(now, adminapi.ConnectionChanges{Epoch: 1, Connections: []adminapi.Connection{producer}})
	status := adminapi.Status{Role: adminapi.RoleLeader, Epoch: 1}
	for connections, want := range []int{0, 1, 1} {
		status.Clients.Connections = connections
		require.Equal(t, want, s.countProducersLocked(&status), "%d connections", connections)
	}
}
