package lesson

import (
	"fmt"

	"baton/node/admin/failover"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/failovers"
	"baton/tui/style"
)

func (p *Page) render(f page.Frame) []string {
	l := f.Snap.Lesson
	if p.showsContents(l) {
		return p.renderContents(f, l)
	}
	v := view{Page: p, Frame: f, t: f.Theme, s: f.Snap, l: l}
	run, failed := v.lessonFailover()
	if f.W < 110 || f.H < 24 {
		nodes, chart := 3, 0
		text := v.stepLines(component.Box{Pad: true}.Inner(f.W), f.H)
		if f.H < 14 || l.Step < len(l.Steps) && l.Steps[l.Step].Ready && len(text)+2 > f.H-nodes { // a long explanation needs the rows
			nodes = 0
		}
		if failed && f.H-nodes-len(text)-2 >= chartRows {
			chart = chartRows
		}
		out := append(v.renderNodes(f.W, nodes), v.renderStep(f.W, max(0, f.H-nodes-chart))...)
		if chart > 0 {
			out = append(out, failovers.Chart(f, run, f.W, chart)...)
		}
		return out
	}
	left := max(50, f.W*45/100)
	right := f.W - left
	side := v.renderNodes(right, 3)
	side = append(side, v.renderMessageCounts(right, 5)...)
	if failed {
		side = append(side, failovers.Chart(f, run, right, chartRows)...)
	}
	if h := len(v.audienceLines(right - 4)); h > 0 {
		side = append(side, v.renderAudience(right, min(h+2, f.H-len(side)))...)
	}
	side = append(side, v.renderStepList(right, min(f.H-len(side), len(l.Steps)+2))...)
	if rest := f.H - len(side); rest > 2 {
		side = append(side, v.renderEvents(right, rest)...)
	}
	return component.JoinHorizontal([]int{left, right}, v.renderStep(left, f.H), side)
}

// chartRows is the height of the failover chart.
const chartRows = 9

// lessonFailover returns the newest failover, and reports whether it began during the lesson.
func (v view) lessonFailover() (failover.Run, bool) {
	for i := len(v.s.Failovers) - 1; i >= 0; i-- {
		if r := v.s.Failovers[i]; !r.FalseAlarm() {
			return r, r.Fault.After(v.l.Begun)
		}
	}
	return failover.Run{}, false
}

type view struct {
	*Page
	page.Frame
	t style.Theme
	s *data.Snapshot
	l *data.Lesson
}

// renderNodes draws the state of every node on one line.
func (v view) renderNodes(w, h int) []string {
	if h < 3 {
		return nil
	}
	line := ""
	for i := range v.s.Nodes {
		n := &v.s.Nodes[i]
		g, role := page.StateStyle(v.t, n.State)
		text := n.State.Label()
		if n.State.Follows() {
			text = n.Detail()
			if n.LagBytes > 0 && n.State != data.StateInSync {
				text += " -" + component.BytesShort(n.LagBytes)
			}
		}
		if n.State == data.StateStaleLeader { // distinguish a stale leader even without color
			text += " " + n.Detail()
		}
		line += "  " + v.t.Paint(role, g) + " " + n.ID + " " + v.t.Paint(role, text)
	}
	return component.Box{Title: v.t.Paint(style.Strong, "nodes")}.Render(v.t, []string{line}, w, h)
}

func (v view) renderMessageCounts(w, h int) []string {
	l := v.s.Ledger
	lost := v.t.Paint(style.Good, "0")
	if l.Lost > 0 {
		lost = v.t.Paint(style.Bad, component.Grouped(l.Lost))
	}
	lines := []string{
		fmt.Sprintf(" sent %s   confirmed %s   received %s", component.Grouped(l.Sent), component.Grouped(l.Receipted), component.Grouped(l.Received)),
		" lost " + lost + fmt.Sprintf("   duplicates %d   in doubt %d", l.Duplicates, l.InDoubt),
		" in " + component.Spark(v.t, v.s.InRate, max(0, w-16)) + " " + component.Short(l.Rate) + "/s",
	}
	return component.Box{Title: v.t.Paint(style.Strong, "message counts")}.Render(v.t, lines, w, h)
}

func (v view) renderStepList(w, h int) []string {
	var lines []string
	for i, s := range v.l.Steps {
		mark, role := v.t.Glyphs.Pending, style.Dim
		switch {
		case i < v.l.Step:
			mark, role = v.t.Glyphs.OK, style.Good
		case i == v.l.Step:
			mark, role = v.t.Glyphs.Cursor, style.Focus
		}
		lines = append(lines, v.t.Paint(role, fmt.Sprintf(" %s %d  ", mark, i+1))+s.Title)
	}
	return component.Box{Title: v.t.Paint(style.Strong, "steps")}.Render(v.t, lines, w, h)
}

func (v view) renderEvents(w, h int) []string {
	var lines []string
	for _, e := range v.s.Events[max(0, len(v.s.Events)-(h-2)):] {
		lines = append(lines, component.WrapHanging(v.t.Paint(style.Dim, e.At.Format("15:04:05.000"))+" "+component.Pad(e.Node, 4)+" ", data.CauseFirst(e.Text), w-2)...)
	}
	return component.Box{Title: v.t.Paint(style.Strong, "events")}.Render(v.t, lines[max(0, len(lines)-(h-2)):], w, h)
}
