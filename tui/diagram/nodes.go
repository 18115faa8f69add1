package diagram

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// Widths of the texts beside the bar of a node that has one row.
const (
	inlineStateWidth = 16 // the cursor, the state symbol and the state
	inlineLagWidth   = 8
)

// boxEdgeWidth is the part of a box's top edge that is not available for its two texts.
const boxEdgeWidth = 9

// nodeColumn draws every node with its state, its lag and its log bar.
func (d *drawing) nodeColumn() (out []string) {
	for i := range d.shown {
		switch n := &d.s.Nodes[i]; {
		case d.boxed():
			out = append(out, d.nodeBox(i)...)
		case d.pitch == 1:
			row := component.Pad(d.name(n)+" "+d.state(n, false), d.barLeft-1) + d.bar(i, true)
			out = append(out, component.Pad(row+component.PadLeft(d.lag(n, "")+d.confirmTime(n, false), inlineLagWidth), d.nodes))
		default:
			out = append(out, d.nodeHeading(n, d.nodes-1))
			for row := range d.pitch - 1 {
				out = append(out, " "+d.bar(i, row == 0))
			}
		}
	}
	return out
}

// nodeHeading returns the row above a node's bar.
func (d *drawing) nodeHeading(n *data.Node, w int) string {
	long, short := d.name(n)+" "+d.state(n, true), d.name(n)+" "+d.state(n, false)
	return component.FitSpread(w,
		[2]string{long, d.figures(n, " msg/s")},
		[2]string{long, d.figures(n, "/s")},
		[2]string{short, d.figures(n, "/s")},
		[2]string{short, d.lag(n, "") + d.confirmTime(n, false)})
}

// nodeBox draws node i with a border and a note.
func (d *drawing) nodeBox(i int) []string {
	n := &d.s.Nodes[i]
	box := component.Box{Title: strings.TrimPrefix(d.name(n), " ") + " " + d.state(n, true), Pad: true}
	room := d.nodes - component.Width(box.Title) - boxEdgeWidth
	box.Right = component.Fit(room, d.figures(n, " msg/s"), d.figures(n, "/s"), d.lag(n, "")+d.confirmTime(n, true))
	if _, role := page.StateStyle(d.t, n.State); role != style.Text {
		box.Alarm = role
	}
	lines := []string{component.Cut(d.note(i), box.Inner(d.nodes), d.t.Glyphs.Ellipsis)}
	for row := range d.pitch - 3 {
		lines = append(lines, d.bar(i, row == (d.pitch-4)/2))
	}
	if out := box.Render(d.t, lines, d.nodes, d.pitch); out != nil {
		return out
	}
	return make([]string, d.pitch)
}

// name returns the cursor, the state symbol and the ID of a node.
func (d *drawing) name(n *data.Node) string {
	cursor := " "
	if d.focus.Node == n.ID {
		cursor = d.t.Paint(style.Focus, d.t.Glyphs.Cursor)
	}
	glyph, role := page.StateStyle(d.t, n.State)
	return cursor + d.t.Paint(role, glyph) + " " + d.t.Paint(style.Strong, d.shortID(n.ID))
}

// state returns the role and the state of a node. The short form has one of them.
func (d *drawing) state(n *data.Node, long bool) string {
	_, role := page.StateStyle(d.t, n.State)
	label, detail := d.t.Paint(role, n.State.Label()), n.Detail()
	switch n.State {
	case data.StateLeader:
		label = d.t.Paint(style.GoodBadge, " "+n.State.Label()+" ")
	case data.StateDown:
		label = d.t.Paint(style.BadBadge, " "+n.State.Label()+" ")
	}
	if n.NoSession || n.Fresh != data.Fresh && n.State.Alive() {
		role = style.Warn
	}
	if n.Fresh == data.Stale && n.State.Alive() {
		detail, role = "silent "+textfmt.Seconds(d.s.At.Sub(n.SeenAt).Seconds()), style.Warn
	}
	switch {
	case detail == "":
		return label
	case long || n.State.Leads() && n.State != data.StateNoQuorum:
		return label + " " + d.t.Paint(role, detail)
	}
	return d.t.Paint(role, detail)
}

