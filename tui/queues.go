package tui

import (
	"context"
	"fmt"
	"strings"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/trace"
	"baton/node/admin/adminapi"
	"baton/tui/component"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/page/queue"
	"baton/tui/style"
)

// Queues reads and changes the messages of queues. Every method may block
// until its context ends.
type Queues interface {
	Browse(ctx context.Context, queue string, b adminapi.Browse) (adminapi.Page, error)
	Publish(ctx context.Context, queue, text string) (id string, err error)
	// Purge removes the messages that refs name, nil means all.
	Purge(ctx context.Context, queue string, refs []string) (adminapi.Progress, error)
	Pause(ctx context.Context, queue string, paused bool) error
	// Connections returns the clients, all of them or those that consume a queue.
	Connections(ctx context.Context, queue string) ([]adminapi.Connection, error)
	Disconnect(ctx context.Context, client uint64, keepOut time.Duration) error
	MoveMessages(ctx context.Context, queue string, m adminapi.Move) (adminapi.Progress, error)
	Schedules(ctx context.Context, l adminapi.ListSchedules) (adminapi.SchedulePage, error)
	RemoveSchedules(ctx context.Context, p adminapi.PickSchedules) (removed int, err error)
	// Trace sends a message through a queue of its own and follows it.
	Trace(ctx context.Context) (trace.Trace, error)
}

const pageQueue = "queue"

// browsedMsg is the answer to a browse.
type browsedMsg struct {
	queue     string
	page      adminapi.Page
	scheduled adminapi.SchedulePage // what will come, as far as that is known
	err       error
}

// changedMsg says what became of a change of messages.
type changedMsg struct {
	text string
	err  error
}

func (m *Model) queuePage() *queue.Page {
	for _, p := range m.pages {
		if q, ok := p.(*queue.Page); ok {
			return q
		}
	}
	return nil
}

// queueActions are the keys of the queue's screen.
func queueActions() []action {
	open := func(v keymap.View) (bool, string) {
		switch {
		case !v.Queues:
			return false, "messages cannot be looked at from here"
		case v.Queue == "":
			return false, "no queue is open: choose one and press enter"
		}
		return true, ""
	}
	return []action{
		{ID: "queue.again", Keys: []string{"r", "enter"}, Label: "again", Help: "ask the leader again", Scope: pageQueue, Short: true, Enabled: open, Run: func(m *Model) { m.browse(true) }},
		{ID: "queue.next", Keys: []string{"n"}, Label: "next part", Help: "the next messages", Scope: pageQueue, Short: true, Enabled: open, Run: func(m *Model) {
			if m.queuePage().Next() {
				m.browse(true)
			}
		}},
		{ID: "queue.back", Keys: []string{"b"}, Label: "part back", Help: "the messages before", Scope: pageQueue, Enabled: open, Run: func(m *Model) {
			if m.queuePage().Back() {
				m.browse(true)
			}
		}},
		{ID: "queue.form", Keys: []string{"v"}, Label: "form", Help: "bodies as JSON or text, plain text, or hexadecimal", Scope: pageQueue, Short: true, Run: pressed("queue.form")},
		{ID: "queue.search", Keys: []string{"/"}, Label: "search", Help: "only messages with a text, or that a selector fits", Scope: pageQueue, Short: true, Enabled: open, Run: (*Model).askSearch},
		{ID: "queue.mark", Keys: []string{" "}, Label: "mark", Help: "mark messages to move, delete or write them together", Scope: pageQueue, Short: true, Enabled: open, Run: pressed("queue.mark")},
		{ID: "queue.write", Keys: []string{"w"}, Label: "write", Help: "write the marked messages, or the one under the cursor, to a file", Scope: pageQueue, Enabled: open, Run: (*Model).fetch},
		{ID: "queue.delete", Keys: []string{"D"}, Label: "delete", Help: "remove the marked messages, or the one under the cursor", Scope: pageQueue, Mutates: true, Enabled: open, Run: (*Model).askDelete},
		{ID: "queue.pause", Keys: []string{"Z"}, Label: "pause", Help: "stop deliveries from the queue, or let them go on, whoever leads", Scope: pageQueue, Mutates: true, Enabled: open, Run: (*Model).pauseQueue},
		{ID: "clients", Keys: []string{"C"}, Label: "clients", Help: "who is connected and holds messages; disconnect one",
			Enabled: func(v keymap.View) (bool, string) { return v.Queues, "the clients cannot be looked at from here" }, Run: (*Model).openClients},
		{ID: "queue.publish", Keys: []string{"p"}, Label: "publish", Help: "put a text into the queue", Scope: pageQueue, Short: true, Mutates: true, Enabled: open, Run: (*Model).askPublish},
		{ID: "queue.move", Keys: []string{"M"}, Label: "move", Help: "move the marked messages, the one under the cursor, or all; dead letters go back", Scope: pageQueue, Mutates: true,
			Enabled: open, Run: (*Model).askMove},
		{ID: "trace", Keys: []string{"t"}, Label: "trace", Help: "send one message through a queue of its own and follow it: logs, commit, delivery, acknowledgement", Scope: pageQueue, Short: true, Mutates: true,
			Enabled: func(v keymap.View) (bool, string) { return v.Queues, "no message can be sent from here" }, Run: (*Model).trace},
		{ID: "schedules", Keys: []string{"T"}, Label: "schedules", Help: "what is sent later, to the open queue or anywhere",
			Enabled: func(v keymap.View) (bool, string) { return v.Queues, "the schedule cannot be looked at from here" }, Run: (*Model).openSchedules},
		{ID: "queue.purge", Keys: []string{"P"}, Label: "purge", Help: "remove every message that no consumer has", Scope: pageQueue, Mutates: true, Enabled: open,
			Danger: purgeWarning, Run: func(m *Model) { m.purge(m.queuePage().Queue()) }},
	}
}

