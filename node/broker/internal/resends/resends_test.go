package resends_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/resends"
)

func TestDuplicateCountsOnce(t *testing.T) {
	var table resends.Table
	var count atomic.Uint64
	table.Track("m", &count)
	for _, id := range []string{"m", "m", "other"} {
		table.CountDuplicate(id)
	}
	require.EqualValues(t, 1, count.Load())
}
