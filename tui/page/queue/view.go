package queue

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/node/pkg/bodytext"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// Display formats of a message body.
const (
	formatAuto = iota // indented JSON if valid, otherwise text, or hexadecimal if binary
	formatText
	formatHex
	numFormats
)

var formatNames = [numFormats]string{"auto", "text", "hex"}

// render draws the list of queues, or the statistics of the open queue above its messages or dead-letter groups.
func (p *Page) render(f page.Frame) []string {
	if p.name == "" {
		return p.list.Render(f, f.W, f.H)
	}
	v := p.view()
	stats := v.renderStats(f.W, f.H)
	if p.messages == nil {
		return append(stats, p.groups.Render(p.groups.Box(f.W), f.W, f.H-len(stats))...)
	}
	return append(stats, v.renderMessagePanes(f.W, f.H-len(stats))...)
}

// renderMessagePanes draws the message list and the selected message: side by side in a wide frame,
// and otherwise one above the other. The list has priority if there are few rows.
func (v view) renderMessagePanes(w, h int) []string {
	const sideBySideWidth = 110
	if w >= sideBySideWidth && !v.messages.hasDeadLetters() { // reasons need the full width
		messageWidth := w * 2 / 5
		listWidth := w - messageWidth
		list := v.renderMessageList(listWidth, h)
		message := v.renderMessage(messageWidth, h)
		return component.JoinHorizontal([]int{listWidth, messageWidth}, list, message)
	}
	const fullListHeight, minListHeight, minMessageHeight = 11, 8, 5
	listHeight := max(h/2, min(fullListHeight, h-minMessageHeight))
	if listHeight < minListHeight {
		listHeight = h
	}
	return slices.Concat(v.renderMessageList(w, listHeight), v.renderMessage(w, h-listHeight))
}

type view struct {
	*Page
	t style.Theme
	s *data.Snapshot
}

func (p *Page) view() view { return view{Page: p, t: p.ctx.Theme, s: p.ctx.Snap} }

// renderStats draws the statistics of the open queue in a frame of w by h cells. They leave room for a list. In a short frame,
// as beside a result, they have one line, unless they explain a selector.
func (v view) renderStats(w, h int) []string {
	const minListHeight, shortHeight, usualRows = 4, 18, 4
	lines := v.renderStatsBox(w)
	q := v.s.QueueByName(v.name)
	switch {
	case h <= minListHeight:
		return nil
	case h-len(lines) >= minListHeight && (h > shortHeight || len(lines) != usualRows):
		return lines
	}
	line := " " + v.t.Paint(style.Strong, component.CutMiddle(v.label(), w/3, v.t.Glyphs.Ellipsis))
	if q != nil {
		line += fmt.Sprintf("   depth %s   unacknowledged %d%s", component.Grouped(q.Depth), q.Unacked, v.pausedText(q))
	}
	return []string{component.Cut(line, w, v.t.Glyphs.Ellipsis)}
}

func (v view) renderStatsBox(w int) []string {
	age := page.QueuesAgeNote(v.ctx.Frame)
	titleWidth := max(8, w-8)
	if age != "" {
		titleWidth = max(8, titleWidth-component.Width(age)-3)
	}
	box := component.Box{
		Title: v.t.Paint(style.Strong, component.CutMiddle(v.label(), titleWidth, v.t.Glyphs.Ellipsis)),
		Right: age,
		Pad:   true,
	}
	q := v.s.QueueByName(v.name)
	if q == nil {
		return box.Render(v.t, []string{v.t.Paint(style.Dim, "this queue does not exist")}, w, 3)
	}
	box.Right = cmp.Or(age, fmt.Sprintf("total enqueued %s, acknowledged %s", component.Grouped(q.Enqueued), component.Grouped(q.Acked)))
	var details queueDetails
	if v.messages != nil && v.messages.Hidden() == "" {
		details = v.messages.details
	}
	box.Footer = fmt.Sprintf("unacknowledged %d", q.Unacked) + v.pausedText(q) + v.scheduledText(details.schedules)
	lines := v.statsLines(q, details.clients, w)
	return box.Render(v.t, lines, w, len(lines)+2)
}

