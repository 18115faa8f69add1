package lesson

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/demo/ledger"
	"baton/demo/runreport"
	"baton/node/adminapi"
)

// scriptedCluster is an Environment whose state only the test changes.
type scriptedCluster struct{ state State }

func (c *scriptedCluster) State(context.Context) State              { return c.state }
func (c *scriptedCluster) Do(context.Context, string, string) error { return nil }

// runWithMissingMessages performs a step on a cluster with empty queues and ten missing messages. It then polls
// for a minute of simulated time, and calls change before each poll.
func runWithMissingMessages(t *testing.T, step Step, change func(*State)) *Session {
	c := &scriptedCluster{State{
		At:         time.Now(),
		Leader:     "n1",
		Healthy:    true,
		Nodes:      []Node{{ID: "n1", Up: true, Responding: true}},
		LoadQueues: []string{"orders"},
		Messages:   ledger.Summary{Sent: 100, Confirmed: 100, Received: 90, Outstanding: 10},
	}}
	s := NewSession(Lesson{Steps: func() []Step { return []Step{step} }}, c, false)
	require.NoError(t, s.Act(t.Context()))
	for range 60 {
		c.state.At = c.state.At.Add(time.Second)
		c.state.QueuesAt = c.state.At
		change(&c.state)
		s.Poll(t.Context())
	}
	return s
}

func lastStep(l Lesson) Step {
	steps := l.Steps()
	return steps[len(steps)-1]
}

func TestLastStepStopsIfMessagesAreMissing(t *testing.T) {
	for _, step := range []Step{verifyStep(), lastStep(partitionLesson()), lastStep(powerLossLesson())} {
		s := runWithMissingMessages(t, step, func(*State) {})
		assert.ErrorContains(t, s.Err(), "baton receive", step.Checks[0].Text)
	}
}

func TestLastStepWaitsIfMessagesMayStillArrive(t *testing.T) {
	lastRead := time.Now()
	for name, change := range map[string]func(*State){
		"the queue list cannot be read": func(s *State) { s.QueuesAt = lastRead },
		"the queue list was never read": func(s *State) { s.QueuesAt = time.Time{} },
		"a queue has messages":          func(s *State) { s.Queues = []adminapi.Queue{{Name: "orders", Depth: 10}} },
		"the small queue has messages":  func(s *State) { s.Queues = []adminapi.Queue{{Name: fault.SmallQueue, Depth: 10}} },
		"messages still arrive":         func(s *State) { s.Messages.Received++ },
		"there is no leader":            func(s *State) { s.Leader = "" },
		"the leader does not respond":   func(s *State) { s.Nodes[0].Responding = false },
		"a commit is not applied":       func(s *State) { s.Nodes[0].Status.Positions.Commit = 1 },
	} {
		s := runWithMissingMessages(t, verifyStep(), change)
		assert.NoError(t, s.Err(), name)
	}
}

func TestLastStepPassesIfLossIsExpected(t *testing.T) {
	s := runWithMissingMessages(t, new(syncRun).countStep(Step{}, ""), func(*State) {})
	assert.NoError(t, s.Err())
	assert.Equal(t, runreport.SyncResults{{Confirmed: 100, Lost: 10}}, s.View().Steps[0].Results)
}

func TestOnlyAutomaticSessionEndsWithTheCheckForLostMessages(t *testing.T) {
	for _, auto := range []bool{false, true} {
		steps := NewSession(transferLesson(), nil, auto).View().Steps
		assert.Equal(t, auto, steps[len(steps)-1].Title == verifyStep().Title)
	}
}
