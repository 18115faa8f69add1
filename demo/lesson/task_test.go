package lesson_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/demo/lesson"
	"baton/node/adminapi/failover"
)

// act records an action of the learner, and polls twice. The action has ended in the second state.
func (s *stage) act(action string) {
	verb, target, _ := strings.Cut(action, " ")
	next := fault.Action{Seq: uint64(len(s.Actions) + 1), Verb: verb, Target: target, Before: s.Defects}
	s.Actions = append(slices.Clip(s.Actions), next)
	s.pass(2 * poll)
}

// onTask calls test while the second of three steps is an open task, which passes when ZooKeeper is down.
func onTask(t *testing.T, keys string, test func(*stage)) {
	l := steps(t, "text: Look", "task: Help $leader., solution: stop leader, expect: [zookeeper is down], "+keys, "text: End")
	onStage(t, l, false, func(s *stage) {
		s.pass(poll)
		s.Next()
		s.pass(poll)
		require.Equal(t, "Help n1.", s.View().OpenTask().Text)
		test(s)
	})
}

// finish makes the task of onTask pass, and returns the score.
func (s *stage) finish() lesson.Score {
	s.ZKDown = true
	s.pass(2 * poll)
	require.True(s.t, s.step(1).Ready)
	require.NoError(s.t, s.Err())
	return s.View().Score()
}

func TestTaskBeginsWithTheFirstActionAndAcceptsAny(t *testing.T) {
	onTask(t, "max-actions: 3", func(s *stage) {
		s.ZKDown = true
		s.pass(2 * lesson.StepTimeout)
		require.False(t, s.step(1).Ready, "the expectation begins with an action")
		require.ErrorIs(t, s.Act(s.t.Context()), lesson.ErrNoAction, "enter does not solve a task")
		s.ZKDown = false
		for _, action := range []string{"wipe n3", "heal", "poison"} {
			s.act(action)
		}
		require.Zero(t, s.View().Score(), "an open task has no grade")
		assert.Equal(t, lesson.Score{Right: 1, Asked: 1}, s.finish())
		assert.Equal(t, "wipe n3, heal, poison", s.step(1).Action)
		assert.Empty(t, s.did)
	})
}

func TestTaskLosesItsPoint(t *testing.T) {
	for reason, lose := range map[string]func(*stage){
		"it took more than 1 action": func(s *stage) { s.act("heal"); s.act("heal") },
		"the solution was used":      func(s *stage) { require.NoError(s.t, s.Solve(s.t.Context())) },
		"this has happened: n3 is down": func(s *stage) {
			s.UserIsActing = true // the node is down only during the action
			s.act("restart n3")
			s.node("n3").Up = false
			s.pass(poll)
			s.node("n3").Up = true
			s.UserIsActing = false
		},
	} {
		onTask(t, "max-actions: 1, never: [n3 is down]", func(s *stage) {
			lose(s)
			require.Equal(t, reason, s.View().OpenTask().Lost)
			assert.Equal(t, lesson.Score{Asked: 1}, s.finish())
			for range 2 {
				s.Next()
				s.pass(poll)
			}
			assert.True(t, s.View().Passed(), "a lost point does not fail the lesson")
		})
	}
}

func TestLeavingCostsThePointOnlyAfterAnAction(t *testing.T) {
	for actions := range 2 {
		onTask(t, "", func(s *stage) {
			for range actions {
				s.act("heal")
			}
			ctx, cancel := context.WithCancel(s.t.Context())
			cancel()
			s.Run(ctx)
			assert.Equal(t, lesson.Score{Asked: actions}, s.View().Score())
		})
	}
}

func TestTaskWaitsForTheEndOfTheFirstAction(t *testing.T) {
	onTask(t, "", func(s *stage) {
		s.ZKDown = true
		s.UserIsActing = true
		s.act("start zookeeper")
		s.pass(time.Second)
		require.False(t, s.step(1).Ready)
		s.UserIsActing = false
		s.finish()
	})
}

