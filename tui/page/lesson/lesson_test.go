package lesson

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
	"baton/demo/runreport"
	"baton/tui/data"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/style"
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

func (f *fakeRunner) Guess(choice int) {
	_ = f.record(fmt.Sprint("guess ", choice))
}
func (f *fakeRunner) Next()                        { _ = f.record("next") }
func (f *fakeRunner) Solve(context.Context) error  { return f.record("solve") }
func (f *fakeRunner) EndReplay()                   { _ = f.record("end replay") }
func (f *fakeRunner) Reveal()                      { _ = f.record("reveal") }
func (f *fakeRunner) TogglePause()                 { _ = f.record("pause") }
func (f *fakeRunner) ChooseKill(node string) error { return f.record("choose " + node) }
func (f *fakeRunner) Leave() error                 { return f.record("leave") }
func (f *fakeRunner) Act(context.Context) error    { return f.record("act") }
func (f *fakeRunner) Start(_ context.Context, name string) error {
	return f.record("start " + name)
}

func TestKeysControlLesson(t *testing.T) {
	d := pagetest.New(t, Screen, "lesson", 80, 24)
	fake := &fakeRunner{}
	d.Context.Lessons = fake
	l := d.Context.Live.Lesson
	d.Send("enter")
	require.Contains(t, d.Context.Status.Text, "answer the question first")
	d.Send("b", "v")
	l.Steps[l.Step].Guess = 1
	d.Send("enter")
	l.Steps[l.Step].Ready = true
	d.Send("enter", "t", page.Top, "enter")
	require.Equal(t, []string{"guess 1", "reveal", "act", "next", "start " + l.Book[0].Name}, fake.calls)
	require.Contains(t, d.View(), "step 2 of 3", "starting a lesson closes the table of contents")

	fake.calls = nil
	d.Send("r", "e")
	require.Equal(t, []string{"start " + l.Name, "leave"}, fake.calls)

	fake.err = errors.New("the cluster is down")
	d.Send("t", "enter")
	require.True(t, d.Context.Status.IsError)
	require.Equal(t, "the cluster is down", d.Context.Status.Text)
}

func TestFooterOffersNoContinuationAfterTheLastLesson(t *testing.T) {
	d := pagetest.New(t, Screen, "lesson", 80, 24)
	d.Context.Lessons = &fakeRunner{}
	p := &Page{ctx: d.Context}
	l := d.Context.Live.Lesson
	enter := func() keymap.Binding { return p.KeyMap()[0] }
	require.True(t, enter().InFooter)

	l.Step = len(l.Steps)
	require.True(t, enter().InFooter, "the key starts the next lesson")
	for i := range l.Book {
		l.Book[i].Passed = true
	}
	require.False(t, enter().InFooter)
}

func TestWrongActionIsReportedAndFailsTheExercise(t *testing.T) {
	d := pagetest.New(t, Screen, "lesson", 80, 24)
	l := d.Context.Live.Lesson
	l.Incident = true
	l.Steps[l.Step] = data.LessonStep{Repair: true}
	d.Send(page.SnapshotMsg{})
	l.WrongActions = []string{"heal n3", "restart n2"}
	d.Send(page.SnapshotMsg{})
	const verdict = "restart n2 did not repair the fault (2 wrong actions)"
	require.Equal(t, verdict, d.Context.Status.Text)
	require.Contains(t, d.View(), verdict)

	l.Steps[l.Step].Ready = true
	l.Step = len(l.Steps)
	require.Contains(t, d.View(), "not passed")
	require.NotContains(t, d.View(), "Lesson complete.")
}

func TestSummaryNamesTheStepOfEachExplanation(t *testing.T) {
	d := pagetest.New(t, Screen, "lesson", 80, 24)
	l := d.Context.Live.Lesson
	l.Steps[1].Title = "Lose a host"
	l.Steps[1].Explain = "One more failure would stop the cluster."
	l.Step = len(l.Steps)
	require.Contains(t, d.View(), "After step 2 (Lose a host): One more failure would stop the cluster.")
}

