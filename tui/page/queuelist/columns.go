package queuelist

import (
	"slices"
	"strconv"

	"baton/node/health"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// column describes a column of the table.
type column struct {
	title string
	width int // minimum width in cells, including the sort marker
	left  bool
	// priority selects the columns of a narrow table, lowest number first.
	priority int
	// text draws a cell of at most w cells. It is nil for the name.
	text  func(t style.Theme, q *data.QueueRow, w int) string
	stale staleCell

	sortName   string                       // name of the sort order; "" if the column cannot be sorted
	orderWords [2]string                    // labels of the default and the reversed order
	key        func(*data.QueueRow) float64 // sort key, highest first; nil sorts by name
}

// staleCell says what a cell shows while the queue list is stale.
type staleCell uint8

const (
	staleDash   staleCell = iota
	staleMarked           // the last value and a question mark
	staleUnchanged
)

var highestAndLowest = [2]string{"highest", "lowest"}

// columns lists the columns in display order.
var columns = []*column{
	nameColumn,
	{
		title:      "DEPTH",
		width:      9,
		priority:   1,
		text:       plain(func(q *data.QueueRow) string { return formatDepth(q.Depth) }),
		stale:      staleMarked,
		sortName:   "depth",
		orderWords: highestAndLowest,
		key:        backlogKey(func(q *data.QueueRow) float64 { return float64(q.Depth) }),
	},
	{
		title:      "IN/s",
		width:      5,
		priority:   4,
		text:       plain(func(q *data.QueueRow) string { return component.Short(q.InRate) }),
		sortName:   "in",
		orderWords: highestAndLowest,
		key:        func(q *data.QueueRow) float64 { return q.InRate },
	},
	{
		title:      "OUT/s",
		width:      6,
		priority:   5,
		text:       plain(func(q *data.QueueRow) string { return component.Short(q.OutRate) }),
		sortName:   "out",
		orderWords: highestAndLowest,
		key:        func(q *data.QueueRow) float64 { return q.OutRate },
	},
	{
		title:      "CONS",
		width:      5,
		priority:   6,
		text:       plain(func(q *data.QueueRow) string { return strconv.Itoa(q.Consumers) }),
		sortName:   "consumers",
		orderWords: highestAndLowest,
		key:        func(q *data.QueueRow) float64 { return float64(q.Consumers) },
	},
	{
		title:      "UNACKED",
		width:      8,
		priority:   3,
		text:       plain(func(q *data.QueueRow) string { return strconv.Itoa(q.Unacked) }),
		sortName:   "unacked",
		orderWords: highestAndLowest,
		key:        backlogKey(func(q *data.QueueRow) float64 { return float64(q.Unacked) }),
	},
	{
		title:      "OLDEST",
		width:      7,
		priority:   7,
		text:       plain(func(q *data.QueueRow) string { return page.OldestText(q.Depth, q.OutRate, q.OldestMS) }),
		sortName:   "oldest message",
		orderWords: [2]string{"oldest", "newest"},
		key:        backlogKey(func(q *data.QueueRow) float64 { return float64(q.OldestMS) }),
	},
	{
		title:      "BYTES",
		width:      9,
		priority:   9,
		text:       plain(func(q *data.QueueRow) string { return component.Bytes(float64(q.Bytes)) }),
		stale:      staleMarked,
		sortName:   "bytes",
		orderWords: highestAndLowest,
		key:        backlogKey(func(q *data.QueueRow) float64 { return float64(q.Bytes) }),
	},
	statusColumn,
	{
		title:    "TREND",
		width:    12,
		left:     true,
		priority: 8,
		text:     paintTrend,
		stale:    staleUnchanged,
	},
}

// nameColumn takes the width that the other columns leave.
var nameColumn = &column{
	title:      "QUEUE",
	left:       true,
	sortName:   "name",
	orderWords: [2]string{"a", "z"},
}

// statusColumn grows with the longest status in the list.
var statusColumn = &column{
	title:      "STATUS",
	width:      7,
	left:       true,
	priority:   2,
	text:       paintStatus,
	sortName:   "status",
	orderWords: [2]string{"problems", "healthy"},
	key:        (*data.QueueRow).Urgency,
}

// nextSortColumn returns the sortable column after c, wrapping around at the end.
func nextSortColumn(c *column) *column {
	for {
		c = columns[page.Cycle(slices.Index(columns, c), 1, len(columns))]
		sortable := c.sortName != ""
		if sortable {
			return c
		}
	}
}

// plain adapts a function that returns text without a style.
func plain(text func(*data.QueueRow) string) func(style.Theme, *data.QueueRow, int) string {
	return func(_ style.Theme, q *data.QueueRow, _ int) string { return text(q) }
}

// backlogKey returns a sort key that ignores the few messages that are passing through a queue, so that busy
// queues do not swap their rows.
func backlogKey(key func(*data.QueueRow) float64) func(*data.QueueRow) float64 {
	return func(q *data.QueueRow) float64 {
		if q.HasNormalBacklog() {
			return 0
		}
		return key(q)
	}
}

// plannedPause is the status of a queue whose backlog the demo causes on purpose.
const plannedPause = "demo pause"

// hasPlannedPause reports whether the status of a queue is plannedPause. A problem takes precedence.
func hasPlannedPause(s *data.Snapshot, q *data.QueueRow) bool {
	return s.IsPausedByDemo(q) && !q.HasProblem()
}

func paintStatus(t style.Theme, q *data.QueueRow, _ int) string {
	status := health.QueueStatus(q.Queue)
	switch {
	case status == health.StatusFull:
		return t.Paint(style.Bad, status)
	case q.HasProblem():
		return t.Paint(style.Warn, status)
	}
	return t.Paint(style.Dim, status)
}

func paintTrend(t style.Theme, q *data.QueueRow, w int) string {
	return t.Paint(style.Dim, component.Spark(t, q.Trend, w))
}

// formatDepth formats a depth exactly up to 9 999 999, and abbreviates a greater one.
func formatDepth(n uint64) string {
	s := component.Grouped(n)
	if len(s) > len("9 999 999") {
		return component.Short(float64(n))
	}
	return s
}
