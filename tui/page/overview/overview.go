// Package overview implements the home screen. It shows the timeline of the cluster above a caption, the worst
// problems and a hint. During a replay, it shows the diagram instead.
package overview

import (
	"cmp"
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi/history"
	"baton/node/health"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/timeline"
)

// pane is a part of the screen that can have the focus.
type pane int

const (
	paneNodes pane = iota
	paneZooKeeper
	paneQueues
	paneProblems
	paneCount
)

// problemsView is the noun that opens the problem list.
const problemsView = "problem"

// Screen is the registry entry of this screen.
var Screen = page.Screen{
	Name: "overview",
	Help: "timeline of leaders, lag and queue depth; problems",
	Nouns: []string{
		problemsView, "alert", "alarm", "warning", "health", "status", "node", "broker",
		"member", "follower", "process", "disk", "load", "cluster", "home", "timeline",
	},
	New: func(ctx *page.Context) page.Page { return &Page{ctx: ctx} },
}

var explanations = [paneCount]dialog.Explanation{
	paneNodes: {
		Title: "timeline",
		Text: "Time runs from left to right, and the present is on the right. Each node has a lane. " +
			"A green bar is a leader that serves clients. A yellow bar is a leader that confirms nothing, " +
			"and a red bar is a stale leader. The area above a lane shows how many bytes the node is behind the leader. " +
			"A vertical line marks the start of an outage, and its label gives the cause and the duration. " +
			"A column shows the worst state of its interval, and is blank if there is no record of that time. " +
			"In a demo, LOST counts the confirmed messages that left the queues without reaching the demo's consumers. " +
			"The console cannot distinguish such a loss from a delivery to another client. " +
			"Purged and moved messages count as removed. The loss is unknown if such an operation was interrupted, " +
			"or if a weak sync mode may have lost messages.",
		Terms: []string{"leader", "follower", "commit", "lag", "epoch", "in sync"},
	},
	paneZooKeeper: {
		Title: "zookeeper",
		Text: "This lane shows each epoch with its elected leader, and the outages of ZooKeeper. " +
			"The node with the newest log wins an election. Each running node has a session. " +
			"Messages do not pass through ZooKeeper, so the leader keeps serving if ZooKeeper is down.",
		Terms: []string{"epoch", "sealed", "elected", "suspected", "quorum", "session"},
	},
	paneQueues: {
		Title: "queue depth",
		Text: "Each chart shows how many messages a queue holds. Each chart has its own scale. " +
			"The figures are the depth, and the messages per second that arrive and leave. " +
			"If not all queues fit, those that changed the most are shown. Press enter to browse a queue, or 6 for all queues.",
		Terms: []string{"depth", "oldest", "consumers"},
	},
	paneProblems: {
		Title: "problems",
		Text: "This list has the conditions that need attention, most important first. " +
			"It needs no configuration, and baton status shows the same list. " +
			"Press enter to open the cause of a problem and to see the remedy. " +
			"Press y to copy the command for that action. " +
			"The ended problems follow, newest first, with their start and duration. On such a problem, enter shows that time.",
		Terms: []string{"quorum", "in sync", "unacked", "dead letter"},
	},
}

// Page is the model of the overview.
type Page struct {
	ctx *page.Context
	// lane is the lane that the user has selected. The zero Lane selects the leader, whichever node that is.
	lane     timeline.Lane
	leader   string // the last leader of the live cluster, also during playback
	problems problemList
	listOpen bool // the user has opened the problem list
	// userFocused is true after the user has moved the focus. Until then, an attached console selects the worst problem.
	userFocused bool
	zoom        zoom
	replayed    bool // the user has watched a replay
}

// Init implements [tea.Model].
func (p *Page) Init() tea.Cmd { return nil }

// View implements [tea.Model].
func (p *Page) View() string { return page.JoinLines(p.render(p.ctx.Frame).lines) }

// Update implements [tea.Model].
func (p *Page) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	if len(p.ctx.Replay) > 0 {
		p.replayed = true
	}
	switch msg := msg.(type) {
	case page.SnapshotMsg:
		p.leader = cmp.Or(p.ctx.Live.Leader, p.leader)
		p.selectLane(p.lane)
		p.listOpen = p.listOpen && hasProblems(p.ctx.Snap)
	case page.OpenMsg:
		return p, p.openLink(page.Link(msg))
	case page.CloseMsg:
		p.listOpen = false
	case page.MoveMsg:
		p.moveFocus(msg)
	case page.ClickMsg:
		return p, p.handleClick(msg)
	}
	return p, nil
}

