// Package queuelist is the table of queues that several screens show: ordered by
// any column in both directions, filtered, with a cursor that stays on its queue
// when the rows move. It looks at every queue once per snapshot, and draws only
// the rows that are seen.
package queuelist

import (
	"cmp"
	"slices"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
)

// Explanation describes the queue table.
var Explanation = dialog.Explanation{Title: "queues",
	Text:  "All queues as the leader counts them. Click on a heading to order by it, and open a queue to see its messages without taking them.",
	Terms: []string{"depth", "pending", "oldest", "consumers"}}

// List is the table's state. Make it with New.
type List struct {
	order  int  // column that orders the rows
	turned bool // against the column's own direction
	filter string
	cursor page.Cursor
	queue  string // under the cursor

	rows struct { // of the last snapshot
		of      *data.QueueRow
		all     int
		order   int
		turned  bool
		filter  string
		shown   []row
		longest int // name, in bytes
	}
}

// row is a queue by its place in the snapshot.
type row struct {
	key float64
	at  int32
}

// New returns a list with the deepest queue first.
func New() List { return List{order: byDepth} }

// Filter is the text that the shown queues have in their names.
func (l *List) Filter() string { return l.filter }

// Order is the order in words.
func (l *List) Order() string {
	c := columns[l.order]
	return c.word + ", " + c.ends[boolInt(l.turned)] + " first"
}

func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Selected is the queue under the cursor, "" if there is none.
func (l *List) Selected(s *data.Snapshot) string {
	l.look(s)
	if len(l.rows.shown) == 0 {
		return ""
	}
	return l.queueAt(s, l.place(s))
}

// Move moves the cursor; seen is how many rows the screen has.
func (l *List) Move(move page.MoveMsg, s *data.Snapshot, seen int) {
	l.look(s)
	l.cursor.At = l.place(s)
	l.cursor.Move(move, len(l.rows.shown), seen)
	l.choose(s, l.cursor.At)
}

// Update handles [page.FilterMsg], [page.FindMsg] and [page.SortMsg] for the screen that owns the list.
func (l *List) Update(ctx *page.Context, msg tea.Msg) tea.Cmd {
	switch msg := msg.(type) {
	case page.FilterMsg:
		l.filter, l.cursor, l.queue = string(msg), page.Cursor{}, ""
	case page.FindMsg:
		if l.look(ctx.Snap); len(l.rows.shown) == 0 {
			return ctx.Status.Info("no queue matches")
		}
		l.choose(ctx.Snap, page.Cycle(l.place(ctx.Snap), int(msg), len(l.rows.shown)))
	case page.SortMsg:
		if msg.Reverse {
			l.turned = !l.turned
		} else {
			l.order, l.turned = (l.order+1)%len(columns), false
		}
		return ctx.Status.Info("sorted by " + l.Order())
	}
	return nil
}

// Link returns the link to the messages of the selected queue.
func (l *List) Link(ctx *page.Context) page.Link {
	name := l.Selected(ctx.Snap)
	return page.Link{Screen: page.QueueScreen, Item: name, Label: "messages",
		Disabled: cmp.Or(keymap.Unless(ctx.Queues != nil, "messages cannot be looked at from here"), keymap.Unless(name != "", "choose a queue first"))}
}

func (l *List) choose(s *data.Snapshot, at int) {
	if at >= 0 && at < len(l.rows.shown) {
		l.cursor.At, l.queue = at, l.queueAt(s, at)
	}
}

func (l *List) queueAt(s *data.Snapshot, at int) string {
	return s.Queues[l.rows.shown[at].at].Name
}

// place finds the row that the cursor was put on, wherever it is now.
func (l *List) place(s *data.Snapshot) int {
	at := max(0, min(l.cursor.At, len(l.rows.shown)-1))
	if l.queue == "" {
		return at
	}
	if i := slices.IndexFunc(l.rows.shown, func(r row) bool { return s.Queues[r.at].Name == l.queue }); i >= 0 {
		l.cursor.At = i
		return i
	}
	return at
}

// look filters the queues of a snapshot and orders them, once.
func (l *List) look(s *data.Snapshot) {
	r := &l.rows
	var of *data.QueueRow
	if len(s.Queues) > 0 {
		of = &s.Queues[0]
	}
	if r.of == of && r.all == len(s.Queues) && r.order == l.order && r.turned == l.turned && r.filter == l.filter {
		return
	}
	var before []row // the order of the last snapshot, which is nearly that of this one
	if r.all == len(s.Queues) && r.order == l.order && r.turned == l.turned && r.filter == "" && l.filter == "" {
		before = r.shown
	}
	r.of, r.all, r.order, r.turned, r.filter = of, len(s.Queues), l.order, l.turned, l.filter
	r.shown, r.longest = make([]row, 0, len(s.Queues)), 0
	key, want := columns[l.order].key, strings.ToLower(l.filter)
	for i := range s.Queues {
		if before != nil {
			i = int(before[i].at)
		}
		q := &s.Queues[i]
		if want != "" && !strings.Contains(strings.ToLower(q.Name), want) {
			continue
		}
		r.longest = max(r.longest, len(q.Name))
		x := row{key: float64(i), at: int32(i)} // they come by name, and a snapshot holds far fewer
		if key != nil {
			x.key = -key(q)
		}
		if l.turned {
			x.key = -x.key
		}
		r.shown = append(r.shown, x)
	}
	slices.SortFunc(r.shown, func(a, b row) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.at, b.at)) })
}
