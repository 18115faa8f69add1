package sets

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

// In each round, all running calls fail or succeed together, as the requests that share a flush do.
func TestEachInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, rounds = 4, 30
		items := make([]int, 200)
		for i := range items {
			items[i] = i
		}
		calls := make(chan chan error, len(items))
		var list Outcomes[int]
		var ended error
		reported := 0
		go func() {
			list, ended = each(t.Context(), items, limit, func(p adminapi.SetProgress) { reported = p.Items }, func(int) error {
				result := make(chan error)
				calls <- result
				return <-result
			})
		}()

		var running []int
		succeeded := 0
		failure := errors.New("the leader has failed")
		for round := range rounds {
			synctest.Wait()
			running = append(running, len(calls))
			for range running[round] {
				if round < rounds-1 {
					<-calls <- nil
					succeeded++
				} else {
					<-calls <- failure
				}
				synctest.Wait()
			}
		}

		require.Equal(t, []int{1, 1, 1, 1, 1, 1, 1, 1, 2}, running[:itemsPerCall+1])
		require.Equal(t, limit, running[rounds-1])
		require.Empty(t, calls, "no call starts after a failure")
		require.Equal(t, failure, ended)
		require.Equal(t, items[:succeeded], list.Items(Done))
		require.Equal(t, items[succeeded:succeeded+limit], list.Items(InDoubt))
		require.Equal(t, items[succeeded+limit:], list.Items(NotAttempted))
		require.Equal(t, succeeded+limit, reported)
	})
}