// selectLane moves the cursor to a lane. On the leader's lane, the cursor follows each change of leader.
func (p *Page) selectLane(lane timeline.Lane) {
	p.lane = lane
	if lane.Node == p.leader && lane.Node != "" {
		p.lane = timeline.Lane{}
	}
}

// focusedPane returns the pane that has the focus.
func (p *Page) focusedPane() pane {
	s := p.ctx.Snap
	selectedByDefault := !p.userFocused && !s.Launched && len(s.Problems) > 0
	switch {
	case len(p.ctx.Replay) == 0 && (p.listOpen && hasProblems(s) || selectedByDefault):
		return paneProblems
	case p.lane.ZooKeeper:
		return paneZooKeeper
	case p.lane.Queue != "" && s.QueueByName(p.lane.Queue) != nil:
		return paneQueues
	}
	return paneNodes
}

func (p *Page) showsProblemList() bool { return p.listOpen && p.focusedPane() == paneProblems }

// focusedLane returns the lane that has the cursor, or the zero Lane if there is none.
func (p *Page) focusedLane() timeline.Lane {
	s := p.ctx.Snap
	switch p.focusedPane() {
	case paneProblems:
		return timeline.Lane{}
	case paneZooKeeper, paneQueues:
		return p.lane
	}
	for _, id := range []string{p.lane.Node, p.leader} {
		if id != "" && s.NodeByID(id) != nil {
			return timeline.Lane{Node: id}
		}
	}
	if len(s.Nodes) == 0 {
		return timeline.Lane{}
	}
	return timeline.Lane{Node: s.Nodes[0].ID}
}

// openLink opens the problem list if the link's view is one of its names. Otherwise it selects the node
// that the link names, or the leader.
func (p *Page) openLink(l page.Link) tea.Cmd {
	switch l.View {
	case problemsView, "alert", "alarm", "warning", "health", "status":
		if !hasProblems(p.ctx.Snap) {
			return p.ctx.Status.Info(cmp.Or(p.ctx.Snap.DescribeLongestGap(), "the cluster has no problems"))
		}
		p.listOpen = true
		p.problems.selectIndex(p.ctx.Snap, 0)
	default:
		if l.Item != "" && p.ctx.Snap.NodeByID(l.Item) == nil {
			return p.ctx.Status.Info("there is no node " + l.Item)
		}
		p.focusLane(timeline.Lane{Node: l.Item})
	}
	return nil
}

// focusLane gives a lane the focus at the user's request.
func (p *Page) focusLane(lane timeline.Lane) {
	p.userFocused = true
	p.listOpen = false
	p.selectLane(lane)
}

// KeyMap implements [page.Page].
func (p *Page) KeyMap() keymap.Map {
	if showsDiagram(p.ctx.Frame) {
		return nil
	}
	next := p.zoom.next(p.ctx.Snap)
	label := "zoom out"
	if next == zoomMinute {
		label = "zoom in"
	}
	keys := keymap.Map{{
		Keys:        []string{"z"},
		Label:       "zoom",
		FooterLabel: label,
		Help:        "show the last minute, the last hour, or the whole history",
		InFooter:    true,
		Run:         func() tea.Cmd { return p.setZoom(next) },
	}}
	if !p.showsProblemList() {
		return keys
	}
	_, ended := p.selectedProblem()
	if ended == nil {
		return keys
	}
	enter := keymap.Binding{
		Keys:     []string{"enter"},
		Label:    "rewind",
		Help:     "show the cluster during the ended problem",
		InFooter: true,
		Run:      func() tea.Cmd { return p.rewindTo(ended) },
	}
	if p.ctx.Snap.EndedBeforeConsole(ended) {
		enter.Label = "timeline"
		enter.Help = "show the time of the ended problem in the timeline"
		enter.Run = func() tea.Cmd {
			p.listOpen = false
			return p.setZoom(zoomFor(p.ctx.Snap, ended.Start))
		}
	}
	return append(keys, enter)
}

