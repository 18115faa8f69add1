package tui

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/admin/adminapi"
	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/style"
)

// clients is a dialog with who is connected: those first who hold the most
// messages. It looks again while it is open.
type clients struct {
	queue  string // only who consumes it, "" = all
	list   []adminapi.Connection
	err    error
	asked  bool      // an answer is on its way
	at     time.Time // when it was asked last, by the clock of snapshots
	cursor page.Cursor
}

// clientsMsg is the answer to a look at the clients.
type clientsMsg struct {
	of   *clients
	list []adminapi.Connection
	err  error
}

// clientsEvery is how often an open list is read again.
const clientsEvery = 2 * time.Second

// openClients shows who consumes the open queue, or all clients.
func (m *Model) openClients() {
	d := &clients{}
	if m.page().Name() == pageQueue {
		d.queue = m.queuePage().Queue()
	}
	m.open(d)
	d.look(m)
}

func (d *clients) look(m *Model) {
	q, parent, queue := m.cfg.Queues, m.ctx, d.queue
	d.asked, d.at = true, m.live.At
	m.cmds = append(m.cmds, func() tea.Msg {
		ctx, cancel := context.WithTimeout(parent, queueTimeout)
		defer cancel()
		list, err := q.Connections(ctx, queue)
		return clientsMsg{d, list, err}
	})
}

// lookAgain asks once more if it is time.
func (d *clients) lookAgain(m *Model) {
	if !d.asked && m.live.At.Sub(d.at) >= clientsEvery {
		d.look(m)
	}
}

func (d *clients) took(msg clientsMsg) {
	was := d.selected()
	d.asked, d.list, d.err = false, msg.list, msg.err
	slices.SortStableFunc(d.list, func(x, y adminapi.Connection) int {
		return cmp.Or(cmp.Compare(y.Unsettled, x.Unsettled), cmp.Compare(y.UnsettledMS, x.UnsettledMS))
	})
	if i := slices.IndexFunc(d.list, func(c adminapi.Connection) bool { return c.ID == was.ID }); i >= 0 {
		d.cursor.At = i // the cursor stays on its client
	}
	d.cursor.At = max(0, min(d.cursor.At, len(d.list)-1))
}

// selected is the client under the cursor, the zero value if there is none.
func (d *clients) selected() (c adminapi.Connection) {
	if d.cursor.At < len(d.list) {
		c = d.list[d.cursor.At]
	}
	return c
}

func (d *clients) key(m *Model, msg tea.KeyMsg) {
	k := msg.String()
	if c, ok := steps[k]; ok {
		d.cursor.Move(c, len(d.list), m.dialogFrame().H/2)
		return
	}
	switch {
	case k == "r":
		d.look(m)
	case k == "d" && len(d.list) > 0:
		d.ask(m, d.selected())
	case k != "d":
		m.close()
	}
}

// ask disconnects a client, and keeps it out for as long as is typed.
func (d *clients) ask(m *Model, c adminapi.Connection) {
	if ok, why := (&action{Mutates: true}).Allowed(m.keyView()); !ok {
		m.close()
		m.say(why, true)
		return
	}
	m.open(&ask{title: "disconnect " + whoIs(c), text: fmt.Sprintf("The %d messages that it has and did not acknowledge go to others. Most clients come back at once: for how long is it to be kept out, as in 30s or 5m? Nothing means not at all.", c.Unsettled),
		input: newInput("", 16), run: func(m *Model, text string) {
			keepOut, err := time.ParseDuration(cmp.Or(text, "0"))
			if err != nil || keepOut < 0 || keepOut > adminapi.KeepOutMax {
				m.say(fmt.Sprintf("not done: %q is no time from 0s to %s, as in 30s or 5m", text, adminapi.KeepOutMax), true)
				return
			}
			q := m.cfg.Queues
			m.change(func(ctx context.Context) (string, error) {
				return "disconnected " + whoIs(c), q.Disconnect(ctx, c.ID, keepOut)
			})
			m.open(d)
		}})
}

