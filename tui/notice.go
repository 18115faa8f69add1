package tui

import tea "github.com/charmbracelet/bubbletea"

// Notice is a message for the user from outside the console, such as the failure of the recording.
type Notice struct {
	Text    string
	IsError bool   // keep the text in the footer until the next key press
	Screen  string // name of a screen to show; may be empty
}

// Notices delivers notices to a console; see Config.Notices.
type Notices chan Notice

// NewNotices returns a queue that holds a few notices until the console runs.
func NewNotices() Notices { return make(Notices, 8) }

// Post queues a notice. It never blocks, and drops the notice if the queue is full.
func (n Notices) Post(notice Notice) {
	select {
	case n <- notice:
	default:
	}
}

func (m *Model) showNotice(n Notice) tea.Cmd {
	m.router.showScreen(n.Screen)
	if n.IsError {
		return m.ctx.Status.Error(n.Text)
	}
	return m.ctx.Status.Info(n.Text)
}
