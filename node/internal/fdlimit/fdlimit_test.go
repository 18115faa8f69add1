package fdlimit_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/internal/fdlimit"
)

func TestAdminConnectionsLeaveDescriptorsForClients(t *testing.T) {
	const maxConnections = 10_000
	for limit, want := range map[fdlimit.Limit]int{0: 0, 320: 16, 1024: 96, 11_000: 744} {
		require.Equal(t, want, limit.AdminConnections(maxConnections), "limit %d", limit)
	}
}
