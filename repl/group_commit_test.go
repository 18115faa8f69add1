package repl_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// However many proposals wait for others, none does so for ever: not if nobody comes, and
// not when the log goes to its next role.
func TestNoGroupIsLeftWaiting(t *testing.T) {
	for n := 8; n <= 12; n++ {
		for _, stops := range []bool{false, true} {
			a := newNode(t, "a")
			a.lead(1, []*node{a, newNode(t, "b")}) // which never comes: all stay outstanding
			for range n {
				a.propose("m")
			}
			written := func() bool { p := a.log.Positions(); return p.Written == p.Append }
			if stops {
				a.leader.Stop(nil)
				require.True(t, written())
			}
			eventually(t, written, "all of %d are written", n)
		}
	}
}
