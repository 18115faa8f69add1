package dialog

import (
	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/style"
)

// Confirm asks for confirmation before a destructive action.
type Confirm struct {
	Title string
	Text  []string // consequences of the action, one sentence per element
	// Word is the text that the user must type to confirm. If it is empty, the y key confirms and any
	// other key cancels.
	Word       string
	FullName   string // the name from which Word was shortened; typing it also confirms
	OnAccept   func() tea.Cmd
	OnMismatch func() tea.Cmd // called if the input differs from Word; required if Word is set

	input *Input
}

// maxWordLength limits the confirmation input, in characters.
const maxWordLength = 64

func (c *Confirm) wordInput() *Input {
	if c.input == nil {
		c.input = NewInput("", max(maxWordLength, len(c.FullName)))
	}
	return c.input
}

func (c *Confirm) isConfirmedBy(input string) bool {
	return input == c.Word || input != "" && input == c.FullName
}

// HandleKey implements [Dialog].
func (c *Confirm) HandleKey(s *Stack, key tea.KeyMsg) tea.Cmd {
	k := key.String()
	if c.Word != "" && k != "esc" && k != "enter" {
		c.wordInput().HandleKey(key)
		return nil
	}
	s.Pop()
	switch {
	case c.Word == "" && (k == "y" || k == "Y"):
		return c.OnAccept()
	case c.Word == "" || k == "esc":
		return nil
	case c.isConfirmedBy(c.wordInput().Text()):
		return c.OnAccept()
	}
	return c.OnMismatch()
}

// View implements [Dialog].
func (c *Confirm) View(a Area) []string {
	t, w := a.Theme, min(70, a.W)
	lines := []string{""}
	for _, s := range c.Text {
		bullet := "  " + t.Glyphs.Dot + " "
		if len(c.Text) == 1 {
			bullet = "    "
		}
		lines = append(lines, component.WrapHanging(bullet, s, w-4)...)
	}
	lines = append(lines, "")
	if c.Word == "" {
		lines = append(lines, "  "+t.Paint(style.Bad, "y")+" yes    "+t.Paint(style.Strong, "N")+" no (any other key)")
	} else {
		lines = append(lines, "  attached cluster: type "+t.Paint(style.Strong, c.Word)+" to confirm", "  > "+c.wordInput().View(t),
			"  "+t.Paint(style.Bad, "enter")+" confirm    "+t.Paint(style.Strong, "esc")+" cancel")
	}
	lines = append(lines, "")
	box := component.Box{Title: t.Paint(style.Bad, component.CutMiddle(c.Title, max(8, w-10), t.Glyphs.Ellipsis)+"?"), Focus: true}
	return box.Render(t, lines, w, min(len(lines)+2, a.H))
}
