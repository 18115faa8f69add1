package logs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

func (p *Page) render(f page.Frame) []string {
	t := f.Theme
	var head []string
	if n := f.Snap.NodeByID(p.logSource); n != nil && p.showDetails && f.H >= 12 {
		head = renderNodeDetails(f, n)
		f.H -= len(head)
	}
	lines, hidden := p.visibleLines(f.Snap)
	if p.showContext && p.paused { // center the matching line vertically
		rest := p.filteredLines(f.Snap)[len(lines):]
		lines = slices.Concat(lines, rest[:min(len(rest), f.H/2)])
	}
	title := t.Paint(style.Strong, "logs") + t.Paint(style.Dim, "  from "+levels[p.minLevel]+" up   source ") + cmp.Or(p.logSource, "all")
	if p.filter.String() != "" {
		title += t.Paint(style.Dim, "   match ") + t.Paint(style.Focus, `"`+p.filter.String()+`"`)
	}
	right := t.Paint(style.Dim, "following")
	if p.paused {
		total := f.Snap.LogsTotal + f.Snap.EventsTotal
		right = t.Paint(style.AccentBadge, fmt.Sprintf(" PAUSED +%d new ", total-min(p.totalAtPause, total)))
	}
	foot := textfmt.Count(len(lines), "line")
	if hidden > 0 {
		foot += fmt.Sprintf(", %d hidden", hidden)
	}
	if gone := f.Snap.LogsTotal - min(f.Snap.LogsTotal, uint64(len(f.Snap.Logs))); gone > 0 {
		foot += fmt.Sprintf(", %d older or dropped", gone)
	}
	if len(f.Snap.Logs) == 0 {
		foot = "events only; log files are on each host"
	}
	box := component.Box{
		Title:  title,
		Right:  right,
		Footer: t.Paint(style.Dim, foot),
		Focus:  true,
		Pad:    true,
	}
	return append(head, box.Render(t, p.renderLines(f, lines, box.Inner(f.W), f.H-2), f.W, f.H)...)
}

// renderLines draws the newest lines that fit into h rows.
func (p *Page) renderLines(f page.Frame, lines []line, w, h int) []string {
	if len(lines) == 0 {
		return []string{f.Theme.Paint(style.Dim, "no matching lines (v change level, tab change source, esc clear filter)")}
	}
	names := 2
	for _, l := range lines[max(0, len(lines)-200):] {
		names = max(names, min(10, component.Width(l.source)))
	}
	var out []string
	for i := len(lines) - 1; i >= 0 && len(out) < h; i-- {
		rows := p.renderLine(f, lines[i], names, w)
		out = append(slices.Clone(rows), out...)
	}
	return out[max(0, len(out)-h):]
}

func (p *Page) renderLine(f page.Frame, l line, names, w int) []string {
	t := f.Theme
	if l.separator {
		side := max(0, (w-component.Width(l.text)-2)/2)
		rule := strings.Repeat(t.Glyphs.Border.H, side)
		return []string{t.Paint(style.Accent, rule+" "+l.text+" "+rule)}
	}
	role := style.Dim
	switch l.level {
	case data.LevelWarn:
		role = style.Warn
	case data.LevelError:
		role = style.Bad
	}
	level := cmp.Or(l.level, "-")
	stamp := style.Dim
	if p.showContext && p.paused && l.at.Equal(p.pausedAt) && l.seq == p.pausedSeq {
		stamp = style.Badge
	}
	at := t.Paint(stamp, l.at.Format("15:04:05.000"))
	head := at + " " + component.Pad(l.source, names) + " " + t.Paint(role, component.Pad(level, 5)) + " "
	room := w - component.Width(head)
	if !p.wrap || room < 20 {
		return []string{head + p.paintMessage(t, component.Cut(l.text, room, t.Glyphs.Ellipsis))}
	}
	var out []string
	for i, part := range textfmt.Wrap(l.text, room) {
		if i > 0 {
			head = component.Fill("", w-room)
		}
		out = append(out, head+p.filter.Highlight(t, component.Cut(part, room, t.Glyphs.Ellipsis)))
	}
	return out
}

// paintMessage highlights filter matches and dims the attributes that follow the log message.
func (p *Page) paintMessage(t style.Theme, text string) string {
	msg, rest, _ := strings.Cut(text, "  ")
	out := p.filter.Highlight(t, msg)
	if rest == "" {
		return out
	}
	return out + t.PaintAll(style.Dim, "  "+p.filter.Highlight(t, rest))
}
