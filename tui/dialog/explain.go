package dialog

import (
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/style"
)

// Explanation describes a pane for new users.
type Explanation struct {
	Title string
	Text  string   // one or two sentences
	Terms []string // glossary terms to define below the text
}

// glossary defines the terms that explanations can list.
var glossary = map[string]string{
	"applied":     "carried out on the node's queues, from its log",
	"catching up": "a follower that is being sent what it missed",
	"commit":      "a quorum has it, so no failover can lose it",
	"consumers":   "subscriptions that take messages from a queue",
	"dead letter": "a message that came back too often, and was put aside",
	"depth":       "messages that are stored and not acknowledged",
	"elected":     "chosen in ZooKeeper to be the next leader",
	"epoch":       "number of a leadership; it rises with each election",
	"flushed":     "synced to the node's own disk",
	"follower":    "a node that copies the leader's log",
	"in doubt":    "sent, but the connection broke before the receipt: it is sent again",
	"in sync":     "a follower that has all the leader has, but for moments",
	"lag":         "what the leader has and the follower has not, yet",
	"leader":      "the one node that serves clients",
	"oldest":      "how long the first message of a queue has been in it",
	"pending":     "delivered to a consumer that has not acknowledged it",
	"position":    "how far the log reaches, in bytes since its beginning",
	"promoted":    "the new leader committed its first record and serves",
	"quorum":      "more than half of all replicas",
	"receipted":   "the producer heard that its message is safe",
	"redelivered": "given to a consumer again, for it was not acknowledged",
	"sealed":      "promised on disk to follow no older leader",
	"session":     "a node's presence in ZooKeeper; it ends some time after the node",
	"suspected":   "a follower has lost the leader for good",
}

// Explain is the dialog that shows an [Explanation]. Any key closes it.
type Explain struct {
	Explanation
	Forward func(tea.KeyMsg) tea.Cmd // receives keys such as tab, after the dialog has closed
}

// HandleKey implements [Dialog].
func (e *Explain) HandleKey(s *Stack, key tea.KeyMsg) tea.Cmd {
	s.Pop()
	if slices.Contains([]string{"i", "q", "esc", "enter", " ", "?"}, key.String()) {
		return nil
	}
	return e.Forward(key)
}

// View implements [Dialog].
func (e *Explain) View(a Area) []string {
	t, w := a.Theme, min(76, a.W)
	lines := []string{""}
	for _, l := range component.Wrap(e.Text, w-6) {
		lines = append(lines, "  "+l)
	}
	lines = append(lines, "")
	for _, term := range e.Terms {
		for i, l := range component.Wrap(glossary[term], w-19) {
			head := ""
			if i == 0 {
				head = term
			}
			lines = append(lines, "  "+t.Paint(style.Focus, component.Pad(head, 13))+l)
		}
	}
	box := component.Box{Title: t.Paint(style.Strong, e.Title), Focus: true, Footer: t.Paint(style.Dim, "tab goes on, esc closes")}
	return box.Render(t, lines, w, min(len(lines)+2, a.H))
}