// At 80x24, the diagram leaves ten rows for the text of a step.
func TestEveryStepFitsBelowTheDiagram(t *testing.T) {
	const rows, width = 10, 76
	frame := pagetest.New(t, Screen, "lesson", 80, 24).Context.Frame
	for _, book := range lesson.Catalog() {
		l := lesson.NewSession(book, nil, false).View()
		l.WrongActions = []string{"restart n2"}
		for l.Step = range l.Steps {
			s := &l.Steps[l.Step]
			for stage, advance := range []func(){
				func() { s.Do = "kill n1" },
				func() { s.Guess = 0 },
				func() { s.Do, s.Acted, s.Waiting = "", true, "the follower is down" },
				func() {
					s.Waiting = ""
					s.Ready = true
					s.Right = len(s.Choices) - 1
					s.Explain = strings.Repeat("four rows ", 30)
					s.WhyWrong = []string{strings.Repeat("a reason ", 8)}
					if book.Sync != "" && l.Step == len(l.Steps)-1 {
						s.Explain = strings.Repeat("two rows ", 15)
						s.Results = runreport.SyncResults{{SlowDiskRate: 300, Lost: 485}, {SlowDiskRate: 10}}
					}
				},
			} {
				advance()
				for _, hint := range []bool{false, true} {
					lines := view{
						Page:  &Page{showHint: hint},
						Frame: frame,
						t:     frame.Theme,
						l:     l,
					}.stepLines(width, rows+2)
					assert.LessOrEqual(t, len(lines), rows, "%s, stage %d:\n%s", book.Name, stage, strings.Join(lines, "\n"))
				}
			}
		}
	}
}

func TestHintLeavesTheStoryOnTheScreen(t *testing.T) {
	hints := 0
	for _, book := range lesson.Catalog() {
		d := pagetest.New(t, Screen, "lesson", 80, 24).Send("h")
		l := lesson.NewSession(book, nil, false).View()
		d.Context.Snap.Lesson = l
		for l.Step = range l.Steps {
			if s := l.Steps[l.Step]; s.Hint != "" {
				hints++
				screen := words(d.View())
				assert.Contains(t, screen, "Hint: "+s.Hint, book.Name)
				assert.Contains(t, screen, s.Story, book.Name)
			}
		}
	}
	require.NotZero(t, hints)
}

func TestContentsMarkHiddenLessons(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 20)
	require.Contains(t, d.View(), "more below")
	require.NotContains(t, d.View(), "above")
	d.Send(page.Bottom)
	require.Contains(t, d.View(), "more above")
	require.NotContains(t, d.View(), "below")
	require.NotContains(t, pagetest.New(t, Screen, "healthy", 140, 40).View(), "more below")
}

func TestOnlyTroubleIsYellowOrRed(t *testing.T) {
	frame := pagetest.New(t, Screen, "lesson", 140, 40).Context.Frame
	frame.Theme = style.New(style.Colour, false, false)
	p := &Page{showHint: true}
	l := frame.Snap.Lesson
	l.Steps[l.Step].Hint = "a hint"
	step := func() string {
		return strings.Join(view{Page: p, Frame: frame, t: frame.Theme, l: l}.stepLines(76, 30), "\n")
	}
	const yellowOrRed = `\x1b\[(1;)?3[13]m`
	assert.NotRegexp(t, yellowOrRed, step())
	assert.NotRegexp(t, yellowOrRed, strings.Join(p.renderContents(frame, nil), "\n"))

	s := &l.Steps[l.Step]
	s.Ready = true
	s.Guess = 0
	s.Right = 1
	assert.Regexp(t, yellowOrRed, step(), "a wrong answer")
}

func TestClickBelowTheListSelectsNoHiddenLesson(t *testing.T) {
	const visibleRows = 12
	d := pagetest.New(t, Screen, "lesson", 80, 24)
	d.Send("t", page.Top)
	before := d.View()
	require.Contains(t, strings.Split(before, "\n")[visibleRows+1], "more below")
	d.Send(page.ClickMsg{X: 5, Y: visibleRows + 1})
	require.Equal(t, before, d.View())
	d.Send(page.ClickMsg{X: 5, Y: visibleRows})
	require.NotEqual(t, before, d.View(), "a click on the last visible lesson selects it")
}

