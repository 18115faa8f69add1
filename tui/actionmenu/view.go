package actionmenu

import (
	"fmt"
	"slices"
	"strings"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/page"
	"baton/tui/style"
)

// View implements [dialog.Dialog].
func (m *Menu) View(a dialog.Area) []string {
	t, w, live := a.Theme, min(76, a.W), m.ctx.Live
	inner := w - 2
	rows := m.listRows()
	cursor := m.cursorIn(rows)
	lines := append([]string{targetsLine(t, live, m.target, inner), ""}, m.unavailableLines(t, rows, inner)...)
	var extra []string
	if len(rows) > 0 {
		extra = m.describeRow(t, rows[cursor], inner)
	}
	height := a.H - 2 - len(lines)
	if height-len(extra)-1 < min(6, len(rows)) {
		extra = extra[:max(0, min(len(extra), height-7))]
	}
	var list []string
	selected := 0
	for i, r := range rows {
		if m.second && startsGroup(rows, i) {
			list = append(list, " "+t.Paint(style.Accent, r.Topic))
		}
		if i == cursor {
			selected = len(list)
		}
		list = append(list, rowLine(t, r, i == cursor, inner))
	}
	visible := min(len(list), max(1, height-len(extra)))
	from := component.Scroll(selected, visible, len(list))
	box := component.Box{Title: t.Paint(style.Strong, "actions") + t.Paint(style.Dim, "  press a key to run an action"), Footer: t.Paint(style.Dim, m.footer(rows)), Focus: true}
	if visible < len(list) {
		box.Right = t.Paint(style.Dim, fmt.Sprintf("%d of %d", cursor+1, len(rows)))
	}
	if m.second && visible < len(list) { // start at the heading of the selected group if the selected row stays visible
		lines[1] = groupsLine(t, rows, cursor)
		heading := selected - 1 - (cursor - slices.IndexFunc(rows, func(r row) bool { return r.Topic == rows[cursor].Topic }))
		from = min(max(from, heading), selected, len(list)-visible)
	}
	lines = slices.Concat(lines, list[from:from+visible], extra)
	return box.Render(t, lines, w, min(len(lines)+2, a.H))
}

// footer lists the keys of the current level.
func (m *Menu) footer(rows []row) string {
	switch {
	case m.second:
		return "↑↓ select  pgdn next group  ←→ target  esc back"
	case !m.ctx.Launched && len(rows) > 0 && rows[0].Label == data.ActionKill:
		return "↑↓ select  ←→ target  +/- kill delay  esc close"
	}
	return "↑↓ select  ←→ target  esc close"
}

// unavailableLines says why the first level of an attached cluster lacks the actions that take the
// target out of service. It returns nil if they are listed.
func (m *Menu) unavailableLines(t style.Theme, rows []row, w int) []string {
	if m.second || m.ctx.Launched || len(rows) > 0 && rows[0].Label == data.ActionKill {
		return nil
	}
	return append(component.Paragraph(t, style.Warn, " ", "Some actions are unavailable: "+m.allRows()[0].Disabled+".", w-2), "")
}

// describeRow draws the forecast of an action, or the description of another row.
func (m *Menu) describeRow(t style.Theme, r row, w int) []string {
	if r.verb == nil {
		return forecastLines(t, r.Label, []string{r.Detail}, "", w)
	}
	live := m.ctx.Live
	return forecastLines(t, r.Label+" "+r.verb.EffectiveTarget(m.target), r.verb.Warning(live, m.target), r.verb.Command(m.cli, m.target, live.Leader), w)
}

// groupsLine lists the groups and marks the group of the selected row.
func groupsLine(t style.Theme, rows []row, cursor int) string {
	line := t.Paint(style.Dim, " groups:")
	for i, r := range rows {
		switch {
		case !startsGroup(rows, i):
		case r.Topic == rows[cursor].Topic:
			line += " " + t.Paint(style.Focus, "["+r.Topic+"]")
		default:
			line += "  " + t.Paint(style.Dim, r.Topic) + " "
		}
	}
	return line
}

// forecastLines draws the expected effect of an action, followed by the equivalent shell command.
func forecastLines(t style.Theme, title string, forecast []string, command string, w int) []string {
	out := []string{t.Paint(style.Dim, " "+strings.Repeat(t.Glyphs.Border.H, 2)) + " " + t.Paint(style.Strong, title) + t.Paint(style.Dim, ": expected result")}
	if len(forecast) == 0 {
		out = append(out, "   "+t.Paint(style.Dim, "This action is safe and runs without confirmation."))
	}
	for _, s := range forecast {
		out = append(out, component.Paragraph(t, style.Text, "   ", s, w-5)...)
	}
	if command != "" {
		line := "command line: " + command
		if component.Width(line) > w-4 {
			line = component.Cut("y copy: "+command, w-4, t.Glyphs.Ellipsis)
		}
		out = append(out, "   "+t.Paint(style.Dim, line))
	}
	return out
}

// targetsLine lists all targets and highlights the selected one.
func targetsLine(t style.Theme, s *data.Snapshot, target string, w int) string {
	for _, gap := range []string{"   ", "  "} {
		if line := joinTargets(t, s, target, gap); component.Width(line) <= w {
			return component.FitSpread(w, [2]string{line, t.Paint(style.Dim, "choose target ")}, [2]string{line, ""})
		}
	}
	return component.Cut(joinTargets(t, s, target, " "), w, t.Glyphs.Ellipsis)
}

func joinTargets(t style.Theme, s *data.Snapshot, target, gap string) string {
	line := " " + t.Paint(style.Focus, t.Glyphs.Left) + " "
	for _, id := range s.Targets() {
		glyph, role := t.Glyphs.Leader, style.Text
		word := ""
		if n := s.NodeByID(id); n != nil {
			glyph, role = page.StateStyle(t, n.State)
			word = " " + n.State.Label()
		} else if p := s.ProcessByName(id); p != nil {
			if p.State != data.ProcessRunning {
				glyph, role = t.Glyphs.Down, style.Bad
			} else if p.Mode != "" {
				word = " " + p.Mode
			}
		}
		if id == target {
			line += t.Paint(role, glyph) + t.Paint(style.Badge, " "+id+word+" ") + gap[1:]
			continue
		}
		line += t.Paint(role, glyph) + " " + id + gap
	}
	return line + t.Paint(style.Focus, t.Glyphs.Right)
}

func rowLine(t style.Theme, r row, cursor bool, w int) string {
	label := component.Pad(r.Label, 17)
	lead := component.CursorMark(t, cursor)
	asks := ""
	if r.verb != nil && r.verb.Confirm {
		asks = t.Paint(style.Warn, "confirm ")
	}
	text := lead + t.Paint(style.Focus, r.Key()) + "  " + t.Paint(style.Strong, label) + r.Help
	return component.FitSpread(w, [2]string{text, asks}, [2]string{text, ""})
}
