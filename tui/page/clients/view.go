package clients

import (
	"fmt"
	"time"

	"baton/node/admin/adminapi"
	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/style"
)

// View implements [tea.Model].
func (m *model) View() string {
	t, w, h := m.ctx.Theme, m.ctx.W, m.ctx.H
	box := component.Box{Title: t.Paint(style.Strong, "clients"), Focus: true}
	if m.queue != "" {
		box.Title += t.Paint(style.Dim, " of ") + component.Cut(m.queue, w/2, t.Glyphs.Ellipsis)
	}
	if m.filter != "" {
		box.Title += t.Paint(style.Accent, "  /"+m.filter)
	}
	if text := m.placeholder(); text != "" {
		return page.JoinLines(box.Render(t, append([]string{""}, component.Paragraph(t, style.Dim, "  ", text, w-6)...), w, h))
	}
	box.Right = component.Grouped(uint64(len(m.rows)))
	details := m.renderDetails(t, w-4)
	rows := min(len(m.rows)+1, max(2, h-2-len(details)))
	return page.JoinLines(box.Render(t, append(m.renderTable(t, w-2, rows), details...), w, h))
}

// placeholder returns the text that replaces an empty table, or "" if there are rows.
func (m *model) placeholder() string {
	switch glyphs := m.ctx.Theme.Glyphs; {
	case m.ctx.Queues == nil:
		return "this console cannot list clients"
	case m.err != nil:
		return glyphs.Down + " " + component.Clean(m.err.Error())
	case !m.loaded:
		return "loading" + glyphs.Ellipsis
	case len(m.all) == 0:
		return "no clients"
	case len(m.rows) == 0:
		return "no matching clients"
	}
	return ""
}

// renderTable draws the header and the visible rows in w by h cells.
func (m *model) renderTable(t style.Theme, w, h int) []string {
	first := component.Scroll(m.cursor.At, h-1, len(m.rows))
	tb := component.Table{Columns: []component.Column{{Title: "CLIENT"}, {Title: "UNACKED", Width: 7, Right: true}, {Title: "OLDEST", Width: 8, Right: true},
		{Title: "RECV/s", Width: 7, Right: true}, {Title: "SEND/s", Width: 7, Right: true}, {Title: "ADDRESS", Width: 21}, {Title: "SUBSCRIPTIONS", Width: max(12, w/4)}}, Cursor: m.cursor.At - first, Focus: true}
	for _, c := range m.rows[first:min(len(m.rows), first+h-1)] {
		tb.Rows = append(tb.Rows, tableRow(c))
	}
	return tb.Render(t, w, h)
}

func tableRow(c adminapi.Connection) []string {
	oldest, subscriptions := "–", "–"
	if c.Unacked > 0 {
		oldest = component.Span(time.Duration(c.UnackedMS) * time.Millisecond)
	}
	if len(c.Consumers) > 0 {
		subscriptions = component.Clean(c.Consumers[0].Destination)
	}
	if c.Subscriptions > 1 {
		subscriptions = fmt.Sprintf("%d: %s", c.Subscriptions, subscriptions)
	}
	return []string{clientName(c), component.Grouped(uint64(c.Unacked)), oldest, component.Short(c.OutRate), component.Short(c.InRate), c.Address, subscriptions}
}

// maxConsumerLines limits the number of consumers listed for the selected client.
const maxConsumerLines = 5

// renderDetails describes the selected client and its consumers.
func (m *model) renderDetails(t style.Theme, w int) []string {
	c := m.selectedClient()
	facts := []string{"", fmt.Sprintf("  %s   connected at %s   sent %s   received %s", c.Protocol, c.Since.Format("15:04:05"), component.Grouped(c.Sent), component.Grouped(c.Delivered))}
	if c.Unread > 0 {
		facts[1] += t.Paint(style.Warn, "   unread "+component.Bytes(float64(c.Unread)))
	}
	for i, x := range c.Consumers {
		if i == maxConsumerLines {
			return append(facts, t.Paint(style.Dim, fmt.Sprintf("  %s and %d more", t.Glyphs.Ellipsis, c.Subscriptions-i)))
		}
		text := fmt.Sprintf("  %s %s   %d unacknowledged, prefetch %d, ack mode %s", t.Glyphs.Dot, component.Clean(x.Destination), x.Unacked, x.Prefetch, x.Ack)
		if x.Selector != "" {
			text += "   selector " + component.Clean(x.Selector)
		}
		facts = append(facts, component.Cut(text, w, t.Glyphs.Ellipsis))
	}
	return facts
}
