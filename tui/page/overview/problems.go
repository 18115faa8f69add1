package overview

import (
	"fmt"
	"slices"
	"time"

	"baton/node/adminapi/history"
	"baton/node/health"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// problemList is the state of the problem list, which has the current problems and then the ended ones. The cursor
// stays on its problem when the list changes, also when that problem ends.
type problemList struct {
	selected health.Problem   // applies if ended is nil
	ended    *history.Episode // the selected problem if it has ended
}

// hasProblems reports whether the problem list has any row.
func hasProblems(s *data.Snapshot) bool { return len(s.Problems) > 0 || s.HasEndedProblems() }

// cursorIn returns the index of the selected problem, given the ended problems of s. It defaults to the most
// important problem.
func (l *problemList) cursorIn(s *data.Snapshot, ended []*history.Episode) int {
	endedIndex := slices.IndexFunc(ended, func(e *history.Episode) bool { return l.ended != nil && e.Same(l.ended) })
	if endedIndex >= 0 {
		return len(s.Problems) + endedIndex
	}
	isSelected := func(p health.Problem) bool { return p.Same(l.selected) }
	if l.ended != nil { // the view has moved to a time before the end
		isSelected = func(p health.Problem) bool { return l.ended.IsOf(&p) }
	}
	if i := slices.IndexFunc(s.Problems, isSelected); i >= 0 {
		return i
	}
	if i := slices.IndexFunc(ended, func(e *history.Episode) bool { return e.IsOf(&l.selected) }); i >= 0 {
		return len(s.Problems) + i
	}
	return 0
}

// selection returns the problem under the cursor. Exactly one result is not nil. The list must not be empty.
func (l *problemList) selection(s *data.Snapshot) (*health.Problem, *history.Episode) {
	ended := s.EndedProblems()
	i := l.cursorIn(s, ended)
	if i < len(s.Problems) {
		return &s.Problems[i], nil
	}
	return nil, ended[i-len(s.Problems)]
}

// selectIndex moves the cursor to an existing row.
func (l *problemList) selectIndex(s *data.Snapshot, i int) {
	if i < len(s.Problems) {
		*l = problemList{selected: s.Problems[i]}
		return
	}
	*l = problemList{ended: s.EndedProblems()[i-len(s.Problems)]}
}

// moveCursor moves the cursor. The list must not be empty.
func (l *problemList) moveCursor(move page.MoveMsg, s *data.Snapshot) {
	ended := s.EndedProblems()
	cursor := page.Cursor{At: l.cursorIn(s, ended)}
	cursor.Move(move, len(s.Problems)+len(ended), maxProblemRows)
	l.selectIndex(s, cursor.At)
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
		for _, line := range wrapCause(t, head, causeText(f.Snap, &list[i]), f.W-len(key)-3, min(1+spareRows, maxCauseRows)) {
			rows = append(rows, problemRow{text: line, index: i})
		}
		if i == shown-1 {
			last := &rows[len(rows)-1]
			last.text = component.Spread(last.text, t.Paint(style.Dim, key), f.W-1)
		}
	}
	return rows
}

// listRows returns at most h rows of w cells, including the problem at the cursor. The causes of the current problems
// are wrapped, so such a problem can take several rows.
func listRows(f page.Frame, ended []*history.Episode, cursor, w, h int) []problemRow {
	list := f.Snap.Problems
	labelWidth := 0
	for i := range list {
		labelWidth = max(labelWidth, component.Width(list[i].DisplayLabel()))
	}
	var endedLabels []string
	for _, e := range ended {
		endedLabels = append(endedLabels, e.Label)
		labelWidth = max(labelWidth, component.Width(e.Label))
	}
	labelWidth = max(0, min(labelWidth, w/4))

	rowsOf := func(i int) (rows []problemRow) {
		head := component.CursorMark(f.Theme, i == cursor)
		if i >= len(list) {
			e := ended[i-len(list)]
			label := component.Fill(f.ShortName(e.Label, endedLabels, labelWidth), labelWidth)
			return []problemRow{{text: head + endedText(f, e, label), index: i}}
		}
		head += problemHeading(f, &list[i], labelWidth)
		for _, line := range wrapCause(f.Theme, head, causeText(f.Snap, &list[i]), w, min(maxCauseRows, h)) {
			rows = append(rows, problemRow{text: line, index: i})
		}
		return rows
	}
	return rowsAround(cursor, len(list)+len(ended), h, rowsOf)
}

