package lesson_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
)

func TestScorecardKeepsFirstResults(t *testing.T) {
	type steps = []lesson.StepView
	right := lesson.StepView{Ask: "?", Guess: 1, Right: 1}
	wrong := lesson.StepView{Ask: "?", Guess: 0, Right: 1}
	skipped := lesson.StepView{Ask: "?", Guess: -1, Right: 1}
	open := lesson.StepView{Ask: "?", Guess: 0, Right: -1}
	story := lesson.StepView{Guess: -1, Right: -1}
	const follow = lesson.FollowName

	for name, test := range map[string]struct {
		runs []lesson.View
		want lesson.Total
	}{
		"a repetition changes nothing": {
			runs: []lesson.View{{Steps: steps{wrong, right}, Step: 2}, {Steps: steps{right, wrong}}, {Steps: steps{right, right}}},
			want: lesson.Total{Right: 1, Asked: 2, Completed: true},
		},
		"a later run adds the steps without a result": {
			runs: []lesson.View{{Steps: steps{wrong, open, story}}, {Steps: steps{right, right, story}}},
			want: lesson.Total{Right: 1, Asked: 2},
		},
		"an answer without a guess": {
			runs: []lesson.View{{Steps: steps{skipped}}, {Steps: steps{right}}},
			want: lesson.Total{Asked: 1},
		},
		"a repair that was left after a wrong action": {
			runs: []lesson.View{
				{Steps: steps{{Repair: true}}, WrongActions: []string{"heal"}},
				{Steps: steps{{Repair: true, Ready: true}}},
			},
			want: lesson.Total{Asked: 1},
		},
		"each kind of kill is one question": {
			runs: []lesson.View{
				{Name: follow, Kill: "leader", Steps: steps{wrong}},
				{Name: follow, Kill: "leader", Steps: steps{open, right}},
				{Name: follow, Kill: "follower", Steps: steps{right}},
			},
			want: lesson.Total{Lesson: follow, Right: 1, Asked: 2},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var card lesson.Scorecard
			for _, run := range test.runs {
				card.Record(&run)
			}
			require.Equal(t, []lesson.Total{test.want}, card.Totals())
		})
	}
}
