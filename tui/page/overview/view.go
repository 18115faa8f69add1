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
	l := p.layoutOf(f)
	if l.singlePane {
		return p.renderSmall(f, l)
	}
	v := view{Page: p, Frame: f, layout: l, t: f.Theme, s: f.Snap}
	out := append(v.problemsPane(l.problemRows, l.w), v.cardsRow()...)
	if l.middle > 0 {
		out = append(out, v.middleRow()...)
	}
	if l.ledger > 0 && (len(f.Replay) == 0 || f.H > minHeight) { // a replay needs the row for its explanations
		out = append(out, v.messageCountsLine(l.w))
	}
	if len(f.Replay) > 0 {
		return append(out, v.replayPanes(f.H-len(out))...)
	}
	queues := p.queues.Render(f, l.queueWidth, l.queues, queuelist.Options{Title: "queues", Focus: v.hasFocus(paneQueues), Pad: v.tall})
	if l.wide {
		side := l.w - l.queueWidth
		queues = component.JoinHorizontal([]int{l.queueWidth, side}, queues, v.failoverPane(side, l.queues))
	}
	out = append(out, queues...)
	if l.events < minEventsHeight {
		return out
	}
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
	return component.JoinHorizontal(v.cardCols, blocks...)
}

// middleRow draws the ZooKeeper and lag panes, or the stopwatch during a failover.
func (v view) middleRow() []string {
	if r := displayedFailover(v.Frame); r != nil {
		return v.renderStopwatch(r, v.w, v.middle)
	}
	lag := v.w - v.treeWidth
	return component.JoinHorizontal([]int{v.treeWidth, lag}, v.treePane(v.treeWidth, v.middle), v.lagPane(lag, v.middle))
}

func (v view) paintTitle(name string) string { return v.t.Paint(style.Strong, name) }

func (v view) hasFocus(kind int) bool { return v.currentPane(v.Frame) == kind }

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
		tb.Rows = append(tb.Rows, []string{n.ID, v.t.Paint(role, g+" "+n.StateText()) + v.staleMark(n), v.formatPosition(n), lagText(n),
			formatPercent(n.CPU), component.BytesShort(float64(n.Status.Process.RSSBytes)), strconv.Itoa(pidOf(n))})
	}
	return component.Box{Title: v.t.Paint(style.Strong, "nodes"), Focus: v.hasFocus(paneNode)}.Render(v.t, tb.Render(v.t, w-2, h-2), w, h)
}

// messageCountsLine returns the load generator's message counts on one line.
func (v view) messageCountsLine(w int) string {
	l := v.s.Ledger
	t := v.t
	lost := t.Paint(style.Good, t.Glyphs.OK+" LOST 0")
	if l.Lost > 0 {
		lost = t.Paint(style.Bad, t.Glyphs.Down+" LOST "+component.Grouped(l.Lost))
	}
	count := func(name string, n uint64, bad style.Role) string {
		s := name + " " + component.Grouped(n)
		if n > 0 && bad != style.Text {
			return t.Paint(bad, s)
		}
		return s
	}
	head := t.Paint(style.Accent, " load") + " " + formatRate(l.Rate)
	sent, got, recv := count("sent", l.Sent, style.Text), count("confirmed", l.Receipted, style.Text), count("received", l.Received, style.Text)
	dup, doubt := count("dup", l.Duplicates, style.Warn), count("in doubt", l.InDoubt, style.Warn)
	order := count("out of order", l.OutOfOrder, style.Warn)
	const gap = "   "
	return component.Fit(w,
		head+gap+sent+gap+got+gap+recv+gap+lost+gap+count("duplicates", l.Duplicates, style.Warn)+gap+order+gap+doubt,
		head+"  "+sent+"  "+got+"  "+recv+"  "+lost+"  "+dup+"  "+doubt,
		head+"  "+sent+"  "+got+"  "+recv+"  "+lost+"  "+dup,
		head+" "+sent+" "+lost+" "+dup, lost)
}
