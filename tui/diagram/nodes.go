package diagram

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// nodeColumn draws every node with its role, its state and its lag.
func (d *drawing) nodeColumn() []string {
	out := make([]string, d.shown*d.pitch)
	for i := range d.shown {
		n := &d.snap.Nodes[i]
		rows := d.nodeRows(n)
		if d.cards {
			rows = d.nodeCard(n)
		}
		for row, text := range rows {
			out[i*d.pitch+row] = component.Cut(text, d.nodes, d.theme.Glyphs.Ellipsis)
		}
	}
	return out
}

// nodeRows draws a node without a border, in one or two rows. A state that needs attention takes the place
// of the role.
func (d *drawing) nodeRows(n *data.Node) []string {
	name := d.name(n) + " "
	role := d.role(n)
	state := d.state(n)
	figure := d.figure(n)
	if d.pitch == 1 {
		room := d.nodes - 1
		return []string{component.FitSpread(room,
			[2]string{name + cmp.Or(state, role), figure},
			[2]string{name + cmp.Or(state, role), ""})}
	}
	const indent = "   "
	stateAndFigure := strings.TrimSpace(state + " " + figure)
	switch {
	case isHealthyFollower(n):
		return []string{name + role, indent + figure}
	case n.State == data.StateStaleFollower && n.Fresh == data.Fresh: // the state is too long for the first row
		return []string{name + role, indent + d.theme.Paint(style.Warn, "of stale "+d.shortID(n.Status.Leader))}
	case component.Width(indent+stateAndFigure) <= d.nodes:
		return []string{name + role, indent + stateAndFigure}
	case n.State.Leads():
		second := cmp.Or(state, figure)
		return []string{name + role, component.Fit(d.nodes, indent+second, " "+second)}
	}
	return []string{name + cmp.Or(state, role), indent + figure}
}

// nodeCard draws a node with a border.
func (d *drawing) nodeCard(n *data.Node) []string {
	box := component.Box{
		Title: strings.TrimPrefix(d.name(n), " ") + " " + d.role(n),
		Pad:   true,
	}
	_, box.Alarm = page.StateStyle(d.theme, n.State)
	state := d.state(n)
	figure := d.figure(n)
	var text string
	if state == "" {
		text = cmp.Or(figure, d.theme.Paint(style.Dim, stateTexts[n.State]))
	} else {
		shortFigure := strings.Replace(figure, "lag ", "", 1)
		text = component.FitSpread(box.Inner(d.nodes), [2]string{state, figure}, [2]string{state, shortFigure}, [2]string{state, ""})
	}
	return box.Render(d.theme, []string{text}, d.nodes, cardHeight)
}

// name returns the cursor, the state symbol and the ID of a node.
func (d *drawing) name(n *data.Node) string {
	cursor := " "
	if d.focus == n.ID {
		cursor = d.theme.Paint(style.Focus, d.theme.Glyphs.Cursor)
	}
	glyph, role := page.StateStyle(d.theme, n.State)
	return cursor + d.theme.Paint(role, glyph) + " " + d.theme.Paint(style.Strong, d.shortID(n.ID))
}

// role returns the role of a node, such as "LEADER", or its state if it has no role.
func (d *drawing) role(n *data.Node) string {
	label := n.State.Label()
	switch {
	case n.State == data.StateLeader:
		return d.theme.Paint(style.GoodBadge, " "+label+" ")
	case n.State == data.StateDown:
		return d.theme.Paint(style.BadBadge, " "+label+" ")
	case n.State.Follows():
		label = strings.ToLower(label)
	}
	_, role := page.StateStyle(d.theme, n.State)
	return d.theme.Paint(role, label)
}

// state returns the qualifier of a node's role, such as "in sync", or "".
func (d *drawing) state(n *data.Node) string {
	_, role := page.StateStyle(d.theme, n.State)
	aliveWithoutStatus := n.Fresh != data.Fresh && n.State.Alive()
	switch {
	case n.Fresh == data.Stale && n.State.Alive():
		silence := d.snap.At.Sub(n.SeenAt)
		return d.theme.Paint(style.Warn, "silent "+textfmt.Seconds(silence.Seconds()))
	case n.NoSession || aliveWithoutStatus:
		role = style.Warn
	case role == style.Text:
		role = style.Dim
	}
	return d.theme.Paint(role, n.Detail())
}

// figure returns the lag of a follower, or the confirmation time of the leader. If the console has only an
// old status of the node and no report from the leader, it returns the age of that status.
func (d *drawing) figure(n *data.Node) string {
	switch {
	case n.Drill != nil:
		return n.Drill.Return()
	case n.Startup != nil: // the node does not know its log yet
		return ""
	case n.Fresh == data.Unknown && n.Follower == nil && n.Process == nil:
		return page.StatusAgeNote(d.Frame, n)
	case n.State.Leads():
		return d.confirmTime(n)
	case math.IsNaN(n.LagBytes) || d.hasEveryCell(n):
		return ""
	case isHealthyFollower(n) && n.LagSeconds < page.NormalLatency.Seconds():
		return d.theme.Paint(style.Dim, "lag "+page.NormalLagText(n))
	case page.HasNormalLag(n):
		return "lag " + page.NormalLagText(n)
	}
	return d.theme.Paint(page.LagRole(n), "lag "+component.Bytes(n.LagBytes))
}

// hasEveryCell reports whether a node that does not replicate has all writes that the diagram shows. Its lag in
// bytes includes the current second, which has no cell yet, and would contradict the cells.
func (d *drawing) hasEveryCell(n *data.Node) bool {
	i := slices.IndexFunc(d.snap.Nodes, func(other data.Node) bool { return other.ID == n.ID })
	end := d.scale.historyEnd
	if cells := d.scale.cells; len(cells) > 0 {
		end = cells[len(cells)-1].to
	}
	return !d.logs.nodes[i].Growing && d.logs.nodes[i].ValidEnd >= end
}

// isHealthyFollower reports whether a node is a follower about which there is nothing to report.
func isHealthyFollower(n *data.Node) bool {
	return page.HasNormalLag(n) && n.Fresh == data.Fresh && !n.NoSession
}

// confirmTime returns how long the leader takes to confirm a send, or the age of a send that has waited for
// a second or more. The result is "" for a node that accepts no sends, and before the first send.
func (d *drawing) confirmTime(n *data.Node) string {
	sends := n.Status.Sends
	wait := time.Duration(sends.LongestWaitMS) * time.Millisecond
	acceptsSends := n.State == data.StateLeader || n.State == data.StateStalled
	switch {
	case !acceptsSends || n.Fresh != data.Fresh:
		return ""
	case wait >= time.Second:
		return d.theme.Paint(style.Warn, "waiting "+textfmt.CoarseDuration(wait))
	case sends.ConfirmMS == 0: // no send has been confirmed yet
		return ""
	}
	return d.theme.Paint(style.Dim, fmt.Sprintf("confirm %.0f ms", math.Ceil(sends.ConfirmMS)))
}

// stateTexts explains the states that have no figure, in at most 21 cells.
var stateTexts = map[data.State]string{
	data.StateLeader:    "serves the clients",
	data.StateElecting:  "has no leader",
	data.StateSealed:    "refuses old leader",
	data.StateElected:   "has won the election",
	data.StatePromoting: "commits first record",
	data.StateStarting:  "opens its log",
}
