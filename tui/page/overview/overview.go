// Package overview implements the home screen. It shows the cluster diagram with its caption, the
// problems or the events, and the queues.
package overview

import (
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi/problem"
	"baton/tui/data"
	"baton/tui/diagram"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/page/queuelist"
)

// Kinds of focusable panes.
const (
	paneNode = iota
	paneTree
	paneProblems
	paneEvents
	paneQueues
)

// problemsView is the noun that focuses the problem list.
const problemsView = "problem"

// Screen is the registry entry of this screen.
var Screen = page.Screen{
	Name: "overview",
	Help: "problems, nodes, lag, queues and events",
	Nouns: []string{
		problemsView, "alert", "alarm", "warning", "health", "status", "node", "broker",
		"member", "follower", "process", "disk", "load", "cluster", "home",
	},
	New: func(ctx *page.Context) page.Page { return &Page{ctx: ctx, queues: queuelist.NewBrief()} },
}

var explanations = []dialog.Explanation{
	paneNode: {
		Title: "diagram",
		Text: "The clients use the leader, which replicates its log to the followers. " +
			"Each row shows the log of one node: a line for the older writes, and one cell for each second with writes. " +
			"The second is above a cell, and its number of messages is below. " +
			"A filled cell is on disk, and a hollow one only in memory. A dot is missing, and x is divergent. " +
			"A check mark means that the writes above it are confirmed. " +
			"After a fault, a second is split where a log ends, so a longer log has more cells.",
		Terms: []string{"leader", "follower", "commit", "lag", "epoch", "in sync"},
	},
	paneTree: {
		Title: "zookeeper",
		Text: "This pane shows each node's ZooKeeper session, and its part in the current election. " +
			"A node votes by sealing the new epoch and publishing the end of its log. " +
			"The session of a disconnected node ends after a timeout. The countdown is an estimate. " +
			"Messages do not pass through ZooKeeper, so the leader keeps serving if ZooKeeper is down.",
		Terms: []string{"epoch", "sealed", "elected", "suspected", "quorum", "session"},
	},
	paneProblems: {
		Title: "problems",
		Text: "This pane lists the conditions that need attention, most important first. " +
			"It needs no configuration, and baton status shows the same list. " +
			"Press enter to open the cause of a problem and to see the remedy. " +
			"Press y to copy the command for that action.",
		Terms: []string{"quorum", "in sync", "unacked", "dead letter"},
	},
	paneQueues: queuelist.Explanation,
	paneEvents: {
		Title: "events",
		Text:  "This pane lists the state changes of the nodes and your own actions, oldest first.",
		Terms: []string{"suspected", "sealed", "elected", "promoted"},
	},
}

// Page is the model of the overview.
type Page struct {
	ctx         *page.Context
	queues      queuelist.List
	focusedPane int // kind of the focused pane
	node        int // index of the selected node
	eventScroll int // number of events scrolled back from the newest
	leader      int // index of the latest leader
	// userFocused is true after the user has moved the focus.
	userFocused bool
	problems    problemList
	replayed    bool // the user has watched a replay
}

// Init implements [tea.Model].
func (p *Page) Init() tea.Cmd { return nil }

// View implements [tea.Model].
func (p *Page) View() string { return page.JoinLines(p.render(p.ctx.Frame)) }

// Update implements [tea.Model].
func (p *Page) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	if len(p.ctx.Replay) > 0 {
		p.replayed = true
	}
	switch msg := msg.(type) {
	case page.SnapshotMsg:
		p.setDefaultFocus(p.ctx.Live)
	case page.OpenMsg:
		return p, p.openLink(page.Link(msg))
	case page.MoveMsg:
		p.moveFocus(msg, p.ctx.Frame)
	case page.ClickMsg:
		return p, p.handleClick(msg)
	case page.FindMsg:
		p.focusedPane = paneQueues
		p.userFocused = true
		return p, p.queues.Update(p.ctx, msg)
	default:
		return p, p.queues.Update(p.ctx, msg)
	}
	return p, nil
}

// handleClick focuses the clicked item. A repeated click on the focused item opens it.
func (p *Page) handleClick(msg page.ClickMsg) tea.Cmd {
	p.userFocused = true
	linkBefore := p.State().Link
	hit := p.focusAt(msg.X, msg.Y, p.ctx.Frame)
	clickedAgain := hit && msg.Repeat && linkBefore == p.State().Link
	if clickedAgain {
		return p.ctx.Open(linkBefore)
	}
	return nil
}

