package tui

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
	"baton/demo/lesson/lessonfile"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/playback"
	"baton/tui/tuitest"
)

// stepRecorder counts the solutions and the ends of replays that the console passes to the lesson.
type stepRecorder struct {
	page.LessonRunner
	solved, replayed int
}

func (r *stepRecorder) EndReplay() { r.replayed++ }

func (r *stepRecorder) Solve(context.Context) error {
	r.solved++
	return nil
}

// showStep delivers a copy of the live snapshot, in which a lesson is at the first of the given steps.
func showStep(m *Model, steps ...data.LessonStep) {
	s := *m.ctx.Live
	s.Lesson = &data.Lesson{Name: "lab", Steps: steps}
	m.Update(snapshotMsg{snap: &s})
}

func TestTaskIsOnTheOverviewAndBarsUndo(t *testing.T) {
	source, lessons := &fakeSource{}, &stepRecorder{}
	m := startModel(Config{Launched: true, Theme: plain(), Source: source, Lesson: lessons}, tuitest.MustState("healthy"), 80, 24)
	settle(t, m, "x", "k", "y")
	require.Len(t, source.did, 1)
	text := strings.Repeat("Restore the quorum. ", 5) + "Then rest."
	showStep(m, data.LessonStep{Task: &lesson.TaskView{Text: text, Open: true}})
	settle(t, m, "1", "U")
	require.Len(t, source.did, 1)
	require.Regexp(t, `(?s)Task: Restore the quorum.*Then rest\..*unavailable in a task`, m.View())

	settle(t, m, "7", "enter", "H", "1")
	require.Equal(t, 1, lessons.solved)
	showStep(m, data.LessonStep{Task: &lesson.TaskView{Text: text, Open: true}, Ready: true})
	require.Contains(t, m.View(), "the task is done")
	settle(t, m, "U")
	require.Len(t, source.did, 2)
}

func TestLessonContinuesWhenItsReplayEnds(t *testing.T) {
	awaiting := data.LessonStep{Show: lessonfile.ShowReplay, Acted: true}
	for name, end := range map[string]func(*Model){
		"esc": func(m *Model) { press(m, "esc") },
		"last frame": func(m *Model) {
			for i := range 60 {
				m.Update(playback.FrameMsg{At: time.Unix(int64(i), 0), Generation: 1})
			}
		},
	} {
		m, lessons := modelAfterFailover(t, plain()), &stepRecorder{}
		m.ctx.Lessons = lessons
		press(m, "7")
		showStep(m, awaiting)
		require.True(t, m.playback.Replaying(), name)
		require.Zero(t, lessons.replayed, name)
		end(m)
		require.Positive(t, lessons.replayed, name)
		require.Equal(t, page.LessonScreen, m.ctx.Screen, name)
		showStep(m, awaiting)
		require.False(t, m.playback.Replaying(), "%s: a late snapshot starts no second replay", name)
	}

	lessons := &stepRecorder{}
	m := startModel(Config{Launched: true, Theme: plain(), Lesson: lessons}, tuitest.MustState("two-failovers"), 80, 24, "7")
	showStep(m, awaiting)
	require.Positive(t, lessons.replayed, "a console that has missed the failover does not block the lesson")
	require.Equal(t, page.LessonScreen, m.ctx.Screen)
	require.Contains(t, m.View(), "cannot replay")
}

func TestPaletteAcceptsGroups(t *testing.T) {
	for query, says := range map[string]string{
		"cut n3+n2":                 "cut n2+n3?",
		"cut-peers n2 + n3":         "cut-peers n2+n3?",
		"kill leader+follower":      "kill n1+n2, including the leader n1?",
		"cut n2+n9":                 `unknown target "n9"`,
		"cut n2+n2":                 `names "n2" twice`,
		"transfer n2+n3":            "cannot be applied to a group",
		"kill n2+zookeeper":         "a group has only nodes",
		"start n2+n3":               "n2 is running",
		"blackout n2+n3":            "cannot be applied to a group",
		"pause follower + follower": "pause n2+n3?",
	} {
		source := &fakeSource{}
		m := startModel(Config{Launched: true, Theme: plain(), Source: source}, tuitest.MustState("healthy"), 120, 30)
		enterCommand(t, m, query)
		require.Contains(t, m.View(), strings.TrimSuffix(says, "?"), query)
		settle(t, m, "y")
		require.Equal(t, strings.HasSuffix(says, "?"), len(source.did) == 1, query)
	}
}

func TestTaskSaysWhenActionsCountAndHidesAnEarlierHint(t *testing.T) {
	m := startModel(Config{Launched: true, Theme: plain(), Lesson: &stepRecorder{}}, tuitest.MustState("healthy"), 80, 24, "7")
	task := data.LessonStep{Task: &lesson.TaskView{Text: "Repair it.", Open: true, ActionsMax: 20}, Hint: "Start it."}
	showStep(m, task)
	require.Contains(t, m.View(), "(0 of 20 used); the checks begin with the first one")
	press(m, "h")
	require.Contains(t, m.View(), "Start it.")

	showStep(m, data.LessonStep{Ready: true}, task)
	require.Contains(t, m.View(), "continue; your next action counts for the task")
	showStep(m, task)
	require.NotContains(t, m.View(), "Start it.")
}
