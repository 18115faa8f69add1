package page

import "slices"

// Cursor is the selection in a list. It belongs to an item, which a key identifies, and never passes to another
// item by itself. While its item is not listed, no row is selected. The zero value selects the first row of the
// first list that has one. A cursor also holds the marks of its list.
type Cursor struct {
	At      int      // index of the selected row, or NoRow
	keys    []string // keys of the rows
	missing string   // key of the selected item while At is NoRow; empty if there is none
	vacated int      // last row of the missing item
	leader  string   // last leader that FollowLeader has found

	marked map[string]bool // keys of the marked rows; in a paged list, a row can be on another page
	all    *AllMatches     // not nil if every match of a paged list is marked; marked is then empty
}

// NoRow is the value of Cursor.At while no row is selected, so that an action cannot apply to another item.
// Any movement selects a row again.
const NoRow = -1

// SetRows replaces the rows after the list has changed. Each key identifies the item of one row. The caller must
// not modify keys afterwards. An item that leaves the list loses its mark. If no mark remains, no row is selected, so
// that an action for the marked items cannot apply to another one.
func (c *Cursor) SetRows(keys []string) { c.setPage(keys, nil) }

// setPage is like [Cursor.SetRows] for one page of a list. The items with the keys in elsewhere keep their marks.
func (c *Cursor) setPage(keys, elsewhere []string) {
	key := c.itemKey()
	c.keys = keys
	if c.keepMarks(keys, elsewhere) {
		c.Select("")
		return
	}
	if key == "" {
		c.At = min(c.At, max(0, len(keys)-1))
		return
	}
	c.Select(key)
}

// SetFilteredRows is like [Cursor.SetRows] after the user has changed a filter. It removes all marks, and selects
// the first row if the selected item does not match.
func (c *Cursor) SetFilteredRows(keys []string) {
	c.Unmark()
	c.SetRows(keys)
	if c.At == NoRow {
		*c = Cursor{keys: keys}
	}
}

// Select selects the item with the given key, even if a later list is the first to have it. An empty key selects no row.
func (c *Cursor) Select(key string) {
	c.vacated = c.Position()
	c.At = NoRow
	c.missing = key
	if row := slices.Index(c.keys, key); row >= 0 && key != "" {
		c.At = row
		c.missing = ""
	}
}

// Key returns the key of the selected row, or "" if no row is selected.
func (c *Cursor) Key() string {
	if c.At == NoRow || c.At >= len(c.keys) {
		return ""
	}
	return c.keys[c.At]
}

// itemKey returns the key of the selected item, even if that item is not listed.
func (c *Cursor) itemKey() string {
	if c.At == NoRow {
		return c.missing
	}
	return c.Key()
}

// Position returns the row that the list keeps visible: the selected row, or else the last one that was selected.
func (c *Cursor) Position() int {
	if c.At == NoRow {
		return c.vacated
	}
	return c.At
}

// Selected returns the element of rows that c selects, and false if there is none. The rows must correspond to the
// keys of c.
func Selected[T any](c *Cursor, rows []T) (row T, ok bool) {
	if c.At == NoRow || c.At >= len(rows) {
		return row, false
	}
	return rows[c.At], true
}

// Keys returns the key of each row, for [Cursor.SetRows].
func Keys[T any](rows []T, key func(T) string) []string {
	keys := make([]string, len(rows))
	for i, row := range rows {
		keys[i] = key(row)
	}
	return keys
}

// FollowLeader is like [Cursor.SetRows] for a list of node IDs. It also moves the cursor to the leader, unless the
// user has moved it away from the previous leader. Call it for every snapshot.
func (c *Cursor) FollowLeader(ids []string, leader string) {
	follows := c.At == 0
	if c.leader != "" {
		follows = c.itemKey() == c.leader
	}
	c.SetRows(ids)
	if leader == "" || !slices.Contains(ids, leader) {
		return
	}
	if follows {
		c.Select(leader)
	}
	c.leader = leader
}

// Find selects the next (1) or previous (-1) row. It continues at the other end of the list.
func (c *Cursor) Find(step FindMsg) {
	if len(c.keys) > 0 {
		c.leaveVacatedRow(step > 0)
		c.At = Cycle(c.At, int(step), len(c.keys))
	}
}

// leaveVacatedRow prepares a movement while no row is selected. One step then selects a neighbour of the missing item.
func (c *Cursor) leaveVacatedRow(forward bool) {
	if c.At != NoRow {
		return
	}
	c.At = c.vacated
	c.missing = ""
	if forward {
		c.At--
	}
}

// Move moves the cursor in a list of n rows. The visible argument is the number of rows per page.
func (c *Cursor) Move(move MoveMsg, n, visible int) {
	if c.At == NoRow && (n == 0 || move == Left || move == Right) {
		return
	}
	c.leaveVacatedRow(move == Down)
	switch move {
	case Up:
		c.At--
	case Down:
		c.At++
	case PageUp:
		c.At -= max(1, visible-1)
	case PageDown:
		c.At += max(1, visible-1)
	case Top:
		c.At = 0
	case Bottom:
		c.At = n - 1
	}
	c.At = max(0, min(c.At, n-1))
}

// ListKeys maps key names to cursor movements. Dialogs use it to navigate their lists.
var ListKeys = map[string]MoveMsg{
	"up":     Up,
	"down":   Down,
	"pgup":   PageUp,
	"pgdown": PageDown,
	"home":   Top,
	"end":    Bottom,
}

// Cycle returns (i + step) modulo n, for moving through a circular list. The length n must be
// positive.
func Cycle(i, step, n int) int { return ((i+step)%n + n) % n }
