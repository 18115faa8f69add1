package page

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
)

// A ListSpec says how to fetch, identify, match and draw the rows of a [List]. Title, Noun, Fetch, Key and Table are
// required. Fetch runs in the background, and all other functions run on the Bubble Tea goroutine.
type ListSpec[T any] struct {
	Title       string // name of the list, such as "topics"
	Subtitle    string // sanitized text after the title, such as "of orders"
	Noun        string // singular name of an item
	Explanation dialog.Explanation

	// Fetch returns the rows. It must not use the [Context].
	Fetch func(context.Context, Query[T]) (Fetched[T], error)
	// Key identifies the item of a row among all rows and across requests. It must not return "".
	Key func(T) string
	// Texts returns the texts of a row that the filter searches. If it is nil, the list has no filter bar.
	Texts func(T) []string
	// Table returns the columns and the sanitized cells of the visible rows, for a width of w cells.
	Table func(rows []T, w int) component.Table
	// Details describes the selected row in sanitized lines of w cells, which follow the table.
	Details func(row T, w int) []string
	// Copy returns the text of a row for the clipboard.
	Copy func(T) string
	// Arrange groups or sorts the rows that match the filter.
	Arrange func([]T) []T

	// Actions returns the bindings that affect [List.Targets]. They run only if there is a target.
	Actions func() keymap.Map
	// Others returns the further bindings of the list's menu.
	Others func() keymap.Map
	// NoMarks limits the actions to the selected row.
	NoMarks bool

	// Refusal returns why the console must not request the list, or "". The nodes audit each denied request.
	Refusal  func() string
	Interval time.Duration // minimum time between automatic reloads; the default is 2 s
	Timeout  time.Duration // limit of one request; the default is data.ListTimeout
	// Version returns a comparable value. If it is not nil, an automatic reload waits until that value changes.
	Version func() any
	// Searches means that Fetch applies [Query.Filter], so a new filter needs a new request.
	Searches bool
	// Paged is like Searches, and also adds the keys that turn the pages.
	Paged bool
}

// A Query holds the arguments of one request for a list.
type Query[T any] struct {
	Queues Queues
	Live   *data.Snapshot    // newest snapshot at the start of the request
	Filter component.Pattern // see [ListSpec.Searches]
	After  string            // [Fetched.Next] of the previous page; empty for the first page
	Held   []T               // marked and selected items of a paged list; see [Fetched.Elsewhere]
}

// Fetched is the result of one request for a list. The list sanitizes its texts.
type Fetched[T any] struct {
	Rows      []T
	Next      string // position after the rows; empty if there are no more matches
	Elsewhere []T    // the items of [Query.Held] that exist on other pages
	Empty     string // replaces the default text for a result without rows
	Note      string // shown above the table
	Warning   string // shown above the table, in the color of a warning
	// Accept, if not nil, runs on the Bubble Tea goroutine before the list takes the rows. It does not run for a
	// result that the list discards. Use it to store other results of the request.
	Accept func() tea.Cmd
}

// A List is a table whose rows come from requests, and not from snapshots. It owns the request, the reload, errors, the
// frozen view, the filter, the pages, the cursor and the marks. It implements [Page].
type List[T any] struct {
	ListSpec[T]
	Cursor Cursor

	ctx    *Context
	filter component.Pattern
	starts []string // Query.After of each page after the first, up to the current one

	result     Fetched[T] // result of the last successful request
	err        error      // error of the last request
	rows       []T        // the rows of result that match the filter, in display order
	deselected *T         // the item that a reload has taken from the cursor; nil once another row is selected

	cancel      context.CancelFunc // ends the pending request; nil if there is none
	version     any                // result of Version at the last request; nil if that request must be repeated
	interval    time.Duration      // time between two requests, which a slow request extends
	requestedAt time.Time          // all times are snapshot times
	answeredAt  time.Time          // arrival of the last result or error; zero before the first one of a page
	loadedAt    time.Time          // arrival of result
}

