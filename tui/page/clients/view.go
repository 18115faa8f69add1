package clients

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/style"
)

// View implements [tea.Model].
func (m *model) View() string {
	box := m.Box(m.ctx.W)
	if len(m.Rows()) > 0 {
		box.Right = m.countText(m.ctx.Theme)
	}
	return page.JoinLines(m.Render(box, m.ctx.W, m.ctx.H))
}

// countText states how many clients are listed, and how many have risky settings.
func (m *model) countText(t style.Theme) string {
	text := component.Grouped(uint64(m.listed)) + " listed"
	if m.rowGrouping() != ungrouped {
		text = component.Grouped(uint64(m.listed)) + " in " + textfmt.Count(len(m.Rows()), "group")
	}
	if m.risky > 0 {
		text += t.Paint(style.Warn, ", "+component.Grouped(uint64(m.risky))+" with risky settings")
	}
	return text
}

func (m *model) table(rows []*row, w int) component.Table {
	table := component.Table{Columns: m.columns(m.ctx.Theme, w)}
	for _, r := range rows {
		table.Rows = append(table.Rows, m.tableRow(m.ctx.Theme, r, w))
	}
	return table
}

// columns returns the columns of a table of w cells. The title of the sort column shows the direction.
func (m *model) columns(t style.Theme, w int) []component.Column {
	const subscriptionsMinWidth, addressMinWidth = 110, 135 // table widths that add these columns
	g := m.rowGrouping()
	columns := []component.Column{
		{Title: nameTitle, Distinct: component.CutMiddle},
		{Title: unackedTitle, Width: 7, Right: true},
		{Title: oldestTitle, Width: 6, Right: true},
		{Title: receiveTitle, Width: 6, Right: true},
		{Title: sendTitle, Width: 6, Right: true},
		{Title: idleTitle, Width: 7, Right: true},
		{Title: "RISKS", Width: risksWidth(w)},
	}
	if g != ungrouped {
		columns = slices.Insert(columns, 1, component.Column{Title: connectionsTitle, Width: 6, Right: true})
		if w < subscriptionsMinWidth { // the details name the risks
			columns = columns[:len(columns)-1]
		}
	}
	if g == ungrouped && w >= subscriptionsMinWidth {
		columns = append(columns, component.Column{Title: "SUBSCRIPTIONS", Width: w / 6})
	}
	if g == ungrouped && w >= addressMinWidth {
		columns = append(columns, component.Column{Title: "REMOTE", Width: 21})
	}

	key := m.order.key(g)
	direction := t.Glyphs.Falling
	if ascendsByDefault := key.value == nil; ascendsByDefault != m.order.reversed {
		direction = t.Glyphs.Rising
	}
	sorted := slices.IndexFunc(columns, func(c component.Column) bool { return c.Title == key.title })
	if g != ungrouped {
		columns[0].Title = strings.ToUpper(string(g))
	}
	if sorted >= 0 {
		columns[sorted].Title += direction
	}
	if sorted > 0 { // the name takes the remaining width
		columns[sorted].Width = max(columns[sorted].Width, component.Width(columns[sorted].Title))
	}
	return columns
}

// tableRow returns the cells of a row in a table of w cells, including those of the optional columns.
func (m *model) tableRow(t style.Theme, r *row, w int) []string {
	c := *r.members[0].Connection
	isGroup := m.rowGrouping() != ungrouped
	name := r.name
	if !isGroup && m.nameCounts[c.DisplayName()] > 1 {
		name = nameAndAddress(c)
	}
	if r.troubled > 0 {
		name = t.Paint(style.Warn, "! "+name)
	}
	cells := []string{
		name,
		component.Grouped(uint64(r.unacked)),
		page.OldestText(uint64(r.unacked), r.receiveRate, r.oldestMS),
		component.Short(r.receiveRate),
		component.Short(r.sendRate),
		idleCell(t, r),
		risksCell(t, r.risks, risksWidth(w)),
	}
	if isGroup {
		return slices.Insert(cells, 1, component.Grouped(uint64(len(r.members))))
	}
	return append(cells, subscriptionsCell(c), c.Remote)
}

func idleCell(t style.Theme, r *row) string {
	if r.isActive() {
		return t.Paint(style.Dim, "active")
	}
	return r.idle.Short()
}

// risksWidth returns the width of the column RISKS in a table of w cells. A narrow table keeps the space for the names.
func risksWidth(w int) int { return min(max(w-63, 13), 21) }

// risksCell returns the first code of a risk and the number of further ones, in at most w cells.
func risksCell(t style.Theme, codes []string, w int) string {
	if len(codes) == 0 {
		return ""
	}
	further := ""
	if len(codes) > 1 {
		further = fmt.Sprintf(" +%d", len(codes)-1)
	}
	return t.Paint(style.Warn, component.Cut(codes[0], w-len(further), t.Glyphs.Ellipsis)+further)
}

