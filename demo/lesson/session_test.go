package lesson_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/ledger"
	"baton/demo/lesson"
)

// fakeEnvironment records the actions of a session and returns the state that the test sets.
type fakeEnvironment struct {
	facts lesson.State
	did   []string
	err   error
}

func (s *fakeEnvironment) State(context.Context) lesson.State { return s.facts }
func (s *fakeEnvironment) Do(_ context.Context, verb, target string) error {
	s.did = append(s.did, verb+" "+target)
	return s.err
}

// twoStepLesson waits for a leader, and then kills it and waits for its successor.
func twoStepLesson() lesson.Lesson {
	return lesson.Lesson{
		Name: "two",
		Steps: func() []lesson.Step {
			return []lesson.Step{
				{
					Title: "look",
					Checks: []lesson.Check{{
						Text:  "somebody leads",
						Holds: func(s *lesson.Observation) bool { return s.Now.Leader != "" },
					}},
				},
				{
					Title:    "kill",
					Question: "what then?",
					Choices:  []string{"nothing", "another"},
					Answer:   1,
					Verb:     "kill",
					Target:   func(s *lesson.Observation) string { return s.AtStart.Leader },
					Checks: []lesson.Check{
						{
							Text:  "n1 is gone",
							Holds: func(s *lesson.Observation) bool { return s.Acted && s.Now.Leader == "" },
						},
						{
							Text:  "another leads",
							Holds: func(s *lesson.Observation) bool { return s.Acted && s.Now.Leader == "n2" },
						},
					},
					Forbidden: []lesson.Check{{
						Text:  "something was lost",
						Holds: func(s *lesson.Observation) bool { return s.Now.Messages.Outstanding > 0 },
					}},
					Explain: func(*lesson.Observation) string { return "so it is" },
				},
			}
		},
	}
}

func TestSessionAdvancesThroughSteps(t *testing.T) {
	w := &fakeEnvironment{facts: lesson.State{At: time.Now()}}
	s := lesson.NewSession(twoStepLesson(), w, false)
	look := func(leader string) lesson.StepView {
		w.facts.Leader, w.facts.At = leader, w.facts.At.Add(time.Second)
		s.Poll(t.Context())
		v := s.View()
		return v.Steps[min(v.Step, len(v.Steps)-1)]
	}
	require.False(t, look("").Ready)
	s.Next()
	require.Equal(t, 0, s.View().Step, "Next requires passed checks")
	require.ErrorIs(t, s.Act(t.Context()), lesson.ErrNoAction)
	require.True(t, look("n1").Ready)
	s.Next()
	require.Equal(t, "kill n1", look("n1").Do)
	s.Guess(7)
	s.Guess(0)
	s.Guess(1)
	require.Equal(t, 0, look("n1").Guess, "the first prediction counts")
	require.NoError(t, s.Act(t.Context()))
	require.ErrorIs(t, s.Act(t.Context()), lesson.ErrNoAction, "once")
	require.Equal(t, []string{"kill n1"}, w.did)
	require.Equal(t, []bool{true, false}, checkResults(look("")))
	last := look("n2")
	require.Equal(t, []bool{true, true}, checkResults(last), "a passed check stays passed")
	require.Equal(t, []any{"another", "so it is", true}, []any{last.Choices[last.Right], last.Explain, last.Ready})
	require.False(t, s.Finished(), "the learner reads")
	s.Next()
	require.True(t, s.Finished())
	require.NoError(t, s.Err())
}

// A learner may read for any time, while the producers would fill the store.
func TestBacklogIsLimitedOnlyWhileTheLearnerReads(t *testing.T) {
	l := twoStepLesson()
	kill := l.Steps()[1]
	kill.Forbidden = nil
	l.Steps = func() []lesson.Step { return []lesson.Step{kill} }
	w := &fakeEnvironment{}
	s := lesson.NewSession(l, w, false)
	limits := func(leader string, backlog uint64) bool {
		w.did = nil
		w.facts.Leader = leader
		w.facts.Messages.Outstanding = backlog
		s.Poll(t.Context())
		return slices.Contains(w.did, lesson.VerbLimitBacklog+" ")
	}
	require.False(t, limits("n1", 100))
	require.True(t, limits("n1", 5000))
	require.NoError(t, s.Act(t.Context()))
	require.False(t, limits("", 5000), "the checks may need sends")
	require.True(t, limits("n2", 5000))
}