// lag returns the replication lag of a node after a prefix. It returns "" for a node that leads.
func (d *drawing) lag(n *data.Node, prefix string) string {
	if n.State.Leads() {
		return ""
	}
	return d.t.Paint(page.LagRole(n), prefix+component.Bytes(n.LagBytes))
}

// figures returns the lag of a follower, or the confirmation time and the message rate of the leader. If
// the console has only an old status of the node and no report from the leader, it returns the age of that status.
func (d *drawing) figures(n *data.Node, rateUnit string) string {
	if n.Fresh == data.Unknown && n.Follower == nil && n.Process == nil {
		return page.StatusAgeNote(d.Frame, n)
	}
	if !n.State.Leads() {
		return d.lag(n, "lag ")
	}
	text := d.confirmTime(n, true)
	if n.ID == d.s.Leader && n.InRate >= 0 {
		text += "  " + component.Short(n.InRate) + rateUnit
	}
	return strings.TrimSpace(text)
}

// confirmTime returns how long the leader takes to confirm a send, or the age of a send that has waited for
// a second or more. The result is "" for a node that accepts no sends, and before the first send.
func (d *drawing) confirmTime(n *data.Node, labeled bool) string {
	sends := n.Status.Sends
	wait := time.Duration(sends.LongestWaitMS) * time.Millisecond
	label, value, role := "confirm ", fmt.Sprintf("%.0f ms", math.Ceil(sends.ConfirmMS)), style.Text
	switch {
	case n.State != data.StateLeader && n.State != data.StateStalled, n.Fresh != data.Fresh:
		return ""
	case wait >= time.Second:
		label, value, role = "waiting ", textfmt.CoarseDuration(wait), style.Warn
	case sends.ConfirmMS == 0:
		return ""
	}
	if labeled {
		value = label + value
	}
	return d.t.Paint(role, value)
}

// note returns one sentence about node i.
func (d *drawing) note(i int) string {
	n := &d.s.Nodes[i]
	warn := func(text string) string { return d.t.Paint(style.Warn, text) }
	switch p := n.Process; {
	case n.State == data.StatePaused:
		return warn("frozen by SIGSTOP " + d.ago(p) + " ago")
	case n.State == data.StateDown && p != nil:
		return warn("the process ended " + d.ago(p) + " ago: " + cmp.Or(p.Error, p.Exit))
	case n.Fresh != data.Fresh && n.Error != "":
		return warn(n.Error)
	case n.State == data.StateStaleLeader:
		return warn("replaced by a newer leader; cannot confirm sends")
	case n.Status.Reason != "":
		return warn(n.Status.Reason)
	case d.logs.diverges(i):
		return warn("has records that were never committed")
	case n.Status.Role == adminapi.RoleLearner:
		return warn("copies the log; not yet part of the quorum")
	}
	return d.t.Paint(style.Dim, stateNotes[n.State])
}

var stateNotes = map[data.State]string{
	data.StateLeader:     "serves the clients",
	data.StateInSync:     "stores a copy of the log; refuses clients",
	data.StateCatchingUp: "copies the records that it missed",
	data.StateLagging:    "falls behind the leader",
	data.StateProbing:    "compares its log with the leader's",
	data.StateElecting:   "has no leader",
	data.StateSealed:     "has voted; accepts no records of the old epoch",
	data.StateElected:    "has won the election",
	data.StatePromoting:  "commits the first record of its epoch",
	data.StateStarting:   "opens its log",
}

// ago returns the time since the state of a process changed.
func (d *drawing) ago(p *data.Process) string {
	return textfmt.Seconds(max(0, d.Now.Sub(p.Since).Seconds()))
}
