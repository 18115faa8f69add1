package textfmt

import (
	"bytes"
	"io"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"baton/node/pkg/escape"
)

// ColumnGap is the number of spaces between the columns of a [Table].
const ColumnGap = 2

// Table aligns tab-separated lines in columns. It measures terminal cells, so wide characters count
// as two. It escapes every cell with [escape.Text]. The caller must escape cells that may contain a
// tab or a line feed.
type Table struct {
	bytes.Buffer
	Out io.Writer
	// Fit, if not nil, returns the cells to print. It can drop columns and shorten cells.
	Fit func(rows [][]string) [][]string
}

// NewTable returns an empty table. The caller must call [Table.Flush].
func NewTable(to io.Writer) *Table { return &Table{Out: to} }

// Flush writes the buffered rows to Out and empties the buffer.
func (t *Table) Flush() error {
	var rows [][]string
	for l := range strings.Lines(t.String()) {
		row := strings.Split(strings.TrimSuffix(l, "\n"), "\t")
		for i, cell := range row {
			row[i] = escape.Text(cell)
		}
		rows = append(rows, row)
	}
	t.Reset()
	if t.Fit != nil {
		rows = t.Fit(rows)
	}
	widths := ColumnWidths(rows)
	out := &t.Buffer // reuses the memory of the rows
	defer t.Reset()
	for _, row := range rows {
		for i, cell := range row {
			out.WriteString(cell)
			out.WriteString(strings.Repeat(" ", widths[i]+ColumnGap-cellWidth(cell)))
		}
		out.Truncate(len(bytes.TrimRight(out.Bytes(), " ")))
		out.WriteByte('\n')
	}
	_, err := t.Out.Write(out.Bytes())
	return err
}

// ColumnWidths returns the width of the widest cell in each column. Rows may differ in length.
func ColumnWidths(rows [][]string) (widths []int) {
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], cellWidth(cell))
		}
	}
	return widths
}

// cellWidth is like [ansi.StringWidth], but much faster for printable ASCII.
func cellWidth(cell string) int {
	for i := range len(cell) {
		if cell[i] < ' ' || cell[i] > '~' {
			return ansi.StringWidth(cell)
		}
	}
	return len(cell)
}