func TestLossStandsOutWithoutColour(t *testing.T) {
	d := pagetest.New(t, Screen, "lesson", 80, 24)
	require.NotContains(t, d.View(), "LOST  !")
	d.Context.Live.Ledger.Lost = 1
	require.Contains(t, d.View(), "!!!  1 CONFIRMED MESSAGE LOST  !!!", "in any lesson, and at any step")

	d.Context.Live.Ledger.Lost = 485
	l := d.Context.Live.Lesson
	l.Step = len(l.Steps) - 1
	step := &l.Steps[l.Step]
	step.Ready = true
	step.Results = runreport.SyncResults{{Sync: "local_disk", Confirmed: 900, Lost: 485}}
	require.Contains(t, d.View(), "!!!  485 CONFIRMED MESSAGES LOST  !!!")

	d.Context.Live.Ledger.Lost = 0
	step.Results = append(step.Results, runreport.SyncResult{Sync: "quorum_disk", Confirmed: 700})
	for _, l.Step = range []int{len(l.Steps) - 1, len(l.Steps)} {
		require.Regexp(t, `local_disk +quorum_disk .*\n.* 900 +700 .*\n.* !!! 485 LOST !!! +none `, d.View())
	}
}

func TestComparisonIsWholeAtEveryWidth(t *testing.T) {
	partition := runreport.SyncResults{
		{Sync: "local_disk", Confirmed: 123456, Lost: 12345},
		{Sync: "quorum_disk", Confirmed: 700},
	}
	powerLoss := slices.Clone(partition)
	powerLoss[0].SlowDiskRate = 300
	powerLoss[1].SlowDiskRate = 10
	for width := 80; width <= 200; width++ {
		d := pagetest.New(t, Screen, "lesson", width, 24+width%2*12)
		l := d.Context.Live.Lesson
		last := len(l.Steps) - 1
		l.Steps[last].Ready = true
		for _, results := range []runreport.SyncResults{partition, powerLoss} {
			l.Steps[last].Results = results
			for _, l.Step = range []int{last, last + 1} {
				words := strings.Join(strings.Fields(d.View()), " ")
				for _, row := range results.Table() {
					require.Contains(t, words, strings.Join(row, " ")+" ", "width %d", width)
				}
			}
		}
	}
}

func TestWrongAnswerIsExplained(t *testing.T) {
	d := pagetest.New(t, Screen, "lesson", 80, 24)
	l := d.Context.Live.Lesson
	step := &l.Steps[l.Step]
	step.Ready = true
	step.Right = 1
	step.WhyWrong = []string{"Clients must reconnect.", "", "The connections close at once."}
	step.Guess = 2
	require.Contains(t, d.View(), "Incorrect. The connections close at once. The answer is b")
	require.NotContains(t, d.View(), "Clients must reconnect.")
}

// Yellow text is hard to read on a light background.
func TestNoSentenceIsYellow(t *testing.T) {
	for sentence, change := range map[string]func(*data.Lesson, *data.LessonStep){
		"Incorrect.": func(_ *data.Lesson, s *data.LessonStep) {
			s.Ready = true
			s.Guess = 0
			s.Right = 1
		},
		"not part of the lesson": func(_ *data.Lesson, s *data.LessonStep) {
			s.Waiting = "n3 is running again"
			s.NeedsUndo = true
		},
		"has stopped": func(l *data.Lesson, _ *data.LessonStep) { l.Interrupted = true },
		"not passed": func(l *data.Lesson, _ *data.LessonStep) {
			l.Steps[l.Step] = data.LessonStep{Repair: true, Ready: true}
			l.Step = len(l.Steps)
			l.WrongActions = []string{"restart n2"}
		},
	} {
		frame := pagetest.New(t, Screen, "lesson", 80, 24).Context.Frame
		frame.Theme = style.New(style.Colour, true, false)
		l := frame.Snap.Lesson
		change(l, &l.Steps[l.Step])
		text := strings.Join(view{Page: &Page{}, Frame: frame, t: frame.Theme, l: l}.stepLines(76, 30), "\n")
		assert.Contains(t, text, sentence)
		assert.NotRegexp(t, `\x1b\[33m[^\x1b]*\w`, text, sentence)
	}
}
