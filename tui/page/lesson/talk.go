package lesson

import (
	"fmt"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/keymap"
	"baton/tui/style"
)

// This file holds the keys and the status of a talk, which is a lesson that continues by itself.

// talkKeys returns the speaker's bindings, or nil unless the screen shows a live talk that the user controls. Space
// pauses the talk instead of freezing the screen, and a presentation remote sends pgdown.
func (p *Page) talkKeys() keymap.Map {
	l, lessons := p.ctx.Live.Lesson, p.ctx.Lessons
	if !l.InProgress() || l.Talk == nil || l.Watched || lessons == nil || p.showsContents(l) || p.ctx.ShowsPast() {
		return nil
	}
	label := "pause"
	if l.Talk.Paused {
		label = "resume"
	}
	return keymap.Map{
		{
			Keys:     []string{" ", "p"},
			Label:    label,
			Help:     "pause or resume the talk",
			InFooter: true,
			Mutates:  true,
			Run: func() tea.Cmd {
				lessons.TogglePause()
				return nil
			},
		},
		{
			Keys:     []string{"enter", "right", "pgdown"},
			Label:    "step on",
			Help:     "continue the talk now",
			InFooter: l.Steps[l.Step].Ready || l.Steps[l.Step].Do != "",
			Mutates:  true,
			Run:      p.advanceLesson,
		},
	}
}

// talkStatus returns the text that precedes the step number of a talk. It is empty for other lessons.
func (v view) talkStatus() string {
	talk := v.l.Talk
	switch {
	case talk == nil || !v.l.InProgress():
		return ""
	case talk.Paused:
		return v.t.Paint(style.Accent, "paused") + "  "
	case talk.Manual && !v.l.Watched:
		return v.t.Paint(style.Accent, "enter continues") + "  "
	case talk.NextAt.IsZero():
		return ""
	}
	seconds := max(1, (talk.NextAt.Sub(v.s.At)+time.Second-1)/time.Second) // rounded up
	return v.t.Paint(style.Dim, fmt.Sprintf("continues in %d s", seconds)) + "  "
}
