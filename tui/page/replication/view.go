package replication

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/diagram"
	"baton/tui/page"
	"baton/tui/style"
)

// Heights of the panes below the diagram, in rows.
const minPaneHeight, maxPaneHeight = 3, 9

// render draws the table of positions, the diagram and the notes on the followers. The quorum and throughput panes
// follow side by side if they fit.
func (p *Page) render(f page.Frame) []string {
	v := view{Page: p, Frame: f, t: f.Theme, s: f.Snap}
	const frameRows = 3 // the border and the column titles
	out := v.renderPositions(f.W, min(frameRows+len(f.Snap.Nodes), max(frameRows+1, f.H/2)))
	diagramHeight := diagram.Height(len(f.Snap.Nodes), f.H/2)
	if len(out)+diagramHeight <= f.H {
		out = append(out, diagram.Render(f, diagramHeight, p.State().Node)...)
	}
	out = append(out, v.followerNotes()...)

	paneHeight := min(maxPaneHeight, f.H-len(out))
	if paneHeight >= minPaneHeight && !f.Small() {
		leftWidth := f.W / 2
		left := v.renderQuorum(leftWidth, paneHeight)
		right := v.renderLinks(f.W-leftWidth, paneHeight)
		if len(right) < paneHeight {
			right = append(right, v.renderThroughput(f.W-leftWidth, paneHeight-len(right))...)
		}
		out = append(out, make([]string, f.H-len(out)-paneHeight)...)
		out = append(out, component.JoinHorizontal([]int{leftWidth, f.W - leftWidth}, left, right)...)
	}
	return out[:min(len(out), f.H)]
}

type view struct {
	*Page
	page.Frame
	t style.Theme
	s *data.Snapshot
}

func (v view) paintTitle(s string) string { return v.t.Paint(style.Strong, s) }

// renderPositions draws the table of log positions.
func (v view) renderPositions(w, h int) []string {
	columns := []component.Column{
		page.NodeColumn(v.s),
		{Title: "STATE"},
		{Title: "RECEIVED", Width: 13, Right: true},
		{Title: "FLUSHED", Width: 13, Right: true},
		{Title: "COMMIT", Width: 13, Right: true},
		{Title: "APPLIED", Width: 13, Right: true},
		{Title: "LAG", Width: 8, Right: true},
		{Title: "BYTES", Width: 8, Right: true},
		{Title: "MSGS", Width: 5, Right: true},
	}
	table := component.Table{
		Columns: narrowRow(columns, w),
		Cursor:  min(v.cursor.At, len(v.s.Nodes)-1),
		Focus:   true,
	}
	for i := range v.s.Nodes {
		table.Rows = append(table.Rows, narrowRow(v.nodeRow(&v.s.Nodes[i]), w))
	}
	box := component.Box{
		Title:  v.positionsTitle(),
		Focus:  true,
		Footer: v.consistencyText(),
	}
	return box.Render(v.t, table.Render(v.t, w-2, h-2), w, h)
}

// positionsTitle returns the title of the table of log positions, with the age of each status that is not current.
func (v view) positionsTitle() string {
	title := v.paintTitle("log positions") + v.t.Paint(style.Dim, "  bytes")
	for i := range v.s.Nodes {
		n := &v.s.Nodes[i]
		if age := page.StatusAgeNote(v.Frame, n); age != "" {
			title += "  " + n.ID + " " + age
		}
	}
	return title
}

// narrowRow drops the columns COMMIT, APPLIED and MSGS on terminals narrower than 120 cells.
func narrowRow[T any](cells []T, w int) []T {
	if w >= 120 {
		return cells
	}
	const commitColumn, lagColumn, messagesColumn = 4, 6, 8
	return slices.Concat(cells[:commitColumn], cells[lagColumn:messagesColumn])
}

// nodeRow returns the cells of a node: its name, its state, four positions and three lag figures.
func (v view) nodeRow(n *data.Node) []string {
	cells := []string{v.ShortID(n.ID, page.NodeColumnWidth), v.stateCell(n)}
	if n.SeenAt.IsZero() {
		return append(cells, "–", "–", "–", "–", "", "", "")
	}
	return slices.Concat(cells, v.positionCells(n), v.lagCells(n))
}

