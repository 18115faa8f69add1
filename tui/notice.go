package tui

import (
	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/page"
)

// Notice is a message for the user from outside the console, such as the failure of the recording.
type Notice struct {
	Text    string
	IsError bool      // keep the text in the footer until the next key press
	Link    page.Link // item to open with live data; may be the zero Link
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

// showNotice shows a notice in the status line. If the notice has a link, it also ends playback and opens
// the link.
func (m *Model) showNotice(n Notice) (cmd tea.Cmd) {
	if n.Link.Screen != "" && m.ctx.Live != nil {
		cmd = tea.Batch(m.playback.GoLive(), m.ctx.Open(n.Link))
	}
	if n.IsError {
		return tea.Batch(cmd, m.ctx.Status.Error(n.Text))
	}
	return tea.Batch(cmd, m.ctx.Status.Info(n.Text))
}
