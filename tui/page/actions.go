package page

import (
	"cmp"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/style"
)

// MenuKey opens the menu of a list, or else the menu of the actions on nodes.
const MenuKey = "x"

// nodeMenuKey leads from the menu of a list to the actions on nodes.
const nodeMenuKey = "."

// The smallest body in which a table shows a row, in cells.
const (
	minTableWidth  = 30
	minTableHeight = 4
)

// RowActions describes the actions on the rows of a table. A [List] creates its own.
type RowActions struct {
	Cursor  *Cursor
	Noun    string        // singular name of an item
	Refusal func() string // returns why no action may use the rows now, or ""; may be nil
	Paged   bool          // the leader may have more matches than the rows
	NoMarks bool          // an action affects only the selected row
	// Actions holds the bindings that affect the [Targets]. They run only if there is a target.
	Actions keymap.Map
	// Others holds the further bindings that the menu lists, such as those for the queue of the listed messages.
	Others keymap.Map
}

// KeysOf returns the bindings of a list: the marks, the menu and the actions. A list whose actions are all refused has
// neither marks nor a menu.
func (c *Context) KeysOf(l RowActions) keymap.Map {
	canAct := slices.ContainsFunc(l.Actions, func(b keymap.Binding) bool {
		return b.Disabled == "" && (!b.Mutates || c.ReadOnly == "")
	})
	actions := c.OutsideLesson(slices.Concat(l.Actions, l.Others))
	for i, b := range actions {
		if i < len(l.Actions) {
			actions[i] = c.whileUsable(l, b, true)
		} else {
			actions[i] = c.whileUsable(RowActions{}, b, false) // it does not use the rows
		}
	}
	if !canAct || l.NoMarks {
		return actions
	}
	keys := keymap.Map{
		c.whileUsable(l, keymap.Binding{
			Keys:     []string{" "},
			Label:    "mark",
			Help:     "mark or unmark the selected " + l.Noun,
			InFooter: true,
			Run:      func() tea.Cmd { return c.toggleMark(l) },
		}, false),
		c.whileUsable(l, keymap.Binding{
			Keys:        []string{"*"},
			Label:       "mark all",
			FooterLabel: "all",
			Help:        "mark or unmark all that match the filter",
			InFooter:    true,
			Run: func() tea.Cmd {
				l.Cursor.toggleAllMarks(l.Paged)
				return nil
			},
		}, false),
		{
			Keys:     []string{MenuKey},
			Label:    "actions",
			Help:     "list the actions on the marked or selected rows",
			InFooter: true,
			Run:      func() tea.Cmd { return c.OpenDialog(&listMenu{ctx: c, list: l, actions: actions}) },
		},
	}
	if l.Cursor.HasMarks() {
		keys = append(keys, keymap.Binding{Keys: []string{"esc"}, Label: "unmark", Help: "remove all marks", Run: func() tea.Cmd {
			l.Cursor.Unmark()
			return nil
		}})
	}
	return append(keys, actions...)
}

// whileUsable returns a binding that runs b only while the rows are visible and current. If needsTarget is true, a row
// must also be marked or selected.
func (c *Context) whileUsable(l RowActions, b keymap.Binding, needsTarget bool) keymap.Binding {
	run := b.Run
	b.Run = func() tea.Cmd {
		switch {
		case c.W < minTableWidth || c.H+c.DialogRows < minTableHeight:
			return c.Status.Info(b.Label + ": the terminal is too small to show the list")
		case l.Refusal != nil && l.Refusal() != "":
			return c.Status.Info(b.Label + ": " + l.Refusal())
		case needsTarget && l.targets() == "":
			return c.Status.Info(b.Label + ": no " + l.Noun + " is selected")
		}
		return run()
	}
	return b
}

func (c *Context) toggleMark(l RowActions) tea.Cmd {
	switch {
	case l.Cursor.all != nil:
		return c.Status.Info("all matches are marked; narrow the filter, or press * to unmark them")
	case l.Cursor.Key() == "":
		return c.Status.Info("mark: no " + l.Noun + " is selected")
	}
	l.Cursor.toggleMark()
	return nil
}

// targets describes what an action would affect now. It returns "" if there is nothing.
func (l RowActions) targets() string {
	switch {
	case l.Cursor.all != nil:
		return "every matching " + l.Noun
	case l.Cursor.HasMarks():
		return textfmt.Count(len(l.Cursor.marked), "marked "+l.Noun)
	case l.Cursor.Key() != "":
		return "the selected " + l.Noun
	}
	return ""
}

// listMenu is the dialog that lists the actions of a list.
type listMenu struct {
	ctx     *Context
	list    RowActions
	actions keymap.Map
	cursor  Cursor
}

// allRows returns the actions of the list, and the row that leads to the actions on nodes.
func (m *listMenu) allRows() keymap.Map {
	return append(slices.Clip(m.actions), keymap.Binding{
		Keys:    []string{nodeMenuKey},
		Label:   "nodes",
		Help:    "open the actions on the nodes",
		Mutates: true,
		Run:     m.ctx.OpenNodeMenu,
	})
}

// HandleKey implements [dialog.Dialog].
func (m *listMenu) HandleKey(s *dialog.Stack, msg tea.KeyMsg) tea.Cmd {
	key := msg.String()
	rows := m.ctx.Listed(m.allRows())
	b, ok := m.allRows().Find(key)
	if move, isMove := ListKeys[key]; isMove {
		m.cursor.Move(move, len(rows), len(rows))
	}
	switch key {
	case "enter":
		b, ok = Selected(&m.cursor, rows)
	case "esc", "q", MenuKey:
		s.Pop()
	}
	if !ok {
		return nil
	}
	s.Pop()
	return m.ctx.Run(b)
}

// View implements [dialog.Dialog].
func (m *listMenu) View(a dialog.Area) []string {
	const labelWidth = 14
	t := a.Theme
	var lines []string
	for i, b := range m.ctx.Listed(m.allRows()) {
		name := t.Paint(style.Accent, b.Key()) + "  " + component.Pad(b.Label, labelWidth)
		lines = append(lines, component.CursorMark(t, i == m.cursor.At)+name+t.Paint(style.Dim, b.Help))
	}
	title := "actions on " + cmp.Or(m.list.targets(), "no "+m.list.Noun)
	return a.Render(a.Box(title, "↑↓ select  enter run  esc close"), lines[component.Scroll(m.cursor.At, a.H-2, len(lines)):])
}
