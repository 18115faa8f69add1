package dialog

import (
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/style"
)

// Prompt asks for one line of text.
type Prompt struct {
	Title    string
	Text     string // a newline starts a paragraph
	Input    *Input
	OnSubmit func(text string) tea.Cmd // receives the entered text after the prompt has closed
}

// HandleKey implements [Dialog].
func (p *Prompt) HandleKey(s *Stack, key tea.KeyMsg) tea.Cmd {
	switch key.String() {
	case "esc":
		s.Pop()
	case "enter":
		s.Pop()
		return p.OnSubmit(p.Input.Text())
	default:
		p.Input.HandleKey(key)
	}
	return nil
}

// View implements [Dialog].
func (p *Prompt) View(a Area) []string {
	textRows := a.H - 4 // without the borders and the input
	title, lines := a.layoutQuestion(p.Title, strings.Split(p.Text, "\n"), style.Text, textRows)
	lines = append(lines, "", "> "+p.Input.View(a.Theme))
	return a.Render(a.Box(title, "enter confirm  esc cancel"), lines)
}
