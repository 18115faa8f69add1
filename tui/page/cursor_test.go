package page

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCursorStaysOnItsNodeOrFollowsTheLeader(t *testing.T) {
	var c Cursor
	show := func(leader string, ids ...string) string {
		c.FollowLeader(ids, leader)
		return ids[c.At]
	}
	require.Equal(t, "n2", show("n2", "n1", "n2", "n3"))
	require.Equal(t, "n2", show("", "n1", "n3", "n2"))
	require.Equal(t, "n1", show("n1", "n1", "n3", "n2"))
	c.Move(Down, 3, 3)
	require.Equal(t, "n3", show("n1", "n1", "n2", "n3"))
	require.Equal(t, "n3", show("n2", "n3", "n2", "n1"))
}
