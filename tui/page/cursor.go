package page

import "slices"

// Cursor is the index of the selected row in a list. The zero value selects the first row.
type Cursor struct {
	At     int
	keys   []string // identities of the rows at the last call of SetRows
	leader string   // last leader that FollowLeader has found
}

// SetRows keeps the cursor on the same item after a list has changed. Each key identifies the item of one row. If the
// item is gone, the cursor selects the nearest row. The caller must not modify keys afterwards.
func (c *Cursor) SetRows(keys []string) {
	if row := slices.Index(keys, c.selectedKey()); row >= 0 {
		c.At = row
	}
	c.At = min(c.At, max(0, len(keys)-1))
	c.keys = keys
}

// selectedKey returns the identity of the selected row, or "".
func (c *Cursor) selectedKey() string {
	if c.At == NoRow || c.At >= len(c.keys) {
		return ""
	}
	return c.keys[c.At]
}

// FollowLeader is like [Cursor.SetRows] for a list of node IDs. It also moves the cursor to the leader, unless the
// user has moved it away from the previous leader. Call it for every snapshot.
func (c *Cursor) FollowLeader(ids []string, leader string) {
	follows := c.At == 0
	if c.leader != "" {
		follows = c.At != NoRow && (c.selectedKey() == c.leader || !slices.Contains(c.keys, c.leader))
	}
	c.SetRows(ids)
	row := slices.Index(ids, leader)
	if row < 0 {
		return
	}
	if follows {
		c.At = row
	}
	c.leader = leader
}

// NoRow is the value of Cursor.At while no row is selected. A link to a missing item selects no row, so
// that an action cannot apply to another item. Any movement selects a row again.
const NoRow = -1

// Move moves the cursor in a list of n rows. The visible argument is the number of rows per page.
func (c *Cursor) Move(move MoveMsg, n, visible int) {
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
