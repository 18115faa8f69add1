package shot

import "fmt"

// strokeCode returns the stroke code of a box-drawing character, or "" for other characters. The
// letters l, r, u and d name the cell edges that the line touches. Upper case means a double line,
// and the prefix c means a rounded corner.
func strokeCode(s string) string {
	return map[string]string{
		"─": "lr",
		"│": "ud",
		"╭": "crd",
		"╮": "cld",
		"╰": "cru",
		"╯": "clu",
		"├": "udr",
		"┤": "udl",
		"═": "LR",
	}[s]
}

// drawLines draws box-drawing characters as SVG paths, because fonts leave gaps between them.
func (d *drawing) drawLines(x, y float64, cells []cell, colour string, faint bool) {
	opacity := ""
	if faint {
		opacity = ` opacity=".6"`
	}
	path := ""
	for i, c := range cells {
		path += d.strokePath(strokeCode(c.text), x+float64(i)*d.cw, y)
	}
	fmt.Fprintf(&d.out, `<path d="%s" fill="none" stroke="%s" stroke-width="1.1"%s/>`+"\n", path, colour, opacity)
}

func (d *drawing) strokePath(s string, x, y float64) string {
	mx := x + d.cw/2
	my := y + d.ch/2
	r := x + d.cw
	b := y + d.ch
	if s[0] == 'c' {
		ex, ey := r, b
		if s[1] == 'l' {
			ex = x
		}
		if s[2] == 'u' {
			ey = y
		}
		return fmt.Sprintf("M%.2f %.2fQ%.2f %.2f %.2f %.2f", ex, my, mx, my, mx, ey)
	}
	const g = 1.6 // half the gap of a double line, in pixels
	out := ""
	for _, e := range s {
		switch e {
		case 'l':
			out += fmt.Sprintf("M%.2f %.2fH%.2f", x, my, mx)
		case 'r':
			out += fmt.Sprintf("M%.2f %.2fH%.2f", mx, my, r)
		case 'u':
			out += fmt.Sprintf("M%.2f %.2fV%.2f", mx, y, my)
		case 'd':
			out += fmt.Sprintf("M%.2f %.2fV%.2f", mx, my, b)
		}
	}
	if s == "LR" {
		return fmt.Sprintf("M%.2f %.2fH%.2fM%.2f %.2fH%.2f", x, my-g, r, x, my+g, r)
	}
	return out
}
