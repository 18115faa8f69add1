package tui

import (
	"fmt"
	"sync/atomic"

	tea "github.com/charmbracelet/bubbletea"
)

// maxRemoteCommands is the number of pending commands at which a remote console ignores input. Each
// status message is a pending command for 6 s, so the limit must allow for a key that is held down.
const maxRemoteCommands = 256

// commandLimiter is a model that ignores input, except ctrl+c, while maxRemoteCommands commands are
// pending. Bubble Tea runs each command in a goroutine, and a request also holds a connection. Without
// the limit, a user could pause the leader and then fill the process with requests.
type commandLimiter struct {
	tea.Model
	pending atomic.Int64
}

// Update implements [tea.Model].
func (l *commandLimiter) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	if l.pending.Load() >= maxRemoteCommands && startsWork(msg) {
		text := fmt.Sprintf("input ignored: %d operations are pending; wait, or quit with ctrl+c", maxRemoteCommands)
		msg = Notice{Text: text, IsError: true}
	}
	var cmd tea.Cmd
	l.Model, cmd = l.Model.Update(msg)
	return l, l.track(cmd)
}

// startsWork reports whether msg is input other than ctrl+c.
func startsWork(msg tea.Msg) bool {
	switch msg := msg.(type) {
	case tea.KeyMsg:
		return msg.Type != tea.KeyCtrlC
	case tea.MouseMsg:
		return true
	}
	return false
}

// track returns a command that counts as pending until cmd returns. The commands of a batch count
// individually. cmd may be nil.
func (l *commandLimiter) track(cmd tea.Cmd) tea.Cmd {
	if cmd == nil {
		return nil
	}
	l.pending.Add(1)
	return func() tea.Msg {
		defer l.pending.Add(-1)
		msg := cmd()
		batch, _ := msg.(tea.BatchMsg)
		for i := range batch {
			batch[i] = l.track(batch[i])
		}
		return msg
	}
}
