// Package queuelist implements the table of queues that several screens share. It supports sorting
// and filtering, and keeps the cursor on the same queue when rows move. It sorts once per snapshot
// and draws only the visible rows.
package queuelist

import (
	"cmp"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi/problem"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
)

// Explanation describes the queue table.
var Explanation = dialog.Explanation{
	Title: "queues",
	Text: "This table lists all queues on the leader, those with problems first. Click a column heading to sort " +
		"by it. Press enter to browse a queue without consuming its messages.",
	Terms: []string{"depth", "unacked", "oldest", "consumers"},
}

// List holds the state of the table. Create it with [New].
type List struct {
	order    *column // sort column
	reversed bool    // sort opposite to the column's default direction
	brief    bool
	filter   component.Pattern
	cursor   page.Cursor
	queue    string // name of the selected queue
	only     bool   // no row is selected while that queue is missing

	rows struct { // cached result of filtering and sorting
		of            *data.QueueRow
		all           int
		order         *column
		reversed      bool
		filter        string
		shown         []row
		longestStatus int
		longest       int // length of the longest queue name in bytes
	}
}

// row is the sort key of a queue and its index in Snapshot.Queues.
type row struct {
	key float64
	at  int32
}

// New returns a list that has the queues with problems first, and is otherwise sorted by name.
func New() List { return List{order: statusColumn} }

// NewBrief is like [New], but the list prefers the depth trend to the details of the consumers.
func NewBrief() List { return List{order: statusColumn, brief: true} }

// Filter returns the pattern that queue names must match.
func (l *List) Filter() string { return l.filter.String() }

// Order describes the sort order, such as "depth, highest first".
func (l *List) Order() string {
	c := l.order
	if l.reversed {
		return c.word + ", " + c.orderWords[1] + " first"
	}
	return c.word + ", " + c.orderWords[0] + " first"
}

// Selected returns the name of the queue under the cursor, or "" if there is none.
func (l *List) Selected(s *data.Snapshot) string {
	l.refreshRows(s)
	if len(l.rows.shown) == 0 || l.cursorRow(s) == page.NoRow {
		return ""
	}
	return l.queueAt(s, l.cursorRow(s))
}

// Select moves the cursor to the named queue.
func (l *List) Select(name string) {
	l.queue = name
	l.only = false
}

// SelectOnly is like [List.Select], but selects no row if the list lacks the queue.
func (l *List) SelectOnly(name string) {
	l.queue = name
	l.only = true
}

// Selection returns the value for [page.State.Selection], which copies the selected queue's name.
func (l *List) Selection(s *data.Snapshot) func() (description, text string) {
	return func() (string, string) { return "the queue name", l.Selected(s) }
}

// Move moves the cursor. The visible argument is the number of rows per page.
func (l *List) Move(move page.MoveMsg, s *data.Snapshot, visible int) {
	l.refreshRows(s)
	l.cursor.At = l.cursorRow(s)
	l.cursor.Move(move, len(l.rows.shown), visible)
	l.selectRow(s, l.cursor.At)
}

// Update handles [page.FilterMsg], [page.FindMsg] and [page.SortMsg] for the screen that owns the list.
func (l *List) Update(ctx *page.Context, msg tea.Msg) tea.Cmd {
	switch msg := msg.(type) {
	case page.FilterMsg:
		l.filter = component.NewPattern(string(msg))
		l.cursor = page.Cursor{}
		l.Select("")
	case page.FindMsg:
		l.refreshRows(ctx.Snap)
		if len(l.rows.shown) == 0 {
			return ctx.Status.Info("no matching queues")
		}
		l.selectRow(ctx.Snap, page.Cycle(l.cursorRow(ctx.Snap), int(msg), len(l.rows.shown)))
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
func (l *List) Link(ctx *page.Context) page.Link {
	name := l.Selected(ctx.Snap)
	return page.Link{
		Screen: page.QueueScreen,
		Item:   name,
		Label:  "messages",
		Disabled: cmp.Or(
			keymap.Unless(ctx.Queues != nil, "this console cannot browse messages"),
			keymap.Unless(name != "", "select a queue first"),
		),
	}
}

func (l *List) selectRow(s *data.Snapshot, at int) {
	if at >= 0 && at < len(l.rows.shown) {
		l.cursor.At = at
		l.Select(l.queueAt(s, at))
	}
}

func (l *List) queueAt(s *data.Snapshot, at int) string {
	return s.Queues[l.rows.shown[at].at].Name
}

// cursorRow returns the current row of the selected queue, or [page.NoRow].
func (l *List) cursorRow(s *data.Snapshot) int {
	at := max(0, min(l.cursor.At, len(l.rows.shown)-1))
	if l.only {
		at = page.NoRow
	}
	if l.queue == "" {
		return at
	}
	if i := slices.IndexFunc(l.rows.shown, func(r row) bool { return s.Queues[r.at].Name == l.queue }); i >= 0 {
		l.cursor.At = i
		return i
	}
	return at
}

// refreshRows filters and sorts the queues of s, unless the cached rows are still valid.
func (l *List) refreshRows(s *data.Snapshot) {
	var first *data.QueueRow
	if len(s.Queues) > 0 {
		first = &s.Queues[0]
	}
	cache := &l.rows
	filter := l.Filter()
	sameCount := cache.all == len(s.Queues)
	sameOrder := cache.order == l.order && cache.reversed == l.reversed
	sameQueues := sameCount && cache.of == first
	if sameQueues && sameOrder && cache.filter == filter {
		return
	}
	var previous []row // reuse the previous order, because nearly sorted input sorts faster
	unfiltered := cache.filter == "" && filter == ""
	if sameCount && sameOrder && unfiltered {
		previous = cache.shown
	}

	cache.of = first
	cache.all = len(s.Queues)
	cache.order = l.order
	cache.reversed = l.reversed
	cache.filter = filter
	cache.shown = make([]row, 0, len(s.Queues))
	cache.longest = 0
	cache.longestStatus = 0
	for i := range s.Queues {
		at := i
		if previous != nil {
			at = int(previous[i].at)
		}
		q := &s.Queues[at]
		label := q.Label()
		if !l.filter.Match(label) {
			continue
		}
		cache.longest = max(cache.longest, len(label))
		cache.longestStatus = max(cache.longestStatus, len(problem.QueueStatus(q.Queue)))
		cache.shown = append(cache.shown, row{key: l.sortKey(q, at), at: int32(at)})
	}
	slices.SortFunc(cache.shown, func(a, b row) int {
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.at, b.at))
	})
}

// sortKey returns the ascending sort key of the queue with the given index in Snapshot.Queues.
func (l *List) sortKey(q *data.QueueRow, index int) float64 {
	key := float64(index) // Snapshot.Queues is sorted by name, so sorting by index sorts by name
	if l.order.key != nil {
		key = -l.order.key(q)
	}
	if l.reversed {
		return -key
	}
	return key
}
