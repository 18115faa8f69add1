package page

// Cursor is the index of the selected row in a list. The zero value selects the first row.
type Cursor struct {
	At        int
	leaderRow int // argument of the last call of FollowLeader
}

// FollowLeader moves the cursor to the leader's row, unless the user has moved it away from the previous leader.
// A negative row means that there is no leader. Call it for every snapshot.
func (c *Cursor) FollowLeader(row int) {
	if row < 0 {
		return
	}
	if c.At == c.leaderRow {
		c.At = row
	}
	c.leaderRow = row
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
	"k":      Up,
	"down":   Down,
	"j":      Down,
	"pgup":   PageUp,
	"pgdown": PageDown,
	"home":   Top,
	"end":    Bottom,
}

// Cycle returns (i + step) modulo n, for moving through a circular list. The length n must be
// positive.
func Cycle(i, step, n int) int { return ((i+step)%n + n) % n }
