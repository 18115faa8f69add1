package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/style"
)

// View implements [tea.Model].
func (m *model) View() string {
	t := m.ctx.Theme
	w, h := m.ctx.W, m.ctx.H
	box := component.Box{Title: t.Paint(style.Strong, "audit log"), Focus: true}
	if m.filter != "" {
		box.Title += t.Paint(style.Accent, "  /"+component.Clean(m.filter))
	}
	warnings := m.warningLines(w - 6)
	if text := m.placeholder(); text != "" {
		lines := append(warnings, "")
		return page.JoinLines(box.Render(t, append(lines, component.Paragraph(t, style.Dim, "  ", text, w-6)...), w, h))
	}

	box.Right = component.Grouped(uint64(len(m.rows)))
	const detailsHeight, minListHeight = 6, 6
	listHeight := h
	if h >= detailsHeight+minListHeight {
		listHeight = h - detailsHeight
	}
	warnings = warnings[:min(len(warnings), listHeight/3)]
	lines := append(warnings, m.renderTable(w-2, listHeight-2-len(warnings))...)
	return page.JoinLines(append(box.Render(t, lines, w, listHeight), m.renderDetails(w, h-listHeight)...))
}

// placeholder returns the text that replaces the table, or "" if the table is shown.
func (m *model) placeholder() string {
	if text := cmp.Or(m.refusal(), m.reload.Hidden(m.ctx)); text != "" {
		return text
	}
	switch {
	case len(m.rows) > 0:
		return ""
	case !m.loaded:
		return "loading" + m.ctx.Theme.Glyphs.Ellipsis
	case len(m.all) > 0:
		return "no matching entries"
	case m.err != nil:
		return "the entries are unknown"
	}
	return "no entries"
}

// warningLines says why the list is outdated or incomplete, in lines of w cells.
func (m *model) warningLines(w int) []string {
	text := ""
	switch {
	case m.refusal() != "" || m.reload.Hidden(m.ctx) != "":
	case m.err != nil:
		text = "Cannot update the list: " + m.err.Error()
	case len(m.unread) > 0:
		text = "Entries are missing from " + strings.Join(m.unread, "; ")
	}
	return component.Paragraph(m.ctx.Theme, style.Warn, "  ", component.Clean(text), w)
}

// renderTable draws the header and the visible rows in w by h cells.
func (m *model) renderTable(w, h int) []string {
	t := m.ctx.Theme
	visibleRows := max(0, h-1) // without the header
	first := component.Scroll(m.cursor.Position(), visibleRows, len(m.rows))
	table := component.Table{
		Cursor: m.cursor.At - first,
		Focus:  true,
		Dim:    m.err != nil,
		Columns: []component.Column{
			{Title: "TIME", Width: 8},
			{Title: "NODE", Width: max(4, w/16), Distinct: component.CutMiddle},
			{Title: "USER", Width: max(9, w/10), Distinct: component.CutMiddle},
			{Title: "ACTION", Width: max(13, w/8)},
			{Title: "DETAILS", Distinct: component.Cut},
			{Title: "MESSAGES", Width: 8, Right: true},
			{Title: "OUTCOME", Width: max(7, w/10)},
		},
	}
	for _, e := range m.rows[first:min(len(m.rows), first+visibleRows)] {
		at := component.FormatTime(m.ctx.Snap.At, e.At)
		table.Columns[0].Width = max(table.Columns[0].Width, len(at))
		outcome := component.Clean(e.Outcome)
		if e.Outcome != adminapi.OutcomeDone {
			outcome = t.Paint(style.Warn, outcome)
		}
		cells := []string{at}
		for _, text := range []string{e.Node, e.User, e.Action, e.DisplayDetails(), e.MessagesText()} {
			cells = append(cells, component.Clean(text))
		}
		table.Rows = append(table.Rows, append(cells, outcome))
	}
	const nodeColumn, minWidthWithNode = 1, 100
	if w < minWidthWithNode { // the entry below the table names the node
		table.Columns = slices.Delete(table.Columns, nodeColumn, nodeColumn+1)
		for i, cells := range table.Rows {
			table.Rows[i] = slices.Delete(cells, nodeColumn, nodeColumn+1)
		}
	}
	return table.Render(t, w, h)
}

// renderDetails draws the whole selected entry in w by h cells.
func (m *model) renderDetails(w, h int) []string {
	t := m.ctx.Theme
	box := component.Box{Title: t.Paint(style.Strong, "entry"), Pad: true}
	text := "no entry is selected"
	if e, ok := page.Selected(&m.cursor, m.rows); ok {
		text = describe(e, component.FormatMillis(m.ctx.Snap.At, e.At))
	}
	var lines []string
	for _, line := range textfmt.Wrap(text, box.Inner(w)) {
		lines = append(lines, component.Break(line, max(1, box.Inner(w)))...)
	}
	if len(lines) > h-2 {
		box.Footer = t.Paint(style.Dim, "y copies the whole entry")
	}
	return box.Render(t, lines, w, h)
}

// describe returns all fields of an entry on one line, after its formatted time.
func describe(e adminapi.AuditEntry, at string) string {
	text := fmt.Sprintf("%s on %s, %s from %s: %s", at, e.Node, e.User, e.Remote, strings.TrimSpace(e.Action+" "+e.DisplayDetails()))
	if e.Messages != nil {
		text += "; messages: " + e.MessagesText()
	}
	return component.Clean(text + "; outcome: " + e.Outcome)
}