// statsLines describes the backlog and the clients of a queue, for a pane of w cells.
func (v view) statsLines(q *data.QueueRow, c clients, w int) []string {
	const maxTrendWidth, figuresWidth = 30, 70
	trendWidth := min(maxTrendWidth, max(0, w-figuresWidth))
	backlog := fmt.Sprintf("depth %s  %s   in %s/s   out %s/s   oldest %s   %s",
		component.Grouped(q.Depth),
		v.t.Paint(style.Dim, component.Spark(v.t, q.Trend, trendWidth)),
		component.Short(q.InRate),
		component.Short(q.OutRate),
		page.OldestText(q.Depth, q.OutRate, q.OldestMS),
		component.Bytes(float64(q.Bytes)))
	line := v.clientsLine("consumers", q.Consumers, c.consumers, w-4)
	if c.known {
		line = v.clientsLine("producers", len(c.producers), c.producers, w/2-5) + "   "
		line += v.clientsLine("consumers", q.Consumers, c.consumers, w-4-component.Width(line))
	}
	lines := []string{backlog, line}
	if q.WaitsForSelector() && len(c.selectors) > 0 && len(v.messages.Rows()) > 0 {
		lines = append(lines, v.selectorLines(c.selectors, w-4)...)
	}
	return lines
}

// clientsLine draws a number of clients, and as many of their names as fit in w cells.
func (v view) clientsLine(noun string, count int, names []string, w int) string {
	label := fmt.Sprintf("%s %-3d ", noun, count)
	list := component.Clean(component.Prefix(strings.Join(names, ", "), previewBytes))
	return component.Cut(label+v.t.Paint(style.Dim, list), w, v.t.Glyphs.Ellipsis)
}

// maxSelectorRows limits the rows for the selectors, and the rows for the headers below them.
const maxSelectorRows = 3

// selectorLines shows the consumers' selectors above the headers of the first listed message.
func (v view) selectorLines(selectors []string, w int) []string {
	wrap := func(label, text string) []string {
		text = component.Clean(component.Prefix(text, previewBytes))
		lines := component.WrapHanging(v.t.Paint(style.Warn, label), text, w)
		return lines[:min(len(lines), maxSelectorRows)]
	}
	headers := v.messages.Rows()[0].DescribeHeaders(selectors)
	return slices.Concat(wrap("selector      ", strings.Join(selectors, "; ")), wrap("first message ", headers))
}

// pausedText returns a notice if deliveries from the queue are paused.
func (v view) pausedText(q *data.QueueRow) string {
	if !q.Paused {
		return ""
	}
	return v.t.Paint(style.Warn, "   "+v.t.Glyphs.Paused+" paused") + v.t.Paint(style.Dim, v.ctx.IfWritable("  Z resume"))
}

// scheduledText returns the queue's number of scheduled messages and the next delivery time.
func (v view) scheduledText(schedules adminapi.SchedulePage) string {
	totals := schedules.Counts()
	if len(totals.Destinations) == 0 {
		if totals.Incomplete {
			return v.t.Paint(style.Dim, "   scheduled: not counted yet")
		}
		return ""
	}
	var n uint64
	for _, total := range totals.Destinations {
		n += total.Count
	}
	count := fmt.Sprint(n)
	if totals.Incomplete {
		count += " or more"
	}
	next := totals.Destinations[0].Next.Time()
	text := fmt.Sprintf("   scheduled %s, next %s", count, component.FormatTime(v.s.At, next))
	return v.t.Paint(style.Accent, text) + v.t.Paint(style.Dim, "  T list")
}

// renderMessageList draws the pane with the current page of messages.
func (v view) renderMessageList(w, h int) []string {
	box := v.messages.Box(w)
	const note, borderCells = "messages are not consumed; ", 12
	if box.Right != "" && component.Width(box.Title+note+box.Right)+borderCells <= w {
		box.Right = v.t.Paint(style.Dim, note) + box.Right
	}
	box.Footer = v.t.Paint(style.Dim, "n next  b back  C clients"+v.ctx.IfWritable("  Z pause  M move  D delete  P purge"))
	return v.messages.Render(box, w, h)
}

// table implements [page.ListSpec.Table]. For dead letters, the origin and the reason replace the size and the state.
func (l *messageList) table(rows []message, w int) component.Table {
	deadLetters := l.hasDeadLetters()
	table := component.Table{Columns: messageColumns(deadLetters, w)}
	if all := l.Cursor.AllMatches(); all != nil && all.End != nil { // an action on the marks spares later messages
		table.Marked = func(row int) bool { return rows[row].Precedes(all.End) }
	}
	for i := range rows {
		m := &rows[i].Message
		cells := []string{l.sequenceText(m), sentText(l.ctx.Snap.At, m)}
		if deadLetters {
			cells = append(cells, originCell(rows[i].letter), component.Clean(rows[i].letter.Reason))
		} else {
			cells = append(cells, component.Short(float64(m.BodySize)), deliveryState(m))
		}
		table.Rows = append(table.Rows, append(cells, previewBody(m)))
	}
	return table
}

