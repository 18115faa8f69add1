package torture

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/history"
)

func TestDedupBudgetKeepsUnresolvedIDsInTheWindow(t *testing.T) {
	b := newDedupBudget(20)
	send := func(to ...string) bool {
		m := &history.Message{To: to}
		defer b.release(m)
		return b.reserve(m)
	}
	inDoubt := &history.Message{To: []string{orderedQueue}}
	require.True(t, b.reserve(inDoubt))
	require.True(t, send(fanOutTopic), "4 IDs")
	require.True(t, send(queues...), "3 IDs")
	require.False(t, send(queues...), "11 IDs exceed half of the window")
	require.True(t, send(autoQueue))
	b.release(inDoubt)
	require.True(t, send(queues...))
}
