package repl_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/repl"
	"baton/repl/internal/groupcommit"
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

func TestDeferrableBatchWaitsForTheNextProposal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "a")
		a.lead(1, nil, func(c *repl.LeaderConfig) { c.Membership.Replicas = 1 })
		proposeDeferrable := func() <-chan error {
			batch := message("deferrable")
			batch.SetDeferrable()
			done := make(chan error, 1)
			a.leader.Propose(batch, func(err error) { done <- err })
			synctest.Wait()
			require.Empty(t, done)
			return done
		}
		a.mustCommit("first")
		began := time.Now()
		deferred := proposeDeferrable()
		a.mustCommit("second")
		require.NoError(t, result(t, deferred))
		require.Zero(t, time.Since(began))

		require.NoError(t, result(t, proposeDeferrable()))
		require.Equal(t, groupcommit.MaxDelay, time.Since(began))
	})
}
