// Package dialog provides the modal dialogs that all screens share: confirmation, prompt, help,
// explanation and command palette. A [Stack] holds the open dialogs.
package dialog

import (
	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/style"
)

// Area is the space available to a dialog, in terminal cells, and the theme to draw it with.
type Area struct {
	Theme style.Theme
	W, H  int
}

// Dialog is a modal box drawn over the screen. While it is on top of the stack, it receives all keys.
type Dialog interface {
	// HandleKey processes a key press. A dialog closes itself by calling s.Pop.
	HandleKey(s *Stack, key tea.KeyMsg) tea.Cmd
	// View returns lines of equal width that fit into the given area.
	View(a Area) []string
}

// Stack holds the open dialogs. The zero value is an empty stack.
type Stack struct {
	Area    // the root model updates Area whenever the terminal size changes
	dialogs []Dialog
}

// Push opens d above the other dialogs.
func (s *Stack) Push(d Dialog) { s.dialogs = append(s.dialogs, d) }

// Pop closes the top dialog, if there is one.
func (s *Stack) Pop() { s.dialogs = s.dialogs[:max(0, len(s.dialogs)-1)] }

// Clear closes all dialogs.
func (s *Stack) Clear() { s.dialogs = nil }

// Top returns the dialog that receives keys, or nil if no dialog is open.
func (s *Stack) Top() Dialog {
	if len(s.dialogs) == 0 {
		return nil
	}
	return s.dialogs[len(s.dialogs)-1]
}

// Overlay draws the two topmost dialogs in the center of a screen of w by h cells.
func (s *Stack) Overlay(lines []string, w, h int) []string {
	for _, d := range s.dialogs[max(0, len(s.dialogs)-2):] {
		for len(lines) < h {
			lines = append(lines, "")
		}
		if box := d.View(s.Area); len(box) > 0 {
			lines = component.Overlay(lines, box, (w-component.Width(box[0]))/2, max(0, (h-len(box))/2), w)
		}
	}
	return lines
}

// AcceptsText reports whether a dialog reads typed text instead of single keys. d may be nil.
func AcceptsText(d Dialog) bool {
	switch d := d.(type) {
	case *Prompt, *Palette:
		return true
	case *Confirm:
		return d.Word != ""
	}
	return false
}
