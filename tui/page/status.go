package page

import (
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
)

// Status is the message that temporarily replaces the key hints in the footer.
type Status struct {
	Text       string // message text; empty if there is no message
	IsError    bool
	generation int // prevents the timer of an older message from clearing a newer one
}

// statusDuration is how long an informational message stays in the footer.
const statusDuration = 6 * time.Second

type statusExpiredMsg struct{ generation int }

// resultMsg carries the result of a command for display in the footer.
type resultMsg struct {
	text string
	err  error
}

// Info shows a message for a few seconds. The returned command clears the message and must be run.
func (s *Status) Info(text string) tea.Cmd {
	*s = Status{Text: component.Clean(text), generation: s.generation + 1}
	expired := statusExpiredMsg{s.generation}
	return tea.Tick(statusDuration, func(time.Time) tea.Msg { return expired })
}

// Error shows an error message until the next key press. It always returns a nil command.
func (s *Status) Error(text string) tea.Cmd {
	*s = Status{Text: component.Clean(text), IsError: true, generation: s.generation + 1}
	return nil
}

// Report shows the error, or the given success message if the error is nil.
func (s *Status) Report(text string, err error) tea.Cmd {
	if err != nil {
		return s.Error(err.Error())
	}
	return s.Info(text)
}

// Clear removes the message.
func (s *Status) Clear() {
	s.Text = ""
	s.IsError = false
}

// Update handles the expiry of a message and the results of [Context.Save] and [Context.Copy].
func (s *Status) Update(msg tea.Msg) tea.Cmd {
	switch msg := msg.(type) {
	case statusExpiredMsg:
		if msg.generation == s.generation {
			s.Clear()
		}
	case resultMsg:
		return s.Report(msg.text, msg.err)
	}
	return nil
}
