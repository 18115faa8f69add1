package data_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/data"
	"baton/tui/tuitest"
)

func TestDrillSaysWhenTheNodeReturns(t *testing.T) {
	// The clock of the killed node is one hour ahead.
	killed := func(ago time.Duration, reason string) *data.Snapshot {
		s := tuitest.MustState("attached")
		n := s.NodeByID("n3")
		n.Fresh = data.Unknown
		n.SeenAt = s.At.Add(-ago)
		n.Status.Now = n.SeenAt.Add(time.Hour)
		s.LeaderNode().Status.FollowerByID("n3").Connected = false
		s.Events = append(s.Events, adminapi.Event{
			At:     n.SeenAt, // the source converts the time of an event to the clock of the console
			Node:   "n3",
			Kind:   adminapi.KindStopping,
			Fields: map[string]string{"reason": reason, "delay": "10s"},
		})
		s.Derive()
		return s
	}
	s := killed(3*time.Second, adminapi.CauseKill)
	require.Equal(t, "DOWN drill", s.NodeByID("n3").StateText())
	require.Equal(t, "back in 7s", s.NodeByID("n3").Drill.Return())
	require.Equal(t, "killed for a drill; starts again in 7s", s.Problems[0].Cause)
	require.Equal(t, "starting", killed(11*time.Second, adminapi.CauseKill).NodeByID("n3").Drill.Return())
	require.Equal(t, "NO ANSWER", killed(time.Minute, adminapi.CauseKill).NodeByID("n3").StateText(), "the node did not return")
	require.Equal(t, "NO ANSWER", killed(3*time.Second, adminapi.CauseStop).NodeByID("n3").StateText())

	n := s.NodeByID("n3")
	n.Status.StartedAt = n.Status.Now.Add(time.Second)
	s.Derive()
	require.Equal(t, "NO ANSWER", n.StateText(), "the drill ended before this failure")
}
