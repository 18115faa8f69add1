// Package overview implements the home screen. It shows node cards, the election state in ZooKeeper,
// replication lag, queues, events, and a stopwatch during a failover.
package overview

import (
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/admin/problem"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/page/failovers"
	"baton/tui/page/queuelist"
)

// Kinds of focusable panes.
const (
	paneNode = iota
	paneTree
	paneLag
	paneQueues
	paneFailovers
	paneEvents
	paneProblems
)

// problemsView is the noun that focuses the problem list.
const problemsView = "problem"

// Screen is the registry entry of this screen.
var Screen = page.Screen{Name: "overview", Help: "problems, nodes, lag, queues and events",
	Nouns: []string{problemsView, "alert", "alarm", "warning", "health", "status", "node", "broker", "member", "follower", "process", "disk", "load", "cluster", "home"},
	New:   func(ctx *page.Context) page.Page { return &Page{ctx: ctx, queues: queuelist.New()} },
}

var explanations = []dialog.Explanation{
	paneNode: {Title: "node",
		Text:  "Each card shows a node's role, log position and resource usage. The leader serves all clients. Followers replicate its log and refuse client connections.",
		Terms: []string{"leader", "follower", "in sync", "position", "lag", "epoch"}},
	paneTree: {Title: "zookeeper",
		Text:  "This pane shows the election state that the nodes store in ZooKeeper. Messages do not pass through ZooKeeper, so the leader keeps serving if ZooKeeper is down.",
		Terms: []string{"epoch", "sealed", "elected", "suspected", "quorum", "session"}},
	paneLag: {Title: "lag",
		Text:  "This pane shows each follower's replication lag over the last minute, in bytes and seconds. A lagging follower can become leader only if no other candidate has a newer log.",
		Terms: []string{"lag", "in sync", "catching up", "commit"}},
	paneProblems: {Title: "problems",
		Text:  "This pane lists the conditions that need attention, most important first. It needs no configuration, and baton status shows the same list. Press enter to open the cause of a problem and to see the next action. Press y to copy the command for that action.",
		Terms: []string{"quorum", "in sync", "unacked", "dead letter"}},
	paneQueues:    queuelist.Explanation,
	paneFailovers: failovers.Explanation,
	paneEvents: {Title: "events",
		Text:  "This pane lists the state changes of the nodes and your own actions, oldest first.",
		Terms: []string{"suspected", "sealed", "elected", "promoted"}},
}

// Page is the model of the overview.
type Page struct {
	ctx         *page.Context
	queues      queuelist.List
	focusedPane int // kind of the focused pane
	node        int // index of the focused node card
	eventScroll int // number of events scrolled back from the newest
	// focusSet is true after the user has selected a card or the first leader has been focused.
	focusSet bool
	// userFocused is true after the user has moved the focus.
	userFocused bool
	problems    problemList
	forecastCache
}

// Init implements [tea.Model].
func (p *Page) Init() tea.Cmd { return nil }

// View implements [tea.Model].
func (p *Page) View() string { return page.JoinLines(p.render(p.ctx.Frame)) }

// Update implements [tea.Model].
func (p *Page) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case page.SnapshotMsg:
		// Focus the first leader, because it is the usual target of actions.
		s := p.ctx.Live
		if at := slices.IndexFunc(s.Nodes, func(n data.Node) bool { return n.ID == s.Leader }); at >= 0 && !p.focusSet {
			p.node, p.focusSet = at, true
		}
		// On an attached cluster, the problem list has the focus by default.
		if !p.userFocused && !s.Launched && len(s.Problems) > 0 {
			p.focusedPane = paneProblems
		}
	case page.OpenMsg:
		return p, p.openLink(page.Link(msg))
	case page.MoveMsg:
		p.moveFocus(msg, p.ctx.Frame)
	case page.ClickMsg:
		p.focusSet, p.userFocused = true, true
		before := p.State().Link
		if p.focusAt(msg.X, msg.Y, p.ctx.Frame) && msg.Repeat && before == p.State().Link {
			return p, p.ctx.Open(before)
		}
	case page.FindMsg:
		p.focusedPane, p.userFocused = paneQueues, true
		return p, p.queues.Update(p.ctx, msg)
	default:
		return p, p.queues.Update(p.ctx, msg)
	}
	return p, nil
}

