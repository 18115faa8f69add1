package lesson

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
	"baton/tui/page/pagetest"
	"baton/tui/style"
)

func TestMessageGolden(t *testing.T) {
	for _, state := range []string{"message-held", "message-question", "message-elected"} {
		pagetest.New(t, Screen, state, 80, 24).Golden(state)
		pagetest.New(t, Screen, state, 100, 30).Golden(state)
	}
	pagetest.New(t, Screen, "message-held", 140, 40).Golden("message-held")
	pagetest.New(t, Screen, "message-elected", 200, 55).Golden("message-elected")
	d := pagetest.New(t, Screen, "message-held", 80, 24)
	d.Context.Theme = style.New(style.Plain, false, true)
	d.Golden("message-ascii")
}

func TestKillKeyChoosesTheLeaderAndThenEachNode(t *testing.T) {
	d := pagetest.New(t, Screen, "message-held", 80, 24)
	fake := &fakeRunner{}
	d.Context.Lessons = fake
	m := d.Context.Live.Message()
	m.Leader = "n2"
	for _, m.Chosen = range []string{"", "n2", "n3"} {
		d.Send("k")
	}
	d.Send("esc")
	require.Equal(t, []string{"choose n2", "choose n3", "choose n1", "choose "}, fake.calls)

	d = pagetest.New(t, Screen, "message-elected", 80, 24)
	d.Context.Lessons = fake
	d.Send("k")
	require.Contains(t, d.Context.Status.Text, "allows one kill")
	require.Len(t, fake.calls, 4)
}

func TestChecklistMarksTheKillsOfAllRounds(t *testing.T) {
	d := pagetest.New(t, Screen, "message-held", 80, 24)
	kills := lesson.KillsToTry()
	l := d.Context.Live.Lesson
	l.Message = nil
	l.Step = len(l.Steps)
	l.Kill = kills[1]
	l.Earlier = []lesson.View{{Kill: kills[3]}}
	for i, mark := range []string{"· ", "✓ ", "· ", "✓ "} {
		require.Contains(t, d.View(), mark+kills[i])
	}
}
