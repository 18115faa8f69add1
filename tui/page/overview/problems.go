package overview

import (
	"fmt"
	"slices"

	"baton/node/health"
	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/style"
)

// problemList is the state of the problem list. The cursor stays on its problem when the list changes.
type problemList struct{ selected health.Problem }

// cursorIn returns the index of the selected problem. It defaults to the most important problem.
func (l *problemList) cursorIn(list []health.Problem) int {
	return max(0, slices.IndexFunc(list, l.selected.Same))
}

// moveCursor moves the cursor. The list must not be empty.
func (l *problemList) moveCursor(move page.MoveMsg, list []health.Problem) {
	cursor := page.Cursor{At: l.cursorIn(list)}
	cursor.Move(move, len(list), maxProblemRows)
	l.selected = list[cursor.At]
}

// Maximum heights of the problem list's content, and of one problem, in rows.
const (
	maxProblemRows = 8
	maxCauseRows   = 3
)

// problemRow is one row of the problem list, and the index of its problem.
type problemRow struct {
	text  string
	index int
}

// summaryRows returns at most h rows with the most important problems. The last row names the key that opens the
// list. If the worst problem is selected, it has the cursor.
func (l *problemList) summaryRows(f page.Frame, h int, selected bool) (rows []problemRow) {
	t := f.Theme
	list := f.Snap.Problems
	shown := min(len(list), h)
	for i := range list[:shown] {
		head := " "
		if selected && i == 0 {
			head = t.Paint(style.Focus, t.Glyphs.Cursor)
		}
		head += problemHeading(f, &list[i], min(component.Width(list[i].DisplayLabel()), f.W/4))
		key := "! remedy"
		if shown < len(list) {
			key = fmt.Sprintf("! %d more", len(list)-shown)
		}
		spareRows := h - len(rows) - (shown - i)
		for _, line := range wrapCause(t, head, list[i].Cause, f.W-len(key)-3, min(1+spareRows, maxCauseRows)) {
			rows = append(rows, problemRow{text: line, index: i})
		}
		if i == shown-1 {
			last := &rows[len(rows)-1]
			last.text = component.Spread(last.text, t.Paint(style.Dim, key), f.W-1)
		}
	}
	return rows
}

// listRows returns at most h rows of w cells, including the selected problem. Causes are wrapped,
// so a problem can take several rows.
func (l *problemList) listRows(f page.Frame, w, h int) []problemRow {
	list := f.Snap.Problems
	cursor := l.cursorIn(list)
	labelWidth := 0
	for i := range list {
		labelWidth = max(labelWidth, component.Width(list[i].DisplayLabel()))
	}
	labelWidth = max(0, min(labelWidth, w/4))

	rowsOf := func(i int) (rows []problemRow) {
		head := component.CursorMark(f.Theme, i == cursor) + problemHeading(f, &list[i], labelWidth)
		for _, line := range wrapCause(f.Theme, head, list[i].Cause, w, min(maxCauseRows, h)) {
			rows = append(rows, problemRow{text: line, index: i})
		}
		return rows
	}
	return rowsAround(cursor, len(list), h, rowsOf)
}

// problemHeading returns the severity of a problem, and its label in labelWidth cells.
func problemHeading(f page.Frame, p *health.Problem, labelWidth int) string {
	t := f.Theme
	severity := t.Paint(page.SeverityRole(p.Severity), p.Severity.Label())
	labels := page.NodeIDs(f.Snap)
	for i := range f.Snap.Problems {
		labels = append(labels, f.Snap.Problems[i].DisplayLabel())
	}
	label := component.Fill(f.ShortName(p.DisplayLabel(), labels, labelWidth), labelWidth)
	return severity + " " + t.Paint(style.Strong, label) + " "
}

// wrapCause wraps cause beside head in at most h lines of w cells. An ellipsis marks omitted lines.
// h must be positive.
func wrapCause(t style.Theme, head, cause string, w, h int) []string {
	lines := component.WrapHanging(head, cause, w)
	if len(lines) > h {
		lines = lines[:h]
		lines[h-1] += " " + t.Glyphs.Ellipsis
	}
	return lines
}

// rowsAround returns the rows of as many of count problems as fit in h rows. It takes the problem at
// the cursor and those above it first, and then those below it.
func rowsAround(cursor, count, h int, rowsOf func(i int) []problemRow) (rows []problemRow) {
	for i := cursor; i >= 0; i-- {
		above := rowsOf(i)
		if len(above)+len(rows) > h {
			break
		}
		rows = append(above, rows...)
	}
	for i := cursor + 1; i < count; i++ {
		below := rowsOf(i)
		if len(rows)+len(below) > h {
			break
		}
		rows = append(rows, below...)
	}
	return rows
}

// renderList draws all problems and the remedy of the selected one, in a box of at least minHeight rows. It returns
// the index of the problem in each row. The list must not be empty.
func (l *problemList) renderList(f page.Frame, minHeight int) (lines []string, indexes map[int]int) {
	const borders = 2
	t := f.Theme
	list := f.Snap.Problems
	remedy := wrapCause(t, "  "+t.Paint(style.Accent, "Remedy: "), list[l.cursorIn(list)].Remedy, f.W-2*borders, maxCauseRows)
	rows := l.listRows(f, f.W-borders, max(1, min(maxProblemRows, f.H*3/5-borders-maxCauseRows)))
	box := component.Box{
		Title:  t.Paint(style.Strong, "problems") + fmt.Sprintf(" %d", health.Total(list)),
		Focus:  true,
		Alarm:  page.SeverityRole(list[0].Severity),
		Footer: t.Paint(style.Dim, "enter open the cause  esc close"),
	}
	shown := rows[len(rows)-1].index - rows[0].index + 1
	if shown < len(list) {
		box.Right = t.Paint(style.Dim, fmt.Sprintf("%d more  ↑↓ scroll", len(list)-shown))
	}
	indexes = map[int]int{}
	for i, r := range rows {
		lines = append(lines, r.text)
		indexes[1+i] = r.index // the list starts below the border
	}
	lines = append(lines, remedy...)
	h := min(f.H+f.DialogRows, max(minHeight, len(rows)+maxCauseRows+borders))
	return box.Render(t, lines, f.W, h), indexes
}
