package repl_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
)

// Delayed proposals are always written eventually, even if no further proposal arrives or the
// leader stops.
func TestGroupCommitAlwaysWritesDelayedProposals(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for n := 8; n <= 12; n++ {
			for _, stops := range []bool{false, true} {
				a := newNode(t, "a")
				a.lead(1, []*node{a, newNode(t, "b")}) // the follower never connects, so all proposals stay outstanding
				for range n {
					a.propose("m")
				}
				written := func() bool {
					p := a.log.Positions()
					return p.Written == p.Append
				}
				if stops {
					a.leader.Stop(nil)
					require.True(t, written())
				}
				eventually(t, written, "all of %d are written", n)
			}
		}
	})
}
