// Package shot renders a terminal screen as SVG on a fixed grid of cells. It is used for
// screenshots and for the pictures in the documentation. It interprets only SGR escape sequences,
// which set colours and text attributes.
package shot

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"strings"
	"unicode"

	"github.com/charmbracelet/x/ansi"

	_ "baton/tui/earlyterm" // makes the width of a symbol independent of the environment
)

// Options configures a picture. The zero value gives a dark screen that is as large as its text.
type Options struct {
	Title string // window title; "" omits the title bar
	Cols  int    // minimum number of columns
	Rows  int    // minimum number of rows
	Light bool
	Size  float64 // font size in pixels; default 14
}

// Layout constants. The cell width equals the character advance of JetBrains Mono, which keeps runs
// of text aligned with the grid.
const (
	cellWidthRatio  = 0.6
	lineHeightRatio = 1.25
	margin          = 12.0
	titleBarHeight  = 38.0
)

// SVG renders a screen, given as newline-separated lines, as an SVG document.
func SVG(screen string, o Options) []byte {
	o.Size = cmp.Or(o.Size, 14)
	rows := parseScreen(strings.TrimRight(strings.ToValidUTF8(screen, "?"), "\n"))
	d := drawing{
		options:    o,
		defaults:   defaultColours(o.Light),
		cellWidth:  o.Size * cellWidthRatio,
		cellHeight: o.Size * lineHeightRatio,
		top:        margin,
	}

	// Size the image for the larger of the requested size and the content.
	cols := o.Cols
	lines := max(o.Rows, len(rows))
	for _, r := range rows {
		cols = max(cols, rowWidth(r))
	}
	if o.Title != "" {
		d.top = titleBarHeight
	}
	w := float64(cols)*d.cellWidth + 2*margin
	h := float64(lines)*d.cellHeight + d.top + margin

	d.drawWindow(w, h)
	for y, r := range rows {
		d.drawRow(y, r)
	}
	d.out.WriteString("</svg>\n")
	return d.out.Bytes()
}

// drawWindow opens an SVG element of w by h pixels, and draws the background and the optional title bar.
func (d *drawing) drawWindow(w, h float64) {
	fmt.Fprintf(&d.out, `<svg xmlns="http://www.w3.org/2000/svg" width="%.0f" height="%.0f" viewBox="0 0 %.0f %.0f" `+
		`font-family="'JetBrains Mono','DejaVu Sans Mono',Menlo,Consolas,monospace" font-size="%g">`+"\n", w, h, w, h, d.options.Size)
	fmt.Fprintf(&d.out, `<rect width="100%%" height="100%%" rx="8" fill="%s"/>`+"\n", d.defaults.back)
	if d.options.Title != "" {
		d.drawTitleBar(w)
	}
}

type drawing struct {
	options               Options
	defaults              colours
	cellWidth, cellHeight float64 // in pixels
	top                   float64 // y coordinate of the first row, in pixels
	out                   bytes.Buffer
}

// drawTitleBar draws a red, a yellow and a green button, and the centered title of a window of width w pixels.
func (d *drawing) drawTitleBar(w float64) {
	for i, c := range []string{"#ff5f57", "#febc2e", "#28c840"} {
		fmt.Fprintf(&d.out, `<circle cx="%d" cy="19" r="6" fill="%s"/>`, 20+i*20, c)
	}
	fmt.Fprintf(&d.out, `<text x="%.1f" y="23" text-anchor="middle" fill="%s" opacity=".7" font-size="13">%s</text>`+"\n",
		w/2, d.defaults.fore, escapeXML(d.options.Title))
}

// drawRow draws each run of narrow characters with the same style as one text element. Wide
// characters and block elements are placed separately to keep the grid aligned.
func (d *drawing) drawRow(y int, cells []cell) {
	x := 0
	for len(cells) > 0 {
		n := runLength(cells)
		w := n * cells[0].width
		d.drawRun(x, y, w, cells[:n])
		x += w
		cells = cells[n:]
	}
}

// runLength returns how many of the first cells form one SVG element. The slice must not be empty.
func runLength(cells []cell) int {
	first := cells[0]
	if first.width != 1 {
		return 1
	}
	for i := 1; i < len(cells); i++ {
		c := cells[i]
		if c.width != 1 || c.style != first.style || !continuesRun(first.text, c.text) {
			return i
		}
	}
	return len(cells)
}

// continuesRun reports whether two characters can be drawn in the same SVG element. Text can be
// combined with any text. Block and line characters are combined only if they are identical.
func continuesRun(first, next string) bool {
	if first == next {
		return true
	}
	return !isGraphic(first) && !isGraphic(next)
}

// isGraphic reports whether s is a block element or a box-drawing character, which are drawn as shapes.
func isGraphic(s string) bool {
	_, block := blockOf(s)
	return block || strokeCode(s) != ""
}

