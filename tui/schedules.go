package tui

import (
	"context"
	"fmt"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/admin/adminapi"
	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/style"
)

// schedules is a dialog with what is sent later, the next one first.
type schedules struct {
	queue  string // only what goes there, "" = all
	page   adminapi.SchedulePage
	err    error
	asked  bool // an answer is on its way
	cursor page.Cursor
}

// schedulesMsg is the answer to a look at the schedule.
type schedulesMsg struct {
	of   *schedules
	page adminapi.SchedulePage
	err  error
}

// openSchedules shows what is sent to the open queue, or everything.
func (m *Model) openSchedules() {
	d := &schedules{}
	if m.page().Name() == pageQueue {
		d.queue = m.queuePage().Queue()
	}
	m.open(d)
	d.look(m)
}

func (d *schedules) look(m *Model) {
	q := m.cfg.Queues
	d.asked = true
	m.later(queueTimeout, func(ctx context.Context) tea.Msg {
		p, err := q.Schedules(ctx, adminapi.ListSchedules{Queue: d.queue, Limit: adminapi.BrowseLimitMax, Body: 100})
		return schedulesMsg{d, p, err}
	})
}

func (d *schedules) took(msg schedulesMsg) {
	d.asked, d.page, d.err = false, msg.page, msg.err
	d.cursor.At = max(0, min(d.cursor.At, len(d.page.Schedules)-1))
}

// steps are the keys that move the cursor of a dialog's list.
var steps = map[string]page.Command{"up": page.Up, "k": page.Up, "down": page.Down, "j": page.Down, "pgup": page.PageUp, "pgdown": page.PageDown, "home": page.Top, "end": page.Bottom}

func (d *schedules) key(m *Model, msg tea.KeyMsg) {
	n := len(d.page.Schedules)
	k := msg.String()
	if c, ok := steps[k]; ok {
		d.cursor.Move(c, n, m.dialogFrame().H-4)
		return
	}
	switch {
	case k == "r":
		d.look(m)
	case k == "d" && n > 0:
		x := d.page.Schedules[d.cursor.At]
		d.ask(m, "remove what is scheduled for "+x.Destination, []string{"It is not sent any more: " + x.Again() + ".", x.ID}, adminapi.PickSchedules{ID: x.ID})
	case k == "D" && n > 0 && d.queue != "":
		d.ask(m, "remove everything that is scheduled for "+d.queue, []string{"What goes to other places, too, stays."}, adminapi.PickSchedules{Queue: d.queue})
	case k == "D" && n > 0:
		d.ask(m, "remove everything that is scheduled", []string{"Nothing of it is sent any more, to any queue or topic."}, adminapi.PickSchedules{All: true})
	case k != "d" && k != "D":
		m.close()
	}
}

// ask removes what is picked if the answer is yes.
func (d *schedules) ask(m *Model, title string, text []string, pick adminapi.PickSchedules) {
	remove := &action{ID: "schedules.remove", Mutates: true, Run: func(m *Model) {
		q := m.cfg.Queues
		m.change(func(ctx context.Context) (string, error) {
			n, err := q.RemoveSchedules(ctx, pick)
			return fmt.Sprintf("%d removed from the schedule", n), err
		})
	}}
	if ok, why := remove.Allowed(m.keyView()); !ok {
		m.close()
		m.say(why, true)
		return
	}
	m.open(&confirm{title: title, text: text, action: remove})
}

func (d *schedules) render(m *Model, f page.Frame) []string {
	t, w := f.Theme, min(110, f.W)
	box := component.Box{Title: t.Paint(style.Strong, "schedules"), Focus: true, Footer: t.Paint(style.Dim, "d remove  D all of them  r again  esc close")}
	if d.queue != "" {
		box.Title += t.Paint(style.Dim, " to ") + component.Cut(d.queue, w/2, t.Glyphs.Ellipsis)
	}
	switch {
	case d.asked && len(d.page.Schedules) == 0:
		return box.Render(t, []string{"", "  asking the leader" + t.Glyphs.Ellipsis, ""}, w, min(f.H, 5))
	case d.err != nil:
		lines := append([]string{""}, component.Wrap(t.Glyphs.Down+" "+component.Clean(d.err.Error()), w-4)...)
		return box.Render(t, lines, w, min(f.H, len(lines)+2))
	case len(d.page.Schedules) == 0:
		return box.Render(t, []string{"", t.Paint(style.Dim, "  nothing is scheduled"), ""}, w, min(f.H, 5))
	}
	box.Right = component.Grouped(uint64(len(d.page.Schedules)))
	if d.page.Next != "" {
		box.Right += " first"
	}
	tb := component.Table{Columns: []component.Column{{Title: "NEXT", Width: 12}, {Title: "THEN", Width: 22}, {Title: "TO", Width: 18}, {Title: "BODY"}}, Cursor: d.cursor.At, Focus: true}
	for i := range d.page.Schedules {
		x := &d.page.Schedules[i]
		body := component.Clean(x.Text)
		if x.Body != nil {
			body = fmt.Sprintf("<binary, %d bytes>", x.BodySize)
		}
		tb.Rows = append(tb.Rows, []string{component.When(m.live.At, time.UnixMilli(x.Next).In(m.live.At.Location())), x.Again(), x.Destination, body})
	}
	h := min(f.H, len(tb.Rows)+3)
	tb.Offset = component.Scroll(0, tb.Cursor, h-3, len(tb.Rows))
	return box.Render(t, tb.Render(t, w-2, h-2), w, h)
}
