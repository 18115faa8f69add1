package overview

import (
	"fmt"
	"math"
	"time"

	"baton/node/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// lagPane draws the replication lag of each follower and the commit latency.
func (v view) lagPane(w, h int) []string {
	box := component.Box{Title: v.paintTitle("replication lag") + v.t.Paint(style.Dim, " 60s"), Focus: v.hasFocus(paneLag), Pad: v.tall}
	inner := box.Inner(w)
	var followers []*data.Node
	for i := range v.s.Nodes {
		if n := &v.s.Nodes[i]; n.ID != v.s.Leader {
			followers = append(followers, n)
		}
	}
	tail := v.commitLines(inner, h-2 > len(followers)+1)
	room := max(0, h-2-len(tail))
	each := 1
	if n := len(followers); n > 0 {
		each = max(1, min(4, room/n))
	}
	var lines []string
	for _, n := range followers {
		if len(lines)+each > room {
			break
		}
		lines = append(lines, v.lagRows(n, inner, each)...)
	}
	if len(followers) == 0 {
		lines = append(lines, v.t.Paint(style.Dim, "no followers"))
	}
	for len(lines) < room {
		lines = append(lines, "")
	}
	return box.Render(v.t, append(lines, tail...), w, h)
}

// lagRows draws a chart of one follower's lag, with the current value and the trend.
func (v view) lagRows(n *data.Node, w, rows int) []string {
	name := component.Pad(n.ID, max(2, min(10, v.longestNode())))
	recent := lastValues(n.Lag, sparkSpan)
	arrow := page.LagTrend(v.t, n, recent)
	figures := component.PadLeft(component.Bytes(n.LagBytes), 8) + component.PadLeft(textfmt.Seconds(n.LagSeconds), 6) + " " + arrow
	role := page.LagRole(n)
	if math.IsNaN(n.LagBytes) || n.State == data.StateDown {
		figures = v.t.Paint(style.Warn, component.PadLeft(v.noLagReason(n), 16))
	}
	chart := w - component.Width(name) - component.Width(figures) - 2
	if chart < 4 {
		return []string{component.Spread(name, figures, w)}
	}
	lines := component.Chart(v.t, recent, chart, rows, page.LagFloor)
	out := make([]string, rows)
	top := component.Peak(recent)
	for i := range lines {
		left, right := component.Pad("", component.Width(name)), ""
		if i == 0 && rows > 1 && top > 0 {
			right = v.t.Paint(style.Dim, "max "+component.Bytes(top))
		}
		if i == rows-1 {
			left, right = name, figures
		}
		out[i] = left + " " + v.t.Paint(role, lines[i]) + " " + right
	}
	return out
}

// noLagReason returns the reason why the node's lag is unknown.
func (v view) noLagReason(n *data.Node) string {
	switch n.State {
	case data.StateDown:
		return "down"
	case data.StatePaused:
		return "paused"
	case data.StateUnknown:
		return "unreachable"
	}
	return "not connected"
}

func (v view) commitLines(w int, both bool) []string {
	l := v.s.LeaderNode()
	if l == nil || l.Fresh != data.Fresh {
		return []string{v.t.Paint(style.Warn, "no commits: no leader is reachable")}
	}
	c := l.Status.Counters
	left := fmt.Sprintf("commit p50 %.1f ms  p99 %.1f ms", c.CommitP50, c.CommitP99)
	if q := l.Status.Quorum; l.State == data.StateNoQuorum || !q.OK {
		left = v.t.Paint(style.Bad, "sends blocked: no quorum for "+textfmt.Duration(time.Duration(c.NoQuorumMS)*time.Millisecond))
	}
	lines := []string{component.FitSpread(w, [2]string{left, l.Status.Sync}, [2]string{left, ""})}
	if both {
		in := formatRate(l.InRate)
		lines = append(lines, component.Spread("in  "+v.paintSpark(v.s.InRate, w-5-component.Width(in), style.Good), in, w))
	}
	return lines
}
