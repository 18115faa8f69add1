package timeline

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/adminapi/history"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// Sizes for the charts of the lag, in bytes.
const (
	minLagScale   = 512 << 10 // the smallest range
	minVisibleLag = 1 << 10   // every election causes a smaller lag, because it writes a record
)

// drawNodes draws a lane for each node that fits, with the chart of its lag above it. All charts have one scale.
func (d *drawing) drawNodes() {
	rule := d.addRule("nodes")
	rule.figure = d.describeAnomalies(d.figureWidth - 2)
	pitch := d.heights.nodePitch
	nodes := d.Snap.Nodes[:min(len(d.Snap.Nodes), d.heights.nodes/pitch)]
	if hidden := len(d.Snap.Nodes) - len(nodes); hidden > 0 {
		rule.figure = d.Theme.Paint(style.Dim, "+"+textfmt.Count(hidden, "node"))
	}

	scale := uint64(minLagScale)
	for _, c := range d.axis.columns {
		for _, n := range c.Nodes {
			scale = max(scale, n.Behind)
		}
	}
	for i := range nodes {
		n := &nodes[i]
		rows := d.addLane(Lane{Node: n.ID}, pitch)
		lane := rows[pitch-1]
		glyph, role := page.StateStyle(d.Theme, n.State)
		name := d.ShortID(n.ID, d.labelWidth-nodePrefixWidth-1)
		lane.label = d.cursor(lane.lane) + d.Theme.Paint(role, glyph) + " " + d.Theme.Paint(style.Strong, name)
		lane.figure = d.describeState(n)
		d.drawActivities(lane, n.ID)
		d.drawLag(rows, n.ID, scale)
		d.labelActivities(lane, n.ID)
		if pitch > 1 {
			rows[pitch-2].figure = d.describeLag(n)
		}
	}
	d.addLane(Lane{}, d.heights.nodes-pitch*len(nodes))
}

// look is the appearance of an activity in a lane.
type look struct {
	cell
	labelRole style.Role
	isBar     bool
}

// lookOf returns the appearance of an activity. The three kinds of leaders have bars, which differ in their glyphs
// if the theme has no colors.
func (d *drawing) lookOf(a history.Activity) look {
	bar := func(monochrome rune, role style.Role) look {
		if d.Theme.Level == style.Colour {
			return look{cell{' ', role}, role, true}
		}
		return look{cell{monochrome, style.Text}, role, true}
	}
	g := d.glyphs
	switch a {
	case history.Unobserved:
		return look{}
	case history.Serving:
		return look{cell{g.bar, style.Good}, style.GoodBar, true}
	case history.Stalled, history.Inquorate:
		return bar('!', style.WarnBadge)
	case history.Replaced:
		return bar('x', style.BadBadge)
	case history.Following:
		return look{cell{g.line, style.Faded}, style.Dim, false}
	case history.Electing, history.Starting:
		return look{cell{g.dash, style.Accent}, style.Accent, false}
	case history.CatchingUp:
		return look{cell{g.thick, style.Warn}, style.Warn, false}
	case history.Down:
		return look{cell{g.dots, style.Bad}, style.Bad, false}
	}
	return look{cell{g.dots, style.Warn}, style.Warn, false}
}

// drawActivities draws the line or the bar of a node. It marks the column in which the node went down.
func (d *drawing) drawActivities(lane *row, id string) {
	previous := history.Unobserved
	for x := range d.axis.columns {
		activity := d.axis.columns[x].Node(id).Activity
		lane.plot[x] = d.lookOf(activity).cell
		wentDown := activity == history.Down && previous != history.Unobserved && previous < history.Silent
		hasFailoverMark := slices.ContainsFunc(d.marks, func(m mark) bool { return m.x == x-1 && m.LeaderBefore == id })
		if wentDown && !hasFailoverMark {
			lane.plot.write(x, d.Theme.Glyphs.Down, style.Bad)
		}
		previous = activity
	}
}

// labelActivities names each activity of a node where it lasts long enough.
func (d *drawing) labelActivities(lane *row, id string) {
	type state struct {
		activity history.Activity
		leader   string
		epoch    uint64
	}
	stateAt := func(x int) state {
		c := &d.axis.columns[x]
		n := c.Node(id)
		switch n.Activity {
		case history.Serving:
			return state{activity: n.Activity, epoch: c.Epoch}
		case history.Following:
			return state{activity: n.Activity, leader: n.Leader}
		}
		return state{activity: n.Activity}
	}
	for _, s := range spans(d, stateAt) {
		st := stateAt(s.from)
		texts := activityNames[st.activity]
		switch {
		case st.activity == history.Serving:
			texts = append([]string{"leader of epoch " + strconv.FormatUint(st.epoch, 10)}, texts...)
		case st.leader != "":
			texts = append([]string{"follows " + st.leader}, texts...)
		}
		look := d.lookOf(st.activity)
		if !look.isBar {
			s = s.indented()
		}
		lane.plot.labelSpan(s, look.labelRole, texts...)
	}
}

