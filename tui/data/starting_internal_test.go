package data

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestConsoleShowsTheRebuildOfAStartingNode(t *testing.T) {
	starting := func(id string) error {
		startup := &adminapi.Startup{Node: id, Replicas: 1, RebuildPercent: new(43)}
		return &adminapi.Error{Code: adminapi.CodeStarting, Message: startup.String(), Startup: startup}
	}
	src, err := New(Config{Nodes: []Endpoint{{Admin: "a"}}})
	require.NoError(t, err)
	p := newPoller(src, Endpoint{Admin: "a"})
	src.mu.pollers["a"] = p
	requireRebuild := func() {
		s := src.Snapshot()
		require.Equal(t, "STARTING rebuild 43%", s.NodeByID("n1").StateText())
		require.Empty(t, s.Leader)
		require.Equal(t, "Wait until n1 has started.", s.Problems[0].Remedy)
	}

	p.recordError(starting("n1"))
	requireRebuild()

	// The status of the previous process expires at once.
	recordAt(p, time.Now(), adminapi.Status{Node: "n1", Role: adminapi.RoleLeader, State: adminapi.StateServing})
	require.Equal(t, "LEADER", src.Snapshot().NodeByID("n1").StateText())
	p.recordError(starting("n1"))
	requireRebuild()

	p.recordError(starting("n9"))
	require.NotEqual(t, StateStarting, src.Snapshot().NodeByID("n1").State, "another node has the address")
}