// openLink focuses the pane that a noun names.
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
		if i := slices.IndexFunc(p.ctx.Snap.Nodes, func(n data.Node) bool { return n.ID == l.Item }); i >= 0 {
			p.node, p.focusSet = i, true
		} else if l.Item != "" {
			return p.ctx.Status.Info("there is no node " + l.Item)
		}
	}
	return nil
}

// currentPane returns the focused pane. The node cards have the focus while the problem pane is hidden.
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
		if selected.Object == problem.OnNode {
			s.Node = selected.Name
		}
	case paneNode:
		if nodes := p.ctx.Snap.Nodes; p.node < len(nodes) {
			s.Node = nodes[p.node].ID
		}
		s.Link = page.NodeLink(s.Node)
		s.Selection = func() (string, string) { return "the node ID", s.Node }
	case paneQueues:
		s.Link, s.Selection = p.queues.Link(p.ctx), p.queues.Selection(p.ctx.Snap)
	default:
		screen := [...]string{paneTree: "election", paneLag: "replication", paneFailovers: "failovers", paneEvents: page.LogsScreen}[p.focusedPane]
		s.Link = page.Link{Screen: screen, Label: screen}
	}
	return s
}

// listPanes returns the panes in tab order, starting with one card per node.
func (p *Page) listPanes(f page.Frame) []rect {
	if l := p.layoutOf(f); !l.singlePane {
		return l.paneRects(f)
	}
	var out []rect
	if len(visibleProblems(f)) > 0 {
		out = append(out, rect{kind: paneProblems})
	}
	for i := range f.Snap.Nodes {
		out = append(out, rect{kind: paneNode, node: i})
	}
	return append(out, rect{kind: paneTree}, rect{kind: paneLag}, rect{kind: paneQueues}, rect{kind: paneEvents})
}

func (p *Page) moveFocus(move page.MoveMsg, f page.Frame) {
	p.focusSet, p.userFocused, p.focusedPane = true, true, p.currentPane(f)
	switch move {
	case page.NextPane:
		p.nextPane(f, 1)
	case page.PrevPane:
		p.nextPane(f, -1)
	case page.Left:
		p.cycleNode(f.Snap, -1)
	case page.Right:
		p.cycleNode(f.Snap, 1)
	default:
		if p.focusedPane == paneEvents {
			p.moveEvents(move, f)
			return
		}
		if p.focusedPane == paneProblems && (p.problems.moveCursor(move, f.Snap.Problems) || move != page.Down) {
			return
		}
		p.focusedPane = paneQueues // up and down scroll the queue list if the focused pane has no rows
		p.queues.Move(move, f.Snap, max(1, p.layoutOf(f).queueRows))
	}
}

func (p *Page) nextPane(f page.Frame, step int) {
	all := p.listPanes(f)
	at := slices.IndexFunc(all, func(r rect) bool { return r.kind == p.focusedPane && (r.kind != paneNode || r.node == p.node) })
	to := all[page.Cycle(max(0, at), step, len(all))]
	p.focusedPane = to.kind
	if to.kind == paneNode {
		p.node = to.node
	}
}

func (p *Page) cycleNode(s *data.Snapshot, step int) {
	if n := len(s.Nodes); n > 0 {
		if p.focusedPane == paneNode {
			p.node = page.Cycle(p.node, step, n)
		}
		p.focusedPane = paneNode
	}
}

func (p *Page) moveEvents(move page.MoveMsg, f page.Frame) {
	newest := max(0, len(f.Snap.Events)-1)
	cursor := page.Cursor{At: newest - p.eventScroll}
	cursor.Move(move, len(f.Snap.Events), p.layoutOf(f).eventRows)
	p.eventScroll = newest - cursor.At
}

// focusAt focuses the pane at (x, y). It reports whether the click hit an item that can be opened.
func (p *Page) focusAt(x, y int, f page.Frame) bool {
	l := p.layoutOf(f)
	if l.singlePane {
		return false
	}
	for _, r := range l.paneRects(f) {
		if x < r.x || x >= r.x+r.w || y < r.y || y >= r.y+r.h {
			continue
		}
		p.focusedPane = r.kind
		switch r.kind {
		case paneNode:
			p.node = r.node
		case paneProblems:
			row := y - r.y - 1
			if row < 0 || row >= len(l.problemRows) {
				return false
			}
			p.problems.selected = f.Snap.Problems[l.problemRows[row].index]
		case paneQueues:
			return p.queues.Click(x-r.x, y-r.y, f, r.w, r.h, queuelist.Options{Pad: l.tall})
		}
		return true
	}
	return false
}
