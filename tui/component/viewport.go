package component

import (
	"strings"

	"github.com/charmbracelet/bubbles/viewport"
)

// Scrolled sets the content of v to lines and its height to h rows, and returns the visible lines. The
// caller scrolls v between two frames.
//
// Unlike v.View, Scrolled does not change the lines, so that a [Box] can mark those that it truncates.
func Scrolled(v *viewport.Model, lines []string, h int) []string {
	v.Height = max(0, h)
	v.SetContent(strings.Join(lines, "\n"))
	v.SetYOffset(v.YOffset) // the content may have shrunk, or the pane may have grown
	start := min(v.YOffset, len(lines))
	end := min(v.YOffset+v.Height, len(lines))
	return lines[start:end]
}
