package failover

import (
	"testing"
	"time"

	"baton/node/adminapi"

	"github.com/stretchr/testify/require"
)

func TestProducersCountsOpenConnectionsThatHaveSent(t *testing.T) {
	at := time.Unix(1, 0)
	sends := adminapi.Activity{SendsTo: []string{"/queue/a"}}
	var h ClientHistory
	h.Observe(at, adminapi.ConnectionChanges{
		Epoch:       2,
		Complete:    true,
		Connections: []adminapi.Connection{{ID: 1, Activity: sends}, {ID: 2, Activity: sends}, {ID: 3}},
	})
	h.Observe(at, adminapi.ConnectionChanges{Epoch: 2})
	require.Equal(t, 2, h.Producers(2))
	h.Observe(at, adminapi.ConnectionChanges{
		Epoch:       2,
		Connections: []adminapi.Connection{{ID: 1, Activity: sends, Closed: at}},
	})
	require.Equal(t, 1, h.Producers(2))
	require.Zero(t, h.Producers(3))
}
