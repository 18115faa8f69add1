package timeline

import (
	"math"
	"slices"
	"strings"

	"baton/tui/component"
	"baton/tui/style"
)

// row is one line of the picture.
type row struct {
	label  string // styled text left of the plot; at most labelWidth cells
	plot   cells
	figure string // styled text right of the plot
	isRule bool   // the row is a horizontal border
	lane   Lane
}

// cell is one column of a row. The zero value is blank.
type cell struct {
	glyph rune
	role  style.Role
}

// reserved is a cell through which the line of an outage will pass.
var reserved = cell{' ', style.Text}

// cells holds the columns of a row.
type cells []cell

// write puts a text at column x, and omits the characters outside the row. It replaces a character that is not one
// cell wide with a question mark.
func (c cells) write(x int, text string, role style.Role) {
	for _, r := range text {
		if component.Width(string(r)) != 1 {
			r = '?'
		}
		if 0 <= x && x < len(c) {
			c[x] = cell{r, role}
		}
		x++
	}
}

// isBlank reports whether the w columns from x on exist and are blank.
func (c cells) isBlank(x, w int) bool {
	return x >= 0 && x+w <= len(c) && !slices.ContainsFunc(c[x:x+w], func(one cell) bool { return one.glyph != 0 })
}

// writeBeside writes the first text that fits into blank columns, either from column right on, or up to column
// left. It adds a space on each side.
func (c cells) writeBeside(left, right int, role style.Role, texts ...string) {
	for _, text := range texts {
		text = " " + text + " "
		w := len([]rune(text))
		for _, x := range []int{right, left + 1 - w} {
			if c.isBlank(x, w) {
				c.write(x, text, role)
				return
			}
		}
	}
}

// writeAt is like writeBeside, but tries only the columns from x on.
func (c cells) writeAt(x int, role style.Role, texts ...string) { c.writeBeside(-1, x, role, texts...) }

// render returns the styled text of the cells. It draws a blank cell as the given dim glyph.
func (c cells) render(t style.Theme, blank string) string {
	var out, run strings.Builder
	runRole := style.Dim
	for _, one := range c {
		if one.glyph == 0 {
			one = cell{[]rune(blank)[0], style.Dim}
		}
		if one.role != runRole {
			out.WriteString(t.Paint(runRole, run.String()))
			run.Reset()
			runRole = one.role
		}
		run.WriteRune(one.glyph)
	}
	return out.String() + t.Paint(runRole, run.String())
}

// drawBar draws column x of an area chart in the given rows. The share, from 0 to 1, is the height of the bar. The
// lowest bar is visible, and the highest one leaves a gap below the next row.
func (d *drawing) drawBar(rows []*row, x int, share float64, role style.Role) {
	steps := d.glyphs.area
	highest := len(rows)*len(steps) - len(steps)/4
	level := max(1, int(math.Round(min(1, share)*float64(highest))))
	for _, r := range slices.Backward(rows) {
		if level > 0 {
			r.plot[x] = cell{steps[min(level, len(steps))-1], role}
		}
		level -= len(steps)
	}
}

// labelPeak writes the first text that fits to the right of the top of the bar in column x of an area chart. If an
// outage would then separate the text from the bar, it writes to the left.
func labelPeak(rows []*row, x int, role style.Role, texts ...string) {
	for _, r := range rows {
		if r.plot.isBlank(x, 1) {
			continue
		}
		right := x
		for right < len(r.plot) && !r.plot.isBlank(right, 1) {
			right++
		}
		if !slices.Contains(r.plot[x:right], reserved) {
			r.plot.writeAt(right, role, texts...)
			return
		}
		left := x - 1
		for left >= 0 && !r.plot.isBlank(left, 1) && r.plot[left] != reserved {
			left--
		}
		r.plot.writeBeside(left, len(r.plot), role, texts...)
		return
	}
}

// span is a range of columns. It excludes the column to.
type span struct{ from, to int }

// indented returns the span without its first column, in which a line begins before its label.
func (s span) indented() span { return span{s.from + 1, s.to} }

// spans divides the observed columns into the longest ranges in which key is constant. The column of a failover
// belongs to no range.
func spans[K comparable](d *drawing, key func(x int) K) (out []span) {
	for x := range d.axis.columns {
		last := len(out) - 1
		switch {
		case !d.axis.columns[x].Observed() || d.isMarked(x):
		case last >= 0 && out[last].to == x && key(x) == key(x-1):
			out[last].to++
		default:
			out = append(out, span{x, x + 1})
		}
	}
	return out
}

// labelSpan writes the first text that fits into a span, with a space on each side.
func (c cells) labelSpan(s span, role style.Role, texts ...string) {
	for _, text := range texts {
		text = " " + text + " "
		if len([]rune(text)) <= s.to-s.from {
			c.write(s.from, text, role)
			return
		}
	}
}

// glyphs holds the symbols that only the timeline uses.
type glyphs struct {
	area                         []rune // the bars of a chart, from lowest to highest
	bar, line, thick, dash, dots rune
	upright, earlier             string
	top, bottom                  string    // junctions with the top and bottom borders
	junctions                    [3]string // junctions of a rule with the three vertical borders
}

func glyphsOf(t style.Theme) glyphs {
	if t.ASCII {
		return glyphs{
			area:      []rune("_.:"),
			bar:       '#',
			line:      '-',
			thick:     '=',
			dash:      '~',
			dots:      '.',
			upright:   "|",
			earlier:   "<",
			top:       "+",
			bottom:    "+",
			junctions: [3]string{"+", "+", "+"},
		}
	}
	return glyphs{
		area:      []rune("▁▂▃▄▅▆▇█"),
		bar:       '█',
		line:      '─',
		thick:     '━',
		dash:      '┄',
		dots:      '·',
		upright:   "│",
		earlier:   "◀",
		top:       "┬",
		bottom:    "┴",
		junctions: [3]string{"├", "┼", "┤"},
	}
}