func purgeWarning(v keymap.View) []string {
	if q := v.Snap.QueueByName(v.Queue); q != nil {
		return []string{fmt.Sprintf("%s messages are in %s; %d are with consumers and stay.", component.Grouped(q.Depth), q.Name, q.Pending), "What is purged is gone for good."}
	}
	return []string{"What is purged is gone for good."}
}

// queueTimeout bounds one question about messages, and one change of them.
const queueTimeout = 30 * time.Second

// browse asks for the part that the page wants. A queue that changes is read
// again and again; the page says that only if somebody waits for it.
func (m *Model) browse(waits bool) {
	q, p := m.cfg.Queues, m.queuePage()
	p.Asked(m.live, waits)
	name, want := p.Queue(), p.Want()
	m.later(queueTimeout, func(ctx context.Context) tea.Msg {
		got, err := q.Browse(ctx, name, want)
		later, _ := q.Schedules(ctx, adminapi.ListSchedules{Queue: name}) // an older leader knows none
		return browsedMsg{name, got, later, err}
	})
}

func (m *Model) browsed(msg browsedMsg) {
	m.queuePage().Took(msg.queue, msg.page, msg.scheduled, msg.err, m.live.At)
}

// change does something to messages and looks again.
func (m *Model) change(do func(context.Context) (string, error)) {
	m.dialogs = nil
	m.say("asked the leader"+m.cfg.Theme.Glyphs.Ellipsis, false)
	m.later(queueTimeout, func(ctx context.Context) tea.Msg {
		text, err := do(ctx)
		return changedMsg{text, err}
	})
}

func (m *Model) changed(msg changedMsg) {
	if msg.err != nil {
		m.say(msg.err.Error(), true)
	} else {
		m.say(msg.text, false)
	}
	if m.cfg.Queues != nil && m.queuePage().Queue() != "" {
		m.browse(true)
	}
}

func (m *Model) purge(name string) {
	m.queuePage().Unmark()
	q := m.cfg.Queues
	m.change(func(ctx context.Context) (string, error) {
		p, err := q.Purge(ctx, name, nil)
		return progressText("purged", p), err
	})
}

func progressText(verb string, p adminapi.Progress) string {
	text := fmt.Sprintf("%s %d of %d messages", verb, p.Done, p.Total)
	if p.Kept > 0 {
		text += fmt.Sprintf(", %d stay", p.Kept)
		if p.Why != "" {
			text += ": " + p.Why
		}
	}
	return text
}

