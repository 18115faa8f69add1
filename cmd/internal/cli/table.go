package cli

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"baton/node/escape"
	"baton/tui/component"
)

// Table aligns tab-separated lines in columns. It measures terminal cells, so wide characters count
// as two. It escapes every cell with [escape.Text]. Use [Row] for cells that may contain a tab or a
// line feed.
type Table struct {
	bytes.Buffer
	Out io.Writer
	// Width is the maximum line width in terminal cells; 0 means no limit. A wider table first
	// drops all-zero columns, then drops optional columns, and then shortens the first column.
	Width int
	// Optional lists the headings of the columns that may be dropped, least important first.
	Optional []string
}

// NewTable returns a table without a width limit. The caller must call [Table.Flush].
func NewTable(to io.Writer) *Table { return &Table{Out: to} }

// Row formats a table row like [fmt.Sprintf]. It escapes the string arguments, so that text from a
// client cannot add columns or rows.
func Row(format string, args ...any) string {
	args = slices.Clone(args)
	for i, arg := range args {
		if s, ok := arg.(string); ok {
			args[i] = escape.Text(s)
		}
	}
	return fmt.Sprintf(format, args...)
}

// Quote returns a name from a client in double quotes. Unlike %q, it keeps joiners.
func Quote(name string) string { return `"` + escape.Name(name) + `"` }

const (
	tableGap     = 2  // spaces between columns
	minNameWidth = 16 // minimum width of a shortened first column
)

// Flush writes the buffered rows to Out and empties the buffer.
func (t *Table) Flush() error {
	var rows [][]string
	for l := range strings.Lines(t.String()) {
		rows = append(rows, strings.Split(escape.Lines(strings.TrimSuffix(l, "\n")), "\t"))
	}
	t.Reset()
	rows, widths := fitColumns(rows, t.Width, t.Optional)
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

// fitColumns narrows the table as described at [Table.Width]. It returns the remaining cells and
// the column widths.
func fitColumns(rows [][]string, width int, optional []string) ([][]string, []int) {
	widths, all := measureColumns(rows)
	tooWide := func(nameWidth int) bool { return width > 0 && all-widths[0]+min(widths[0], nameWidth) > width }
	drop := func(i int) {
		for n, row := range rows {
			if i < len(row) {
				rows[n] = append(row[:i:i], row[i+1:]...)
			}
		}
		widths, all = measureColumns(rows)
	}
	for i := len(widths) - 2; i > 0 && tooWide(width/2); i-- {
		if isZeroColumn(rows, i) {
			drop(i)
		}
	}
	for _, heading := range optional {
		if i := slices.Index(rows[0], heading); i > 0 && tooWide(max(width/4, minNameWidth)) {
			drop(i)
		}
	}
	if over := all - width; width > 0 && over > 0 {
		widths[0] = max(min(minNameWidth, widths[0]), widths[0]-over)
	}
	return rows, widths
}

func measureColumns(rows [][]string) (widths []int, all int) {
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

// isZeroColumn reports whether every cell below the heading of column i is "0".
func isZeroColumn(rows [][]string, i int) bool {
	for _, row := range rows[1:] {
		if i < len(row) && row[i] != "0" {
			return false
		}
	}
	return true
}
