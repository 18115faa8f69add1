package page

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// View implements [tea.Model].
func (l *List[T]) View() string { return JoinLines(l.Render(l.Box(l.ctx.W), l.ctx.W, l.ctx.H)) }

// Box returns the border of the list for a width of w cells. It shows the marks, the filter, the age and the number of rows.
func (l *List[T]) Box(w int) component.Box {
	t := l.ctx.Theme
	box := component.Box{Title: t.Paint(style.Strong, l.Title), Focus: true}
	if l.Subtitle != "" {
		box.Title += " " + component.CutMiddle(l.Subtitle, max(8, w/2), t.Glyphs.Ellipsis)
	}
	box.Title += l.Cursor.MarksNote(t)
	if n := len(l.markedElsewhere()); n > 0 {
		box.Title += t.Paint(style.Accent, fmt.Sprintf(" (%d not on this page)", n))
	}
	if text := l.filter.String(); text != "" {
		label := "  /"
		if l.Paged {
			label = "  search "
		}
		box.Title += t.Paint(style.Accent, label+component.Clean(text))
	}
	if l.Hidden() != "" || l.loadedAt.IsZero() {
		return box
	}

	box.Right = component.Grouped(uint64(len(l.rows)))
	if l.Paged {
		box.Right = fmt.Sprint("page ", len(l.starts)+1)
	} else if l.result.Next != "" {
		box.Right = "first " + box.Right
	}
	if l.Version != nil { // such a list can be old and current
		box.Right += " at " + component.FormatTime(l.ctx.Snap.At, l.loadedAt)
		if l.cancel != nil && l.ctx.Live.At.Sub(l.requestedAt) > time.Second {
			box.Right = "loading" + t.Glyphs.Ellipsis
		}
	} else if age := AgeNote(t, l.ctx.Snap.At, l.loadedAt, l.interval, l.isOutdated()); age != "" {
		box.Title += "  " + age
	}
	return box
}

// isOutdated reports whether the rows should have been replaced by now.
func (l *List[T]) isOutdated() bool {
	return l.err != nil || l.Version == nil && data.IsOverdue(l.ctx.Snap.At.Sub(l.loadedAt), l.interval)
}

// Render draws the list in a box of w by h cells. The details shorten the table, but it keeps a third of the height.
func (l *List[T]) Render(box component.Box, w, h int) []string {
	t := l.ctx.Theme
	inner := h - 2
	notes := l.noteLines(w - 6)
	if len(l.Rows()) == 0 {
		text := component.Paragraph(t, style.Dim, "  ", component.Clean(l.placeholder()), w-6)
		return box.Render(t, slices.Concat(notes, []string{""}, text), w, h)
	}
	notes = notes[:min(len(notes), max(0, inner/3))]
	details := l.detailLines(w - 6)
	height := inner - len(notes)
	if details != nil {
		const minDetailRows = 5 // a long table keeps its height while the cursor moves
		height = min(1+len(l.rows), max(2, inner/3, height-max(len(details), minDetailRows)))
	}

	visible := max(0, height-1) // without the header
	first := component.Scroll(l.Cursor.Position(), visible, len(l.rows))
	table := l.Table(l.rows[first:min(len(l.rows), first+visible)], w-2)
	table.Cursor = l.Cursor.At - first
	table.Focus = true
	table.Dim = l.isOutdated()
	if table.Marked == nil {
		table.Marked = l.Cursor.MarkedFrom(first)
	}
	return box.Render(t, slices.Concat(notes, table.Render(t, w-2, height), details), w, h)
}

// noteLines returns the lines of w cells above the table.
func (l *List[T]) noteLines(w int) []string {
	if l.Hidden() != "" {
		return nil
	}
	warning := l.result.Warning
	if l.err != nil {
		warning = "Cannot update the list: " + l.err.Error()
	}
	return append(
		component.Paragraph(l.ctx.Theme, style.Warn, "  ", component.Clean(warning), w),
		component.Paragraph(l.ctx.Theme, style.Text, "  ", component.Clean(l.result.Note), w)...)
}

// detailLines returns the lines of w cells below the table, or nil if the list has no details.
func (l *List[T]) detailLines(w int) []string {
	if l.Details == nil {
		return nil
	}
	row, ok := l.Selected()
	if !ok {
		return []string{"", l.ctx.Theme.Paint(style.Dim, "  no "+l.Noun+" is selected")}
	}
	lines := []string{""}
	for _, line := range l.Details(row, w) {
		lines = append(lines, "  "+line)
	}
	return lines
}

// placeholder says why the list shows no rows. It returns "" if an error says so.
func (l *List[T]) placeholder() string {
	switch {
	case l.Hidden() != "":
		return l.Hidden()
	case l.err != nil:
		return ""
	case l.answeredAt.IsZero():
		return "loading" + l.ctx.Theme.Glyphs.Ellipsis
	case len(l.result.Rows) > 0:
		return "no matching " + l.plural()
	case l.filter.String() != "":
		return cmp.Or(l.result.Empty, "no matching "+l.plural())
	}
	return cmp.Or(l.result.Empty, "no "+l.plural())
}

func (l *List[T]) plural() string { return english.PluralWord(0, l.Noun, "") }
