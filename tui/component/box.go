package component

import (
	"strings"

	"baton/tui/style"
)

// Box is a border with a title in its top edge and a footer in its bottom edge.
type Box struct {
	Title  string     // text in the top edge; may contain color sequences
	Right  string     // text at the right end of the top edge
	Footer string     // text at the right end of the bottom edge
	Focus  bool       // draw the border in the accent color, with a focus marker
	Pad    bool       // leave one blank column inside each side of the border
	Alarm  style.Role // color of the border, unless it is style.Text; overrides Focus
}

// Inner returns the width available for content in a box that is w cells wide.
func (b Box) Inner(w int) int {
	if b.Pad {
		return w - 4
	}
	return w - 2
}

// Render draws the box and its content in exactly h rows of w cells. It truncates or pads the
// content to fit. It returns nil if the size is below 4x2.
func (b Box) Render(t style.Theme, lines []string, w, h int) []string {
	if w < 4 || h < 2 {
		return nil
	}
	edge, role := t.Glyphs.Border, style.Dim
	if b.Focus {
		role = style.Accent
	}
	if b.Alarm != style.Text {
		role = b.Alarm
	}
	inner := w - 2
	out := make([]string, 0, h)
	out = append(out, b.renderTop(t, edge, role, inner))
	side := t.Paint(role, edge.V)
	for i := range h - 2 {
		line := ""
		if i < len(lines) {
			line = lines[i]
		}
		if b.Pad {
			line = " " + Pad(line, inner-2) + " "
		}
		out = append(out, side+Pad(line, inner)+side)
	}
	return append(out, b.renderBottom(t, edge, role, inner))
}

// labelPadding is the width that a title or a footer leaves free: a border cell and a space on each side.
const labelPadding = 4

// renderTop draws the top border with the title, and with b.Right if it fits.
func (b Box) renderTop(t style.Theme, border style.Border, role style.Role, inner int) string {
	title := b.Title
	if b.Focus && (b.Title != "" || b.Right != "") {
		title += " " + t.Paint(style.Focus, t.Glyphs.Cursor)
	}
	title = Cut(title, inner-labelPadding, t.Glyphs.Ellipsis)
	titleWidth := Width(title)
	if titleWidth == 0 {
		return t.Paint(role, border.TL+repeat(border.H, inner)+border.TR)
	}

	leftCorner := t.Paint(role, border.TL+border.H)
	const labelMargin = 3 // one border cell, and a space on each side of a label
	rest := inner - labelMargin - titleWidth
	rightFits := rest-Width(b.Right)-labelMargin >= 1
	if b.Right == "" || !rightFits {
		rule := t.Paint(role, repeat(border.H, rest)+border.TR)
		return leftCorner + " " + title + " " + rule
	}
	rule := t.Paint(role, repeat(border.H, rest-Width(b.Right)-labelMargin))
	rightCorner := t.Paint(role, border.H+border.TR)
	return leftCorner + " " + title + " " + rule + " " + b.Right + " " + rightCorner
}

// renderBottom draws the bottom border with the footer.
func (b Box) renderBottom(t style.Theme, border style.Border, role style.Role, inner int) string {
	footer := Cut(b.Footer, inner-labelPadding, t.Glyphs.Ellipsis)
	if Width(footer) == 0 {
		return t.Paint(role, border.BL+repeat(border.H, inner)+border.BR)
	}
	const labelMargin = 3 // one border cell, and a space on each side of the footer
	rule := t.Paint(role, border.BL+repeat(border.H, inner-labelMargin-Width(footer)))
	rightCorner := t.Paint(role, border.H+border.BR)
	return rule + " " + footer + " " + rightCorner
}

func repeat(s string, n int) string { return strings.Repeat(s, max(0, n)) }

// JoinHorizontal joins blocks of lines side by side. Block i is padded to widths[i], and shorter blocks are
// padded with blank lines.
func JoinHorizontal(widths []int, blocks ...[]string) []string {
	rows := 0
	for _, b := range blocks {
		rows = max(rows, len(b))
	}
	out := make([]string, rows)
	for r := range out {
		for i, b := range blocks {
			line := ""
			if r < len(b) {
				line = b[r]
			}
			out[r] += Fill(line, widths[i])
		}
	}
	return out
}

// Split divides w cells among n columns as evenly as possible.
func Split(w, n int) []int {
	if n <= 0 {
		return nil
	}
	out := make([]int, n)
	for i := range out {
		out[i] = w*(i+1)/n - w*i/n
	}
	return out
}
