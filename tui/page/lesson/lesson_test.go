package lesson

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "step", "lesson")
	pagetest.GoldenSizes(t, Screen, "contents", "lesson", "t")
	pagetest.GoldenSizes(t, Screen, "contents-unavailable", "healthy", page.Down)
}

// fakeRunner records the calls of the screen.
type fakeRunner struct {
	calls []string
	err   error
}

func (f *fakeRunner) record(call string) error {
	f.calls = append(f.calls, call)
	return f.err
}

func (f *fakeRunner) Guess(choice int)                           { _ = f.record(fmt.Sprint("guess ", choice)) }
func (f *fakeRunner) Next()                                      { _ = f.record("next") }
func (f *fakeRunner) Reveal()                                    { _ = f.record("reveal") }
func (f *fakeRunner) Act(context.Context) error                  { return f.record("act") }
func (f *fakeRunner) Start(_ context.Context, name string) error { return f.record("start " + name) }

func TestKeysControlLesson(t *testing.T) {
	d, fake := pagetest.New(t, Screen, "lesson", 80, 24), &fakeRunner{}
	d.Context.Lessons = fake
	l := d.Context.Live.Lesson
	d.Send("enter")
	require.Contains(t, d.Context.Status.Text, "answer the question first")
	d.Send("b", "r")
	l.Steps[l.Step].Guess = 1
	d.Send("enter")
	l.Steps[l.Step].Ready = true
	d.Send("enter", "t", page.Top, "enter")
	require.Equal(t, []string{"guess 1", "reveal", "act", "next", "start " + l.Book[0].Name}, fake.calls)
	require.Contains(t, d.View(), "step 2 of 3", "starting a lesson closes the table of contents")

	fake.err = errors.New("the cluster is down")
	d.Send("t", "enter")
	require.True(t, d.Context.Status.IsError)
	require.Equal(t, "the cluster is down", d.Context.Status.Text)
}