// NewList returns a list without rows. It sends its first request when it receives an [OpenMsg] or a [SnapshotMsg].
func NewList[T any](ctx *Context, spec ListSpec[T]) *List[T] {
	return &List[T]{ListSpec: spec, ctx: ctx}
}

// Init implements [tea.Model].
func (l *List[T]) Init() tea.Cmd { return nil }

// Update implements [tea.Model]. The caller passes a [SnapshotMsg] only while the list is visible.
func (l *List[T]) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case OpenMsg:
		return l, l.Refresh()
	case SnapshotMsg:
		if l.isDue() {
			return l, l.Refresh()
		}
	case MoveMsg:
		l.Cursor.Move(msg, len(l.rows), l.ctx.H/2)
	case FindMsg:
		l.Cursor.Find(msg)
	case FilterMsg:
		return l, l.SetFilter(string(msg))
	}
	return l, nil
}

// KeyMap implements [Page].
func (l *List[T]) KeyMap() keymap.Map {
	actions := RowActions{Cursor: &l.Cursor, Noun: l.Noun, Refusal: l.unusable, Paged: l.Paged || l.result.Next != "", NoMarks: l.NoMarks}
	if l.Actions != nil {
		actions.Actions = l.Actions()
	}
	for i, b := range actions.Actions {
		actions.Actions[i].Disabled = cmp.Or(l.refusal(), b.Disabled)
	}
	if l.Others != nil {
		actions.Others = l.Others()
	}
	requests := keymap.Map{{Keys: []string{"r"}, Label: "refresh", Help: "reload the list", InFooter: l.Version != nil, Run: l.Refresh}}
	if l.Paged {
		requests = append(requests,
			keymap.Binding{Keys: []string{"n"}, Label: "next page", Help: "show the next page", Run: l.nextPage},
			keymap.Binding{Keys: []string{"b"}, Label: "previous page", Help: "show the previous page", Run: l.previousPage})
	}
	for i := range requests {
		requests[i].Disabled = cmp.Or(l.refusal(), l.ctx.Past)
	}
	return append(l.ctx.KeysOf(actions), requests...)
}

// State implements [Page].
func (l *List[T]) State() State {
	s := State{Title: l.Title, Explanation: l.Explanation}
	if l.Texts != nil {
		s.Filterable = true
		s.Filter = l.filter.String()
	}
	if l.Copy != nil {
		s.Selection = func() (description, text string) {
			if row, ok := l.Selected(); ok {
				text = l.Copy(row)
			}
			return "the " + l.Noun, text
		}
	}
	return s
}

// Rows returns the visible rows. The caller must not modify them.
func (l *List[T]) Rows() []T {
	if l.Hidden() != "" {
		return nil
	}
	return l.rows
}

// Selected returns the row under the cursor, and false if there is none.
func (l *List[T]) Selected() (T, bool) { return Selected(&l.Cursor, l.Rows()) }

// Deselected returns the item that was selected until a reload, so that a screen can keep its text. gone reports whether
// the item has left the list. ok is false if there is no such item. No action may use the item.
func (l *List[T]) Deselected() (item T, gone, ok bool) {
	if l.deselected == nil || l.Cursor.Key() != "" || l.Hidden() != "" {
		return item, false, false
	}
	key := l.Key(*l.deselected)
	listed := slices.Contains(l.Cursor.keys, key) || slices.Contains(Keys(l.result.Elsewhere, l.Key), key)
	return *l.deselected, !listed, true
}

// Targets returns the items that an action affects: the marked ones of all pages, or else the selected one. If Fetch can
// return a Next, the caller must first handle [Cursor.AllMatches].
func (l *List[T]) Targets() []T { return append(l.markedElsewhere(), Targets(&l.Cursor, l.rows)...) }

