package diagram

import (
	"cmp"
	"slices"
	"strings"

	"baton/node/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// hub returns the index of the node at which the replication links start: the leader, else the
// elected node, else the previous leader. It returns -1 if there is none.
func (d *drawing) hub() int {
	id := cmp.Or(d.s.Leader, d.s.Tree.Leader)
	if r := d.s.LastFailover(); id == "" && r != nil {
		id = r.LeaderBefore
	}
	return slices.IndexFunc(d.s.Nodes[:d.shown], func(n data.Node) bool { return n.ID == id })
}

// linkState is the state of the replication link between the hub and another node.
type linkState uint8

const (
	linkBroken  linkState = iota
	linkUnknown           // the console can observe neither end
	linkSlow              // the link is delayed or limited
	linkUp
)

var linkRoles = [...]style.Role{linkBroken: style.Bad, linkUnknown: style.Dim, linkSlow: style.Warn, linkUp: style.Good}

// linkTo returns the state of the link from the hub to a node. A link is up only if no end reports
// otherwise.
func (d *drawing) linkTo(hub, n *data.Node) linkState {
	own := n.Status.Link
	connected := n.Fresh == data.Fresh && own != nil && own.Connected && own.Leader == hub.ID
	if n.Follower != nil {
		connected = n.Follower.Connected
	}
	if hub.Fresh != data.Fresh && n.Fresh != data.Fresh && hub.State.Leads() && n.State.Follows() {
		connected = true // another follower reports the link
	}
	fault := d.proxyBetween(hub.ID, n.ID)
	switch {
	case d.s.Health == data.HealthUndetermined && !connected && n.State != data.StateDown:
		return linkUnknown
	case !connected || fault.Cut || hub.Process.Stopped() || n.Process.Stopped() || hub.State == data.StateDown || n.State == data.StateDown:
		return linkBroken
	case fault.Delay > 0 || fault.Rate > 0:
		return linkSlow
	}
	return linkUp
}

// proxyBetween returns the demo's replication proxy from a follower to its leader, or the zero Link.
func (d *drawing) proxyBetween(leader, follower string) data.Link {
	for _, l := range d.s.Links {
		if l.Kind == data.LinkReplication && l.From == follower && l.To == leader {
			return l
		}
	}
	return data.Link{}
}

// linkColumn draws the replication links from the end of the hub's bar to the other bars, and the
// lines from the nodes to their ZooKeeper sessions. A session line passes behind the links.
func (d *drawing) linkColumn() []string {
	arm := d.links * 3 / 5 // width of a link's horizontal part
	rows := make([]struct{ arm, upright, session string }, d.shown*d.pitch)
	if hub := d.hub(); hub >= 0 && d.shown > 1 {
		hubRow := hub*d.pitch + d.barRow()
		states := make([]linkState, d.shown)
		for i := range states {
			if i != hub {
				states[i] = d.linkTo(&d.s.Nodes[hub], &d.s.Nodes[i])
			}
		}
		for y := d.barRow(); y <= (d.shown-1)*d.pitch+d.barRow(); y++ {
			i, offset := (y-d.barRow())/d.pitch, (y-d.barRow())%d.pitch
			carried := states // the links that pass through this row
			if y < hubRow {
				carried = states[:i+1]
			} else if y > hubRow {
				carried = states[i+min(1, offset):]
			}
			best := slices.Max(carried)
			rows[y].upright = d.t.Paint(linkRoles[best], d.uprightGlyph(i, offset, best))
			if offset == 0 && i == hub {
				rows[y].arm = d.t.Paint(linkRoles[best], strings.Repeat(d.lineGlyph(best), arm))
			} else if offset == 0 {
				rows[y].arm = d.followerArm(states[i], arm)
			}
		}
	}
	out := make([]string, len(rows))
	for y, r := range rows {
		line, end := " ", component.Fill("", d.links-arm-1)
		if y%d.pitch == d.sessionRow() && d.zooKeeper > 0 {
			line, end = d.sessionLine(&d.s.Nodes[y/d.pitch], d.links-arm-1)
		}
		out[y] = cmp.Or(r.arm, strings.Repeat(line, arm)) + cmp.Or(r.upright, line) + end
	}
	return out
}

// uprightGlyph returns the vertical line of the links at an offset below the bar row of node i.
func (d *drawing) uprightGlyph(i, offset int, state linkState) string {
	switch {
	case offset > 0 && state <= linkUnknown:
		return d.g.brokenUpright
	case offset > 0:
		return d.g.upright
	case i == 0:
		return d.g.top
	case i == d.shown-1:
		return d.g.bottom
	}
	return d.g.tee
}

func (d *drawing) lineGlyph(state linkState) string {
	return [...]string{
		linkBroken:  d.g.brokenLine,
		linkUnknown: d.g.brokenLine,
		linkSlow:    d.g.slowLine,
		linkUp:      d.g.line,
	}[state]
}

// followerArm draws the end of a link at a follower in w cells.
func (d *drawing) followerArm(state linkState, w int) string {
	cells := slices.Repeat([]string{d.lineGlyph(state)}, w)
	if state == linkBroken {
		cells[w/2] = d.t.Glyphs.Down
	} else if state == linkUnknown {
		cells[w/2] = d.t.Glyphs.Unknown
	} else {
		cells[0] = d.g.left
		if l := d.s.LeaderNode(); l != nil && l.ByteRate > 0 {
			d.addMovingDot(cells[1:], -1)
		}
	}
	return d.t.Paint(linkRoles[state], strings.Join(cells, ""))
}

// addMovingDot puts a dot on a line that carries data. The dot moves one cell per refresh, to the
// right (1) or to the left (-1). A short line gets no dot.
func (d *drawing) addMovingDot(cells []string, direction int) {
	if n := len(cells); n >= 4 {
		step := int(d.s.At.UnixMilli() / 250 % int64(n))
		cells[(n+direction*step%n)%n] = d.g.moving
	}
}

// sessionRow returns the offset of a node's session line within the node's rows.
func (d *drawing) sessionRow() int { return max(0, d.barRow()-1) }

// sessionLine returns one cell of the line between a node and ZooKeeper, and the w cells at
// ZooKeeper's end of that line. A node without a session has no line.
func (d *drawing) sessionLine(n *data.Node, w int) (cell, end string) {
	switch sessionOf(d.s, n) {
	case sessionActive:
		return d.t.Paint(style.Dim, d.g.line), d.t.Paint(style.Dim, strings.Repeat(d.g.line, w))
	case sessionLost:
		return d.t.Paint(style.Dim, d.g.brokenLine), d.t.Paint(style.Bad, d.t.Glyphs.Down) + d.t.Paint(style.Dim, strings.Repeat(d.g.brokenLine, w-1))
	}
	return " ", component.Fill("", w)
}

// clientColumn draws the producers and consumers beside each node that believes that it leads.
// Without such a node, it draws disconnected clients beside the hub.
func (d *drawing) clientColumn() []string {
	if d.clients == 0 {
		return nil
	}
	out := make([]string, d.shown*d.pitch)
	served := false
	for i := range d.shown {
		if n := &d.s.Nodes[i]; n.State.Leads() && n.State != data.StatePromoting {
			copy(out[i*d.pitch:], d.clientBlock(n))
			served = true
		}
	}
	if hub := d.hub(); !served && hub >= 0 {
		copy(out[hub*d.pitch:], d.clientBlock(nil))
	}
	return out
}

// clientBlock draws the clients of a leader with their lines. For nil, it draws broken lines.
func (d *drawing) clientBlock(leader *data.Node) []string {
	producers, consumers := clientNames(leader)
	if !d.boxed() || d.W < largeWidth {
		const names = 13
		in, out := d.clientLines(leader, d.clients-names)
		pad := make([]string, d.sessionRow())
		return append(pad, component.PadLeft(producers+" ", names)+in, component.PadLeft(consumers+" ", names)+out)
	}
	const width = 16
	in, out := d.clientLines(leader, d.clients-width)
	box := component.Box{Title: d.t.Paint(style.Strong, "clients"), Pad: true}.Render(d.t, []string{producers, consumers}, width, 4)
	box[1] += in
	box[2] += out
	return box
}

// clientNames returns the numbers of producers and consumers of a leader, which may be nil. Each text
// has at most 12 cells.
func clientNames(leader *data.Node) (producers, consumers string) {
	if leader == nil || leader.Fresh == data.Never || leader.Fresh == data.Unknown {
		return "producers", "consumers"
	}
	count := func(n int, noun string) string {
		if n > 99 {
			return component.Short(float64(n)) + " " + noun[:4] + "."
		}
		return textfmt.Count(n, noun)
	}
	return count(leader.Producers, "producer"), count(leader.Status.Clients.Subscriptions, "consumer")
}

// clientLines draws the lines from the producers to a leader and from the leader to the consumers,
// each in w cells. A long line includes its message rate.
func (d *drawing) clientLines(leader *data.Node, w int) (in, out string) {
	if leader == nil {
		cells := slices.Repeat([]string{d.g.brokenLine}, w)
		if d.s.Health == data.HealthUndetermined {
			cells[w/2] = d.t.Glyphs.Unknown
			unknown := d.t.Paint(style.Dim, strings.Join(cells, ""))
			return unknown, unknown
		}
		cells[w/2] = d.t.Glyphs.Down
		broken := d.t.Paint(style.Bad, strings.Join(cells, ""))
		return broken, broken
	}
	role := style.Good
	if leader.State != data.StateLeader {
		role = style.Warn
	}
	return d.t.Paint(role, d.rateLine(leader.InRate, w-1)+d.g.right), d.t.Paint(role, d.g.left+d.rateLine(leader.OutRate, w-1))
}

// rateLine draws a client line of w cells, with the rate in its middle if the rate is known and fits.
func (d *drawing) rateLine(rate float64, w int) string {
	text := " " + component.Short(rate) + "/s "
	rest := w - component.Width(text)
	if rate < 0 || rest < 2 {
		text, rest = "", w
	}
	return strings.Repeat(d.g.clientLine, rest/2) + text + strings.Repeat(d.g.clientLine, rest-rest/2)
}

// clientRow draws the producers, the leader and the consumers in one row.
func (d *drawing) clientRow() string {
	l := d.s.LeaderNode()
	if l == nil || l.State == data.StatePromoting {
		broken, _ := d.clientLines(nil, 3)
		text := " no leader "
		if d.s.Health == data.HealthUndetermined {
			text = " leader unknown "
		}
		return "producers " + broken + text + broken + " consumers"
	}
	producers, consumers := clientNames(l)
	w := 1
	if d.W >= clientsWidth {
		w = 10
	}
	arrow := func(rate float64) string { return " " + d.t.Paint(style.Good, d.rateLine(rate, w)+d.g.right) + " " }
	return producers + arrow(l.InRate) + d.t.Paint(style.Strong, d.shortID(l.ID)) + arrow(l.OutRate) + consumers
}
