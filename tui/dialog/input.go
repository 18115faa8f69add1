package dialog

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/charmbracelet/bubbles/textinput"
	tea "github.com/charmbracelet/bubbletea"

	"baton/node/pkg/escape"
	"baton/tui/component"
	"baton/tui/style"
	"baton/tui/terminal"
)

// Input is a single-line text field. It uses textinput for editing, and draws with the console's theme
// so that the cursor is visible without color. It refuses text that exceeds its limit, and never inserts a part of it.
type Input struct {
	text     []rune
	editor   textinput.Model // has one printable character for each one of text, because it discards control characters
	limit    int             // in characters, or in bytes if verbatim is set
	verbatim bool
	refused  bool // text was refused, and the user has not edited the field since
}

// NewInput returns a text field with the given initial text and maximum length in characters. It applies
// [component.Clean] to pasted text.
func NewInput(text string, limit int) *Input {
	i := &Input{editor: textinput.New(), limit: limit}
	i.editor.Focus()
	i.insert([]rune(text))
	return i
}

// NewVerbatimInput returns an empty text field that keeps the tabs, line breaks and control characters of pasted
// text, and shows them as escape sequences. It holds at most [terminal.MaxPasteBytes].
func NewVerbatimInput() *Input {
	i := NewInput("", terminal.MaxPasteBytes)
	i.verbatim = true
	return i
}

// HandleKey edits the text.
func (i *Input) HandleKey(key tea.KeyMsg) {
	if len(key.Runes) > 0 && !key.Alt {
		i.handleText(string(key.Runes), key.Paste)
		return
	}
	deletesNextWord := slices.Contains(i.editor.KeyMap.DeleteWordForward.Keys(), key.String())
	if deletesNextWord && i.editor.Position() == len(i.text)-1 { // textinput would read beyond the last character
		key = tea.KeyMsg{Type: tea.KeyDelete}
	}
	i.editor, _ = i.editor.Update(key) // ignore the returned command, which only blinks the cursor
	deleted := len(i.text) - utf8.RuneCountInString(i.editor.Value())
	switch {
	case deleted < 0: // textinput has inserted the character of an unbound alt key
		i.updateEditor(i.editor.Position() + deleted)
	case deleted > 0: // every deletion leaves the cursor at its start
		i.text = slices.Delete(i.text, i.editor.Position(), i.editor.Position()+deleted)
		i.refused = false
	}
}

// handleText inserts typed or pasted text, or refuses all of it.
func (i *Input) handleText(text string, pasted bool) {
	var length int
	if i.verbatim {
		if !strings.Contains(text, "\n") { // most terminals paste a line feed as a carriage return
			text = strings.ReplaceAll(text, "\r", "\n")
		}
		length = len(i.Text()) + len(text)
	} else {
		text = component.Clean(text)
		length = len(i.text) + utf8.RuneCountInString(text)
	}
	followsRefusedPart := pasted && i.refused && len(i.text) > 0 // a paste without brackets arrives in parts
	i.refused = length > i.limit || followsRefusedPart
	if !i.refused {
		i.insert([]rune(text))
	}
}

// insert adds text at the cursor.
func (i *Input) insert(text []rune) {
	cursor := i.editor.Position()
	i.text = slices.Insert(i.text, cursor, text...)
	i.updateEditor(cursor + len(text))
}

// updateEditor passes the text and the cursor position to the editor.
func (i *Input) updateEditor(cursor int) {
	i.editor.SetValue(strings.Map(printableRune, i.Text()))
	i.editor.SetCursor(cursor)
}

// printableRune replaces a character that textinput would discard with a space.
func printableRune(r rune) rune {
	if unicode.IsControl(r) || r == utf8.RuneError {
		return ' '
	}
	return r
}

// Text returns the content of the field.
func (i *Input) Text() string { return string(i.text) }

// View returns the part of the text around the highlighted cursor, in at most w cells.
func (i *Input) View(t style.Theme, w int) string {
	notice := ""
	if i.refused {
		notice = " " + t.Paint(style.Bad, i.refusalText())
		w -= component.Width(notice)
	}
	const maxRunesPerCell = 8
	window := max(1, w) * maxRunesPerCell
	cursor := i.editor.Position()
	before := escape.Text(string(i.text[max(0, cursor-window):cursor]))
	underCursor, after := " ", ""
	if cursor < len(i.text) {
		underCursor = escape.Text(string(i.text[cursor]))
		after = escape.Text(string(i.text[cursor+1 : min(len(i.text), cursor+window)]))
	}
	room := w - component.Width(underCursor)
	before = component.CutStart(before, room-min(component.Width(after), room/4), t.Glyphs.Ellipsis)
	after = component.Cut(after, room-component.Width(before), t.Glyphs.Ellipsis)
	return before + t.Paint(style.Badge, underCursor) + after + notice
}

func (i *Input) refusalText() string {
	if i.verbatim {
		return "text refused: over " + component.Bytes(float64(i.limit)) + "; use baton send --file"
	}
	return fmt.Sprintf("text refused: over %d characters", i.limit)
}
