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
	"applied":     "log records that the node has applied to its queues",
	"catching up": "the follower is copying the records that it missed",
	"commit":      "a record is committed when a quorum has stored it",
	"consumers":   "subscriptions that receive messages from a queue",
	"dead letter": "a message moved to the dead-letter queue, for example after too many redeliveries",
	"depth":       "number of messages in the queue, ready or unacknowledged",
	"elected":     "recorded in ZooKeeper as the next leader",
	"epoch":       "a leader's term number; each election increases it",
	"flushed":     "written to the node's disk with fsync",
	"follower":    "a node that copies the leader's log",
	"outage":      "the time in which no leader with a quorum could serve clients, including the time to detect the failure",
	"in doubt":    "sent but not confirmed when the connection failed; the producer sends the message again",
	"in sync":     "the follower's log is up to date with the leader's",
	"lag":         "how far a follower's log is behind the leader's",
	"leader":      "the only node that serves clients",
	"oldest":      "age of the oldest message in the queue",
	"unacked":     "delivered to a consumer but not yet acknowledged",
	"position":    "a byte offset in the write-ahead log",
	"promoted":    "the new leader has committed its first record and accepts clients",
	"quorum":      "a majority of the nodes, such as 2 of 3",
	"confirmed":   "the broker has stored the message and sent a receipt to the producer",
	"redelivered": "delivered again because it was not acknowledged",
	"sealed":      "the node has recorded the new epoch on disk and rejects leaders of older epochs",
	"session":     "a node's registration in ZooKeeper; it expires after a timeout when the node fails",
	"suspected":   "a follower considers the leader failed",
}

// Explain is the dialog that shows an [Explanation]. Any key closes it.
type Explain struct {
	Explanation
	Forward func(tea.KeyMsg) tea.Cmd // receives the other keys, after the dialog has closed
}

// HandleKey implements [Dialog]. Every key closes the dialog. Keys other than the close keys are then passed
// to e.Forward.
func (e *Explain) HandleKey(s *Stack, key tea.KeyMsg) tea.Cmd {
	s.Pop()
	closeKeys := []string{"i", "q", "esc", "enter", " ", "?"}
	if slices.Contains(closeKeys, key.String()) {
		return nil
	}
	return e.Forward(key)
}

// View implements [Dialog].
func (e *Explain) View(a Area) []string {
	t := a.Theme
	w := min(maxTextWidth, a.Inner())
	lines := component.Paragraph(t, style.Text, "", e.Text, w)
	if len(e.Terms) > 0 {
		lines = append(lines, "")
	}
	for _, term := range e.Terms {
		const termWidth = 13
		label := t.Paint(style.Strong, component.Pad(term, termWidth))
		lines = append(lines, component.WrapHanging(label, glossary[term], w)...)
	}
	return a.Render(a.Box(e.Title, "esc close"), lines)
}

// maxTextWidth limits the lines of an explanation, in cells, because longer lines are hard to read.
const maxTextWidth = 110
