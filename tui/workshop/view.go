package workshop

import (
	"fmt"
	"strings"

	"baton/node/textfmt"
	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/style"
)

// View implements tea.Model.
func (m *Model) View() string {
	t := m.cfg.Theme
	seats := m.cfg.Room.Seats()
	title := " " + t.Paint(style.Strong, "baton workshop") + fmt.Sprintf("  %d of %d seats taken", countTaken(seats), len(seats))
	lines := []string{component.FitSpread(m.w, [2]string{title, m.cfg.Budget(len(seats)) + " "}, [2]string{title, ""})}
	if a := m.cfg.SSHInfo; a != nil {
		join, key := " "+t.Paint(style.Accent, a.Command), t.Paint(style.Dim, " host key "+a.Fingerprint)
		if component.Width(join)+component.Width(key) < m.w { // the host key fingerprint fits on the same line
			join, key = join+" "+key, ""
		}
		if lines = append(lines, join); key != "" {
			lines = append(lines, key)
		}
	}
	table := component.Box{Title: t.Paint(style.Strong, "seats"), Focus: m.dialogs.Top() == nil}
	height := m.h - len(lines) - 1
	rows := m.seatRows(seats)
	var problem []string
	if s := seats[m.cursor.At]; s.Problem != "" {
		problem = component.Paragraph(t, style.Bad, "  ", fmt.Sprintf("seat %d: %s", s.Number, component.Clean(strings.Join(strings.Fields(s.Problem), " "))), m.w-4)
		problem = append([]string{""}, problem[:min(len(problem), max(1, height/2))]...)
	}
	show := max(1, height-3-len(problem))
	from := component.Scroll(m.cursor.At, show, len(rows)-1)
	shown := append([]string{rows[0]}, rows[1+from:min(len(rows), 1+from+show)]...)
	lines = append(lines, table.Render(t, append(shown, problem...), m.w, height)...)
	lines = append(lines, m.footerLine())
	return component.Finalize(t, m.dialogs.Overlay(lines, m.w, m.h), m.w, m.h)
}

// footerLine returns the status message, or else the keys.
func (m *Model) footerLine() (line string) {
	t := m.cfg.Theme
	if m.status.Text != "" {
		role := style.Accent
		if m.status.IsError {
			role = style.Bad
		}
		return " " + t.Paint(role, component.Cut(m.status.Text, m.w-1, t.Glyphs.Ellipsis))
	}
	for _, b := range m.keyMap() {
		line += " " + t.Paint(style.Strong, b.Key()) + " " + t.Paint(style.Dim, b.Label) + " "
	}
	return line
}

// seatRows returns the table header and one line per seat.
func (m *Model) seatRows(seats []Seat) []string {
	t := m.cfg.Theme
	cells := func(lead string, c ...string) string {
		widths := []int{3, 13, 10, 7, 6, 10, 8, 5, 20}
		line := lead
		if m.w < 90 { // omit the PORTS column on narrow terminals
			c = c[:min(len(c), len(widths))]
		}
		for i, s := range c {
			if i < len(widths) {
				s = component.Cut(s, widths[i]-1, t.Glyphs.Ellipsis)
			}
			if i < len(c)-1 {
				s = component.Pad(s, widths[i])
			}
			line += s
		}
		return line
	}
	out := []string{t.Paint(style.Dim, cells("  ", "#", "LOGIN", "HEALTH", "LEADER", "EPOCH", "FAILOVERS", "LAST", "LOST", "LESSON", "PORTS"))}
	for i, s := range seats {
		lead := component.CursorMark(t, i == m.cursor.At)
		login := s.Login
		switch {
		case login == "":
			out = append(out, cells(lead, fmt.Sprint(s.Number), t.Paint(style.Dim, "free")))
			continue
		case !s.Connected:
			login += " (left)"
		}
		if s.Problem != "" {
			login = t.Paint(style.Bad, "! "+login)
		}
		if s.Snapshot == nil {
			out = append(out, cells(lead, fmt.Sprint(s.Number), login, t.Paint(style.Warn, "starting")))
			continue
		}
		out = append(out, cells(lead, append([]string{fmt.Sprint(s.Number), login}, m.clusterCells(s)...)...))
	}
	return out
}

// clusterCells returns the table cells that describe the cluster of a seat.
func (m *Model) clusterCells(s Seat) []string {
	t, snap := m.cfg.Theme, s.Snapshot
	_, role := page.HealthStyle(t, snap.Health)
	count, last := 0, ""
	for _, r := range snap.Failovers {
		if r.FalseAlarm() {
			continue
		}
		count++
		last = "ongoing"
		if r.Done() {
			last = textfmt.Duration(r.FirstReceipt.Sub(r.Fault))
		}
	}
	lost := t.Paint(style.Good, "0")
	if snap.Ledger.Lost > 0 {
		lost = t.Paint(style.Bad, fmt.Sprint(snap.Ledger.Lost))
	}
	taken := ""
	if l := snap.Lesson; l != nil && l.Name != "" {
		taken = fmt.Sprintf("%s %d/%d", l.Name, min(l.Step+1, len(l.Steps)), len(l.Steps))
		if l.Step >= len(l.Steps) {
			taken = l.Name + " " + t.Glyphs.OK
		}
	}
	return []string{t.Paint(role, strings.ToLower(snap.Health.Label())), snap.Leader, fmt.Sprint(snap.Epoch), fmt.Sprint(count), last, lost, taken, fmt.Sprint(s.BasePort)}
}
