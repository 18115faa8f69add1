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
		"┬": "lrd",
		"┴": "lru",
		"┼": "lrud",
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
		path += d.strokePath(strokeCode(c.text), x+float64(i)*d.cellWidth, y)
	}
	fmt.Fprintf(&d.out, `<path d="%s" fill="none" stroke="%s" stroke-width="1.1"%s/>`+"\n", path, colour, opacity)
}

// strokePath returns the SVG path for a stroke code, in the cell whose top left corner is (x, y). The letters
// l, r, u and d each stand for a line from the center to that edge. The prefix c joins two edges with a rounded
// corner. The code LR is a double horizontal line.
func (d *drawing) strokePath(code string, x, y float64) string {
	midX := x + d.cellWidth/2
	midY := y + d.cellHeight/2
	right := x + d.cellWidth
	bottom := y + d.cellHeight
	if code == "LR" {
		const halfGap = 1.6 // half the gap of a double line, in pixels
		return fmt.Sprintf("M%.2f %.2fH%.2fM%.2f %.2fH%.2f", x, midY-halfGap, right, x, midY+halfGap, right)
	}

	roundedCorner := code[0] == 'c'
	if roundedCorner {
		edgeX, edgeY := right, bottom
		if code[1] == 'l' {
			edgeX = x
		}
		if code[2] == 'u' {
			edgeY = y
		}
		return fmt.Sprintf("M%.2f %.2fQ%.2f %.2f %.2f %.2f", edgeX, midY, midX, midY, midX, edgeY)
	}

	out := ""
	for _, edge := range code {
		switch edge {
		case 'l':
			out += fmt.Sprintf("M%.2f %.2fH%.2f", x, midY, midX)
		case 'r':
			out += fmt.Sprintf("M%.2f %.2fH%.2f", midX, midY, right)
		case 'u':
			out += fmt.Sprintf("M%.2f %.2fV%.2f", midX, y, midY)
		case 'd':
			out += fmt.Sprintf("M%.2f %.2fV%.2f", midX, midY, bottom)
		}
	}
	return out
}
