package dialog

import (
	"slices"

	"github.com/charmbracelet/bubbles/viewport"
	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/keymap"
	"baton/tui/style"
)

// Help lists the key bindings by topic.
type Help struct {
	Topics []keymap.Topic
	// Summary, if not empty, is shown instead of Topics until the user asks for all keys.
	Summary []keymap.Topic
	Forward func(tea.KeyMsg) tea.Cmd // receives unhandled keys after the dialog has closed
	scroll  viewport.Model
}

// HandleKey implements [Dialog].
func (h *Help) HandleKey(s *Stack, key tea.KeyMsg) tea.Cmd {
	h.View(s.Area) // initializes h.scroll, because a key can arrive before the first frame
	asksForMore := slices.Contains([]string{" ", "down", "pgdown"}, key.String())
	if len(h.Summary) > 0 && asksForMore {
		h.Summary = nil
		return nil
	}
	switch key.String() {
	case "down":
		h.scroll.ScrollDown(1)
	case "up":
		h.scroll.ScrollUp(1)
	case "pgdown", " ":
		h.scroll.PageDown()
	case "pgup":
		h.scroll.PageUp()
	case "?", "q", "esc", "enter":
		s.Pop()
	default:
		s.Pop()
		return h.Forward(key)
	}
	return nil
}

const (
	minColumnWidth = 38 // minimum width of a help column, in cells
	maxColumns     = 3
)

// renderColumns arranges the help in as many columns as fit, and balances their heights.
func (h *Help) renderColumns(a Area) []string {
	columnCount := max(1, min(maxColumns, a.Inner()/minColumnWidth))
	widths := component.Split(a.Inner(), columnCount)
	var blocks [][]string
	topics := h.Topics
	if len(h.Summary) > 0 {
		topics = h.Summary
	}
	for _, t := range topics {
		blocks = append(blocks, topicLines(a.Theme, t, widths[0]-2))
	}
	blocks = append(blocks, legendLines(a.Theme))
	// Find the smallest height at which all sections fit.
	for height := 1; ; height++ {
		columns := packColumns(blocks, height, columnCount)
		if columns != nil {
			return component.JoinHorizontal(widths, columns...)
		}
	}
}

// packColumns distributes the help sections over n columns. It returns nil if they do not fit.
func packColumns(blocks [][]string, height, n int) [][]string {
	out := make([][]string, n)
	column := 0
	for _, b := range blocks {
		if len(out[column])+len(b) > height {
			column++
		}
		if len(b) > height || column == n {
			return nil
		}
		out[column] = append(out[column], b...)
	}
	return out
}

// topicLines draws one section of the help in w cells: the heading, the keys and a blank line.
func topicLines(t style.Theme, topic keymap.Topic, w int) []string {
	out := []string{t.Paint(style.Strong, topic.Name)}
	keysWidth := 0
	for _, l := range topic.Lines {
		keysWidth = max(keysWidth, component.Width(l.Keys)+2)
	}
	for _, l := range topic.Lines {
		keys := " " + t.Paint(style.Accent, component.Pad(l.Keys, keysWidth))
		out = append(out, component.WrapHanging(keys, l.Help, w)...)
	}
	return append(out, "")
}

// legendLines returns the legend of the node state symbols.
func legendLines(t style.Theme) []string {
	g := t.Glyphs
	sign := func(glyph, word string) string {
		return " " + t.Paint(style.Accent, glyph) + " " + component.Pad(word, 13)
	}
	return []string{
		t.Paint(style.Strong, "symbols"),
		sign(g.Leader, "leader") + sign(g.Follower, "in sync"),
		sign(g.CatchUp, "behind") + sign(g.Elected, "elected"),
		sign(g.Down, "down") + sign(g.Paused, "paused"),
		sign(g.Unknown, "unreachable") + " 204? stale value",
	}
}

// View implements [Dialog].
func (h *Help) View(a Area) []string {
	lines := h.renderColumns(a)
	rows := min(len(lines), a.H-2)
	keys := "esc close"
	switch {
	case len(h.Summary) > 0:
		keys = "space all keys  esc close"
	case rows < len(lines):
		keys = "space scroll  esc close"
	}
	return a.Render(a.Box("help", keys), component.Scrolled(&h.scroll, lines, rows))
}
