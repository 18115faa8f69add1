package data_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/data"
	"baton/tui/tuitest"
)

func TestIncidentHidesCauseAndRemedy(t *testing.T) {
	s := tuitest.Healthy()
	faulty := s.NodeByID("n3")
	faulty.Status.ZooKeeper.Connected = false
	advice := func() string {
		s.Derive()
		kill, _ := data.VerbByName(data.ActionKill)
		next, _ := s.NextLeader()
		return fmt.Sprint(s.Problems, s.DegradedReason, kill.Warning(s, s.Leader), next)
	}
	require.Contains(t, advice(), "heal n3")

	s.Lesson = &data.Lesson{Incident: true}
	require.NotRegexp(t, "n3|ZooKeeper|heal", advice())
	require.Len(t, s.Problems, 1)
	require.Equal(t, "no session", faulty.Detail(), "the node's own report remains visible")
}
