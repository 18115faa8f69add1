package overview

import (
	"baton/tui/diagram"
	"baton/tui/page"
)

// Sizes at which the layout changes, in terminal cells.
const (
	wideWidth  = 132 // minimum width for the phase chart beside the explanations of a replay
	airyHeight = 30  // minimum height for a blank row above the caption and below the hint
	fullHeight = 18  // minimum height for showing the queues together with another pane
)

// Heights of the parts, in rows. The heights of panes include their borders.
const (
	captionRows     = 3
	minPaneHeight   = 3
	minQueuesHeight = 5
	maxEventsHeight = 10
	minRestHeight   = 6 // the diagram leaves at least these rows, if it can
	replayHeight    = 8 // all explanations of a replay, and its keys
)

// area is a range of rows. A part with no rows is hidden.
type area struct{ y, h int }

func (a area) end() int { return a.y + a.h }

func (a area) contains(y int) bool { return a.y <= y && y < a.end() }

// layout holds the rows of each part, from top to bottom. The diagram depends only on the size of the
// terminal and on the number of nodes, so it keeps its place during a failover. The other parts get rows
// in this order: the caption and the hint, the problems, the queues, and the events.
type layout struct {
	diagram, caption, hint, problems, events, queues area

	captionLines []string
	hintLine     string
	problemRows  []problemRow
}

// layoutOf divides the rows of the screen among its areas.
func (p *Page) layoutOf(f page.Frame) layout {
	var l layout
	nodes := len(f.Snap.Nodes)
	fullRows := f.H + f.DialogRows // the diagram keeps its height while a dialog is open
	// The diagram gets at most about half of the screen, and less if there are few nodes.
	maxDiagramRows := min(fullRows/2+1, fullRows/4+3*nodes, fullRows-minRestHeight)
	l.diagram.h = min(f.H, diagram.Height(nodes, maxDiagramRows))

	gap := 0 // blank rows above the caption, and also below the hint
	if f.H >= airyHeight && f.H-l.diagram.h >= 2 {
		gap = 1
	}
	rowsBelow := max(0, f.H-l.diagram.h-2*gap)
	pane := p.currentPane(f)
	l.queues.h = queuesHeight(f, pane == paneProblems || pane == paneEvents, rowsBelow)
	p.layoutMiddle(&l, f, rowsBelow-l.queues.h)
	if pane != paneEvents && l.queues.h > 0 {
		l.growQueues(len(f.Snap.Queues))
	}
	if gap == 0 && l.events.h == minPaneHeight-1 && l.problems.h == 0 { // too few rows for a pane
		gap = 1
		l.events.h = 0
	}

	l.caption.y = l.diagram.end() + gap
	l.hint.y = l.caption.end()
	l.problems.y = l.hint.end() + gap
	l.events.y = l.problems.end()
	l.queues.y = l.events.end()
	return l
}

// queuesHeight returns how many of the rows below the diagram are reserved for the queues. On a low
// screen, a replay or a focused middle pane takes precedence.
func queuesHeight(f page.Frame, middleFocused bool, rows int) int {
	switch {
	case len(f.Replay) > 0 && rows < replayHeight+minQueuesHeight:
		return 0
	case f.H >= fullHeight:
		return min(rows, minQueuesHeight)
	case rows > minPaneHeight && !middleFocused:
		return max(minPaneHeight+1, rows-2)
	}
	return 0
}

// growQueues gives rows of the events to the queues, until all queues fit. It also gives them the rows
// beyond maxEventsHeight. A large terminal keeps a few events beside any number of queues.
func (l *layout) growQueues(queues int) {
	const borderAndHeader = 3 // the borders and the column titles
	spare := l.events.h
	if spare > maxEventsHeight {
		spare -= maxEventsHeight / 2
	}
	wanted := max(queues+borderAndHeader-l.queues.h, l.events.h-maxEventsHeight)
	moved := max(0, min(spare, wanted))
	l.events.h -= moved
	l.queues.h += moved
}

// layoutMiddle divides the h rows between the diagram and the queues. A replay takes all of them for
// its explanations. Otherwise the problems take precedence over the events, and a focused pane takes
// rows from the caption.
func (p *Page) layoutMiddle(l *layout, f page.Frame, h int) {
	l.hintLine = p.hint(f)
	if l.hintLine != "" && h > 1 {
		l.hint.h = 1
	}
	if len(f.Replay) > 0 {
		l.caption.h = h - l.hint.h
		return
	}
	const borders = 2
	const focused, unfocused = true, false
	pane := p.currentPane(f)
	innerWidth := f.W - borders

	// Limit the caption to the rows that the focused pane leaves.
	captionLimit := h - l.hint.h
	switch pane {
	case paneProblems:
		focusedRows := p.problems.layoutRows(f, innerWidth, min(captionLimit-borders, maxProblemRows), focused)
		captionLimit -= len(focusedRows) + borders
	case paneEvents:
		captionLimit -= 2 * minPaneHeight
	}
	captionLimit = max(0, min(captionLimit, captionRows))
	l.caption.h = captionLimit // blank rows keep the hint in its place, unless the problems need them
	problems := p.problems.layoutRows(f, innerWidth, maxProblemRows, unfocused)
	if len(problems) > 0 {
		l.caption.h = max(0, min(captionLimit, h-l.hint.h-len(problems)-borders))
		captionLimit = min(captionLimit, max(l.caption.h, captionRows-1))
	}
	l.captionLines = caption(f, captionLimit)
	l.caption.h = max(l.caption.h, len(l.captionLines))

	// The problems and the events share the remaining rows.
	paneRows := h - l.hint.h - l.caption.h
	if pane != paneEvents || paneRows >= 3*minPaneHeight {
		l.problemRows = p.problems.layoutRows(f, innerWidth, min(paneRows-borders, maxProblemRows), pane == paneProblems)
	}
	if len(l.problemRows) > 0 {
		l.problems.h = len(l.problemRows) + borders
	}
	l.events.h = paneRows - l.problems.h
}
