package cli

import (
	"fmt"
	"io"
	"slices"

	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
)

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

// Quote returns a name from a client in quotes, as an argument for a shell. Unlike %q, it keeps joiners.
func Quote(name string) string { return escape.Quote(escape.Argument(name)) }

// minNameWidth is the minimum width of a shortened first column.
const minNameWidth = 16

// NewFittedTable returns a table that is narrowed to the given width; see fitColumns. The caller must
// flush it.
func NewFittedTable(to io.Writer, width int, optional ...string) *textfmt.Table {
	return &textfmt.Table{Out: to, Fit: func(rows [][]string) [][]string { return fitColumns(rows, width, optional) }}
}

// fitColumns narrows a table to a width in terminal cells; 0 means no limit. It first drops all-zero
// columns, then drops optional columns, and then shortens the first column. The first row holds the
// headings. optional lists the headings of the columns that may be dropped, least important first.
func fitColumns(rows [][]string, width int, optional []string) [][]string {
	if width <= 0 {
		return rows
	}
	widths, total := measureColumns(rows)
	// tooWide reports whether the table exceeds the width even if the first column is cut to nameWidth.
	tooWide := func(nameWidth int) bool {
		otherColumns := total - widths[0]
		return otherColumns+min(widths[0], nameWidth) > width
	}
	drop := func(column int) {
		deleteColumn(rows, column)
		widths, total = measureColumns(rows)
	}

	// Before a column is dropped, the first column may shrink to these widths.
	nameWidthBeforeZeroColumns := width / 2
	nameWidthBeforeOptionalColumns := max(width/4, minNameWidth)

	// This loop keeps the first and the last column.
	for i := len(widths) - 2; i > 0 && tooWide(nameWidthBeforeZeroColumns); i-- {
		if isZeroColumn(rows, i) {
			drop(i)
		}
	}
	for _, heading := range optional {
		i := slices.Index(rows[0], heading)
		if i > 0 && tooWide(nameWidthBeforeOptionalColumns) {
			drop(i)
		}
	}
	if excess := total - width; excess > 0 {
		shortenFirstColumn(rows, widths[0], excess)
	}
	return rows
}

// shortenFirstColumn narrows the first column, which is `width` cells wide, by up to excess cells. It does
// not narrow the column below minNameWidth.
func shortenFirstColumn(rows [][]string, width, excess int) {
	narrowest := min(minNameWidth, width)
	nameWidth := max(narrowest, width-excess)
	for _, row := range rows {
		row[0] = component.CutMiddle(row[0], nameWidth, "…")
	}
}

// deleteColumn replaces each row that has column i with a copy that lacks it.
func deleteColumn(rows [][]string, i int) {
	for n, row := range rows {
		if i < len(row) {
			rows[n] = slices.Concat(row[:i], row[i+1:])
		}
	}
}

// measureColumns returns the width of each column and of the whole table.
func measureColumns(rows [][]string) (widths []int, total int) {
	widths = textfmt.ColumnWidths(rows)
	for _, w := range widths {
		total += w + textfmt.ColumnGap
	}
	return widths, total - textfmt.ColumnGap // no gap follows the last column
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
