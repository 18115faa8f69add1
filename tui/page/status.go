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

// resultMsg is the outcome of a command that only needs to be shown as the status.
type resultMsg struct {
	text string
	err  error
}

// Info shows text for a few seconds. The caller must return the command, which clears the text.
func (s *Status) Info(text string) tea.Cmd {
	*s = Status{Text: component.Clean(text), generation: s.generation + 1}
	expired := statusExpiredMsg{s.generation}
	return tea.Tick(statusDuration, func(time.Time) tea.Msg { return expired })
}

// Error shows text as an error until the next key press. The result is always nil.
func (s *Status) Error(text string) tea.Cmd {
	*s = Status{Text: component.Clean(text), IsError: true, generation: s.generation + 1}
	return nil
}

// Report shows err if it is not nil, and text otherwise.
func (s *Status) Report(text string, err error) tea.Cmd {
	if err != nil {
		return s.Error(err.Error())
	}
	return s.Info(text)
}

// Clear removes the message.
func (s *Status) Clear() { s.Text, s.IsError = "", false }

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
