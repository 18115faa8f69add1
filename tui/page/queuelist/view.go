package queuelist

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/admin/problem"
	"baton/node/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// column is a sortable column of the table.
type column struct {
	title      string
	word       string
	orderWords [2]string // labels for the default and the reversed order, such as "oldest" and "newest"
	width      int
	key        func(*data.QueueRow) float64 // sort key, highest first; nil sorts by name
	text       func(*data.QueueRow) string
	showStale  bool // show the last known value while the data is stale
}

const (
	byName = iota
	byDepth
)

var highestAndLowest = [2]string{"highest", "lowest"}

var columns = []column{
	byName:  {title: "QUEUE", word: "name", orderWords: [2]string{"a", "z"}},
	byDepth: {title: "DEPTH", word: "depth", orderWords: highestAndLowest, width: 10, showStale: true, key: func(q *data.QueueRow) float64 { return float64(q.Depth) }, text: func(q *data.QueueRow) string { return formatDepth(q.Depth) }},
	{title: "IN/s", word: "in", orderWords: highestAndLowest, width: 7, key: func(q *data.QueueRow) float64 { return q.InRate }, text: func(q *data.QueueRow) string { return component.Short(q.InRate) }},
	{title: "OUT/s", word: "out", orderWords: highestAndLowest, width: 7, key: func(q *data.QueueRow) float64 { return q.OutRate }, text: func(q *data.QueueRow) string { return component.Short(q.OutRate) }},
	{title: "CONS", word: "consumers", orderWords: highestAndLowest, width: 5, key: func(q *data.QueueRow) float64 { return float64(q.Consumers) }, text: func(q *data.QueueRow) string { return strconv.Itoa(q.Consumers) }},
	{title: "UNACKED", word: "unacked", orderWords: highestAndLowest, width: 8, key: func(q *data.QueueRow) float64 { return float64(q.Pending) }, text: func(q *data.QueueRow) string { return strconv.Itoa(q.Pending) }},
	{title: "OLDEST", word: "oldest message", orderWords: [2]string{"oldest", "newest"}, width: 8, key: func(q *data.QueueRow) float64 { return float64(q.OldestMS) }, text: formatOldest},
	{title: "BYTES", word: "bytes", orderWords: highestAndLowest, width: 8, showStale: true, key: func(q *data.QueueRow) float64 { return float64(q.Bytes) }, text: func(q *data.QueueRow) string { return component.Bytes(float64(q.Bytes)) }},
	{title: "STATUS", word: "status", orderWords: [2]string{"problems", "healthy"}, key: statusRank},
}

// statusColumn is the index of the STATUS column. Its width depends on the longest status in the list.
const statusColumn = 8

// statusOrder lists the values of the STATUS column, least urgent first.
var statusOrder = []string{problem.StatusOK, problem.StatusNoConsumers, problem.StatusAlarm, problem.StatusGrowing, problem.StatusExpiring, problem.StatusNotConsumed,
	problem.StatusPaused, problem.StatusDeadLettering, problem.StatusStalled, problem.StatusFull}

func statusRank(q *data.QueueRow) float64 {
	return float64(slices.Index(statusOrder, problem.QueueStatus(q.Queue)))
}

// paintStatus returns the colored status of a queue. A queue without consumers is highlighted only
// while the leader reports it as a problem, because dead-letter queues usually have none.
func paintStatus(t style.Theme, q *data.QueueRow) string {
	status, role := problem.QueueStatus(q.Queue), style.Warn
	switch {
	case status == problem.StatusOK:
		role = style.Good
	case status == problem.StatusFull:
		role = style.Bad
	case status == problem.StatusNoConsumers && q.Symptom == "":
		role = style.Dim
	}
	return t.Paint(role, status)
}

func (l *List) columnWidth(c int) int {
	switch c {
	case trend:
		if l.brief {
			return briefTrendWidth
		}
		return trendWidth
	case statusColumn:
		return max(l.rows.longestStatus, len("STATUS")+1) // the sort marker takes one cell
	}
	return columns[c].width
}

