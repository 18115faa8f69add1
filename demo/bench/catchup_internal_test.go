package bench

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
	"baton/node/adminapi"
)

func TestRateIncludesAReceipt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := rateCheckpoint{at: time.Now(), receipts: 100}
		slowCommit := func() uint64 {
			if time.Since(start.at) < 2*time.Second {
				return 100
			}
			return 110
		}
		rate, err := start.waitRate(t.Context(), slowCommit)
		require.NoError(t, err)
		require.Equal(t, 5.0, rate)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = start.waitRate(ctx, func() uint64 { return 100 })
		require.ErrorContains(t, err, "no send was confirmed")
	})
}

func TestFollowerStatusSurvivesASlowLeader(t *testing.T) {
	var leader cluster.NodeStatus
	leader.Status.Role = adminapi.RoleLeader
	leader.Status.Positions.Append = 900
	leader.Status.Followers = []adminapi.Follower{{Node: "n2", Flushed: 300}}
	polls := 0
	poll := func(context.Context) []cluster.NodeStatus {
		polls++
		if polls == 1 {
			return []cluster.NodeStatus{{Err: context.DeadlineExceeded}}
		}
		return []cluster.NodeStatus{leader}
	}

	follower, end, err := waitFollowerStatus(t.Context(), poll, "n2")
	require.NoError(t, err)
	require.EqualValues(t, 300, follower.Flushed)
	require.EqualValues(t, 900, end)
}

func TestUndrainedMessagesAreNotReportedAsLost(t *testing.T) {
	for _, text := range []string{FailoverReport{Unreceived: 7}.Text(), CatchUpReport{Unreceived: 7}.Text()} {
		require.Contains(t, text, "7 not received")
		require.NotContains(t, text, "lost")
	}
}