// messageColumns returns the columns of the message table for a pane of w cells.
// Dead letters have a body column only in a wide pane.
func messageColumns(deadLetters bool, w int) []component.Column {
	columns := []component.Column{
		{Title: "SEQUENCE", Width: 10, Right: true, Distinct: component.CutMiddle},
		{Title: "SENT", Width: 12},
	}
	if !deadLetters {
		return append(columns,
			component.Column{Title: "BYTES", Width: 5, Right: true},
			component.Column{Title: "STATE", Width: 13},
			component.Column{Title: "BODY"})
	}
	columns = append(columns,
		component.Column{Title: "ORIGIN", Width: max(12, w/8), Distinct: component.CutMiddle},
		component.Column{Title: "REASON"})
	const bodyMinWidth = 110
	if w >= bodyMinWidth {
		columns = append(columns, component.Column{Title: "BODY", Width: w / 4})
	}
	return columns
}

// sequenceText identifies a message in the list. Each priority has its own sequence, so a page with several
// priorities shows the references.
func (l *messageList) sequenceText(m *adminapi.Message) string {
	if slices.ContainsFunc(l.Rows(), func(other message) bool { return other.Priority != m.Priority }) {
		return m.Ref
	}
	return component.Grouped(m.Sequence)
}

// sentText returns the text of a message's SENT column.
func sentText(now time.Time, m *adminapi.Message) string {
	switch sent := m.Timestamp.Time(); {
	case m.Timestamp == 0:
		return "-"
	case component.SameDay(now, sent):
		return component.FormatMillis(now, sent)
	default:
		return component.FormatTime(now, sent)
	}
}

// deliveryState returns the text of a message's STATE column.
func deliveryState(m *adminapi.Message) string {
	switch {
	case m.Unacked:
		return "unacked"
	case m.Redeliveries > 0:
		return fmt.Sprint("redelivered ", m.Redeliveries)
	}
	return "ready"
}

// previewBytes is the length of the start of a body that the message list shows.
const previewBytes = 1024

// previewBody returns the message body on one line, or a placeholder for a binary body.
func previewBody(m *adminapi.Message) string {
	if m.Text == "" && len(m.Binary) > 0 {
		return "<binary, " + textfmt.Count(m.BodySize, "byte") + ">"
	}
	return component.Clean(component.Prefix(m.Text, previewBytes))
}

// renderMessage draws the pane with the selected message.
func (v view) renderMessage(w, h int) []string {
	box := component.Box{
		Title:  v.t.Paint(style.Strong, "message"),
		Pad:    true,
		Footer: v.t.Paint(style.Dim, "v format  ←→ scroll"),
	}
	m, state, ok := v.messages.reading()
	if !ok {
		var lines []string
		if len(v.messages.Rows()) > 0 {
			lines = []string{v.t.Paint(style.Dim, "no message is selected")}
		}
		return box.Render(v.t, lines, w, h)
	}
	box.Title += " " + component.CutMiddle(m.ID, w-24-len(state), v.t.Glyphs.Ellipsis)
	if state != "" {
		box.Title += "  " + v.t.Paint(style.Warn, state)
		box.Alarm = style.Warn
	}
	lines := v.messageLines(m, state == stateGone, box.Inner(w))
	headers := v.headerLines(m.Message, m.letter.Kind != dlq.Unknown)
	const spaciousHeight = 10
	if h >= spaciousHeight {
		lines = slices.Concat(lines, headers, []string{""})
	} else { // leave room for the body
		lines = append(lines, joinToWidth(headers, box.Inner(w))...)
	}
	lines = append(lines, v.bodyLines(m.Message, box.Inner(w))...)
	if m.Truncated {
		lines = append(lines, v.t.Paint(style.Dim, fmt.Sprintf("%s truncated; full size %d bytes", v.t.Glyphs.Ellipsis, m.BodySize)))
	}
	return box.Render(v.t, component.Scrolled(&v.messages.scroll, lines, h-2), w, h)
}