func checkResults(v lesson.StepView) (out []bool) {
	for _, c := range v.Checks {
		out = append(out, c.OK)
	}
	return out
}

func TestSessionReportsFailures(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*fakeEnvironment)
		says string
	}{
		"a forbidden condition becomes true": {
			func(w *fakeEnvironment) { w.facts.Messages = ledger.Summary{Outstanding: 1} },
			"something was lost",
		},
		"a check times out": {
			func(w *fakeEnvironment) { w.facts.At = w.facts.At.Add(2 * lesson.StepTimeout) },
			"timed out waiting until n1 is gone",
		},
		"the action returns an error": {func(w *fakeEnvironment) {
			w.err = errors.New("no such process")
		}, "no such process"},
	} {
		t.Run(name, func(t *testing.T) {
			w := &fakeEnvironment{facts: lesson.State{At: time.Now(), Leader: "n1"}}
			s := lesson.NewSession(twoStepLesson(), w, true)
			s.Poll(t.Context()) // the first step holds at once
			if w.err == nil {
				c.then(w)
			}
			if name == "the action returns an error" {
				s.Poll(t.Context())
				require.ErrorContains(t, s.Err(), c.says)
				return
			}
			w.facts.Messages = ledger.Summary{}
			s.Poll(t.Context()) // acts
			c.then(w)
			s.Poll(t.Context())
			require.True(t, s.Finished())
			require.ErrorIs(t, s.Err(), lesson.ErrFailed)
			require.ErrorContains(t, s.Err(), c.says)
		})
	}
}

func TestCatalogLessonsAreComplete(t *testing.T) {
	seen := map[string]bool{}
	require.GreaterOrEqual(t, len(lesson.Catalog()), 8)
	for _, l := range lesson.Catalog() {
		require.False(t, seen[l.Name])
		seen[l.Name] = true
		require.NotEmpty(t, l.About)
		if l.Name == "follow" { // its steps depend on the learner
			continue
		}
		if l.RandomSteps != nil {
			l.Steps = func() []lesson.Step { return l.RandomSteps(1, false) }
		}
		for _, s := range l.Steps() {
			require.NotEmpty(t, s.Title)
			require.NotEmpty(t, s.Story)
			require.NotEmpty(t, s.Checks, "%s: a step that shows nothing teaches nothing", s.Title)
			require.Equal(t, s.Question != "", len(s.Choices) >= 2, s.Title)
			require.Less(t, s.Answer, max(1, len(s.Choices)), s.Title)
		}
	}
	_, err := lesson.Find("nonsense")
	require.ErrorIs(t, err, lesson.ErrUnknown)
	require.ErrorContains(t, err, "follow")
}

func TestMeasuredTimeExcludesReadingTime(t *testing.T) {
	w := &fakeEnvironment{facts: lesson.State{At: time.Now(), Leader: "n1"}}
	step := lesson.Step{
		Verb:    "start",
		Checks:  []lesson.Check{{Holds: func(s *lesson.Observation) bool { return s.Acted }}},
		Explain: func(s *lesson.Observation) string { return s.Elapsed().Round(time.Hour).String() },
	}
	s := lesson.NewSession(lesson.Lesson{Steps: func() []lesson.Step { return []lesson.Step{step, step} }}, w, false)
	for i := range 2 {
		s.Poll(t.Context())
		require.NoError(t, s.Act(t.Context()))
		for _, elapsed := range []time.Duration{time.Hour, 5 * time.Hour} {
			w.facts.At = time.Now().Add(elapsed)
			s.Poll(t.Context())
			require.Equal(t, "1h0m0s", s.View().Steps[i].Explain)
		}
		s.Next()
	}
}

// reachAction returns a session of the named lesson at its first action. The leader is n1.
func reachAction(t *testing.T, name string, auto bool) (*lesson.Session, *fakeEnvironment) {
	l, err := lesson.Find(name)
	require.NoError(t, err)
	w := &fakeEnvironment{facts: lesson.State{
		At:        time.Now(),
		Leader:    "n1",
		Epoch:     1,
		AllInSync: true,
		Messages:  ledger.Summary{Confirmed: 100},
		Nodes:     []lesson.Node{{ID: "n1", Up: true}, {ID: "n2", Up: true}, {ID: "n3", Up: true}},
	}}
	s := lesson.NewSession(l, w, auto)
	s.Poll(t.Context())
	s.Next()
	require.Equal(t, 1, s.View().Step)
	return s, w
}

