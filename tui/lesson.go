package tui

import (
	"context"
	"errors"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/lesson"
	"baton/tui/data"
	"baton/tui/keymap"
)

// Teacher leads a lesson. Guess and Next return at once; Act may block until
// its context ends.
type Teacher interface {
	Guess(choice int)
	Act(ctx context.Context) error
	Next()
	// Start puts the cluster in order and takes a lesson on it. It may block
	// until its context ends.
	Start(ctx context.Context, name string) error
	// Reveal shows the audience what it has predicted.
	Reveal()
}

// taughtMsg says what became of a lesson's action, or of its start.
type taughtMsg struct {
	err     error
	started string
}

// choiceKeys are the letters of predictions.
var choiceKeys = []string{"a", "b", "c", "d"}

// lessonActions are the keys of the lesson's screen.
func lessonActions() []action {
	led := func(v keymap.View) (bool, string) {
		return v.Snap != nil && v.Snap.Lesson != nil && v.Taught, "no lesson is led from here"
	}
	underWay := func(v keymap.View) (bool, string) {
		return v.Snap != nil && v.Snap.Lesson != nil && v.Snap.Lesson.Name != "", "no lesson is under way"
	}
	out := []action{
		{ID: "lesson.go", Keys: []string{"enter"}, Label: "go on", Help: "start the lesson, do what it asks for, or go on to its next step", Scope: pageLesson, Short: true, Mutates: true,
			Enabled: led, Run: (*Model).lessonGo},
		{ID: "lesson.contents", Keys: []string{"t"}, Label: "all lessons", Help: "the table of contents, or back to the lesson under way", Scope: pageLesson, Short: true, Enabled: underWay, Run: pressed("lesson.contents")},
		{ID: "lesson.reveal", Keys: []string{"r"}, Label: "reveal", Help: "show the audience what all have predicted", Scope: pageLesson,
			Enabled: led, Run: func(m *Model) { m.cfg.Lesson.Reveal() }},
		{ID: "lesson.hint", Keys: []string{"h"}, Label: "hint", Help: "show or hide the hint of this step", Scope: pageLesson, Short: true, Enabled: underWay, Run: pressed("lesson.hint")},
	}
	for i, k := range choiceKeys {
		out = append(out, action{ID: "lesson.guess." + k, Keys: []string{k}, Label: "guess " + k, Help: "predict: choice " + k, Scope: pageLesson, Enabled: led,
			Run: func(m *Model) { m.cfg.Lesson.Guess(i) }})
	}
	return out
}

// chosenLesson is the one that enter starts, "" if it does something else.
func (m *Model) chosenLesson() string {
	if p, ok := m.page().(interface{ Chosen(*data.Snapshot) string }); ok && m.live != nil {
		return p.Chosen(m.live)
	}
	return ""
}

// lessonGo does the step's action when its prediction is made, or goes on when
// everything was shown.
func (m *Model) lessonGo() {
	l := m.live.Lesson
	if name := m.chosenLesson(); name != "" {
		m.startLesson(name)
		return
	}
	if l.Step >= len(l.Steps) || l.Failed != "" {
		m.say("that was the last lesson; the cluster goes on", false)
		return
	}
	step := l.Steps[l.Step]
	switch {
	case step.Ready:
		m.cfg.Lesson.Next()
		return
	case step.Ask != "" && step.Guess < 0:
		m.say("guess first: press the letter of what you expect", false)
		return
	case step.Do == "":
		m.say("wait until the cluster shows it", false)
		return
	}
	teacher := m.cfg.Lesson
	m.later(actionTimeout, func(ctx context.Context) tea.Msg { return taughtMsg{err: teacher.Act(ctx)} })
}

// startTimeout bounds putting a cluster in order.
const startTimeout = time.Minute

func (m *Model) startLesson(name string) {
	teacher := m.cfg.Lesson
	m.say("putting the cluster in order"+m.cfg.Theme.Glyphs.Ellipsis, false)
	m.later(startTimeout, func(ctx context.Context) tea.Msg { return taughtMsg{err: teacher.Start(ctx, name), started: name} })
}

func (m *Model) taught(msg taughtMsg) {
	if msg.started != "" && msg.err == nil {
		m.flash.text = ""
		pressed("lesson.started")(m)
	}
	if msg.err != nil && !errors.Is(msg.err, lesson.ErrNoAction) {
		m.say(msg.err.Error(), true)
	}
}
