package dialog

import (
	"slices"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/keymap"
	"baton/tui/style"
)

// Entry is one action in the command palette.
type Entry struct {
	keymap.Binding
	Name     string // displayed name, such as "kill n2"
	Keywords string // additional search terms that are not displayed
}

// Palette is the command palette. It searches all actions by name and runs the selected one.
type Palette struct {
	entries func() []Entry
	run     func(keymap.Binding) tea.Cmd
	input   *Input
	cursor  int
}

// maxQueryLength limits the palette's search text, in characters.
const maxQueryLength = 64

// NewPalette returns a command palette. The palette calls entries to list the actions, and calls
// run with the selected binding, even if that binding is disabled.
func NewPalette(entries func() []Entry, run func(keymap.Binding) tea.Cmd) *Palette {
	return &Palette{entries: entries, run: run, input: NewInput("", maxQueryLength)}
}

// matchingEntries returns the entries that contain every word of the query. Enabled entries whose
// name contains the first word come first.
func (p *Palette) matchingEntries() []Entry {
	words := strings.Fields(strings.ToLower(p.input.Text()))
	var first, rest []Entry
	for _, e := range p.entries() {
		text := strings.ToLower(e.Name + " " + e.Keywords + " " + e.Help)
		switch {
		case slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) }):
		case e.Disabled == "" && (len(words) == 0 || strings.Contains(strings.ToLower(e.Name), words[0])):
			first = append(first, e)
		default:
			rest = append(rest, e)
		}
	}
	return append(first, rest...)
}

// HandleKey implements [Dialog].
func (p *Palette) HandleKey(s *Stack, key tea.KeyMsg) tea.Cmd {
	switch key.String() {
	case "esc":
		s.Pop()
	case "up", "shift+tab":
		p.cursor--
	case "down", "tab":
		p.cursor++
	case "enter":
		s.Pop()
		if all := p.matchingEntries(); len(all) > 0 {
			return p.run(all[min(p.cursor, len(all)-1)].Binding)
		}
	default:
		p.input.HandleKey(key)
		p.cursor = 0
	}
	p.cursor = max(0, min(p.cursor, len(p.matchingEntries())-1))
	return nil
}

// View implements [Dialog].
func (p *Palette) View(a Area) []string {
	t, w, h := a.Theme, min(78, a.W), min(18, a.H)
	all := p.matchingEntries()
	lines := []string{" " + t.Paint(style.Focus, ":") + p.input.View(t), ""}
	rows := h - 4
	from := component.Scroll(p.cursor, rows, len(all))
	for i := from; i < len(all) && i < from+rows; i++ {
		e := all[i]
		mark, text := "  ", component.Pad(component.Pad(e.Name, 19)+" "+component.PadLeft(e.Key(), 6)+"  "+e.Help, w-5)
		switch {
		case i == p.cursor:
			mark, text = t.Paint(style.Focus, t.Glyphs.Cursor+" "), t.Paint(style.Strong, text)
		case e.Disabled != "":
			text = t.Paint(style.Dim, text)
		}
		lines = append(lines, mark+text)
	}
	if len(all) == 0 {
		lines = append(lines, t.Paint(style.Dim, "  no matches"))
	}
	box := component.Box{Title: t.Paint(style.Strong, "command"), Focus: true, Footer: t.Paint(style.Dim, "enter run  ↑↓ select  esc close")}
	return box.Render(t, lines, w, h)
}
