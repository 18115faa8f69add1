package lesson_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/ledger"
	"baton/demo/lesson"
	"baton/node/admin/problem"
)

// diagnose plays the on-call exercise up to the diagnosis. It returns the injected fault, the view
// before the answer, and the graded step.
func diagnose(t *testing.T, seed uint64) (fault string, before *lesson.View, graded lesson.StepView) {
	l, err := lesson.Find("on-call")
	require.NoError(t, err)
	l.Seed = seed
	w := &fakeEnvironment{facts: lesson.State{At: time.Now().Add(time.Minute), Leader: "n1", AllInSync: true, Messages: ledger.Summary{Receipted: 100},
		Nodes: []lesson.Node{{ID: "n1", Up: true}, {ID: "n2", Up: true}, {ID: "n3", Up: true}}}}
	s := lesson.NewSession(l, w, false)
	s.Poll(t.Context())
	s.Next()
	s.Poll(t.Context())
	require.NoError(t, s.Act(t.Context()))
	s.Poll(t.Context())
	require.False(t, s.View().Steps[1].Ready, "the step waits for a symptom")
	for _, kind := range problem.Kinds {
		w.facts.Problems = append(w.facts.Problems, problem.Problem{Kind: kind, Name: "n2"}, problem.Problem{Kind: kind, Name: "n3"})
	}
	s.Poll(t.Context())
	s.Next()
	s.Poll(t.Context())
	before = s.View()
	for i := range w.facts.Problems {
		w.facts.Problems[i].Cause = "cause at the diagnosis"
	}
	s.Poll(t.Context())
	s.Guess(0)
	require.NoError(t, s.Act(t.Context()))
	s.Poll(t.Context())
	return strings.TrimSpace(strings.TrimPrefix(w.did[0], lesson.HiddenPrefix)), before, s.View().Steps[2]
}

func TestOnCallRevealsFaultOnlyAfterDiagnosis(t *testing.T) {
	answers, texts, positions := map[string]string{}, map[string]bool{}, map[int]bool{}
	for seed := uint64(1); seed <= 60; seed++ {
		fault, before, graded := diagnose(t, seed)
		again, _, _ := diagnose(t, seed)
		require.Equal(t, fault, again, "a seed repeats its fault")
		require.Contains(t, graded.Explain, strconv.Quote(fault))
		require.Contains(t, graded.Explain, "cause at the diagnosis")
		require.Contains(t, graded.Explain, "--seed "+strconv.FormatUint(seed, 10))

		verb, _, _ := strings.Cut(fault, " ")
		if known, ok := answers[verb]; ok {
			require.Equal(t, known, graded.Choices[graded.Right], "the correct answer follows the fault")
		}
		answers[verb], positions[graded.Right] = graded.Choices[graded.Right], true

		before.Begun = time.Time{}
		for i := range before.Steps {
			before.Steps[i].Choices = nil
		}
		text, err := json.Marshal(before)
		require.NoError(t, err)
		texts[string(text)] = true
	}
	require.Len(t, texts, 1, "apart from the choices, the view is the same for every fault")
	require.Len(t, answers, 6)
	require.Len(t, positions, 4)
}
