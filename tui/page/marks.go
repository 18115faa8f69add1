package page

import (
	"fmt"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/operation"
	"baton/tui/style"
)

// AllMatches stands for all items of a paged list that match its filter, including those that only the leader knows.
type AllMatches struct {
	// End is the operation.Result.End of the first action on these marks, or nil. A later action must not include more
	// messages, because it could delete one that the first action has not saved.
	End []string
}

// AllMatches returns nil unless the user has marked all matches of a paged list.
func (c *Cursor) AllMatches() *AllMatches { return c.all }

// HasMarks reports whether any item is marked.
func (c *Cursor) HasMarks() bool { return c.all != nil || len(c.marked) > 0 }

// IsMarked reports whether a row is marked.
func (c *Cursor) IsMarked(row int) bool {
	return c.all != nil || row < len(c.keys) && c.marked[c.keys[row]]
}

// MarkedFrom returns the value of component.Table.Marked for a table that starts with the given row.
func (c *Cursor) MarkedFrom(first int) func(int) bool {
	return func(row int) bool { return c.IsMarked(first + row) }
}

// MarksNote returns the end of a list's title, which counts the marks. It returns "" if there are none.
func (c *Cursor) MarksNote(t style.Theme) string {
	switch {
	case c.all != nil:
		return t.Paint(style.Accent, "  all matches marked")
	case len(c.marked) > 0:
		return t.Paint(style.Accent, fmt.Sprintf("  %d marked", len(c.marked)))
	}
	return ""
}

// Unmark removes all marks.
func (c *Cursor) Unmark() { c.marked, c.all = nil, nil }

// Done returns the [Done] of an action on the present targets. It calls reload if the action has changed the cluster.
// The mark of all matches ends with its items. Until then, it covers only those that the first action has seen.
func (c *Cursor) Done(reload func() tea.Cmd) Done {
	all := c.all
	return func(r operation.Result) tea.Cmd {
		switch {
		case all == nil || all != c.all:
		case r.Changed && len(r.Left) == 0:
			c.Unmark()
			c.Select("")
		case all.End == nil:
			all.End = r.End
		}
		if !r.Changed {
			return nil
		}
		return reload()
	}
}

// Targets returns the elements of rows that an action affects: the marked ones, or else the selected one. The rows must
// correspond to the keys of c. The caller must first handle [Cursor.AllMatches].
func Targets[T any](c *Cursor, rows []T) (targets []T) {
	if row, ok := Selected(c, rows); ok && !c.HasMarks() {
		return []T{row}
	}
	for i, row := range rows {
		if c.IsMarked(i) {
			targets = append(targets, row)
		}
	}
	return targets
}

// TargetKeys returns the keys of the [Targets].
func (c *Cursor) TargetKeys() []string { return Targets(c, c.keys) }

// toggleMark marks or unmarks the selected row, and selects the next one.
func (c *Cursor) toggleMark() {
	key := c.Key()
	if c.marked == nil {
		c.marked = map[string]bool{}
	}
	if c.marked[key] {
		delete(c.marked, key)
	} else {
		c.marked[key] = true
	}
	c.Move(Down, len(c.keys), 1)
}

// toggleAllMarks marks all matches, or removes the marks if all matches have one.
func (c *Cursor) toggleAllMarks(paged bool) {
	wereAll := c.all != nil || !paged && len(c.marked) == len(c.keys)
	c.Unmark()
	switch {
	case wereAll:
	case paged:
		c.all = &AllMatches{}
	default:
		c.marked = make(map[string]bool, len(c.keys))
		for _, key := range c.keys {
			c.marked[key] = true
		}
	}
}

// keepMarks removes the marks of the items that are in none of the lists. It reports whether it has removed the last mark.
func (c *Cursor) keepMarks(lists ...[]string) bool {
	if len(c.marked) == 0 {
		return false
	}
	kept := make(map[string]bool, len(c.marked))
	for _, key := range slices.Concat(lists...) {
		if c.marked[key] {
			kept[key] = true
		}
	}
	c.marked = kept
	return len(kept) == 0
}