func (p *Page) setZoom(z zoom) tea.Cmd {
	p.zoom = z
	return nil
}

// rewindTo shows the first snapshot of an ended problem that the history still has.
func (p *Page) rewindTo(e *history.Episode) tea.Cmd {
	if p.ctx.Rewind(e.Listed, e.End.Add(-time.Nanosecond)) { // the snapshot at End no longer lists the problem
		p.problems = problemList{ended: e}
		return nil
	}
	if p.ctx.Live.Playback != nil {
		return p.ctx.Status.Info("cannot rewind: this view of the recording lacks that time")
	}
	return p.ctx.Status.Info("too old to rewind; to see that time, run baton recording play")
}

// State implements [page.Page].
func (p *Page) State() page.State {
	pane := p.focusedPane()
	lane := p.focusedLane()
	s := page.State{Explanation: explanations[pane], InDetail: p.showsProblemList()}
	switch pane {
	case paneProblems:
		selected, ended := p.selectedProblem()
		if ended != nil {
			s.Selection = func() (string, string) { return "the problem", ended.Label + ": " + ended.Cause }
			break
		}
		s.Link = p.ctx.ProblemLink(selected)
		s.Selection = func() (string, string) { return "the command", p.ctx.ProblemCommand(selected) }
		if selected.Object == health.OnNode && p.listOpen {
			s.Node = selected.Name
		}
	case paneNodes:
		s.Node = lane.Node
		s.Link = page.NodeLink(lane.Node)
		s.Selection = func() (string, string) { return "the node ID", lane.Node }
	case paneQueues:
		s.Link = p.ctx.QueueLink(lane.Queue)
		s.Selection = func() (string, string) { return "the queue name", data.QueueLabel(lane.Queue) }
	case paneZooKeeper:
		s.Link = page.Link{Screen: "election", Label: "election"}
	}
	return s
}

// selectedProblem returns the problem under the cursor of the open list, or else the worst one. There must be one.
// Exactly one result is not nil.
func (p *Page) selectedProblem() (*health.Problem, *history.Episode) {
	if p.listOpen {
		return p.problems.selection(p.ctx.Snap)
	}
	return &p.ctx.Snap.Problems[0], nil
}

// selectableLanes returns the lanes from top to bottom. It includes the nodes that are not drawn.
func (p *Page) selectableLanes() (lanes []timeline.Lane) {
	for i := range p.ctx.Snap.Nodes {
		lanes = append(lanes, timeline.Lane{Node: p.ctx.Snap.Nodes[i].ID})
	}
	for _, lane := range p.renderTimeline(p.ctx.Frame).Lanes {
		if lane.ZooKeeper || lane.Queue != "" {
			lanes = append(lanes, lane)
		}
	}
	return slices.Compact(lanes)
}

// moveFocus moves the cursor between the lanes, or within the problem list. From the worst problem below the
// timeline, up selects the leader, and any other movement opens the list.
func (p *Page) moveFocus(move page.MoveMsg) {
	lanes := p.selectableLanes()
	onProblem := p.focusedPane() == paneProblems
	switch {
	case onProblem && !p.listOpen && move == page.Up:
		p.focusLane(timeline.Lane{})
	case onProblem:
		p.listOpen = true
		p.problems.moveCursor(move, p.ctx.Snap)
	case len(lanes) > 0:
		cursor := page.Cursor{At: max(0, slices.Index(lanes, p.focusedLane()))}
		cursor.Move(move, len(lanes), len(lanes))
		p.focusLane(lanes[cursor.At])
	}
}

// handleClick selects the clicked lane or problem. A repeated click on the selected item opens it.
func (p *Page) handleClick(msg page.ClickMsg) tea.Cmd {
	before := p.State().Link
	drawn := p.render(p.ctx.Frame)
	index, isProblem := drawn.problems[msg.Y]
	switch {
	case isProblem:
		p.listOpen = true
		p.problems.selectIndex(p.ctx.Snap, index)
	case msg.Y >= 0 && msg.Y < len(drawn.lanes) && drawn.lanes[msg.Y] != timeline.Lane{}:
		p.focusLane(drawn.lanes[msg.Y])
	default:
		return nil
	}
	if msg.Repeat && before.Screen != "" && before == p.State().Link {
		return p.ctx.Open(before)
	}
	return nil
}
