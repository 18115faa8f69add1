package torture

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/history"
)

func TestDedupBudgetKeepsUnresolvedIDsInTheWindow(t *testing.T) {
	b := newDedupBudget(6)
	send := func(to ...string) bool {
		m := &history.Message{To: to}
		defer b.release(m)
		return b.reserve(m)
	}
	inDoubt := &history.Message{To: []string{orderedQueue}}
	require.True(t, b.reserve(inDoubt))
	require.True(t, send(fanOutTopic))
	require.True(t, send(queues...))
	require.False(t, send(queues...), "4 IDs exceed half of the window")
	b.release(inDoubt)
	require.True(t, send(queues...))
}
