package failovers

import (
	"fmt"
	"slices"

	"baton/node/adminapi/failover"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// listRows returns the number of outages that the list shows at once. If any election is known, it leaves room for
// the phases, so that its height does not depend on the selection.
func listRows(f page.Frame) int {
	const otherRows = 7 // borders, header and details
	rows := f.H - otherRows
	if len(f.Snap.Failovers) > 0 {
		rows = min(rows, max(5, f.H/4))
	}
	return max(1, min(rows, len(f.Snap.Outages)))
}

// renderList draws the outages, newest first, and the details of the one with the selected index. Without the focus, it
// draws only the row of that outage.
func renderList(f page.Frame, selected int, focus bool) []string {
	outages := f.Snap.Outages
	box := component.Box{
		Title: f.Theme.Paint(style.Strong, "outages and leader changes"),
		Right: f.Theme.Paint(style.Dim, fmt.Sprintf("%d of %d", len(outages)-selected, len(outages))),
		Focus: focus,
	}
	table := outageTable(f)
	table.Cursor = len(outages) - 1 - selected
	table.Focus = focus
	rows := 1
	var details []string
	if focus {
		rows = listRows(f)
		details = component.Paragraph(f.Theme, style.Dim, "  ", describeOutage(f.Snap, outages[selected]), f.W-6)
		details = slices.Insert(details, 0, "")
	}
	const maxTableWidth = 100
	lines := append(table.Render(f.Theme, min(f.W-2, maxTableWidth), 1+rows), details...)
	return box.Render(f.Theme, lines, f.W, min(f.H, len(lines)+2))
}

// outageTable returns one row for each outage, newest first. The cause takes the width that the other columns leave.
func outageTable(f page.Frame) component.Table {
	table := component.Table{Columns: []component.Column{
		{Title: "START", Width: 8},
		{Title: "DURATION", Width: 8, Right: true},
		{Title: "CAUSE"},
		{Title: "LEADER", Width: 9},
	}}
	for _, o := range slices.Backward(f.Snap.Outages) {
		leader := o.LeaderChange(f.Theme.Glyphs.Arrow)
		if o.Ongoing {
			leader = f.Theme.Paint(style.Bad, "ongoing")
		}
		cause := o.Cause
		if o.Recovery != "" {
			cause = f.Theme.Paint(style.Bad, "forced recovery") + " (" + cause + ")"
		}
		row := []string{component.FormatFullTime(f.Snap.At, o.Start), o.ElapsedText(f.Snap.At), cause, leader}
		for i, cell := range row {
			const maxColumnWidth = 21
			column := &table.Columns[i]
			if column.Width > 0 {
				column.Width = min(max(column.Width, component.Width(cell)), maxColumnWidth)
			}
		}
		table.Rows = append(table.Rows, row)
	}
	return table
}

// describeOutage states the cause of an outage, how it ended, and why its duration is not exact.
func describeOutage(s *data.Snapshot, o failover.Outage) string {
	text := o.Label(s.At) + ": " + o.Cause
	if o.Details != "" {
		text += " (" + o.Details + ")"
	}
	end := component.FormatFullTime(s.At, o.End())
	switch {
	case o.Ongoing && s.Condition.Serves():
		text += ". Sends are blocked."
	case o.Ongoing:
		text += ". No leader serves clients."
	case o.HasElection():
		text += fmt.Sprintf(". %s began to serve epoch %d at %s.", o.LeaderAfter, o.Epoch, end)
	default:
		text += fmt.Sprintf(". %s served again at %s, without an election.", o.LeaderAfter, end)
	}
	if o.Recovery != "" {
		text += " The outage ended with a " + o.Recovery + "."
	}
	switch o.Accuracy {
	case failover.About:
		text += " The start is estimated."
	case failover.AtLeast:
		text += " The outage may have started earlier."
	}
	return text
}
