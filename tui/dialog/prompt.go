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
	t, w := a.Theme, min(70, a.W)
	lines := append([]string{""}, component.Paragraph(t, style.Text, "  ", p.Text, w-6)...)
	lines = append(lines, "", "  > "+p.Input.View(t), "", "  "+t.Paint(style.Strong, "enter")+" confirm    "+t.Paint(style.Strong, "esc")+" cancel")
	return component.Box{Title: t.Paint(style.Strong, p.Title), Focus: true}.Render(t, lines, w, min(a.H, len(lines)+2))
}
