package topicindex_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/topicindex"
	"baton/store/record"
)

func TestCandidatesFollowPatterns(t *testing.T) {
	var table topicindex.Table[int]
	table.Add("a.>", 1, nil)
	table.Add("a.b", 2, nil)
	table.Add("c", 3, nil)
	m := topicindex.Select(&record.Message{}, "", new(atomic.Uint64))
	require.ElementsMatch(t, []int{1, 2}, table.AppendCandidates(nil, "a.b", &m))
	require.Equal(t, []int{1}, table.AppendExactCandidates(nil, "a.>", &m))
	table.Remove("c", 3, nil)
	require.False(t, table.HasSubscription("c"))
}