// causeText returns the cause of a current problem. A leader dates a problem of the workload from its own promotion, so
// an earlier start in the problem log replaces the duration in the cause.
func causeText(s *data.Snapshot, p *health.Problem) string {
	const tolerance = 2 * time.Second // the observers of one start differ by less
	if s.ProblemLog == nil || !p.Kind.ConcernsWorkload() {
		return p.Cause
	}
	for i := range slices.Backward(s.ProblemLog.Episodes) {
		e := &s.ProblemLog.Episodes[i]
		if e.Ended() || !e.IsOf(p) {
			continue
		}
		if p.Since.Sub(e.Start) < tolerance {
			break
		}
		return fmt.Sprintf("since %s (%s): %s", component.FormatTime(s.At, e.Start), e.DurationText(s.At), p.CauseWithoutDuration())
	}
	return p.Cause
}

// endedText returns the row of an ended problem, with its start and its duration.
func endedText(f page.Frame, e *history.Episode, label string) string {
	t := f.Theme
	period := fmt.Sprintf("%s for %s:", component.FormatTime(f.Snap.At, e.Start), e.DurationText(f.Snap.At))
	return t.Paint(style.Good, "past") + " " + label + " " + t.Paint(style.Dim, period) + " " + e.Cause
}

// endedDetails returns the text below the list for an ended problem.
func endedDetails(f page.Frame, e *history.Episode) (head, text string) {
	head = "Ended " + component.FormatTime(f.Snap.At, e.End) + ": "
	text = e.Severity.Label() + " " + e.Cause + "."
	if e.EndUnknown {
		text = e.Severity.Label() + " " + e.Cause + " (" + history.EndUnknownText + ")."
	}
	if e.LastCause != "" {
		text += " Last report: " + e.LastCause + "."
	}
	return head, text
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

// renderList draws all problems and the details of the selected one, in a box of at least minHeight rows. It returns
// the index of the problem in each row. The list must not be empty.
func (l *problemList) renderList(f page.Frame, minHeight int) (lines []string, indexes map[int]int) {
	const borders = 2
	t := f.Theme
	list, ended := f.Snap.Problems, f.Snap.EndedProblems()
	cursor := l.cursorIn(f.Snap, ended)
	box := component.Box{Title: t.Paint(style.Strong, "problems") + fmt.Sprintf(" %d", health.Total(list)), Focus: true}
	if len(list) > 0 {
		box.Alarm = page.SeverityRole(list[0].Severity)
	}
	if len(ended) > 0 {
		box.Title += fmt.Sprintf(", %d ended", len(ended))
	}
	var head, details string
	if cursor < len(list) {
		head, details = "Remedy: ", list[cursor].Remedy
		box.Footer = t.Paint(style.Dim, "enter open the cause  esc close")
	} else {
		head, details = endedDetails(f, ended[cursor-len(list)])
		enter := "rewind"
		if f.Snap.EndedBeforeConsole(ended[cursor-len(list)]) {
			enter = "timeline"
		}
		box.Footer = t.Paint(style.Dim, "enter "+enter+"  E report  esc close")
	}
	detailRows := wrapCause(t, "  "+t.Paint(style.Accent, head), details, f.W-2*borders, maxCauseRows)
	rows := listRows(f, ended, cursor, f.W-borders, max(1, min(maxProblemRows, f.H*3/5-borders-maxCauseRows)))
	shown := rows[len(rows)-1].index - rows[0].index + 1
	if hidden := len(list) + len(ended) - shown; hidden > 0 {
		box.Right = t.Paint(style.Dim, fmt.Sprintf("%d more  ↑↓ scroll", hidden))
	}
	indexes = map[int]int{}
	for i, r := range rows {
		lines = append(lines, r.text)
		indexes[1+i] = r.index // the list starts below the border
	}
	var gapRows []string
	if gap := f.Snap.DescribeLongestGap(); gap != "" {
		gapRows = wrapCause(t, "  ", gap, f.W-2*borders, 2)
	}
	lines = slices.Concat(lines, detailRows, gapRows)
	h := min(f.H+f.DialogRows, max(minHeight, len(rows)+maxCauseRows+len(gapRows)+borders))
	return box.Render(t, lines, f.W, h), indexes
}