// stateCell returns the symbol and the state of a node. The node's detail replaces the name of the
// state, except for a stale leader.
func (v view) stateCell(n *data.Node) string {
	glyph, role := page.StateStyle(v.t, n.State)
	state := n.State.Label()
	detail := n.Detail()
	if n.State == data.StateStaleLeader {
		state += " stale"
	} else if detail != "" {
		state = detail
	}
	return v.t.Paint(role, glyph+" "+state)
}

// positionCells returns the received, flushed, commit and applied positions of a node.
// If its status is not current, each is followed by a question mark.
func (v view) positionCells(n *data.Node) []string {
	if n.Startup != nil && !n.Log.Known {
		return slices.Repeat([]string{v.t.Glyphs.Missing}, 4)
	}
	staleMark := ""
	if n.Fresh != data.Fresh {
		staleMark = "?"
	}
	var cells []string
	for _, p := range []uint64{n.Log.End, n.Log.Flushed, n.Log.Commit, n.Log.Applied} {
		cells = append(cells, component.Grouped(p)+staleMark)
	}
	return cells
}

// lagCells returns a node's lag in seconds, bytes and messages.
func (v view) lagCells(n *data.Node) []string {
	if n.State.Leads() {
		return []string{"", "", ""}
	}
	if page.HasNormalLag(n) {
		return []string{v.t.Paint(style.Dim, page.NormalLagText(n)), "", ""}
	}
	role := page.LagRole(n)
	seconds := v.lagTrend(n) + " " + v.t.Paint(role, textfmt.Seconds(n.LagSeconds))
	size := v.t.Paint(role, component.Bytes(n.LagBytes))
	messages := ""
	if behind := v.s.MessagesBehind(n.LagBytes); behind >= 0 {
		messages = component.Short(math.Ceil(behind))
	}
	return []string{seconds, size, messages}
}

// lagTrend returns an arrow that shows whether the lag has risen or fallen in the last seconds. A lag below the
// warning threshold is always shown as flat.
func (v view) lagTrend(n *data.Node) string {
	const samples, stepMS = 12, 250
	role := page.LagRole(n)
	var lags []float64
	for _, sample := range v.s.History.Columns(samples, stepMS) {
		lags = append(lags, float64(sample.Node(n.ID).Behind))
	}
	trend := component.Trend(lags)
	switch {
	case trend == 0 || role != style.Warn && role != style.Bad:
		return v.t.Paint(style.Dim, v.t.Glyphs.Flat)
	case trend > 0:
		return v.t.Paint(role, v.t.Glyphs.Up)
	}
	return v.t.Paint(style.Good, v.t.Glyphs.DownArrow)
}

// consistencyText returns the result of comparing the replicas' logs.
func (v view) consistencyText() string {
	c := v.s.Chains
	switch {
	case c.Differ:
		return v.t.Paint(style.Bad, "logs DIFFER at "+component.Grouped(c.Position))
	case c.Replicas < 2: // a comparison needs two logs
		return v.t.Paint(style.Dim, "no common position to compare")
	default:
		text := fmt.Sprintf("%d replicas are identical up to %s", c.Replicas, component.Grouped(c.Position))
		return v.t.Paint(style.Good, v.t.Glyphs.OK) + " " + v.t.Paint(style.Dim, text)
	}
}