// columnPriority lists the columns by importance. Narrow terminals omit the last ones.
var columnPriority = []int{byDepth, statusColumn, 5, 4, 2, 3, 6, trend, 7}

// briefPriority replaces columnPriority in a brief list. Such a list has the last four columns only
// if it is wider than briefWidth.
var briefPriority = []int{byDepth, statusColumn, trend, 2, 3, 4, 5, 6, 7}

const (
	trend           = -1
	trendWidth      = 12
	briefTrendWidth = 20
	briefWidth      = 100
	minNameWidth    = 12
)

func formatDepth(n uint64) string {
	if s := component.Grouped(n); len(s) <= 10 {
		return s
	}
	return component.Short(float64(n))
}

func formatOldest(q *data.QueueRow) string {
	if q.OldestMS == 0 {
		return "–"
	}
	return textfmt.Duration(time.Duration(q.OldestMS) * time.Millisecond)
}

// visibleColumns returns the columns that fit beside the queue name in w cells, in display order.
// The sort column has the highest priority.
func (l *List) visibleColumns(w int) []int {
	room := w - 2 - max(minNameWidth, min(l.rows.longest, w*2/5))
	var out []int
	priority := columnPriority
	if l.brief && w > briefWidth {
		priority = briefPriority
	} else if l.brief {
		priority = briefPriority[:5]
	}
	for _, c := range append([]int{l.order}, priority...) {
		need := l.columnWidth(c) + 1
		if c == byName || slices.Contains(out, c) || need > room {
			continue
		}
		room -= need
		out = append(out, c)
	}
	slices.Sort(out)
	if len(out) > 0 && out[0] == trend { // the trend column is displayed last
		out = append(out[1:], trend)
	}
	return out
}

// newTable returns an empty table that is w cells wide, and the indexes of its data columns.
func (l *List) newTable(t style.Theme, w int) (component.Table, []int) {
	shown := l.visibleColumns(w)
	head := func(c int) string {
		if c != l.order {
			return columns[c].title
		}
		rising := l.reversed != (c == byName)
		if rising {
			return columns[c].title + t.Glyphs.Rising
		}
		return columns[c].title + t.Glyphs.Falling
	}
	tb := component.Table{Columns: []component.Column{{Title: head(byName)}}}
	for _, c := range shown {
		if c == trend {
			tb.Columns = append(tb.Columns, component.Column{Title: "TREND", Width: l.columnWidth(trend)})
			continue
		}
		tb.Columns = append(tb.Columns, component.Column{Title: head(c), Width: l.columnWidth(c), Right: c != statusColumn})
	}
	return tb, shown
}

// Options controls how a list is drawn.
type Options struct {
	Title string
	Right []string // texts at the right end of the top border; the first ones are omitted if they do not fit
	Focus bool
}

// Render draws the list in a box of w by h cells.
func (l *List) Render(f page.Frame, w, h int, opts Options) []string {
	t, s := f.Theme, f.Snap
	l.refreshRows(s)
	at, n := l.cursorRow(s), len(l.rows.shown)
	box := component.Box{Title: l.titleText(f, opts.Title, n), Focus: opts.Focus}
	const borders = 11 // cells of the top border around the title and the texts, including the focus marker
	for i := len(opts.Right) - 1; i >= 0 && component.Width(box.Title+strings.Join(opts.Right[i:], "  "))+borders <= w; i-- {
		box.Right = strings.Join(opts.Right[i:], "  ")
	}
	tb, shown := l.newTable(t, box.Inner(w))
	seen := max(0, h-3)
	from := component.Scroll(at, seen, n)
	tb.Cursor, tb.Focus, tb.Dim = at-from, opts.Focus, s.QueuesStale
	name := tb.Widths(box.Inner(w))[0]
	for _, r := range l.rows.shown[from:min(n, from+seen)] {
		tb.Rows = append(tb.Rows, l.rowCells(t, s, &s.Queues[r.at], shown, name))
	}
	lines := tb.Render(t, box.Inner(w), h-2)
	if n == 0 {
		lines = append(lines, t.Paint(style.Dim, "  "+l.emptyText(s)))
	} else if at != page.NoRow {
		box.Footer = l.footerText(f, &s.Queues[l.rows.shown[at].at], opts.Focus, w)
	}
	return box.Render(t, lines, w, h)
}

