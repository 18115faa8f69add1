package worklist_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/worklist"
)

func TestWorkerGetsBatchesInOrderAndMayAddTasks(t *testing.T) {
	w := worklist.New[int]()
	w.Add(1, 2, 3)
	var got [][]int
	w.Run(t.Context(), 2, func(list []int) bool {
		w.Add(4)
		got = append(got, list)
		return len(got) < 2
	})
	require.Equal(t, [][]int{{1, 2}, {3, 4}}, got)
}
