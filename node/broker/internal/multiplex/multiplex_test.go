package multiplex_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/multiplex"
)

// part records the last tag that was acknowledged.
type part struct {
	multiplex.Part[any]
	acked uint64
}

func (p *part) AckWritten(tag uint64) { p.acked = tag }

func TestPartsSharePrefetchAndTags(t *testing.T) {
	var prefetch atomic.Int64
	prefetch.Store(3)
	n := multiplex.New[any](nil, &prefetch, false, func(int) bool { return true })
	a := &part{}
	b := &part{}
	var tags []uint64
	for i, p := range []*part{a, b, a} {
		require.True(t, n.Reserve(p, 1, false))
		n.Deliver(p, uint64(10+i), "", func(tag uint64) { tags = append(tags, tag) })
	}
	require.False(t, n.Reserve(b, 1, false))
	require.Equal(t, []uint64{1, 2, 3}, tags)
	n.AckWritten(2)
	require.Equal(t, []uint64{10, 11}, []uint64{a.acked, b.acked})
}