func (l *List) rowCells(t style.Theme, s *data.Snapshot, q *data.QueueRow, shown []int, name int) []string {
	out := []string{l.filter.Highlight(t, l.filter.Cut(q.Label(), name, t.Glyphs.Ellipsis))}
	for _, c := range shown {
		switch {
		case c == trend:
			out = append(out, component.DepthSpark(t, q.Trend, l.columnWidth(trend)))
		case !s.QueuesStale && c == statusColumn:
			out = append(out, paintStatus(t, q))
		case !s.QueuesStale:
			out = append(out, columns[c].text(q))
		case columns[c].showStale:
			out = append(out, columns[c].text(q)+"?")
		default:
			out = append(out, "–")
		}
	}
	return out
}

func (l *List) titleText(f page.Frame, title string, shown int) string {
	t, s := f.Theme, f.Snap
	out := t.Paint(style.Strong, title) + fmt.Sprintf(" %d", len(s.Queues))
	if l.Filter() != "" {
		out = t.Paint(style.Strong, title) + fmt.Sprintf(" %d/%d  filter \"%s\"", shown, len(s.Queues), l.filter)
	}
	if !l.brief {
		out += t.Paint(style.Dim, "  sort "+columns[l.order].word)
	}
	age := page.QueuesAgeNote(f)
	if age != "" {
		out += "  " + age
	}
	return out
}

// footerText returns the key hints. If the selected queue is not draining, the reason comes first.
func (l *List) footerText(f page.Frame, q *data.QueueRow, focus bool, w int) string {
	t, keys := f.Theme, ""
	if f.Hints.Filter != "" {
		keys = f.Hints.Filter + " filter"
	}
	if f.Hints.Sort != "" {
		keys += "  " + f.Hints.Sort + " sort"
	}
	why := cmp.Or(q.Blocked, q.AlarmText(), q.Waiting)
	if why == "" || !focus {
		return t.Paint(style.Dim, keys)
	}
	return t.Paint(style.Warn, component.Cut(why, w-component.Width(keys)-10, t.Glyphs.Ellipsis)) + "   " + t.Paint(style.Dim, keys)
}

func (l *List) emptyText(s *data.Snapshot) string {
	switch {
	case l.Filter() != "" && len(s.Queues) > 0:
		return "no matching queues; press esc to clear the filter"
	case s.QueuesAt.IsZero():
		return "waiting for the queue list from a leader"
	}
	return "no queues; the first send to a queue creates it"
}

// Click handles a mouse click at (x, y) and reports whether it hit a row. Clicking a row selects
// the queue, and clicking a header sorts by that column. The layout arguments must match those
// passed to [List.Render].
func (l *List) Click(x, y int, f page.Frame, w, h int) bool {
	l.refreshRows(f.Snap)
	var box component.Box
	if y == 1 {
		tb, shown := l.newTable(f.Theme, box.Inner(w))
		at := tb.ColumnAt(box.Inner(w), x-(w-box.Inner(w))/2)
		switch {
		case at < 0 || at > 0 && shown[at-1] == trend:
			return false
		case at > 0:
			at = shown[at-1]
		}
		if at == l.order {
			l.reversed = !l.reversed
		} else {
			l.order, l.reversed = at, false
		}
		return false
	}
	if y < 2 || y >= h-1 {
		return false
	}
	at := component.Scroll(l.cursorRow(f.Snap), h-3, len(l.rows.shown)) + y - 2
	l.selectRow(f.Snap, at)
	return at < len(l.rows.shown)
}
