package cli

import (
	"bytes"
	"io"
	"strings"

	"baton/tui/component"
)

// Table writes lines of cells, which tabs separate, in columns as wide as their
// widest cell on a terminal: a Chinese letter fills two.
type Table struct {
	bytes.Buffer
	Out io.Writer
	// width, if not 0, is how many cells there are. To fit them, columns of nothing
	// but zeros are left out, and then the first column is cut in the middle.
	Width int
}

func NewTable(to io.Writer) *Table { return &Table{Out: to} }

const (
	tableGap  = 2  // cells between columns
	nameLeast = 16 // cells that are left of the first column
)

// Flush writes what was put in.
func (t *Table) Flush() error {
	var rows [][]string
	for l := range strings.Lines(t.String()) {
		rows = append(rows, strings.Split(strings.TrimSuffix(l, "\n"), "\t"))
	}
	t.Reset()
	rows, widths := fitted(rows, t.Width)
	var out bytes.Buffer
	for _, row := range rows {
		line := ""
		for i, cell := range row {
			if i == 0 {
				cell = component.CutMiddle(cell, widths[0], "…")
			}
			line += component.Fill(cell, widths[i]+tableGap)
		}
		out.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	_, err := t.Out.Write(out.Bytes())
	return err
}

// fitted are the rows with the columns that fit, and their widths.
func fitted(rows [][]string, width int) ([][]string, []int) {
	widths, all := measured(rows)
	for i := len(widths) - 2; i > 0 && width > 0 && all-widths[0]+min(widths[0], width/2) > width; i-- {
		if !zeros(rows, i) {
			continue
		}
		for n, row := range rows {
			if i < len(row) {
				rows[n] = append(row[:i:i], row[i+1:]...)
			}
		}
		widths, all = measured(rows)
	}
	if over := all - width; width > 0 && over > 0 {
		widths[0] = max(min(nameLeast, widths[0]), widths[0]-over)
	}
	return rows, widths
}

func measured(rows [][]string) (widths []int, all int) {
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], component.Width(cell))
		}
	}
	for _, w := range widths {
		all += w + tableGap
	}
	return widths, all - tableGap
}

// zeros says that a column below its heading tells nothing.
func zeros(rows [][]string, i int) bool {
	for _, row := range rows[1:] {
		if i < len(row) && row[i] != "0" {
			return false
		}
	}
	return true
}
