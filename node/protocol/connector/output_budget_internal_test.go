package connector

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A transaction to a wide topic fills the outboxes of all subscribers at once.
func TestManyClientsGetShortOutputBuffers(t *testing.T) {
	const clients, message = 1000, 4 << 10
	budget := &outputBudget{max: 256 << 20}
	fill := func() (bytes int) {
		for o := newOutbox(1<<20, budget); o.Reserve(nil, message); {
			bytes += message
		}
		return bytes
	}
	require.Equal(t, 1<<20, fill())
	for range clients {
		require.GreaterOrEqual(t, fill(), unchargedOutput)
	}
	require.LessOrEqual(t, budget.used.Load(), budget.max/4)
}