// One late status report or an election makes the leader unknown for a moment.
func TestActionWaitsForLeader(t *testing.T) {
	actions := map[string]string{
		"catch-up":   "stop n2",
		"wiped-disk": "wipe n2",
		"zookeeper":  "stop-zookeeper ",
	}
	for name, action := range actions {
		for _, auto := range []bool{false, true} {
			s, w := reachAction(t, name, auto)
			w.facts.Leader, w.facts.Epoch = "", 0
			s.Poll(t.Context())
			require.Empty(t, s.View().Steps[1].Do, name)
			require.ErrorIs(t, s.Act(t.Context()), lesson.ErrNoAction, name)

			w.facts.Leader, w.facts.Epoch = "n1", 1
			s.Poll(t.Context())
			if !auto {
				require.NoError(t, s.Act(t.Context()))
			}
			s.Poll(t.Context())
			require.Equal(t, []string{action}, w.did)
			require.NoError(t, s.Err())
		}
	}
}

func TestAutomaticSessionFailsWithoutLeader(t *testing.T) {
	s, w := reachAction(t, "transfer", true)
	w.facts.Leader = ""
	s.Poll(t.Context())
	w.facts.At = w.facts.At.Add(2 * lesson.StepTimeout)
	s.Poll(t.Context())
	require.ErrorContains(t, s.Err(), "step 2: timed out waiting until the cluster has a leader")
}

func TestElectionBeforeActionDoesNotFailStep(t *testing.T) {
	for name, action := range map[string]string{
		"catch-up":   "stop n1",
		"wiped-disk": "wipe n1",
		"transfer":   "transfer n1",
		"no-quorum":  "kill n1",
		"zookeeper":  "stop-zookeeper ",
	} {
		s, w := reachAction(t, name, false)
		s.Poll(t.Context())
		w.facts.Leader, w.facts.Epoch = "n2", 2 // the learner is still reading
		s.Poll(t.Context())
		require.NoError(t, s.Act(t.Context()))
		s.Poll(t.Context())
		require.Equal(t, []string{action}, w.did)
		require.NoError(t, s.Err())
	}
}

func TestCheckShowsThePresentWhileTheActionIsPending(t *testing.T) {
	healthy := lesson.Check{Text: "healthy", Holds: func(s *lesson.Observation) bool { return s.Now.Healthy }}
	acted := lesson.Check{Text: "acted", Holds: func(s *lesson.Observation) bool { return s.Acted }}
	step := lesson.Step{Verb: "kill", Checks: []lesson.Check{healthy, acted}}
	w := &fakeEnvironment{facts: lesson.State{At: time.Now(), Healthy: true}}
	s := lesson.NewSession(lesson.Lesson{Steps: func() []lesson.Step { return []lesson.Step{step} }}, w, false)
	s.Poll(t.Context())
	require.True(t, s.View().Steps[0].Checks[0].OK)
	w.facts.Healthy = false
	s.Poll(t.Context())
	require.False(t, s.View().Steps[0].Checks[0].OK)
}

func TestViewNamesTheQueueOfTheLesson(t *testing.T) {
	steps := []lesson.Step{{}, {Queue: "orders"}, {}, {Queue: "small"}}
	s := lesson.NewSession(lesson.Lesson{Steps: func() []lesson.Step { return steps }}, &fakeEnvironment{}, false)
	for _, want := range []string{"", "orders", "orders", "small", "small"} {
		s.Poll(t.Context())
		require.Equal(t, want, s.View().Queue)
		s.Next()
	}
}

func TestSuspensionRestartsTheStepTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fakeEnvironment{facts: lesson.State{Leader: "n1"}}
		s := lesson.NewSession(twoStepLesson(), w, true)
		pollAfter := func(d time.Duration) {
			synctest.Sleep(d)
			w.facts.At = time.Now()
			s.Poll(t.Context())
		}
		pollAfter(0)
		pollAfter(0) // performs the action
		pollAfter(time.Hour)
		require.NoError(t, s.Err())
		for range lesson.StepTimeout/time.Second + 1 {
			pollAfter(time.Second)
		}
		require.ErrorContains(t, s.Err(), "timed out")
	})
}
