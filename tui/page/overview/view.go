package overview

import (
	"strconv"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/queuelist"
	"baton/tui/style"
)

func (p *Page) render(f page.Frame) []string {
	l := layoutOf(f)
	if l.singlePane {
		return p.renderSmall(f, l)
	}
	v := view{Page: p, Frame: f, layout: l, t: f.Theme, s: f.Snap}
	out := v.cardsRow()
	out = append(out, v.middleRow()...)
	if l.ledger > 0 {
		out = append(out, v.ledgerLine(l.w))
	}
	queues := p.queues.Render(f, l.queueWidth, l.queues, queuelist.Options{Title: "queues", Focus: v.hasFocus(paneQueues), Pad: v.tall})
	if l.wide {
		side := l.w - l.queueWidth
		queues = component.Beside([]int{l.queueWidth, side}, queues, v.failoverPane(side, l.queues))
	}
	out = append(out, queues...)
	return append(out, v.eventsPane(l.w, l.events)...)
}

// view holds the input for drawing one frame.
type view struct {
	*Page
	page.Frame
	layout
	t style.Theme
	s *data.Snapshot
}

func (v view) cardsRow() []string {
	if v.cardCols == nil {
		return v.nodesTable(v.w, v.cards)
	}
	if len(v.s.Nodes) == 0 {
		text := "no node has responded yet"
		if v.s.Tree.Foreign {
			text = "ActiveMQ cluster: only the election state is available; press 2"
		}
		return component.Box{Title: v.t.Paint(style.Strong, "nodes")}.Render(v.t,
			[]string{"", component.Center(v.t.Paint(style.Dim, text), v.w-2)}, v.w, v.cards)
	}
	blocks := make([][]string, len(v.s.Nodes))
	for i := range v.s.Nodes {
		blocks[i] = v.renderCard(i, v.cardCols[i], v.cards)
	}
	return component.Beside(v.cardCols, blocks...)
}

// middleRow draws the ZooKeeper and lag panes, or the stopwatch during a failover.
func (v view) middleRow() []string {
	if r := displayedFailover(v.Frame); r != nil {
		return v.renderStopwatch(r, v.w, v.middle)
	}
	lag := v.w - v.treeWidth
	return component.Beside([]int{v.treeWidth, lag}, v.treePane(v.treeWidth, v.middle), v.lagPane(lag, v.middle))
}

func (v view) paintTitle(name string) string { return v.t.Paint(style.Strong, name) }

func (v view) hasFocus(kind int) bool { return v.focusedPane == kind }

// nodesTable draws the nodes as table rows, for clusters that have too many nodes for cards.
func (v view) nodesTable(w, h int) []string {
	tb := component.Table{
		Columns: []component.Column{{Title: "NODE", Width: 10}, {Title: "STATE"}, {Title: "POSITION", Width: 15, Right: true},
			{Title: "LAG", Width: 8, Right: true}, {Title: "CPU", Width: 5, Right: true}, {Title: "RSS", Width: 6, Right: true}, {Title: "PID", Width: 8, Right: true}},
		Cursor: -1, Focus: v.hasFocus(paneNode),
	}
	if v.hasFocus(paneNode) {
		tb.Cursor = min(v.node, len(v.s.Nodes)-1)
	}
	for i := range v.s.Nodes {
		n := &v.s.Nodes[i]
		g, role := page.StateStyle(v.t, n.State)
		word := n.State.Label()
		if d := n.Detail(); d != "" {
			word += " " + d
		}
		tb.Rows = append(tb.Rows, []string{n.ID, v.t.Paint(role, g+" "+word) + v.staleMark(n), v.formatPosition(n), lagText(n),
			formatPercent(n.CPU), component.BytesShort(float64(n.Status.Process.RSSBytes)), strconv.Itoa(pidOf(n))})
	}
	tb.Offset = component.Scroll(0, max(0, tb.Cursor), h-3, len(tb.Rows))
	return component.Box{Title: v.t.Paint(style.Strong, "nodes"), Focus: v.hasFocus(paneNode)}.Render(v.t, tb.Render(v.t, w-2, h-2), w, h)
}