func TestFailedSolutionLeavesTheTaskOpen(t *testing.T) {
	onTask(t, "", func(s *stage) {
		s.failure = errors.New("n1 is busy")
		require.EqualError(t, s.Solve(s.t.Context()), "the solution (stop n1) failed: n1 is busy")
		s.ZKDown = true
		s.pass(time.Second)
		require.NotNil(t, s.View().OpenTask(), "the failed solution has not begun the expectation")

		s.failure = nil
		s.elect("n2")
		require.NoError(t, s.Solve(s.t.Context()))
		assert.Equal(t, []string{"stop n1", "stop n2"}, s.did)
		assert.Equal(t, lesson.Score{Asked: 1}, s.finish())
	})
}

func TestActionAfterAPassedStepCountsForTheNextTask(t *testing.T) {
	onStage(t, steps(t, "text: Look", "task: Do it., solution: heal, expect: [confirmed > 50]"), false, func(s *stage) {
		s.pass(time.Minute)
		s.act("heal")
		require.Equal(t, 0, s.View().Step, "an action without an effect enters no task")
		require.True(t, s.View().NextActionIsTask())
		s.act("wipe n2")
		require.Equal(t, []string{"wipe n2"}, s.View().OpenTask().Actions, "the counter has started with the action")
		s.pass(time.Second)
		assert.Equal(t, lesson.Score{Right: 1, Asked: 1}, s.View().Score())
	})
}

func TestFirstTaskWaitsForAHealthyCluster(t *testing.T) {
	onStage(t, steps(t, "task: Do it., solution: heal, expect: [wait 1s]"), false, func(s *stage) {
		s.AllInSync = false
		s.pass(poll)
		s.act("wipe n2")
		require.Nil(t, s.View().OpenTask())
		require.NotEmpty(t, s.step(0).Waiting)
		s.AllInSync = true
		s.pass(2 * poll)
		assert.Empty(t, s.View().OpenTask().Actions)
	})
}

func TestOpenTaskLimitsTheBacklog(t *testing.T) {
	onTask(t, "", func(s *stage) {
		s.act("hold-consumers")
		s.Messages.Confirmed += 5000
		s.Messages.Outstanding = 5000
		s.Messages.Unresolved = 5000
		s.pass(poll)
		assert.Equal(t, []string{lesson.VerbLimitBacklog}, s.did)
	})
}

func TestSolutionIsAnOrdinaryActionWithoutALearner(t *testing.T) {
	for _, auto := range []bool{true, false} {
		l := steps(t, "task: Do it., solution: stop n2, expect: [wait 1m], never: [n3 is down]")
		if !auto {
			l.Pace = time.Second
		}
		onStage(t, l, auto, func(s *stage) {
			s.pass(poll)
			_ = s.Act(s.t.Context()) // an automatic session has acted already
			require.Equal(t, []string{"stop n2"}, s.did)
			require.Equal(t, "Do it.", s.step(0).Story)
			s.node("n3").Up = false
			s.pass(2 * poll)
			assert.ErrorContains(t, s.Err(), "unexpected result: n3 is down")
			assert.Zero(t, s.View().Score())
		})
	}
}

func TestReplayEndsWhenTheConsoleSaysSo(t *testing.T) {
	l := steps(t, "do: kill leader, expect: [new leader]", "show: replay, explain: Seen., timeout: 1s")
	l.Pace = time.Second
	for _, auto := range []bool{true, false} {
		onStage(t, l, auto, func(s *stage) {
			s.pass(poll)
			_ = s.Act(s.t.Context()) // an automatic session has acted already
			s.elect("n2")
			s.pass(time.Second)
			if !auto {
				s.Next()
				s.EndReplay()
				require.NoError(t, s.Act(s.t.Context()))
				s.pass(time.Minute)
				require.True(t, s.View().AwaitsReplay())
				require.Empty(t, s.step(1).Explain)
				s.EndReplay()
				s.pass(poll)
			}
			assert.Equal(t, "Seen.", s.step(1).Explain)
		})
	}
}

