package dialog

import (
	"github.com/charmbracelet/bubbles/textinput"
	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/style"
)

// Input is a single-line text field. It uses textinput for editing, and draws with the console's theme
// so that the cursor is visible without color.
type Input struct{ model textinput.Model }

// NewInput returns a text field with the given initial text and maximum length in characters.
func NewInput(text string, limit int) *Input {
	m := textinput.New()
	m.CharLimit = limit
	m.Prompt = ""
	m.Focus()
	m.SetValue(text)
	m.CursorEnd()
	return &Input{m}
}

// HandleKey edits the text. It strips control characters and escape sequences from pasted text.
func (i *Input) HandleKey(key tea.KeyMsg) {
	if key.Type == tea.KeyRunes {
		key.Runes = []rune(component.Clean(string(key.Runes)))
		if len(key.Runes) == 0 {
			return
		}
	}
	i.model, _ = i.model.Update(key) // ignore the returned command, which only blinks the cursor
}

// Text returns the content of the field.
func (i *Input) Text() string { return i.model.Value() }

// View returns the text with the cursor highlighted.
func (i *Input) View(t style.Theme) string {
	runes := []rune(i.Text())
	cursor := min(i.model.Position(), len(runes))
	underCursor, rest := " ", ""
	if cursor < len(runes) {
		underCursor = string(runes[cursor])
		rest = string(runes[cursor+1:])
	}
	return string(runes[:cursor]) + t.Paint(style.Badge, underCursor) + rest
}