func (l *List[T]) markedElsewhere() []T {
	return slices.DeleteFunc(slices.Clone(l.result.Elsewhere), func(item T) bool { return !l.Cursor.marked[l.Key(item)] })
}

// held returns the marked items and the selected one.
func (l *List[T]) held() []T {
	selected := l.Cursor.itemKey()
	return slices.DeleteFunc(slices.Concat(l.result.Elsewhere, l.rows), func(item T) bool {
		return l.Key(item) != selected && !l.Cursor.marked[l.Key(item)]
	})
}

// Done returns the [Done] of an action on the present targets. It reloads the list after a change.
func (l *List[T]) Done() Done { return l.Cursor.Done(l.Reload) }

// Follow selects the row whose key is the item of a link, even if a later request is the first to return it. It selects no
// row for a problem that names no item.
func (l *List[T]) Follow(link Link) {
	if link.Item != "" || link.Problem != nil {
		l.Cursor.Select(link.Item)
	}
}

// Filter returns the present filter.
func (l *List[T]) Filter() component.Pattern { return l.filter }

// SetFilter sets the filter. A different filter removes the marks.
func (l *List[T]) SetFilter(text string) tea.Cmd {
	if text == l.filter.String() {
		return nil
	}
	l.filter = component.NewPattern(text)
	if l.Paged {
		l.Cursor.Unmark()
		return l.showPage(nil)
	}
	l.Cursor.SetFilteredRows(l.buildRows())
	if l.Searches {
		return l.Reload()
	}
	return nil
}

// Rearrange builds the rows again, after a change that affects [ListSpec.Arrange].
func (l *List[T]) Rearrange() { l.Cursor.setPage(l.buildRows(), Keys(l.result.Elsewhere, l.Key)) }

// Reorder is like [List.Rearrange] for a new sort order. A cursor in the first row stays there, and any other moves with
// its item.
func (l *List[T]) Reorder() {
	wasFirst := l.Cursor.At == 0
	l.Rearrange()
	if wasFirst {
		l.Cursor.Move(Top, len(l.Rows()), 1)
	}
}

// buildRows sets l.rows, and returns their keys.
func (l *List[T]) buildRows() []string {
	l.rows = slices.Clone(l.result.Rows)
	if l.Texts != nil && l.filter.String() != "" {
		l.rows = slices.DeleteFunc(l.rows, func(row T) bool { return !slices.ContainsFunc(l.Texts(row), l.filter.Match) })
	}
	if l.Arrange != nil {
		l.rows = l.Arrange(l.rows)
	}
	return Keys(l.rows, l.Key)
}

func (l *List[T]) nextPage() tea.Cmd {
	if l.result.Next == "" {
		return nil
	}
	return l.showPage(append(l.starts, l.result.Next))
}

func (l *List[T]) previousPage() tea.Cmd {
	if len(l.starts) == 0 {
		return nil
	}
	return l.showPage(l.starts[:len(l.starts)-1])
}

// showPage removes the rows, and requests the page at the last of starts. The marks remain.
func (l *List[T]) showPage(starts []string) tea.Cmd {
	l.Cursor = Cursor{marked: l.Cursor.marked, all: l.Cursor.all}
	l.removeRows(Fetched[T]{Elsewhere: l.held()}, starts)
	l.answeredAt = time.Time{}
	return l.Reload()
}

// removeRows replaces the result with one that has no rows, on the page at the last of starts.
func (l *List[T]) removeRows(result Fetched[T], starts []string) {
	l.result = result
	l.starts = starts
	l.rows = nil
	l.err = nil
	l.deselected = nil
	l.loadedAt = time.Time{}
}

// refusal returns why the console cannot request the list, or "".
func (l *List[T]) refusal() string {
	if l.Refusal != nil && l.Refusal() != "" {
		return l.Refusal()
	}
	return keymap.Unless(l.ctx.Queues != nil, "this console cannot list "+l.plural())
}