// endOutage records an outage that ends now.
func (s *stage) endOutage(d time.Duration, accuracy failover.Accuracy) {
	s.Outages = append(slices.Clip(s.Outages), failover.Outage{Start: time.Now().Add(-d), Duration: d, Accuracy: accuracy})
	s.pass(poll)
}

func outageLesson(t *testing.T, keys string) lesson.Lesson {
	return loadText(t, "title: T\ncluster: {nodes: 5, election-timeout: 1s}\nsteps: [{title: S, "+keys+"}]")
}

func TestOutageIsComparedWithItsBound(t *testing.T) {
	for _, c := range []struct {
		words    string
		lasts    time.Duration
		accuracy failover.Accuracy
		failure  string
	}{
		{"outage < 2s", time.Second, failover.Exact, ""},
		{"outage < 2s", time.Second, failover.About, ""},
		{"outage < 2s", 3 * time.Second, failover.Exact, "3.00 s"},
		{"outage < 2s", time.Second, failover.AtLeast, "at least 1.00 s"},
		{"outage > 2s", 3 * time.Second, failover.Exact, ""},
		{"outage > 2s", 3 * time.Second, failover.AtLeast, ""},
		{"outage > 2s", 2 * time.Second, failover.Exact, "2.00 s"},
		{"outage > 2s", time.Second, failover.AtLeast, "at least 1.00 s"},
	} {
		onStage(t, outageLesson(t, "do: pause leader, expect: ["+c.words+"]"), true, func(s *stage) {
			s.endOutage(c.lasts, c.accuracy)
			s.pass(10 * time.Second)
			require.Equal(t, "no outage has ended since the action", s.step(0).Seen, "an earlier outage does not count")
			s.endOutage(c.lasts, c.accuracy)
			require.Equal(t, c.failure == "", s.step(0).Ready, c)
			if c.failure != "" {
				assert.ErrorContains(t, s.Err(), "step 1: unexpected result: the outage lasted "+c.failure+" (line 3: "+c.words+")")
			}
		})
	}
}

func TestLongOutageCostsOnlyThePointOfATask(t *testing.T) {
	onStage(t, outageLesson(t, "task: Be quick., solution: transfer, expect: [outage < 2s]"), false, func(s *stage) {
		s.pass(poll)
		s.act("pause n1")
		s.endOutage(3*time.Second, failover.Exact)
		require.Equal(t, "the outage lasted 3.00 s", s.View().OpenTask().Lost)
		s.endOutage(time.Second, failover.Exact)
		assert.True(t, s.step(0).Ready)
	})
}

func TestStepStartsTheRestOfAGroup(t *testing.T) {
	onStage(t, steps(t, "do: kill n2+n3", "do: start n2+n3"), false, func(s *stage) {
		s.pass(poll)
		require.NoError(t, s.Act(s.t.Context()))
		s.node("n3").Up = false // the learner has started n2
		s.pass(poll)
		s.Next()
		require.NoError(t, s.Act(s.t.Context()))
		assert.Equal(t, []string{"kill n2+n3", "start n3"}, s.did)
	})
}

func TestClaimInATaskWaitsForTheDetectionOfTheActualFault(t *testing.T) {
	l := steps(t, "task: Do it., solution: pause zookeeper, expect: [all is connected, wait 1s]")
	for name, c := range map[string]struct {
		act    func(*stage)
		passes bool
	}{
		"the learner's fault": {func(s *stage) { s.act("heal"); s.act("cut-zookeeper n2") }, false},
		"the solution":        {func(s *stage) { require.NoError(s.t, s.Solve(s.t.Context())) }, false},
		"no fault":            {func(s *stage) { s.act("heal") }, true},
	} {
		onStage(t, l, false, func(s *stage) {
			s.pass(poll)
			s.UserIsActing = true
			c.act(s)
			s.UserIsActing = false
			s.Defects = []fault.Defect{{Part: fault.PartNetwork, Node: "n2"}}
			s.pass(3 * time.Second)
			assert.Equal(t, c.passes, s.step(0).Ready, name)
		})
	}
}