// whoIs names a client for people.
func whoIs(c adminapi.Connection) string { return component.Clean(cmp.Or(c.Who(), c.Address)) }

func (d *clients) render(_ *Model, f page.Frame) []string {
	t, w := f.Theme, min(140, f.W)
	box := component.Box{Title: t.Paint(style.Strong, "clients"), Focus: true, Footer: t.Paint(style.Dim, "d disconnect  r again  esc close")}
	if d.queue != "" {
		box.Title += t.Paint(style.Dim, " of ") + component.Cut(d.queue, w/2, t.Glyphs.Ellipsis)
	}
	switch {
	case d.asked && len(d.list) == 0 && d.err == nil:
		return box.Render(t, []string{"", "  asking the leader" + t.Glyphs.Ellipsis, ""}, w, min(f.H, 5))
	case d.err != nil:
		lines := append([]string{""}, component.Wrap(t.Glyphs.Down+" "+component.Clean(d.err.Error()), w-4)...)
		return box.Render(t, lines, w, min(f.H, len(lines)+2))
	case len(d.list) == 0:
		return box.Render(t, []string{"", t.Paint(style.Dim, "  nobody"), ""}, w, min(f.H, 5))
	}
	box.Right = component.Grouped(uint64(len(d.list)))
	details := d.details(t, w-4)
	tb := component.Table{Columns: []component.Column{{Title: "CLIENT"}, {Title: "HOLDS", Width: 7, Right: true}, {Title: "FOR", Width: 8, Right: true},
		{Title: "GETS/s", Width: 7, Right: true}, {Title: "SENDS/s", Width: 7, Right: true}, {Title: "ADDRESS", Width: 21}, {Title: "CONSUMES", Width: max(12, w/4)}}, Cursor: d.cursor.At, Focus: true}
	for _, c := range d.list {
		held, consumes := "–", "–"
		if c.Unsettled > 0 {
			held = component.Span(time.Duration(c.UnsettledMS) * time.Millisecond)
		}
		if len(c.Consumers) > 0 {
			consumes = component.Clean(c.Consumers[0].Destination)
		}
		if c.Subscriptions > 1 {
			consumes = fmt.Sprintf("%d: %s", c.Subscriptions, consumes)
		}
		tb.Rows = append(tb.Rows, []string{whoIs(c), component.Grouped(uint64(c.Unsettled)), held, component.Short(c.OutRate), component.Short(c.InRate), c.Address, consumes})
	}
	rows := min(len(tb.Rows)+1, max(2, f.H-2-len(details)))
	tb.Offset = component.Scroll(0, tb.Cursor, rows-1, len(tb.Rows))
	lines := append(tb.Render(t, w-2, rows), details...)
	return box.Render(t, lines, w, min(f.H, len(lines)+2))
}

// detailsMax bounds the consumers that are described below the table.
const detailsMax = 5

// details are what the client under the cursor says of itself, and its consumers.
func (d *clients) details(t style.Theme, w int) []string {
	c := d.selected()
	facts := []string{"", fmt.Sprintf("  %s   connected at %s   sent %s   got %s", c.Protocol, c.Since.Format("15:04:05"), component.Grouped(c.Sent), component.Grouped(c.Delivered))}
	if c.Unread > 0 {
		facts[1] += t.Paint(style.Warn, "   has yet to read "+component.Bytes(float64(c.Unread)))
	}
	for i, x := range c.Consumers {
		if i == detailsMax {
			return append(facts, t.Paint(style.Dim, fmt.Sprintf("  %s and %d more", t.Glyphs.Ellipsis, c.Subscriptions-i)))
		}
		text := fmt.Sprintf("  %s %s   holds %d of at most %d   acknowledges: %s", t.Glyphs.Dot, component.Clean(x.Destination), x.Unsettled, x.Prefetch, x.Ack)
		if x.Selector != "" {
			text += "   selector " + component.Clean(x.Selector)
		}
		facts = append(facts, component.Cut(text, w, t.Glyphs.Ellipsis))
	}
	return facts
}
