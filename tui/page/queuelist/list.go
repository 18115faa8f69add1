// Package queuelist implements the table of all queues. It supports sorting
// and filtering, and keeps the cursor on the same queue when rows move. It sorts once per snapshot
// and draws only the visible rows.
package queuelist

import (
	"cmp"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/health"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/page"
)

// Explanation describes the queue table.
var Explanation = dialog.Explanation{
	Title: "queues",
	Text: "This table lists all queues on the leader, by problem and then by depth. Click a column heading " +
		"to sort by it. Press enter to browse a queue without consuming its messages.",
	Terms: []string{"depth", "unacked", "oldest", "consumers"},
}

// List holds the state of the table. Create it with [New].
type List struct {
	order    *column // sort column
	reversed bool    // sort opposite to the column's default direction
	filter   component.Pattern
	cursor   page.Cursor
	chosen   bool // the user or a link has moved the cursor

	rows struct { // cached result of filtering and sorting
		firstQueue    *data.QueueRow // identifies the queue list of a snapshot
		queueCount    int
		order         *column
		reversed      bool
		filter        string
		shown         []row
		longestStatus int
		longestName   int // length of the longest queue name in bytes
	}
}

// row is the sort key of a queue and its index in Snapshot.Queues.
type row struct {
	key   float64
	index int32
}

// New returns a list that has the queues with problems first, and is otherwise sorted by depth.
func New() List { return List{order: statusColumn} }

// Filter returns the pattern that queue names must match.
func (l *List) Filter() string { return l.filter.String() }

// Order describes the sort order, such as "depth, highest first".
func (l *List) Order() string {
	c := l.order
	if l.reversed {
		return c.sortName + ", " + c.orderWords[1] + " first"
	}
	return c.sortName + ", " + c.orderWords[0] + " first"
}

// Selected returns the name of the queue under the cursor, or "" if there is none.
func (l *List) Selected(s *data.Snapshot) string {
	l.refreshRows(s)
	return l.cursor.Key()
}

// Cursor returns the cursor for the queues of s. Its keys are their names.
func (l *List) Cursor(s *data.Snapshot) *page.Cursor {
	l.refreshRows(s)
	return &l.cursor
}

// Select moves the cursor to the named queue. No row is selected while the list lacks that queue.
func (l *List) Select(name string) {
	l.cursor.Select(name)
	l.chosen = true
}

// Hide tells the list that it is not on the screen. The next visit then starts in the first row, unless a queue
// has been chosen or marked.
func (l *List) Hide() {
	if !l.chosen && !l.cursor.HasMarks() {
		l.resetCursor()
	}
}

// resetCursor selects the first row of the next list.
func (l *List) resetCursor() {
	l.cursor = page.Cursor{}
	l.chosen = false
	l.rows.order = nil // invalidates the cache
}

// Selection returns the value for [page.State.Selection], which copies the selected queue's name.
func (l *List) Selection(s *data.Snapshot) func() (description, text string) {
	return func() (string, string) { return "the queue name", data.QueueLabel(l.Selected(s)) }
}

// Update handles [page.MoveMsg], [page.FilterMsg], [page.FindMsg] and [page.SortMsg] for the screen that owns the list.
func (l *List) Update(ctx *page.Context, msg tea.Msg) tea.Cmd {
	switch msg := msg.(type) {
	case page.MoveMsg:
		l.refreshRows(ctx.Snap)
		l.cursor.Move(msg, len(l.rows.shown), max(1, ctx.H-3))
		l.chosen = true
	case page.FilterMsg:
		l.filter = component.NewPattern(string(msg))
		l.resetCursor()
	case page.FindMsg:
		l.refreshRows(ctx.Snap)
		if len(l.rows.shown) == 0 {
			return ctx.Status.Info("no matching queues")
		}
		l.cursor.Find(msg)
		l.chosen = true
	case page.SortMsg:
		if msg.Reverse {
			l.reversed = !l.reversed
		} else {
			l.order = nextSortColumn(l.order)
			l.reversed = false
		}
		return ctx.Status.Info("sorted by " + l.Order())
	}
	return nil
}

// Link returns the link to the messages of the selected queue.
func (l *List) Link(ctx *page.Context) page.Link { return ctx.QueueLink(l.Selected(ctx.Snap)) }

// refreshRows filters and sorts the queues of s, unless the cached rows are still valid.
func (l *List) refreshRows(s *data.Snapshot) {
	var first *data.QueueRow
	if len(s.Queues) > 0 {
		first = &s.Queues[0]
	}
	cache := &l.rows
	filter := l.Filter()
	sameCount := cache.queueCount == len(s.Queues)
	sameOrder := cache.order == l.order && cache.reversed == l.reversed
	sameQueues := sameCount && cache.firstQueue == first
	if sameQueues && sameOrder && cache.filter == filter {
		return
	}

	var previous []row // reuse the previous order, because nearly sorted input sorts faster
	unfiltered := cache.filter == "" && filter == ""
	if sameCount && sameOrder && unfiltered {
		previous = cache.shown
	}
	cache.firstQueue = first
	cache.queueCount = len(s.Queues)
	cache.order = l.order
	cache.reversed = l.reversed
	cache.filter = filter
	l.rebuildRows(s, previous)
	l.cursor.SetRows(page.Keys(cache.shown, func(r row) string { return s.Queues[r.index].Name }))
}

// rebuildRows caches the sorted rows of the queues that match the filter, and the lengths of their longest
// name and status. If previous is not nil, it holds one row per queue and gives the order before sorting.
func (l *List) rebuildRows(s *data.Snapshot, previous []row) {
	cache := &l.rows
	cache.shown = make([]row, 0, len(s.Queues))
	cache.longestName = 0
	cache.longestStatus = 0
	if s.Ledger.OK { // the columns must not move when a pause begins
		cache.longestStatus = len(plannedPause)
	}
	for i := range s.Queues {
		index := i
		if previous != nil {
			index = int(previous[i].index)
		}
		q := &s.Queues[index]
		label := q.Label()
		if !l.filter.Match(label) {
			continue
		}
		cache.longestName = max(cache.longestName, len(label))
		cache.longestStatus = max(cache.longestStatus, len(health.QueueStatus(q.Queue)))
		cache.shown = append(cache.shown, row{key: l.sortKey(q, index), index: int32(index)})
	}
	slices.SortFunc(cache.shown, func(a, b row) int {
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.index, b.index))
	})
}

// sortKey returns the ascending sort key of the queue with the given index in Snapshot.Queues.
func (l *List) sortKey(q *data.QueueRow, index int) float64 {
	key := float64(index) // Snapshot.Queues is sorted by name, so sorting by index sorts by name
	if l.order.key != nil {
		key = -l.order.key(q) // the highest value comes first
	}
	if l.reversed {
		return -key
	}
	return key
}