// setDefaultFocus chooses the focus until the user has done so.
func (p *Page) setDefaultFocus(s *data.Snapshot) {
	// The cursor follows the leader, which is the usual target of actions, unless the user has moved it away.
	leader := slices.IndexFunc(s.Nodes, func(n data.Node) bool { return n.ID == s.Leader })
	if leader >= 0 {
		if p.node == p.leader {
			p.node = leader
		}
		p.leader = leader
	}
	// On an attached cluster, the problem list has the focus by default.
	if !p.userFocused && !s.Launched && len(s.Problems) > 0 {
		p.focusedPane = paneProblems
	}
}

// openLink focuses the problem list if the link's view is one of its names. Otherwise it focuses the node
// that the link names, or the selected node.
func (p *Page) openLink(l page.Link) tea.Cmd {
	p.userFocused = true
	switch l.View {
	case problemsView, "alert", "alarm", "warning", "health", "status":
		if len(p.ctx.Snap.Problems) == 0 {
			return p.ctx.Status.Info("the cluster has no problems")
		}
		p.focusedPane = paneProblems
	default:
		p.focusedPane = paneNode
		i := slices.IndexFunc(p.ctx.Snap.Nodes, func(n data.Node) bool { return n.ID == l.Item })
		if i >= 0 {
			p.node = i
		} else if l.Item != "" {
			return p.ctx.Status.Info("there is no node " + l.Item)
		}
	}
	return nil
}

// currentPane returns the focused pane. The nodes have the focus while the problem pane is hidden.
func (p *Page) currentPane(f page.Frame) int {
	if p.focusedPane == paneProblems && len(visibleProblems(f)) == 0 {
		return paneNode
	}
	return p.focusedPane
}

// KeyMap implements [page.Page].
func (p *Page) KeyMap() keymap.Map { return nil }

// State implements [page.Page].
func (p *Page) State() page.State {
	pane := p.currentPane(p.ctx.Frame)
	s := page.State{Explanation: explanations[pane], Sortable: true, Filterable: true, Filter: p.queues.Filter()}
	switch pane {
	case paneProblems:
		list := p.ctx.Snap.Problems
		selected := &list[p.problems.cursorIn(list)]
		s.Link = p.ctx.ProblemLink(selected)
		s.Selection = func() (string, string) { return "the command", p.ctx.ProblemCommand(selected) }
		if selected.Object == problem.OnNode && p.userFocused {
			s.Node = selected.Name
		}
	case paneNode:
		if nodes := p.ctx.Snap.Nodes; p.node < len(nodes) {
			s.Node = nodes[p.node].ID
		}
		s.Link = page.NodeLink(s.Node)
		s.Selection = func() (string, string) { return "the node ID", s.Node }
	case paneQueues:
		s.Link = p.queues.Link(p.ctx)
		s.Selection = p.queues.Selection(p.ctx.Snap)
	case paneTree:
		s.Link = page.Link{Screen: "election", Label: "election"}
	case paneEvents:
		s.Link = page.Link{Screen: page.LogsScreen, Label: page.LogsScreen}
	}
	return s
}

// diagramFocus returns the part of the diagram that has the focus.
func (p *Page) diagramFocus(f page.Frame) diagram.Focus {
	pane := p.currentPane(f)
	if pane == paneNode && p.node < len(f.Snap.Nodes) {
		return diagram.Focus{Node: f.Snap.Nodes[p.node].ID}
	}
	return diagram.Focus{ZooKeeper: pane == paneTree}
}

// tabStop is a pane, or one node of the diagram.
type tabStop struct{ kind, node int }

// tabStops returns the places that can have the focus, from top to bottom.
func tabStops(f page.Frame) (out []tabStop) {
	for i := range f.Snap.Nodes {
		out = append(out, tabStop{paneNode, i})
	}
	out = append(out, tabStop{kind: paneTree})
	if len(visibleProblems(f)) > 0 {
		out = append(out, tabStop{kind: paneProblems})
	}
	return append(out, tabStop{kind: paneEvents}, tabStop{kind: paneQueues})
}

// moveFocus handles a movement key. After that, setDefaultFocus no longer changes the focus.
func (p *Page) moveFocus(move page.MoveMsg, f page.Frame) {
	p.focusedPane = p.currentPane(f)
	p.userFocused = true
	switch move {
	case page.NextPane:
		p.cycleFocus(f, 1)
	case page.PrevPane:
		p.cycleFocus(f, -1)
	case page.Left:
		p.cycleNode(f.Snap, -1)
	case page.Right:
		p.cycleNode(f.Snap, 1)
	default:
		p.moveInPane(move, f)
	}
}

