package page

import (
	"strings"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/tui/data"
	"baton/tui/keymap"
	"baton/tui/operation"
)

// A testList is a list with the action D, which records its targets.
type testList struct {
	RowActions
	ctx     *Context
	deleted []string // one element for each action; "*" stands for all matches
}

func newTestList(keys string) *testList {
	l := &testList{ctx: &Context{Frame: Frame{W: 80, H: 21}, Live: &data.Snapshot{}}}
	remove := func() tea.Cmd {
		targets := strings.Join(l.Cursor.TargetKeys(), "")
		if l.Cursor.AllMatches() != nil {
			targets = "*"
		}
		l.deleted = append(l.deleted, targets)
		return nil
	}
	l.RowActions = RowActions{Cursor: &Cursor{}, Noun: "row", Actions: keymap.Map{{Keys: []string{"D"}, Mutates: true, Run: remove}}}
	return l.show(keys)
}

// show replaces the rows. Each letter is the key of one row.
func (l *testList) show(keys string) *testList {
	l.Cursor.SetRows(strings.Split(keys, ""))
	return l
}

// press sends one key for each character, and returns the targets of the resulting actions. j stands for the key down,
// a line feed for enter, and ! for esc.
func (l *testList) press(keys string) []string {
	l.deleted = nil
	special := map[rune]tea.KeyType{'j': tea.KeyDown, '\n': tea.KeyEnter, '!': tea.KeyEsc}
	for _, r := range keys {
		key := tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune{r}}
		if typ, ok := special[r]; ok {
			key = tea.KeyMsg{Type: typ}
		}
		b, isBound := l.ctx.KeysOf(l.RowActions).Find(key.String())
		switch top := l.ctx.Dialogs.Top(); {
		case top != nil:
			top.HandleKey(&l.ctx.Dialogs, key)
		case isBound:
			l.ctx.Run(b)
		case r == 'j':
			l.Cursor.Move(Down, len(l.Cursor.keys), 1)
		}
	}
	return l.deleted
}

func TestActionAffectsTheMarkedRowsOrElseTheSelectedOne(t *testing.T) {
	for keys, want := range map[string]string{
		"D":      "a",
		"jD":     "b",
		" D":     "a",
		" j D":   "ac",
		"jj  D":  "c", // the second space removes the mark
		" jj !D": "c",
		"*D":     "abc",
		" *D":    "abc",
		"j**D":   "b",
		"* D":    "bc",
		" xD":    "a",
		"jx\n":   "b",
	} {
		require.Equal(t, []string{want}, newTestList("abc").press(keys), "keys %q", keys)
	}
	require.Empty(t, newTestList("abc").press("xz!"))
	require.Empty(t, newTestList("").press(" D*D"))
}

func TestActionNeverPassesToAnotherRow(t *testing.T) {
	l := newTestList("abcd")
	l.press("j")
	require.Equal(t, []string{"b"}, l.show("xyb").press("D"))
	require.Empty(t, l.show("xyz").press("D D"), "the selected item has left the list")
	require.Empty(t, l.Cursor.TargetKeys())
	require.Equal(t, []string{"b"}, l.show("bx").press("D"))

	l = newTestList("abcd")
	l.press("  ")
	require.Equal(t, []string{"b"}, l.show("bcd").press("D"))
	require.Equal(t, "c", l.Cursor.Key())
	require.Equal(t, []string{"b"}, l.show("bd").press("D"), "a mark needs no selected row")
	require.Equal(t, []string{"b"}, l.show("abcd").press("D"), "an item that returns has no mark")
	require.Empty(t, l.show("cd").press("D"), "the last marked item has left the list")

	l = newTestList("abc")
	l.press("  ")
	l.Cursor.SetFilteredRows([]string{"b", "c"})
	require.Equal(t, []string{"c"}, l.press("D"), "a filter removes the marks")
	l.Cursor.SetFilteredRows([]string{"a", "b"})
	require.Equal(t, []string{"a"}, l.press("D"))
}

func TestOnlyAPagedListMarksUnlistedMatches(t *testing.T) {
	l := newTestList("ab")
	require.Equal(t, []string{"ab"}, l.press("*D"))
	require.Equal(t, []string{"ab"}, l.show("abc").press("D"))

	l = newTestList("ab")
	l.Paged = true
	require.Equal(t, []string{"*", "*"}, l.press("  *D D"))
	require.True(t, l.Cursor.IsMarked(0))
	*l.Cursor = Cursor{all: l.Cursor.all} // as on another page
	require.Equal(t, []string{"*"}, l.show("").press("D"))
	require.Equal(t, "every matching row", l.targets())
	require.Equal(t, []string{"c", "c", "c"}, l.show("cd").press("*D*!D* *D"))
}

func TestRefusedListHasNoActions(t *testing.T) {
	for name, refuse := range map[string]func(*testList){
		"hidden":    func(l *testList) { l.Refusal = func() string { return "hidden" } },
		"tiny":      func(l *testList) { l.ctx.H = 3 },
		"read-only": func(l *testList) { l.ctx.ReadOnly = "read only" },
		"disabled":  func(l *testList) { l.Actions[0].Disabled = "no role" },
		"past":      func(l *testList) { l.ctx.Past = "frozen" },
	} {
		l := newTestList("ab")
		refuse(l)
		require.Empty(t, l.press("D D*D"), name)
		require.Equal(t, name == "past", l.Cursor.HasMarks(), name)
		require.Empty(t, l.press("xD"), name)
	}
}

func TestAllMatchesKeepTheBoundOfTheFirstAction(t *testing.T) {
	l := newTestList("a")
	l.Paged = true
	done := func() Done { return l.Cursor.Done(func() tea.Cmd { return nil }) }
	l.press("*")
	first := []string{"first"}
	done()(operation.Result{End: first})
	done()(operation.Result{End: []string{"second"}, Changed: true, Left: []string{"some messages"}})
	require.Equal(t, &AllMatches{End: first}, l.Cursor.AllMatches())

	earlier := done()
	l.press("**")
	earlier(operation.Result{Changed: true})
	require.NotNil(t, l.Cursor.AllMatches(), "these marks belong to no action")
	done()(operation.Result{Changed: true})
	require.False(t, l.Cursor.HasMarks())
	require.Empty(t, l.press("D"), "a repeated key must not delete the selected message")
}