// followerNotes returns a row for each follower that catches up or has a faulty link. It also states the sides of
// a partition, and the rate to which the demo limits a catch-up.
func (v view) followerNotes() (rows []string) {
	if sides := v.s.DescribeSides(); sides != "" {
		rows = append(rows, v.t.Paint(style.Warn, component.Cut(" Partition: "+sides, v.W, v.t.Glyphs.Ellipsis)))
	}
	for i := range v.s.Nodes {
		n := &v.s.Nodes[i]
		head := " " + v.t.Paint(style.Strong, v.ShortID(n.ID, v.W/4)) + " "
		note := v.catchUpLine(n, v.W-component.Width(head)-1)
		if note != "" && !n.State.Leads() {
			rows = append(rows, component.Cut(head+note, v.W, v.t.Glyphs.Ellipsis))
		}
	}
	for _, l := range v.s.Links {
		if l.CatchUp {
			text := fmt.Sprintf(" the demo limits %s to %s/s; :%s turns this off", l.From, component.Bytes(l.Rate), fault.CatchUpLimit)
			rows = append(rows, v.t.Paint(style.Accent, component.Cut(text, v.W, v.t.Glyphs.Ellipsis)))
		}
	}
	return rows
}

// catchUpLine returns a progress bar with rate and remaining time, or the link status if the
// follower is not catching up.
func (v view) catchUpLine(n *data.Node, w int) string {
	f := n.Follower
	if f == nil || f.CatchUp == nil {
		return v.t.Paint(style.Dim, component.Cut(v.linkText(n), w, v.t.Glyphs.Ellipsis))
	}
	catchUp := f.CatchUp
	copied := float64(catchUp.Done - min(catchUp.Done, catchUp.From))
	total := float64(catchUp.To - min(catchUp.To, catchUp.From))
	share := 1.0
	if total > 0 {
		share = copied / total
	}

	text := fmt.Sprintf(" %3.0f%%  %s of %s at %s/s",
		100*share, component.Bytes(copied), component.Bytes(total), component.Bytes(catchUp.Rate))
	switch {
	case catchUp.Stalled:
		text += ", cannot catch up"
	case catchUp.ETASecs > 0:
		text += ", about " + textfmt.Seconds(catchUp.ETASecs) + " left"
	}
	barWidth := min(30, w-component.Width(text))
	return component.Bar(v.t, style.Accent, share, max(0, barWidth)) + text
}

// linkText describes the link of a follower. It returns "" if the follower is in sync and answers quickly.
func (v view) linkText(n *data.Node) string {
	if f := n.Follower; f != nil && n.State == data.StateInSync {
		took := time.Duration(f.RTTMillis * float64(time.Millisecond))
		if took < page.NormalLatency {
			return ""
		}
		return "acknowledges a write in " + textfmt.Duration(took)
	}
	if l := n.Status.Link; l != nil && l.Error != "" && n.Fresh == data.Fresh {
		return "link to " + l.Leader + ": " + l.Error
	}
	if n.Startup != nil {
		return "is " + n.Startup.Activity() + "; it joins the cluster afterwards"
	}
	switch n.State {
	case data.StateProbing, data.StateLearner:
		return "joining " + cmp.Or(v.s.Leader, "the leader")
	case data.StateStaleFollower:
		return "replicates from " + n.Status.Leader + ", which has been replaced as the leader"
	case data.StateDown, data.StatePaused:
		return "unavailable; it will catch up when it returns"
	case data.StateUnknown, data.StateRejected:
		if n.Follower == nil {
			return "link unknown"
		}
	}
	return "not connected to a leader"
}

// renderQuorum draws the pane with the quorum rule, the commit latency and each follower's part in the quorum.
func (v view) renderQuorum(w, h int) []string {
	q := v.s.Quorum
	var lines []string
	if leader := v.s.LeaderNode(); leader != nil {
		required := 1 + v.s.SyncMode().Followers(q.Replicas)
		lines = append(lines, fmt.Sprintf("%s: %d of %d nodes required", leader.Status.Sync, required, q.Replicas))
		counters := leader.Status.Counters
		if counters.CommitP99 > 0 {
			p50 := math.Ceil(counters.CommitP50)
			p99 := math.Ceil(counters.CommitP99)
			lines = append(lines, fmt.Sprintf("commit p50 %.0f ms  p99 %.0f ms", p50, p99))
		}
		if counters.NoQuorumMS > 0 {
			lines = append(lines, v.t.Paint(style.Bad, "no quorum for "+textfmt.Seconds(float64(counters.NoQuorumMS)/1000)))
		}
		lines = append(lines, v.followerLines(leader)...)
	} else {
		lines = append(lines, v.t.Paint(style.Bad, "no commits without a leader"))
	}
	if len(q.Missing) > 0 {
		lines = append(lines, v.t.Paint(style.Warn, "missing: "+strings.Join(q.Missing, ", ")))
	}
	return component.Box{Title: v.paintTitle("quorum"), Pad: true}.Render(v.t, lines, w, h)
}