// drawRun draws cells of one style, which start at column x of row y and are w columns wide.
func (d *drawing) drawRun(x, y, w int, cells []cell) {
	const overlap = .3 // pixels by which a rectangle extends into its neighbors
	attrs := cells[0].style
	fore := cmp.Or(attrs.fore, d.defaults.fore)
	back := attrs.back
	if attrs.reverse {
		fore, back = cmp.Or(back, d.defaults.back), fore
	}
	left := margin + float64(x)*d.cellWidth
	top := d.top + float64(y)*d.cellHeight
	width := float64(w) * d.cellWidth

	// Fill the background.
	if back != "" {
		fmt.Fprintf(&d.out, `<rect x="%.2f" y="%.2f" width="%.2f" height="%.2f" fill="%s"/>`,
			left, top, width+overlap, d.cellHeight+overlap, back)
	}

	// Block elements become rectangles, box drawing characters become lines, and the rest is text.
	if b, ok := blockOf(cells[0].text); ok {
		if attrs.faint {
			b.shade *= .6
		}
		blockWidth := b.w * d.cellWidth
		if b.w == 1 { // a run of full-width blocks is one rectangle
			blockWidth = width
		}
		fmt.Fprintf(&d.out, `<rect x="%.2f" y="%.2f" width="%.2f" height="%.2f" fill="%s" opacity="%.2g"/>`+"\n",
			left+b.x*d.cellWidth, top+b.y*d.cellHeight, blockWidth, b.h*d.cellHeight+overlap, fore, b.shade)
		return
	}
	if strokeCode(cells[0].text) != "" {
		d.drawLines(left, top, cells, fore, attrs.faint)
		return
	}
	d.drawText(left, top, cells, fore)
}

// drawText draws cells of one style as text, unless they are blank. The first cell's corner is at (left, top).
func (d *drawing) drawText(left, top float64, cells []cell, fore string) {
	const baseline = .76 // position of the text's baseline, as a fraction of the cell height
	var text strings.Builder
	for _, c := range cells {
		text.WriteString(c.text)
	}
	if strings.TrimSpace(text.String()) == "" {
		return
	}
	fmt.Fprintf(&d.out, `<text x="%.2f" y="%.2f" fill="%s" xml:space="preserve"%s>%s</text>`+"\n",
		left, top+d.cellHeight*baseline, fore, svgAttributes(cells[0].style), escapeXML(text.String()))
}

// escapeXML escapes s and replaces the characters that XML forbids with "?".
func escapeXML(s string) string {
	replaceForbidden := func(r rune) rune {
		if unicode.IsControl(r) || r == 0xfffe || r == 0xffff {
			return '?'
		}
		return r
	}
	s = strings.ToValidUTF8(s, "?")
	return html.EscapeString(strings.Map(replaceForbidden, s))
}

func svgAttributes(s sgr) string {
	a := ""
	if s.bold {
		a += ` font-weight="700"`
	}
	if s.faint {
		a += ` opacity=".6"`
	}
	if s.italic {
		a += ` font-style="italic"`
	}
	if s.underline {
		a += ` text-decoration="underline"`
	}
	return a
}

// block is the rectangle that a Unicode block element fills, in fractions of a cell. Rectangles
// avoid the gaps that fonts leave between cells.
type block struct{ x, y, w, h, shade float64 }

// blockOf returns the rectangle of a Unicode block element. It reports false for any other text.
func blockOf(s string) (block, bool) {
	r := []rune(s)
	if len(r) != 1 {
		return block{}, false
	}
	c := r[0]
	switch {
	case c >= '▁' && c <= '█': // lower blocks, from one to eight eighths
		height := float64(c-'▁'+1) / 8
		return block{y: 1 - height, w: 1, h: height, shade: 1}, true
	case c >= '▉' && c <= '▏': // left blocks, from seven eighths down to one
		return block{w: float64('▏'-c+1) / 8, h: 1, shade: 1}, true
	case c == '▀':
		return block{w: 1, h: .5, shade: 1}, true
	case c == '━':
		return block{y: .42, w: 1, h: .16, shade: 1}, true
	case c == '▕':
		return block{x: .875, w: .125, h: 1, shade: 1}, true
	case c == '▒':
		return block{w: 1, h: 1, shade: .4}, true
	case c == '▓':
		return block{w: 1, h: 1, shade: .7}, true
	}
	return block{}, false
}

type cell struct {
	text  string
	width int
	style sgr
}

func rowWidth(r []cell) int {
	n := 0
	for _, c := range r {
		n += c.width
	}
	return n
}

// parseScreen splits a screen into rows of styled cells. It ignores all escape sequences except SGR.
func parseScreen(screen string) [][]cell {
	var rows [][]cell
	var attrs sgr
	for line := range strings.SplitSeq(screen, "\n") {
		var row []cell
		state := byte(0)
		for len(line) > 0 {
			seq, width, size, next := ansi.DecodeSequence(line, state, nil) // a parser would panic on more than 32 parameters
			switch {
			case width > 0:
				row = append(row, cell{seq, width, attrs})
			case strings.HasPrefix(seq, "\x1b[") && strings.HasSuffix(seq, "m"):
				attrs.applySequence(seq[2 : len(seq)-1])
			}
			line = line[size:]
			state = next
		}
		rows = append(rows, row)
	}
	return rows
}