// tracedMsg is a message's way.
type tracedMsg struct {
	trace trace.Trace
	err   error
}

func (m *Model) trace() {
	q := m.cfg.Queues
	m.say("a message is on its way"+m.cfg.Theme.Glyphs.Ellipsis, false)
	m.later(queueTimeout, func(ctx context.Context) tea.Msg {
		t, err := q.Trace(ctx)
		return tracedMsg{t, err}
	})
}

func (m *Model) traced(msg tracedMsg) {
	if msg.err != nil {
		m.say(msg.err.Error(), true)
		return
	}
	m.flash = flash{until: m.flash.until}
	m.open(&traced{msg.trace})
}

// traced shows a message's way; any key closes it.
type traced struct{ trace.Trace }

func (d *traced) key(m *Model, _ tea.KeyMsg) { m.close() }

func (d *traced) render(_ *Model, f page.Frame) []string {
	t, w := f.Theme, min(76, f.W)
	lines := []string{" " + d.ID + t.Paint(style.Dim, "   position "+component.Grouped(d.Position)+" of the log"), ""}
	for _, s := range d.Steps {
		at, role := s.When(), style.Accent
		if s.At < 0 {
			role = style.Warn
		}
		node := ""
		if s.Node != "" {
			node = t.Paint(style.Strong, component.Pad(s.Node, 5))
		}
		lines = append(lines, t.Paint(role, component.PadLeft(at, 12))+"  "+component.Pad(node, 5)+" "+s.What)
	}
	box := component.Box{Title: t.Paint(style.Strong, "one message's way"), Focus: true, Footer: t.Paint(style.Dim, "by the clocks of the nodes; any key closes")}
	return box.Render(t, lines, w, min(f.H, len(lines)+2))
}

// ask is a dialog with one line to type.
type ask struct {
	title, text string
	*input
	run func(m *Model, text string)
}

func (a *ask) key(m *Model, msg tea.KeyMsg) {
	switch msg.String() {
	case "esc":
		m.close()
	case "enter":
		m.close()
		a.run(m, a.input.text())
	default:
		a.input.key(msg)
	}
}

func (a *ask) render(_ *Model, f page.Frame) []string {
	t, w := f.Theme, min(70, f.W)
	lines := []string{""}
	for _, l := range component.Wrap(a.text, w-6) {
		lines = append(lines, "  "+l)
	}
	lines = append(lines, "", "  > "+a.input.render(t), "", "  "+t.Paint(style.Strong, "enter")+" do it    "+t.Paint(style.Strong, "esc")+" cancel")
	return component.Box{Title: t.Paint(style.Strong, a.title), Focus: true}.Render(t, lines, w, min(f.H, len(lines)+2))
}

// publishMax bounds a text that is typed.
const publishMax = 4096

func (m *Model) askPublish() {
	name, q := m.queuePage().Queue(), m.cfg.Queues
	m.open(&ask{title: "publish to " + name, text: "The text becomes the body of a durable message.", input: newInput("", publishMax), run: func(m *Model, text string) {
		if text == "" {
			m.say("nothing was published: the text is empty", false)
			return
		}
		m.change(func(ctx context.Context) (string, error) {
			id, err := q.Publish(ctx, name, text)
			return "committed: " + id, err
		})
	}})
}

func (m *Model) askMove() {
	name, q := m.queuePage().Queue(), m.cfg.Queues
	refs := m.queuePage().Picked()
	if len(refs) == 0 {
		m.say("the queue shows no message to move", false)
		return
	}
	m.open(&ask{title: fmt.Sprintf("move %s from %s", messages(len(refs)), name), text: "Where to, as in /queue/orders? Nothing means where a dead letter came from. Begin with * to move all that are there.",
		input: newInput("", searchMax), run: func(m *Model, text string) {
			mv := adminapi.Move{Refs: refs}
			if rest, all := strings.CutPrefix(text, "*"); all {
				mv, text = adminapi.Move{All: true}, rest
			}
			mv.To = strings.TrimSpace(text)
			m.queuePage().Unmark()
			m.change(func(ctx context.Context) (string, error) {
				p, err := q.MoveMessages(ctx, name, mv)
				return progressText("moved", p), err
			})
		}})
}
