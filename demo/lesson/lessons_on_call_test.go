package lesson_test

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/demo/ledger"
	"baton/demo/lesson"
	"baton/node/health"
)

// onCall is an on-call exercise that has reached the step in which the learner repairs the fault.
type onCall struct {
	*lesson.Session
	t      *testing.T
	env    *fakeEnvironment
	hidden fault.Verb
	target string
}

func startOnCall(t *testing.T, seed uint64) *onCall {
	l, err := lesson.Find("on-call")
	require.NoError(t, err)
	l.Seed = seed
	w := &fakeEnvironment{facts: lesson.State{
		At:        time.Now().Add(time.Minute),
		Leader:    "n1",
		Healthy:   true,
		AllInSync: true,
		Messages:  ledger.Summary{Confirmed: 100},
		Nodes:     []lesson.Node{{ID: "n1", Up: true}, {ID: "n2", Up: true}, {ID: "n3", Up: true}},
	}}
	c := &onCall{Session: lesson.NewSession(l, w, false), t: t, env: w}
	c.next()
	require.NoError(t, c.Act(t.Context()))
	require.True(t, c.View().Incident, "the console hides the cause from the first moment")
	verb, target, _ := strings.Cut(strings.TrimPrefix(w.did[0], lesson.HiddenPrefix), " ")
	c.hidden, _ = fault.FindVerb(verb)
	c.target, w.facts.Exercise = target, fault.NewExercise(c.hidden, target)
	require.Equal(t, 1, c.next(), "the step waits for a symptom")
	for _, kind := range health.Kinds {
		w.facts.Problems = append(w.facts.Problems, health.Problem{Kind: kind, Name: "n2"}, health.Problem{Kind: kind, Name: "n3"})
	}
	require.Equal(t, 2, c.next())
	return c
}

// next tries to continue, and returns the index of the current step.
func (c *onCall) next() int {
	c.Poll(c.t.Context())
	c.Next()
	c.Poll(c.t.Context())
	return c.View().Step
}

// do records an action of the learner.
func (c *onCall) do(verb, target string) {
	v, _ := fault.FindVerb(verb)
	if verb != c.hidden.Undo {
		c.env.facts.Exercise.Record(v, target, nil, nil)
		return
	}
	c.env.facts.Exercise.Repaired = true
	c.env.facts.Problems = nil
}

// finish repairs the fault, gives an answer, and returns the view of the finished lesson. It picks the first
// choice if the answer is not among the choices.
func (c *onCall) finish(answer string) *lesson.View {
	c.do(c.hidden.Undo, c.target)
	require.Equal(c.t, 3, c.next())
	require.False(c.t, c.View().Incident)
	c.Guess(max(0, slices.Index(c.View().Steps[3].Choices, answer)))
	require.NoError(c.t, c.Act(c.t.Context()))
	c.next()
	require.True(c.t, c.Finished())
	return c.View()
}

func TestOnCallRevealsFaultOnlyAfterRepair(t *testing.T) {
	answers := map[string]string{}
	texts := map[string]bool{}
	for seed := uint64(1); seed <= 60; seed++ {
		c := startOnCall(t, seed)
		require.Equal(t, c.env.did, startOnCall(t, seed).env.did, "a seed repeats its fault")
		before := c.View()
		before.Begun = time.Time{}
		before.Steps = before.Steps[:before.Step+1]
		text, err := json.Marshal(before)
		require.NoError(t, err)
		texts[string(text)] = true

		graded := c.finish("").Steps[3]
		require.Contains(t, graded.Explain, strconv.Quote(strings.TrimSpace(c.hidden.Name+" "+c.target)))
		require.Contains(t, graded.Explain, "--seed "+strconv.FormatUint(seed, 10))
		if known, ok := answers[c.hidden.Name]; ok {
			require.Equal(t, known, graded.Choices[graded.Right], "the correct answer follows the fault")
		}
		answers[c.hidden.Name] = graded.Choices[graded.Right]
	}
	require.Len(t, texts, 1, "until the repair, the view is the same for every fault")
	require.Len(t, answers, 6)
}

func TestOnCallPassesOnlyWithoutMistakes(t *testing.T) {
	graded := startOnCall(t, 1).finish("").Steps[3]
	right := graded.Choices[graded.Right]
	wrong := graded.Choices[(graded.Right+1)%len(graded.Choices)]
	require.True(t, startOnCall(t, 1).finish(right).Passed())
	require.False(t, startOnCall(t, 1).finish(wrong).Passed())

	c := startOnCall(t, 1)
	c.do("restart", "n1")
	require.Equal(t, 2, c.next(), "a wrong action does not complete the step")
	require.ErrorIs(t, c.Act(t.Context()), lesson.ErrNoAction, "the lesson does not repair the fault")
	v := c.finish(right)
	require.False(t, v.Passed())
	require.Equal(t, []string{"restart n1"}, v.WrongActions)
	require.Equal(t, lesson.Score{Right: 1, Asked: 2}, v.Score())
	require.False(t, slices.ContainsFunc(c.env.did, func(action string) bool {
		return strings.HasPrefix(action, c.hidden.Undo)
	}))
}

// A node with a full disk exits if it restarts or votes. It stays down after the disk is repaired.
func TestAutomaticOnCallStartsExitedNode(t *testing.T) {
	synctest.Test(t, playOnCallWithExitedNode)
}

func playOnCallWithExitedNode(t *testing.T) {
	l, err := lesson.Find("on-call")
	require.NoError(t, err)
	l.Seed = 1
	w := &fakeEnvironment{facts: lesson.State{
		At:        time.Now(),
		Leader:    "n1",
		Healthy:   true,
		AllInSync: true,
		Messages:  ledger.Summary{Confirmed: 100},
		Nodes:     []lesson.Node{{ID: "n1", Up: true}, {ID: "n2", Up: true}},
	}}
	s := lesson.NewSession(l, w, true)
	for ; !s.Finished(); synctest.Sleep(time.Second) {
		w.did, w.facts.At = nil, time.Now()
		s.Poll(t.Context())
		switch action := strings.Join(w.did, ""); {
		case action == lesson.HiddenPrefix+"fill-disk n2":
			w.facts.AllInSync = false
			w.facts.Problems = []health.Problem{{Kind: health.RedundancyLost, Name: "n2"}}
			w.facts.Nodes[1] = lesson.Node{ID: "n2", Exited: true}
		case strings.HasPrefix(action, lesson.AttemptPrefix):
			w.facts.Exercise.Wrong = append(w.facts.Exercise.Wrong, action)
		case action == "heal n2":
			w.facts.Exercise.Repaired, w.facts.Problems = true, nil
		case action == "start-all ":
			w.facts.AllInSync = w.facts.Exercise.Repaired
		}
	}
	require.NoError(t, s.Err())
}
