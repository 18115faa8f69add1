package overview

import (
	"baton/node/admin/problem"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
)

// Widths at which the layout changes, in terminal cells.
const (
	fullWidth  = 132 // minimum width for showing the failover and queue panes side by side
	fullHeight = 34
	minWidth   = 80
	minHeight  = 21
	cardWidth  = 24 // minimum width of a node card; a table is used if the cards do not fit
)

// layout holds the sizes of the panes, in cells.
type layout struct {
	w, h       int
	wide       bool // show the failover pane beside the queues
	tall       bool // use the taller form of the cards and the middle row
	singlePane bool // show one pane at a time because the terminal is small

	cards, middle, ledger, queues, events int // pane heights, including borders
	problems                              int // height of the problem pane
	problemRows                           []problemRow
	cardCols                              []int
	treeWidth, queueWidth                 int
	queueRows, eventRows                  int // visible rows in the queue and event panes
}

func (p *Page) layoutOf(f page.Frame) layout {
	l := layout{w: f.W, h: f.H}
	l.singlePane = f.W < minWidth || f.H < minHeight
	l.wide = f.W >= fullWidth
	l.tall = f.H >= fullHeight
	nodes := max(1, len(f.Snap.Nodes))
	l.cardCols = component.Split(f.W, nodes)
	if f.W/nodes < cardWidth {
		l.cardCols = nil // show the nodes as a table
	}
	if l.singlePane {
		l.queueRows, l.eventRows = max(0, f.H-4), max(0, f.H-3)
		return l
	}
	rows := shortProblemRows
	if l.tall {
		rows = tallProblemRows
	}
	if l.problemRows = p.problems.layoutRows(f, f.W-2, rows, p.focusedPane == paneProblems); len(l.problemRows) > 0 {
		l.problems = len(l.problemRows) + 2
	}
	l.computeHeights(f.Snap, nodes)
	if l.queues < minQueuesHeight {
		p.hidePanes(&l, f)
	}
	l.treeWidth, l.queueWidth = max(38, f.W*46/100), f.W
	if l.wide {
		l.treeWidth, l.queueWidth = f.W/3, f.W-46
	}
	l.queueRows, l.eventRows = max(0, l.queues-3), max(0, l.events-2)
	return l
}

func (l *layout) computeHeights(s *data.Snapshot, nodes int) {
	l.cards, l.middle = 6, 6
	if l.tall {
		l.cards, l.middle = 9, 11
	}
	if l.cardCols == nil {
		l.cards = min(nodes+3, l.h*2/5)
	}
	if s.Ledger.OK {
		l.ledger = 1
	}
	rest := l.h - l.problems - l.cards - l.middle - l.ledger
	if !l.tall && rest > 13 { // use spare rows to list every ZooKeeper member
		grow := min(rest-13, max(0, nodes+3-l.middle), 4)
		l.middle, rest = l.middle+grow, rest-grow
	}
	// The events pane gets the rows that the queues do not need. Both panes have a minimum height.
	want := len(s.Queues) + 3
	l.queues = max(minQueuesHeight, min(want, (rest*6+2)/10))
	if l.wide && l.tall {
		l.queues = max(l.queues, 9)
	}
	l.queues = min(l.queues, rest-3)
	l.events = rest - l.queues
}

// Minimum heights of panes, including borders.
const (
	minQueuesHeight = 4
	minEventsHeight = 3
)

// hidePanes hides the panes that matter least if the problem list leaves too few rows for all of
// them. The queues take precedence if the first problem concerns messages. The stopwatch is always
// shown.
func (p *Page) hidePanes(l *layout, f page.Frame) {
	rest := l.queues + l.events
	wantQueues := p.focusedPane == paneQueues || p.queues.Filter() != ""
	if list := visibleProblems(f); len(list) > 0 && p.focusedPane != paneEvents {
		wantQueues = wantQueues || list[0].Object == problem.OnQueue || list[0].Object == problem.OnTopic
	}
	needsMiddle := displayedFailover(f) != nil || p.focusedPane == paneTree || p.focusedPane == paneLag
	if !needsMiddle && (wantQueues || rest < minEventsHeight) || rest < 0 {
		rest, l.middle = rest+l.middle, 0
	}
	switch {
	case wantQueues && rest >= minQueuesHeight && rest < 2*minQueuesHeight+minEventsHeight:
		l.queues = rest
	case rest >= minQueuesHeight+minEventsHeight:
		l.queues = max(minQueuesHeight, min(len(f.Snap.Queues)+3, rest-minEventsHeight))
	default:
		l.queues = 0
	}
	l.events = rest - l.queues
}

// rect is the position and size of a pane.
type rect struct{ kind, node, x, y, w, h int }

// paneRects returns the visible panes in tab order. During a failover, the stopwatch replaces the
// ZooKeeper and lag panes.
func (l layout) paneRects(f page.Frame) []rect {
	var out []rect
	if l.problems > 0 {
		out = append(out, rect{kind: paneProblems, w: l.w, h: l.problems})
	}
	x := 0
	for i, w := range l.cardCols {
		if i < len(f.Snap.Nodes) {
			out = append(out, rect{kind: paneNode, node: i, x: x, y: l.problems, w: w, h: l.cards})
		}
		x += w
	}
	for i := range f.Snap.Nodes {
		if l.cardCols == nil {
			out = append(out, rect{kind: paneNode, node: i, y: l.problems + i + 2, w: l.w, h: 1})
		}
	}
	y := l.problems + l.cards
	if displayedFailover(f) != nil {
		out = append(out, rect{kind: paneFailovers, y: y, w: l.w, h: l.middle})
	} else {
		out = append(out, rect{kind: paneTree, y: y, w: l.treeWidth, h: l.middle},
			rect{kind: paneLag, x: l.treeWidth, y: y, w: l.w - l.treeWidth, h: l.middle})
	}
	y += l.middle + l.ledger
	out = append(out, rect{kind: paneQueues, y: y, w: l.queueWidth, h: l.queues})
	if l.wide {
		out = append(out, rect{kind: paneFailovers, x: l.queueWidth, y: y, w: l.w - l.queueWidth, h: l.queues})
	}
	return append(out, rect{kind: paneEvents, y: y + l.queues, w: l.w, h: l.events})
}
