package demo

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
)

func TestFullStoreIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := make([]cluster.NodeStatus, 2) // the first node has reported no status
		store := &nodes[1].Status.Usage.Store
		store.Limit = 12 << 20
		var lines []string
		watchStoreLimit(t.Context(), func() []cluster.NodeStatus {
			store.Used += 4 << 20
			return nodes
		}, func(s string) { lines = append(lines, s) })
		require.Equal(t, store.Limit, store.Used)
		require.Len(t, lines, 1)
		require.Contains(t, lines[0], "the store is full (12 MiB)")
	})
}