// Hidden returns why the screen must not show the results of the list's requests, or "". A list is not part of a
// snapshot, so it describes no time before its arrival.
func (l *List[T]) Hidden() string {
	c := l.ctx
	isLater := c.Past != "" && (l.answeredAt.IsZero() || l.answeredAt.After(c.Snap.At))
	return cmp.Or(l.refusal(), keymap.Unless(!isLater, "this list was not kept for that time: "+c.Past))
}

// unusable returns why no action may use the rows, or "".
func (l *List[T]) unusable() string {
	shown := l.Hidden() == "" && !l.answeredAt.IsZero()
	return cmp.Or(keymap.Unless(shown, "the list is not shown"), keymap.Unless(l.err == nil, "the list could not be updated"))
}

// isDue reports whether an automatic reload is due. It does not repeat a denied request, because the nodes audit each one.
func (l *List[T]) isDue() bool {
	isCurrent := l.Version != nil && l.Version() == l.version
	return !isCurrent && !errors.Is(l.err, adminapi.ErrDenied) && l.ctx.Live.At.Sub(l.requestedAt) >= l.interval
}

// Refresh requests the list, unless a request is pending.
func (l *List[T]) Refresh() tea.Cmd {
	if l.cancel != nil {
		return nil
	}
	return l.Reload()
}

// Reload requests the list, and cancels a pending request, whose result could precede a change. In a view of the past, the
// request waits for the live view.
func (l *List[T]) Reload() tea.Cmd {
	l.abandonRequest()
	c := l.ctx
	if l.refusal() != "" || c.Past != "" {
		return nil
	}
	l.requestedAt = c.Live.At
	if l.Version != nil {
		l.version = l.Version()
	}
	query := Query[T]{Queues: c.Queues, Live: c.Live, Filter: l.filter}
	if l.Paged {
		query.Held = l.held()
	}
	if len(l.starts) > 0 {
		query.After = l.starts[len(l.starts)-1]
	}
	request, cancel := context.WithCancel(c.Base)
	l.cancel = cancel
	fetch, timeout := l.Fetch, cmp.Or(l.Timeout, data.ListTimeout)
	return func() tea.Msg {
		ctx, stop := context.WithTimeout(request, timeout)
		defer stop()
		result, err := fetch(ctx, query)
		return callbackMsg(func() tea.Cmd {
			if request.Err() != nil {
				return nil
			}
			return l.finishRequest(result, err)
		})
	}
}

// abandonRequest discards the result of a pending request. The next request is due at once.
func (l *List[T]) abandonRequest() {
	if l.cancel != nil {
		l.cancel()
	}
	l.cancel = nil
	l.version = nil
	l.interval = 0
}

// finishRequest shows the result of the pending request, unless the view is frozen. After an error, the rows remain,
// unless their queue no longer exists.
func (l *List[T]) finishRequest(result Fetched[T], err error) (cmd tea.Cmd) {
	const defaultInterval = 2 * time.Second
	if l.ctx.Past != "" {
		l.abandonRequest()
		return nil
	}
	l.cancel()
	l.cancel = nil
	l.answeredAt = l.ctx.Live.At
	l.interval = data.ListInterval(cmp.Or(l.Interval, defaultInterval), l.answeredAt.Sub(l.requestedAt))
	l.err = err
	switch {
	case adminapi.CodeOf(err) == adminapi.CodeNoQueue:
		l.Cursor = Cursor{At: NoRow}
		l.removeRows(Fetched[T]{Empty: "the queue does not exist"}, nil)
		return nil
	case err != nil:
		l.version = nil
		return nil
	}
	if row, ok := Selected(&l.Cursor, l.rows); ok {
		l.deselected = &row
	}
	if result.Accept != nil {
		cmd = result.Accept()
	}
	l.result = result
	l.loadedAt = l.answeredAt
	l.Rearrange()
	if l.Cursor.Key() != "" {
		l.deselected = nil
	}
	return cmd
}
