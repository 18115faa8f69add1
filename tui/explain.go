package tui

import (
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/style"
)

// explanation says in two sentences what a pane shows, and which words stand in it.
type explanation struct {
	text  string
	words []string
}

// explanations are those of the overview's panes and of the screens.
var explanations = map[string]explanation{
	"node": {"One node of the cluster: what it is now, how far its log reaches, and what it costs. The leader serves all clients; the followers copy its log and refuse clients.",
		[]string{"leader", "follower", "in sync", "position", "lag", "epoch"}},
	"zookeeper": {"What the nodes have written into ZooKeeper, by which they choose their leader. No message goes through it, so a leader serves on while it is away.",
		[]string{"epoch", "sealed", "elected", "suspected", "quorum", "session"}},
	"lag": {"How far each follower is behind the leader, in bytes and seconds, over the last minute. A follower that is behind takes over only if no other log is newer.",
		[]string{"lag", "in sync", "catching up", "commit"}},
	"queues": {"All queues as the leader counts them. Click on a heading to order by it, and open a queue to see its messages without taking them.",
		[]string{"depth", "pending", "oldest", "consumers"}},
	"events": {"What the nodes tell, and what was done to them, in the order of its time. Each event is one step in the life of a node.",
		[]string{"suspected", "sealed", "elected", "promoted"}},
	"failovers": {"The last change of leader, phase by phase, from the fault until producers hear success again. A shows it again in ten seconds.",
		[]string{"suspected", "sealed", "elected", "promoted", "receipted", "in doubt"}},
	"election": {"Who leads, and by which rule it was chosen among the members. Only a node that the others have sealed their epoch for can lead, and the newest log goes first.",
		[]string{"epoch", "sealed", "quorum", "suspected", "position", "session"}},
	"replication": {"How far each node has come with the one log that all of them keep. A receipt is sent when a quorum has the message on disk.",
		[]string{"position", "flushed", "commit", "applied", "lag", "catching up"}},
	pageLogs: {"What all processes write, merged by time; a line across marks the end of a failover. / finds a text, and n shows each place among the lines around it.",
		[]string{"suspected", "sealed", "promoted"}},
	"queue": {"The messages of one queue in the order in which they are delivered. Looking takes nothing, and a message stays until a consumer has acknowledged it.",
		[]string{"pending", "redelivered", "dead letter", "position"}},
	"lesson": {"A story, a question, an action, and what the live cluster then has to show. Guess first: what surprises you is what you keep.",
		[]string{"quorum", "receipted", "in doubt"}},
}

// words are those that a newcomer cannot know, each in one sentence.
var words = map[string]string{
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

// panel names what has the focus.
func (m *Model) panel() string {
	if p, ok := m.page().(page.Paneled); ok {
		return p.Panel()
	}
	return m.page().Name()
}

// explained tells what the focused pane is about; any key closes it.
type explained struct{}

func (*explained) key(m *Model, msg tea.KeyMsg) {
	m.close()
	if k := msg.String(); !slices.Contains([]string{"i", "q", "esc", "enter", " ", "?"}, k) {
		m.key(msg) // tab, then i: the next pane
	}
}

func (*explained) render(m *Model, f page.Frame) []string {
	t, w := f.Theme, min(76, f.W)
	name := m.panel()
	e := explanations[name]
	lines := []string{""}
	for _, l := range component.Wrap(e.text, w-6) {
		lines = append(lines, "  "+l)
	}
	lines = append(lines, "")
	for _, word := range e.words {
		for i, l := range component.Wrap(words[word], w-19) {
			head := ""
			if i == 0 {
				head = word
			}
			lines = append(lines, "  "+t.Paint(style.Focus, component.Pad(head, 13))+l)
		}
	}
	box := component.Box{Title: t.Paint(style.Strong, name), Focus: true, Footer: t.Paint(style.Dim, "tab goes on, esc closes")}
	return box.Render(t, lines, w, min(len(lines)+2, f.H))
}