// activityNames holds the labels of each activity of a node, longest first.
var activityNames = map[history.Activity][]string{
	history.Serving:    {"leader"},
	history.Following:  {"follower"},
	history.Electing:   {"election"},
	history.CatchingUp: {"behind"}, // the lag may shrink or grow
	history.Stalled:    {"stalled"},
	history.Inquorate:  {"leads without a quorum", "no quorum"},
	history.Replaced:   {"stale: claims to lead", "stale"},
	history.Starting:   {"starting"},
	history.Excluded:   {"cannot join"},
	history.Silent:     {"no answer"},
	history.Paused:     {"paused"},
	history.Down:       {"down"},
}

// drawLag draws how many bytes a node was behind, in its rows above the lane. If it has only the lane, the chart
// replaces the line there, but not a bar.
func (d *drawing) drawLag(rows []*row, id string, scale uint64) {
	chart := rows[:max(1, len(rows)-1)]
	var peak uint64
	peakColumn := 0
	for x := range d.axis.columns {
		n := d.axis.columns[x].Node(id)
		hasBar := d.lookOf(n.Activity).isBar
		if n.Behind < minVisibleLag || hasBar && len(rows) == 1 {
			continue
		}
		role := style.FadedWarn
		switch n.Activity {
		case history.Following, history.Electing:
			role = style.Faded
		case history.CatchingUp:
			role = style.Warn
		}
		d.drawBar(chart, x, float64(n.Behind)/float64(scale), role)
		if n.Behind >= peak {
			peak, peakColumn = n.Behind, x
		}
	}
	if peak > page.LagFloor && len(rows) > 1 {
		d.reserveMarks(chart)
		size := component.Bytes(float64(peak))
		labelPeak(chart, peakColumn, style.FadedWarn, "was "+size+" behind", "was "+size, size)
	}
}

// reserveMarks fills the columns of the outages in the given rows, so that no label is written there.
func (d *drawing) reserveMarks(rows []*row) {
	for _, r := range rows {
		for _, m := range d.marks {
			r.plot.write(m.x, string(reserved.glyph), reserved.role)
		}
	}
}

// describeState returns the present state of a node and its most important figure.
func (d *drawing) describeState(n *data.Node) string {
	t := d.Theme
	label := n.State.Label()
	_, role := page.StateStyle(t, n.State)
	detail := t.Paint(style.Warn, n.Detail())
	age := func(since time.Time) string { return t.Paint(style.Dim, "for "+textfmt.Age(d.Snap.At, since)) }
	switch {
	case n.Fresh == data.Stale && n.State.Alive():
		return t.Paint(style.Warn, "no answer ") + age(n.SeenAt)
	case n.State == data.StateStaleLeader:
		return t.Paint(style.BadBadge, " STALE LEADER ")
	case n.State == data.StateLeader:
		clients := t.Paint(style.Dim, textfmt.Count(n.Status.Clients.Connections, "client"))
		return t.Paint(style.GoodBadge, " "+label+" ") + " " + cmp.Or(detail, clients)
	case n.State.Leads() && n.State != data.StatePromoting:
		return t.Paint(style.WarnBadge, " "+label+" ") + " " + detail
	case n.Drill != nil:
		return t.Paint(style.BadBadge, " "+label+" ") + " " + n.Drill.Return()
	case n.State == data.StateDown && n.Process != nil:
		return t.Paint(style.BadBadge, " "+label+" ") + " " + age(n.Process.Since)
	case n.State == data.StateDown:
		return t.Paint(style.BadBadge, " "+label+" ")
	case n.State == data.StateInSync && n.Detail() == n.State.Detail():
		return n.Detail() + "  " + d.describeDelay(n)
	case n.State == data.StateInSync:
		return n.State.Detail() + "  " + detail
	case n.State == data.StateCatchingUp:
		return detail + " " + describeProgress(n)
	case n.State.Follows() && n.State != data.StateLearner:
		return detail
	case n.State == data.StateStarting && n.Detail() != "":
		return t.Paint(role, strings.ToLower(label)) + " " + detail
	case n.Fresh == data.Unknown && n.State != data.StateStarting:
		return t.Paint(role, strings.ToLower(label)) + " " + age(n.SeenAt)
	}
	return t.Paint(role, strings.ToLower(label))
}

// describeDelay returns the lag of a follower that is in sync, as a time. It returns "" if the lag is unknown.
func (d *drawing) describeDelay(n *data.Node) string {
	switch {
	case math.IsNaN(n.LagSeconds):
		return ""
	case n.LagSeconds < page.NormalLatency.Seconds():
		return d.Theme.Paint(style.Dim, "lag "+page.NormalLagText(n))
	}
	return d.Theme.Paint(page.LagRole(n), "lag "+textfmt.Seconds(n.LagSeconds))
}

// describeProgress returns the share of a catch-up that is done, or "" if it is unknown.
func describeProgress(n *data.Node) string {
	if n.Follower == nil || n.Follower.CatchUp == nil {
		return ""
	}
	c := n.Follower.CatchUp
	if c.To <= c.From {
		return ""
	}
	copied := min(c.Done, c.To) - min(c.Done, c.From)
	return fmt.Sprintf("%.0f%%", math.Floor(100*float64(copied)/float64(c.To-c.From)))
}

// describeLag returns how many bytes a node is behind, or "" if it keeps up with the leader.
func (d *drawing) describeLag(n *data.Node) string {
	if n.LagBytes > 0 && !page.HasNormalLag(n) {
		return d.Theme.Paint(style.Warn, component.Bytes(n.LagBytes)+" behind")
	}
	return ""
}