// followerLines returns one line for all followers that count toward the quorum, and one for each other follower.
func (v view) followerLines(leader *data.Node) (lines []string) {
	var counted []string
	for _, f := range leader.Status.Followers {
		mark := v.t.Paint(style.Warn, v.t.Glyphs.CatchUp)
		note := "acknowledged up to " + component.Grouped(f.Flushed)
		switch {
		case !f.Connected:
			mark = v.t.Paint(style.Bad, v.t.Glyphs.Down)
			note = "not connected"
		case !f.Voter:
			note = "learner, no vote yet"
		case f.Flushed == 0:
			note = "no acknowledgement yet"
		case f.State == adminapi.StateInSync:
			counted = append(counted, f.Node)
			continue
		}
		lines = append(lines, mark+" "+f.Node+" "+note)
	}
	if len(counted) > 0 {
		lines = append(lines, v.t.Paint(style.Good, v.t.Glyphs.OK)+" "+strings.Join(counted, ", ")+" in sync")
	}
	return lines
}

// renderLinks draws the pane with the faulty links, or nothing if there are none. It takes all h rows unless another
// pane fits below it.
func (v view) renderLinks(w, h int) []string {
	const borders = 2
	lines := v.faultyLinkLines()
	if len(lines) == 0 {
		return nil
	}
	if len(lines)+borders+minPaneHeight <= h {
		h = len(lines) + borders
	}
	return component.Box{Title: v.paintTitle("links"), Pad: true}.Render(v.t, lines, w, h)
}

// renderThroughput draws the pane with the leader's rates and counters.
func (v view) renderThroughput(w, h int) []string {
	var lines []string
	if leader := v.s.LeaderNode(); leader != nil {
		lines = append(lines, v.throughputLines(leader)...)
	} else {
		lines = append(lines, v.t.Paint(style.Dim, "no leader"))
	}
	box := component.Box{Title: v.paintTitle("throughput"), Pad: true}
	return box.Render(v.t, lines, w, h)
}

// faultyLinkLines returns one line for each replication link that has a fault, or that a lesson holds.
func (v view) faultyLinkLines() []string {
	var lines []string
	for _, link := range v.s.Links {
		if link.Kind == data.LinkReplication && link.Faulty() && v.s.Message() == nil {
			text := fmt.Sprintf("%s link %s %s %s: %s", v.t.Glyphs.Down, link.From, v.t.Glyphs.Arrow, link.To, link.FaultText())
			lines = append(lines, v.t.Paint(style.Warn, text))
		}
	}
	if m := v.s.Message(); m != nil {
		for _, link := range m.Held {
			text := fmt.Sprintf("%s link %s %s %s: held", v.t.Glyphs.Paused, link.From, v.t.Glyphs.Arrow, link.To)
			lines = append(lines, v.t.Paint(style.Accent, text))
		}
	}
	return lines
}

// throughputLines lists the rates and the counters of the leader.
func (v view) throughputLines(leader *data.Node) []string {
	field := func(label, value string) string {
		return v.t.Paint(style.Dim, component.Pad(label, 14)) + value
	}
	positions := leader.Status.Positions
	logSize := positions.Append - min(positions.Append, positions.Start)
	counters := leader.Status.Counters
	return []string{
		field("messages in", component.Short(leader.InRate)+"/s"),
		field("messages out", component.Short(leader.OutRate)+"/s"),
		field("log growth", component.Bytes(leader.ByteRate)+"/s"),
		field("log size", component.Bytes(float64(logSize))),
		field("batches", component.Short(float64(counters.Batches))),
		field("flushes", component.Short(float64(counters.Flushes))),
		field("commits", component.Short(float64(counters.Commits))),
	}
}