// subscriptionsCell returns the destination of a client's first subscription. If there are several
// subscriptions, their number precedes it.
func subscriptionsCell(c adminapi.Connection) string {
	first := ""
	if len(c.Consumers) > 0 {
		first = component.Clean(c.Consumers[0].Destination)
	}
	if c.Subscriptions > 1 {
		return fmt.Sprintf("%d: %s", c.Subscriptions, first)
	}
	return first
}

// details describes a client with its destinations and its risks, or a group.
func (m *model) details(r *row, w int) []string {
	t := m.ctx.Theme
	if m.rowGrouping() != ungrouped {
		return groupLines(t, r, w)
	}
	c := *r.members[0].Connection
	facts := factLines(t, r, m.ctx.Snap.At, w)
	risks := riskLines(t, c, w)

	const maxConsumerRows = 5
	const reservedRows = 12 // rows for the borders, the table and the facts
	consumerRows := min(maxConsumerRows, max(1, m.ctx.H-reservedRows-len(risks)))
	return slices.Concat(facts, consumerLines(t, c, w, consumerRows), risks)
}

// groupLines describes a group and names its first members.
func groupLines(t style.Theme, r *row, w int) []string {
	const maxMembers = 3
	lines := []string{fmt.Sprintf("%s with %s; %d never sent or received a message",
		textfmt.Count(len(r.members), "connection"), textfmt.Count(r.subscriptions, "subscription"), r.unused)}
	for _, c := range r.members[:min(len(r.members), maxMembers)] {
		lines = append(lines, component.Cut(t.Glyphs.Dot+" "+nameAndAddress(*c.Connection), w, t.Glyphs.Ellipsis))
	}
	if more := len(r.members) - maxMembers; more > 0 {
		lines = append(lines, t.Paint(style.Dim, fmt.Sprintf("%s and %d more", t.Glyphs.Ellipsis, more)))
	}
	if r.troubled > 0 {
		lines = append(lines, t.Paint(style.Warn, "! problems: "+textfmt.Count(r.troubled, "connection")))
	}
	if len(r.risks) > 0 {
		lines = append(lines, component.WrapHanging(t.Paint(style.Warn, "! risks: "), strings.Join(r.risks, ", "), w)...)
	}
	return lines
}

// factLines describes the connection, the traffic and the problem of a client.
func factLines(t style.Theme, r *row, now time.Time, w int) []string {
	c := r.members[0]
	connection := fmt.Sprintf("%s from %s since %s", c.Protocol, c.Remote, component.FormatFullTime(now, c.Since))
	if c.Unread > 0 {
		connection += "   unread " + component.Bytes(float64(c.Unread))
	}
	traffic := fmt.Sprintf("received %s   sent %s", component.Grouped(c.Delivered), component.Grouped(c.Sent))
	if r.idle.Known && !r.isActive() {
		traffic = "idle " + r.idle.String() + "   " + traffic
	}
	if c.Sent > 0 {
		if c.Activity.Unconfirmed > 0 {
			traffic += " (" + component.Grouped(c.Activity.Unconfirmed) + " unconfirmed)"
		}
		destinations := component.Clean(strings.Join(c.Activity.SendsTo, ", "))
		traffic = component.Cut(traffic+" to "+destinations, w, t.Glyphs.Ellipsis)
	}
	lines := []string{connection, traffic}
	if c.Symptom != "" {
		lines = append(lines, t.Paint(style.Warn, "! problem: "+c.Symptom))
	}
	return lines
}

// riskLines explains each risk of a client. A remedy that does not fit in w cells gets its own line.
func riskLines(t style.Theme, c adminapi.Connection, w int) []string {
	var lines []string
	for _, r := range c.Risks() {
		head := t.Paint(style.Warn, "! "+component.Pad(r.Code, 19))
		line := head + r.Explanation + " " + r.Remedy
		if component.Width(line) <= w {
			lines = append(lines, line)
		} else {
			lines = append(lines, head+r.Explanation, "  "+t.Paint(style.Dim, "remedy: ")+r.Remedy)
		}
	}
	return lines
}

// consumerLines describes up to limit of the client's consumers.
func consumerLines(t style.Theme, c adminapi.Connection, w, limit int) (lines []string) {
	for i, consumer := range c.Consumers {
		if i == limit {
			return append(lines, t.Paint(style.Dim, fmt.Sprintf("%s and %d more", t.Glyphs.Ellipsis, c.Subscriptions-i)))
		}
		text := fmt.Sprintf("%s %s   %d unacknowledged, prefetch %d, ack mode %s",
			t.Glyphs.Dot, component.Clean(consumer.Destination), consumer.Unacked, consumer.Prefetch, consumer.Ack)
		lines = append(lines, component.Cut(text, w, t.Glyphs.Ellipsis))
		if consumer.Selector != "" {
			lines = append(lines, component.WrapHanging("  selector ", component.Clean(consumer.Selector), w)...)
		}
	}
	return lines
}
