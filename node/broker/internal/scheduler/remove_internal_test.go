package scheduler

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
)

func TestPartialFailureAffectsOnlyTheUnfinishedRemovals(t *testing.T) {
	type seqs = []record.Sequence
	refused := errors.New("refused")
	group := []*removal{{found: seqs{1, 2}}, {found: seqs{2, 3, 5}}, {found: seqs{4}}, {found: seqs{6}}}
	assignResults(group, seqs{1, 2, 3}, seqs{5, 6}, refused)
	require.Equal(t, []*removal{
		{found: seqs{1, 2}, removed: seqs{1, 2}},
		{found: seqs{2, 3, 5}, removed: seqs{3}, err: refused},
		{found: seqs{4}}, // was already gone
		{found: seqs{6}, err: refused},
	}, group)
}
