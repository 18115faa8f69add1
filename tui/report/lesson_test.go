package report_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
	"baton/tui/data"
	"baton/tui/report"
	"baton/tui/tuitest"
)

// The handout lists the questions, predictions, results and explanations of the steps that were
// reached, in lesson order.
func TestLessonHandout(t *testing.T) {
	s := tuitest.Lesson()
	step := &s.Lesson.Steps[1]
	step.Guess = 0
	step.Right = 1
	step.Action = "kill n1"
	step.Explain = "Nobody waits for the session."
	step.Tally = []int{3, 11, 6}
	s.Lesson.Earlier = []data.Lesson{{
		Name:  "transfer",
		Title: "A planned transfer",
		Step:  0,
		Steps: []data.LessonStep{{Title: "Hand over", Right: -1, Guess: -1}},
	}}
	s.Derive()
	r := report.New(s, s.Events, s.At)
	require.Len(t, r.Lessons, 2)
	require.Equal(t, "A planned transfer", r.Lessons[0].Title)
	require.Len(t, r.Lessons[1].Steps, 2, "the third was not reached")
	for _, text := range []string{r.Text(), r.Markdown()} {
		for _, want := range []string{
			"How long will producers wait?",
			"at most a few tenths of a second (audience: 11)",
			"Predicted: not at all. Result: at most a few tenths of a second.",
			"kill n1",
			"the cluster is healthy",
			"Nobody waits for the session.",
		} {
			require.Contains(t, text, want)
		}
		require.NotContains(t, text, "the new leader has confirmed a send", "that check has not passed")
	}
}

// The lesson about one message shows the explanation of a step as the story of the next step. A learner can also
// return to a step, or take a lesson several times.
func TestHandoutPrintsEachParagraphOnce(t *testing.T) {
	round := data.Lesson{
		Name: "follow",
		Rule: "A majority is safe.",
		Step: 4,
		Steps: []data.LessonStep{
			{Story: "The cluster starts.", Explain: "A is on one disk."},
			{Story: "A is on one disk."},
			{Story: "A is on one disk.", Explain: "The longest log won.", WhyWrong: []string{"n3 lacks A.", ""}},
			{Story: "The longest log won. A survives.", Explain: "All logs are equal."},
		},
	}
	s := tuitest.Lesson()
	*s.Lesson = round
	s.Lesson.Earlier = []data.Lesson{round}
	r := report.New(s, s.Events, s.At)
	for _, text := range []string{r.Text(), r.Markdown()} {
		for _, paragraph := range []string{
			"A majority is safe.", "The cluster starts.", "A is on one disk.", "The longest log won.", "A survives.",
			"Why not a: n3 lacks A.", "All logs are equal.",
		} {
			require.Equal(t, 1, strings.Count(text, paragraph), "%s\n%s", paragraph, text)
		}
	}
}

func TestHandoutOpensWithTheLessonAndItsScore(t *testing.T) {
	s := tuitest.TwoFailovers()
	s.Lesson = tuitest.Lesson().Lesson
	s.Lesson.Totals = []lesson.Total{{Lesson: "transfer", Right: 1, Asked: 2, Completed: true}, {Lesson: "fencing", Asked: 1}}
	r := report.New(s, s.Events, s.At.Add(-time.Hour))
	const order = `(?s)Lesson: .*Score: 1 of 3\..*transfer: 1 of 2, completed.*fencing: 0 of 1, not completed.*Messages.*Timeline`
	require.Regexp(t, order, r.Text())
	require.Regexp(t, order, r.Markdown())
}

func TestHandoutHasTheResultOfEachTask(t *testing.T) {
	s := tuitest.Lesson()
	s.Lesson.Step = 2
	s.Lesson.Steps = []data.LessonStep{
		{Task: &lesson.TaskView{Text: "Restore the quorum."}, Action: "start n2", Ready: true},
		{Task: &lesson.TaskView{Text: "Stop a node.", Lost: "the solution was used"}, Ready: true},
		{Task: &lesson.TaskView{Text: "Start it."}},
	}
	r := report.New(s, s.Events, s.At)
	for _, text := range []string{r.Text(), r.Markdown()} {
		require.Regexp(t, `(?s)Restore the quorum.*start n2.*Solved\..*Stop a node.*No point, because the solution.*Start it`, text)
		require.Equal(t, 1, strings.Count(text, "Solved."))
	}
}
