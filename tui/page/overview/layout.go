package overview

import (
	"baton/tui/diagram"
	"baton/tui/page"
)

// Sizes at which the layout changes, in terminal cells.
const (
	wideWidth  = 132 // minimum width for the phase chart beside the explanations of a replay
	fullHeight = 18  // minimum height for showing the queues together with another pane
)

// Heights of the parts, in rows. The heights of panes include their borders.
const (
	captionRows     = 3
	minPaneHeight   = 3
	minQueuesHeight = 5
	// minMiddleHeight is the room between the diagram and the queues in a terminal of 24 rows. It holds
	// all explanations of a replay.
	minMiddleHeight = 8
)

// area is a range of rows. A part with no rows is hidden.
type area struct{ y, h int }

func (a area) contains(y int) bool { return a.y <= y && y < a.y+a.h }

// layout holds the rows of each part, from top to bottom. The diagram and the queues depend only on
// the size of the terminal and on the numbers of nodes and queues, so they keep their places during a
// failover. The other parts share the rows between them.
type layout struct {
	diagram, caption, hint, problems, events, queues area

	captionLines []string
	hintLine     string
	problemRows  []problemRow
}

func (p *Page) layoutOf(f page.Frame) layout {
	var l layout
	spare := f.H - minMiddleHeight - minQueuesHeight
	const compactDiagram = 8 // a quarter of the rows beyond this height goes to the panes
	l.diagram.h = min(f.H, diagram.Height(len(f.Snap.Nodes), min(spare, compactDiagram+(spare-compactDiagram)*3/4)))
	rest := f.H - l.diagram.h
	pane := p.currentPane(f)
	switch {
	case f.H >= fullHeight:
		l.queues.h = min(rest, max(minQueuesHeight, min(len(f.Snap.Queues)+3, (rest-minMiddleHeight)*2/3)))
	case len(f.Replay) == 0 && rest > minPaneHeight && pane != paneProblems && pane != paneEvents:
		l.queues.h = max(minPaneHeight+1, rest-2)
	}
	p.layoutMiddle(&l, f, rest-l.queues.h)
	y := 0
	for _, a := range []*area{&l.diagram, &l.caption, &l.hint, &l.problems, &l.events, &l.queues} {
		a.y, y = y, y+a.h
	}
	return l
}

// layoutMiddle divides the h rows between the diagram and the queues. A replay takes all of them for
// its explanations. Otherwise the problems take precedence over the events, and a focused pane takes
// rows from the caption.
func (p *Page) layoutMiddle(l *layout, f page.Frame, h int) {
	if l.hintLine = p.hint(f); l.hintLine != "" && h > 1 {
		l.hint.h = 1
	}
	if len(f.Replay) > 0 {
		l.caption.h = h - l.hint.h
		return
	}
	pane := p.currentPane(f)
	rows := h - l.hint.h
	switch pane {
	case paneProblems:
		rows -= len(p.problems.layoutRows(f, f.W-2, min(rows-2, maxProblemRows), true)) + 2
	case paneEvents:
		rows -= 2 * minPaneHeight
	}
	rows = max(0, min(rows, captionRows))
	l.captionLines = caption(f, rows)
	l.caption.h = rows // blank rows keep the hint in its place, unless the problems need them
	if problems := p.problems.layoutRows(f, f.W-2, maxProblemRows, false); len(problems) > 0 {
		l.caption.h = max(len(l.captionLines), min(rows, h-l.hint.h-len(problems)-2))
	}
	rest := h - l.hint.h - l.caption.h
	if pane != paneEvents || rest >= 3*minPaneHeight {
		l.problemRows = p.problems.layoutRows(f, f.W-2, min(rest-2, maxProblemRows), pane == paneProblems)
	}
	if len(l.problemRows) > 0 {
		l.problems.h = len(l.problemRows) + 2
	}
	l.events.h = rest - l.problems.h
	if l.events.h < minPaneHeight && l.problems.h > 0 {
		l.problems.h, l.events.h = rest, 0
	}
}
