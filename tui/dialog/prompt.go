package dialog

import (
	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/style"
)

// Prompt asks for one line of text.
type Prompt struct {
	Title, Text string
	Input       *Input
	OnSubmit    func(text string) tea.Cmd // receives the entered text after the prompt has closed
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
	lines := component.Paragraph(a.Theme, style.Text, "", p.Text, a.Inner())
	lines = append(lines, "", "> "+p.Input.View(a.Theme))
	return a.Render(a.Box(p.Title, "enter confirm  esc cancel"), lines)
}