// messageLines describes a message in lines of w cells: the cause of a dead letter, the replication state and the properties.
func (v view) messageLines(m message, gone bool, w int) (lines []string) {
	if m.letter.Kind != dlq.Unknown {
		lines = v.failureLines(m.letter, m.Header(dlq.HeaderCause), w)
	}
	facts := v.replicationFacts(m.Message)
	if gone {
		facts = []string{v.t.Paint(style.Warn, "This message is gone from the queue.")}
		m.Unacked = false
	}
	return append(lines, joinToWidth(append(facts, v.propertiesLine(m.Message)), w)...)
}

// joinToWidth puts as many texts on each line as fit in w cells.
func joinToWidth(texts []string, w int) (lines []string) {
	const gap = "   "
	for _, text := range texts {
		if last := len(lines) - 1; last >= 0 && component.Width(lines[last]+gap+text) <= w {
			lines[last] += gap + text
		} else {
			lines = append(lines, text)
		}
	}
	return lines
}

// propertiesLine lists the priority of a message, and its other properties that differ from the defaults.
func (v view) propertiesLine(m adminapi.Message) string {
	line := fmt.Sprintf("priority %d", m.Priority)
	if !m.Persistent {
		line += "   non-persistent"
	}
	if m.Expires > 0 {
		line += "   expires " + component.FormatFullTime(v.s.At, m.Expires.Time())
	}
	if m.Unacked {
		line += "   unacknowledged"
	}
	if m.Redeliveries > 0 {
		line += fmt.Sprintf("   redelivered %d", m.Redeliveries)
	}
	return line
}

// headerLines returns one line per header. A timestamp is shown as a date, followed by its raw value.
func (v view) headerLines(m adminapi.Message, isDeadLetter bool) []string {
	var lines []string
	for _, header := range m.Headers {
		if isDeadLetter && slices.Contains(failureHeaders, header.Name) {
			continue // failureLines shows these headers
		}
		if t, ok := header.Time(); ok {
			header.Value = v.dateTime(t) + v.t.Paint(style.Dim, " ("+header.Value+")")
		}
		lines = append(lines, v.t.Paint(style.Dim, header.Name+": ")+header.Value)
	}
	return lines
}

// replicationFacts shows a message's log position, its commit state and the nodes that store it.
func (v view) replicationFacts(m adminapi.Message) []string {
	position := v.t.Paint(style.Dim, "log position ") + component.Grouped(m.Position)
	if v.s.Commit > m.Position {
		position += v.t.Paint(style.Good, " committed")
	}
	storedOn := v.t.Paint(style.Dim, "stored on")
	for i := range v.s.Nodes {
		n := &v.s.Nodes[i]
		switch {
		case n.SeenAt.IsZero():
			storedOn += " " + v.t.Paint(style.Warn, v.t.Glyphs.Unknown+n.ID)
		case n.Log.Stored() > m.Position:
			storedOn += " " + v.t.Paint(style.Good, v.t.Glyphs.OK+n.ID)
		case n.State == data.StateInSync || n.State == data.StateLeader: // the message is on its way
			storedOn += " " + v.t.Paint(style.Dim, v.t.Glyphs.Pending+n.ID)
		default:
			storedOn += " " + v.t.Paint(style.Bad, v.t.Glyphs.Down+n.ID)
		}
	}
	return []string{position, storedOn}
}

// formatBody returns the body to display and its format. It resolves formatAuto to text or
// hexadecimal, and indents JSON.
func formatBody(m adminapi.Message, format int) ([]byte, int) {
	raw := m.Binary
	if m.Text != "" {
		raw = []byte(m.Text)
	}
	if format != formatAuto {
		return raw, format
	}
	if indented, ok := bodytext.Indent(raw); ok {
		return indented, formatText
	}
	if m.Text == "" && len(m.Binary) > 0 {
		return raw, formatHex
	}
	return raw, formatText
}

// bodyLines returns the message body in the selected format, wrapped to w cells.
func (v view) bodyLines(m adminapi.Message, w int) []string {
	raw, format := formatBody(m, v.format)
	var out []string
	if format == formatHex {
		for l := range strings.SplitSeq(strings.TrimRight(hex.Dump(raw), "\n"), "\n") {
			out = append(out, component.Clean(l))
		}
		return out
	}
	for l := range bodytext.Lines(raw) {
		out = append(out, component.Break(l, w)...)
	}
	return out
}
