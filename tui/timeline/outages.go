package timeline

import (
	"slices"

	"baton/node/adminapi/failover"
	"baton/node/adminapi/history"
	"baton/node/pkg/textfmt"
	"baton/tui/style"
)

// mark is an outage with the column of its start.
type mark struct {
	failover.Outage
	x int // -1 if the start precedes what the axis shows
}

// outageMarks returns the outages that start on the axis, newest first. If there is none, it returns the newest earlier
// one, unless that has ended before Options.Since.
func (d *drawing) outageMarks() (marks []mark) {
	for _, o := range slices.Backward(d.Snap.Outages) {
		m := mark{o, d.axis.columnOf(o.Start)}
		isExcluded := !o.Ongoing && o.End().Before(d.Since)
		if m.x < 0 && (len(marks) > 0 || isExcluded) {
			break
		}
		marks = append(marks, m)
	}
	return marks
}

// isMarked reports whether an outage began in column x.
func (d *drawing) isMarked(x int) bool {
	return slices.ContainsFunc(d.marks, func(m mark) bool { return m.x == x })
}

// drawOutages draws each outage as a vertical line through the rows that are drawn so far, with its duration
// in the top border. The label of a newer outage takes precedence.
func (d *drawing) drawOutages() {
	top := d.rows[0].plot
	for _, m := range d.marks {
		if m.x < 0 {
			d.labelEarlierOutage(m.Outage)
			continue
		}
		if top.isBlank(m.x, 1) {
			top.write(m.x, d.glyphs.top, style.Bad)
		}
		label := m.Label(d.Snap.At)
		top.writeBeside(m.x-1, m.x+1, style.Bad, m.Cause+": "+label, label, m.ElapsedText(d.Snap.At))
		for _, r := range d.rows[1:] {
			wentDown := string(r.plot[m.x].glyph) == d.Theme.Glyphs.Down && r.plot[m.x].role == style.Bad
			if !wentDown {
				r.plot.write(m.x, d.glyphs.upright, style.Bad)
			}
		}
	}
	for _, m := range slices.Backward(d.marks) {
		for i := range d.Snap.Nodes {
			d.drawRestart(m, d.Snap.Nodes[i].ID)
		}
		d.drawHandover(m)
	}
}

// drawRestart marks the end of a node's record if that node ran at the start of an outage, and started again during it.
// No sample shows a node as down while all nodes are.
func (d *drawing) drawRestart(m mark, id string) {
	lane := d.laneOf(id)
	if m.x < 0 || lane == nil {
		return
	}
	lastUp := -1
	for x := max(0, m.x-1); x <= d.axis.columnOf(m.End()); x++ {
		switch activity := d.axis.columns[x].Node(id).Activity; {
		case activity == history.Unobserved:
		case activity < history.Starting:
			lastUp = x
		case activity == history.Starting && lastUp >= 0:
			lane.plot.write(max(m.x, lastUp), d.Theme.Glyphs.Down, style.Bad)
			return
		default:
			lastUp = -1
		}
	}
}

// drawHandover marks the lane of the leader that failed, and the lane of its successor at the time of the promotion.
func (d *drawing) drawHandover(m mark) {
	run := m.FindRun(d.Snap.Failovers)
	if m.x < 0 || (run == nil && !m.HasElection()) {
		return
	}
	old := d.laneOf(m.LeaderBefore)
	if old != nil && run != nil && !run.Planned {
		x := m.x
		if run.HasKnownFault() && m.Predates(*run) {
			x = max(x, d.axis.columnOf(run.Fault))
		}
		old.plot.write(x, d.Theme.Glyphs.Down, style.Bad)
	}
	successor := d.laneOf(m.LeaderAfter)
	if successor != nil {
		x := max(m.x, d.axis.columnOf(m.End()))
		if x > m.x && d.axis.columns[x].Node(m.LeaderAfter).Activity == history.Serving {
			x-- // keep the start of the bar and its label
		}
		successor.plot.write(x, d.Theme.Glyphs.Vote, style.Good)
	}
}

// laneOf returns the last row of a node, or nil if the node is not drawn.
func (d *drawing) laneOf(node string) *row {
	for _, r := range slices.Backward(d.rows) {
		if r.lane.Node == node && node != "" {
			return r
		}
	}
	return nil
}

// labelEarlierOutage describes an outage that starts before the axis in the top border.
func (d *drawing) labelEarlierOutage(o failover.Outage) {
	label := o.Label(d.Snap.At)
	short := o.ElapsedText(d.Snap.At)
	arrow := d.glyphs.earlier + " "
	top := d.rows[0].plot
	if o.Ongoing {
		top.writeAt(0, style.Bad, arrow+o.Cause+": "+label, arrow+label, arrow+short)
		return
	}
	ago := textfmt.CoarseDuration(max(0, d.Snap.At.Sub(o.Start))) + " ago: "
	top.writeAt(0, style.Text, arrow+o.Cause+" "+ago+label, arrow+ago+label, arrow+label, arrow+short)
}
