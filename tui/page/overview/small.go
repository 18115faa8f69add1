package overview

import (
	"strings"

	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/page/queuelist"
	"baton/tui/style"
)

// renderSmall draws the layout for small terminals: one line of nodes and the focused pane.
func (p *Page) renderSmall(f page.Frame, l layout) []string {
	v := view{Page: p, Frame: f, layout: l, t: f.Theme, s: f.Snap}
	out := []string{v.nodesLine(f.W)}
	if f.H < 5 {
		return out[:min(len(out), f.H)]
	}
	h := f.H - 1
	if r := displayedFailover(f); r != nil && h >= 6 && f.W >= 40 {
		watch := v.renderStopwatch(r, f.W, 6)
		out, h = append(out, watch...), h-6
	}
	if h < 3 {
		return out
	}
	if len(f.Replay) > 0 {
		return append(out, v.replayPane(f.W, h)...)
	}
	switch p.currentPane(f) {
	case paneProblems:
		out = append(out, v.problemsPane(p.problems.layoutRows(f, f.W-2, h-2, true), f.W)...)
	case paneNode:
		if len(f.Snap.Nodes) == 0 {
			break
		}
		v.tall = h >= 9 && f.W >= 40
		i := min(p.node, len(f.Snap.Nodes)-1)
		v.node = i
		card := min(h, 6)
		if v.tall {
			card = 9
		}
		out = append(out, v.renderCard(i, f.W, card)...)
		if h-card >= 3 {
			out = append(out, v.eventsPane(f.W, h-card)...)
		}
	case paneTree:
		out = append(out, v.treePane(f.W, h)...)
	case paneLag:
		out = append(out, v.lagPane(f.W, h)...)
	case paneQueues:
		out = append(out, p.queues.Render(f, f.W, h, queuelist.Options{Title: "queues", Focus: true})...)
	case paneEvents:
		out = append(out, v.eventsPane(f.W, h)...)
	}
	return out
}

// nodesLine returns the state symbol, name and lag of every node on one line.
func (v view) nodesLine(w int) string {
	long, short := "", ""
	for i := range v.s.Nodes {
		n := &v.s.Nodes[i]
		g, role := page.StateStyle(v.t, n.State)
		word := " " + n.State.Label()
		if n.State.Follows() {
			word = strings.TrimRight(" "+component.Bytes(n.LagBytes)+" "+page.TimeLeft(n), " ")
		}
		long += v.t.Paint(role, g) + " " + n.ID + word + "  "
		short += v.t.Paint(role, g) + n.ID + " "
	}
	if long == "" {
		return v.t.Paint(style.Dim, component.Cut("no node has responded yet", w, ""))
	}
	return component.Fit(w, " "+long, long, short)
}