// moveInPane moves the cursor of the focused pane. Moving down from the last problem enters the queues.
func (p *Page) moveInPane(move page.MoveMsg, f page.Frame) {
	switch {
	case p.focusedPane == paneEvents:
		p.moveEvents(move, f)
	case p.focusedPane == paneProblems:
		moved := p.problems.moveCursor(move, f.Snap.Problems)
		if !moved && move == page.Down {
			p.moveInQueues(move, f)
		}
	case p.focusedPane == paneNode && (move == page.Up || move == page.Down):
		p.moveNode(move, f.Snap)
	default:
		p.moveInQueues(move, f)
	}
}

// cycleFocus moves the focus to the next (step 1) or previous (step -1) tab stop.
func (p *Page) cycleFocus(f page.Frame, step int) {
	stops := tabStops(f)
	focused := tabStop{kind: p.focusedPane}
	if p.focusedPane == paneNode {
		focused.node = p.node
	}
	current := max(0, slices.Index(stops, focused)) // the first stop if the focused one no longer exists
	next := stops[page.Cycle(current, step, len(stops))]
	p.focusedPane = next.kind
	if next.kind == paneNode {
		p.node = next.node
	}
}

// moveInQueues moves the cursor in the queue list. From the first queue, up returns to the nodes.
func (p *Page) moveInQueues(move page.MoveMsg, f page.Frame) {
	before := p.queues.Selected(f.Snap)
	p.focusedPane = paneQueues
	pageRows := p.layoutOf(f).queues.h - 3 // without the border and the column titles
	p.queues.Move(move, f.Snap, max(1, pageRows))
	if move == page.Up && p.queues.Selected(f.Snap) == before {
		p.focusedPane = paneNode
	}
}

// moveNode selects the node above or below. From the last node, down continues in the queue list.
func (p *Page) moveNode(move page.MoveMsg, s *data.Snapshot) {
	switch {
	case move == page.Up:
		p.node = max(0, p.node-1)
	case p.node+1 < len(s.Nodes):
		p.node++
	default:
		p.focusedPane = paneQueues
	}
}

// cycleNode selects the next (step 1) or previous (step -1) node. If another pane has the focus, it only
// returns the focus to the selected node.
func (p *Page) cycleNode(s *data.Snapshot, step int) {
	if len(s.Nodes) == 0 {
		return
	}
	if p.focusedPane != paneNode {
		p.focusedPane = paneNode
		return
	}
	p.node = page.Cycle(p.node, step, len(s.Nodes))
}

// moveEvents scrolls the event pane. p.eventScroll counts back from the newest event, whereas a cursor counts
// from the oldest.
func (p *Page) moveEvents(move page.MoveMsg, f page.Frame) {
	newest := max(0, len(f.Snap.Events)-1)
	cursor := page.Cursor{At: newest - p.eventScroll}
	pageRows := max(1, p.layoutOf(f).events.h-paneBorders)
	cursor.Move(move, len(f.Snap.Events), pageRows)
	p.eventScroll = newest - cursor.At
}

// focusAt focuses the pane at (x, y). It reports whether the click hit an item that can be opened.
func (p *Page) focusAt(x, y int, f page.Frame) bool {
	l := p.layoutOf(f)
	switch {
	case l.diagram.contains(y):
		hit := diagram.FocusAt(f, l.diagram.h, x, y)
		i := slices.IndexFunc(f.Snap.Nodes, func(n data.Node) bool { return n.ID == hit.Node })
		if i >= 0 {
			p.focusedPane = paneNode
			p.node = i
		} else if hit.ZooKeeper {
			p.focusedPane = paneTree
		}
		return hit != diagram.Focus{}
	case l.problems.contains(y):
		p.focusedPane = paneProblems
		row := y - l.problems.y - 1 // the list starts below the border
		if row < 0 || row >= len(l.problemRows) {
			return false
		}
		p.problems.selected = f.Snap.Problems[l.problemRows[row].index]
	case l.events.contains(y):
		p.focusedPane = paneEvents
	case l.queues.contains(y):
		p.focusedPane = paneQueues
		return p.queues.Click(x, y-l.queues.y, f, f.W, l.queues.h)
	default:
		return false
	}
	return true
}
