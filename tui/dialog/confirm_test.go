package dialog

import (
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"
)

var (
	enterKey = tea.KeyMsg{Type: tea.KeyEnter}
	escKey   = tea.KeyMsg{Type: tea.KeyEsc}
)

func typed(text string) tea.KeyMsg { return tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune(text)} }

// press opens a dialog and sends it keys. It reports whether the dialog is still open.
func press(d Dialog, keys ...tea.KeyMsg) (isOpen bool) {
	var s Stack
	s.Push(d)
	for _, key := range keys {
		d.HandleKey(&s, key)
	}
	return s.Top() != nil
}

func TestConfirmAcceptsOnlyItsAnswer(t *testing.T) {
	for _, x := range []struct {
		word, fullName string
		keys           []tea.KeyMsg
		want           string
	}{
		{"", "", []tea.KeyMsg{typed("y")}, "accepted"},
		{"", "", []tea.KeyMsg{typed("Y")}, "accepted"},
		{"", "", []tea.KeyMsg{typed("n")}, "closed"},
		{"", "", []tea.KeyMsg{enterKey}, "closed"},
		{"old", "", []tea.KeyMsg{typed("y")}, "open"},
		{"old", "", []tea.KeyMsg{enterKey}, "mismatch"},
		{"old", "", []tea.KeyMsg{typed("old"), escKey}, "closed"},
		{"old", "", []tea.KeyMsg{typed("old"), enterKey}, "accepted"},
		{"old", "a.old", []tea.KeyMsg{typed("a.old"), enterKey}, "accepted"},
		{"old", "a.old", []tea.KeyMsg{typed("b.old"), enterKey}, "mismatch"},
	} {
		got := "closed"
		set := func(outcome string) func() tea.Cmd {
			return func() tea.Cmd {
				got = outcome
				return nil
			}
		}
		if press(&Confirm{Word: x.word, FullName: x.fullName, OnAccept: set("accepted"), OnMismatch: set("mismatch")}, x.keys...) {
			require.Equal(t, "closed", got, x)
			got = "open"
		}
		require.Equal(t, x.want, got, x)
	}
}

func TestPromptSubmitsNoPartOfAnInput(t *testing.T) {
	var submitted []string
	prompt := func() *Prompt {
		return &Prompt{Input: NewInput("", 6), OnSubmit: func(text string) tea.Cmd {
			submitted = append(submitted, text)
			return nil
		}}
	}
	require.False(t, press(prompt(), typed("orders"), enterKey))
	require.False(t, press(prompt(), typed("other"), escKey))
	require.True(t, press(prompt(), typed("orders.old"), enterKey))
	require.Equal(t, []string{"orders"}, submitted)
}

func TestWordDeletionOnTheLastCharacter(t *testing.T) {
	for _, key := range []tea.KeyMsg{
		{Type: tea.KeyRunes, Runes: []rune("d"), Alt: true},
		{Type: tea.KeyDelete, Alt: true},
	} {
		input := NewInput("orders", 10)
		input.HandleKey(tea.KeyMsg{Type: tea.KeyLeft})
		input.HandleKey(key)
		require.Equal(t, "order", input.Text(), key.String())
	}
}
