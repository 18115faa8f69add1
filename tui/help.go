package tui

import (
	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/style"
)

// help lists the keys of the screen by topic, in columns. Any other key closes it
// and does what it does without it.
type help struct{ offset int }

func (h *help) key(m *Model, msg tea.KeyMsg) {
	f := m.dialogFrame()
	most := max(0, len(h.lines(m, f))-(f.H-2))
	switch k := msg.String(); k {
	case "down", "j":
		h.offset++
	case "up", "k":
		h.offset--
	case "pgdown", "ctrl+d", " ":
		h.offset += max(1, f.H-4)
	case "pgup", "ctrl+u":
		h.offset -= max(1, f.H-4)
	case "?", "q", "esc", "enter":
		m.close()
	default:
		m.close()
		m.key(msg)
	}
	h.offset = max(0, min(h.offset, most))
}

// Columns of the help.
const (
	helpColumn = 38 // cells of one at least
	helpMost   = 3
)

// lines is the whole help: as many columns as fit, all of about the same height.
func (h *help) lines(m *Model, f page.Frame) []string {
	n := max(1, min(helpMost, (f.W-2)/helpColumn))
	widths := component.Split(f.W-2, n)
	var blocks [][]string
	for _, t := range m.table.Topics(m.page().Name(), keymap.Global) {
		blocks = append(blocks, topicLines(f.Theme, t, widths[0]-1))
	}
	blocks = append(blocks, signLines(f.Theme))
	for high := 1; ; high++ {
		if columns := pack(blocks, high, n); columns != nil {
			return component.Beside(widths, columns...)
		}
	}
}

// pack puts blocks one below the other into n columns of a height; nil if they do
// not fit.
func pack(blocks [][]string, high, n int) [][]string {
	out := make([][]string, 1, n)
	for _, b := range blocks {
		last := len(out) - 1
		if len(out[last])+len(b) > high {
			if len(b) > high || len(out) == n {
				return nil
			}
			out, last = append(out, nil), last+1
		}
		out[last] = append(out[last], b...)
	}
	for len(out) < n {
		out = append(out, nil)
	}
	return out
}

func topicLines(t style.Theme, topic keymap.Topic, w int) []string {
	out := []string{" " + t.Paint(style.Strong, topic.Name)}
	wide := 0
	for _, l := range topic.Lines {
		wide = max(wide, component.Width(l.Keys)+2)
	}
	for _, l := range topic.Lines {
		for i, text := range component.Wrap(l.Help, w-wide-2) {
			keys := ""
			if i == 0 {
				keys = l.Keys
			}
			out = append(out, "  "+t.Paint(style.Focus, component.Pad(keys, wide))+text)
		}
	}
	return out
}

// signLines explain the glyphs of nodes.
func signLines(t style.Theme) []string {
	g := t.Glyphs
	sign := func(r style.Role, glyph, word string) string {
		return t.Paint(r, glyph) + " " + component.Pad(word, 13)
	}
	return []string{
		" " + t.Paint(style.Strong, "signs"),
		"  " + sign(style.Good, g.Leader, "leader") + sign(style.Follow, g.Follower, "in sync"),
		"  " + sign(style.Warn, g.CatchUp, "catching up") + sign(style.Accent, g.Elected, "elected"),
		"  " + sign(style.Bad, g.Down, "down") + sign(style.Warn, g.Paused, "paused"),
		"  " + sign(style.Warn, g.Unknown, "no answer") + "204? old",
	}
}

func (h *help) render(m *Model, f page.Frame) []string {
	t, lines := f.Theme, h.lines(m, f)
	height := min(len(lines)+2, f.H)
	offset := max(0, min(h.offset, len(lines)-(height-2))) // the window may have grown
	box := component.Box{Title: t.Paint(style.Strong, "help"), Footer: t.Paint(style.Dim, "esc closes"), Focus: true}
	if len(lines) > height-2 {
		box.Footer = t.Paint(style.Dim, "space scrolls  esc closes")
	}
	return box.Render(t, lines[min(offset, len(lines)):], f.W, height)
}
