package timeline

import (
	"cmp"
	"fmt"
	"slices"

	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
	"baton/tui/data"
	"baton/tui/style"
)

// mark is a failover with the column of its fault.
type mark struct {
	run *failover.Run
	x   int // -1 if the fault precedes what the axis shows
}

// failoverMarks returns the failovers on the axis, newest first. If there is none, it returns the newest earlier one,
// unless that precedes Options.Since and belongs to the history. It omits the suspicions that led to no failover.
func (d *drawing) failoverMarks() (marks []mark) {
	active := d.Snap.ActiveFailover()
	for i := range slices.Backward(d.Snap.Failovers) {
		run := &d.Snap.Failovers[i]
		if !run.Served() && run != active {
			continue
		}
		m := mark{run, d.axis.columnOf(run.Fault)}
		if m.x < 0 && (len(marks) > 0 || run.Fault.Before(d.Since)) {
			break
		}
		marks = append(marks, m)
	}
	return marks
}

// isMarked reports whether a failover began in column x.
func (d *drawing) isMarked(x int) bool {
	return slices.ContainsFunc(d.marks, func(m mark) bool { return m.x == x })
}

// drawFailovers draws each failover as a vertical line through the rows that are drawn so far, with its duration
// in the top border. The label of a newer failover takes precedence.
func (d *drawing) drawFailovers() {
	top := d.rows[0].plot
	for _, m := range d.marks {
		if m.x < 0 {
			d.labelEarlierFailover(m.run)
			continue
		}
		if top.isBlank(m.x, 1) {
			top.write(m.x, d.glyphs.top, style.Bad)
		}
		outage, short := d.describeOutage(m.run)
		top.writeBeside(m.x-1, m.x+1, style.Bad, describeCause(m.run)+": "+outage, outage, short)
		for _, r := range d.rows[1:] {
			wentDown := string(r.plot[m.x].glyph) == d.Theme.Glyphs.Down && r.plot[m.x].role == style.Bad
			if !wentDown {
				r.plot.write(m.x, d.glyphs.upright, style.Bad)
			}
		}
	}
	for _, m := range slices.Backward(d.marks) {
		d.drawHandover(m)
	}
}

// drawHandover marks the lane of the leader that failed, and the lane of its successor at the time of the promotion.
func (d *drawing) drawHandover(m mark) {
	if m.x < 0 {
		return
	}
	if old := d.laneOf(m.run.LeaderBefore); old != nil && !m.run.Planned {
		old.plot.write(m.x, d.Theme.Glyphs.Down, style.Bad)
	}
	if successor := d.laneOf(m.run.LeaderAfter); successor != nil && !m.run.Promoted.IsZero() {
		x := max(m.x, d.axis.columnOf(m.run.Promoted))
		if x > m.x && d.axis.columns[x].Node(m.run.LeaderAfter).Activity == data.Serving {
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

// labelEarlierFailover describes a failover that precedes the axis in the top border.
func (d *drawing) labelEarlierFailover(run *failover.Run) {
	outage, short := d.describeOutage(run)
	arrow := d.glyphs.earlier + " "
	top := d.rows[0].plot
	if d.Snap.Outage(*run) < 0 {
		top.writeAt(0, style.Bad, arrow+describeCause(run)+": "+outage, arrow+outage, arrow+short)
		return
	}
	ago := textfmt.CoarseDuration(max(0, d.Snap.At.Sub(run.Fault))) + " ago: "
	leaders := fmt.Sprintf("%s %s %s ", cmp.Or(run.LeaderBefore, "?"), d.Theme.Glyphs.Arrow, run.LeaderAfter)
	top.writeAt(0, style.Text,
		arrow+"last failover "+leaders+ago+outage,
		arrow+"failover "+leaders+ago+outage,
		arrow+leaders+ago+outage,
		arrow+"failover "+ago+outage,
		arrow+ago+short,
		arrow+short)
}

// describeOutage returns a long and a short text with the duration of an outage, or with its age while it lasts.
func (d *drawing) describeOutage(run *failover.Run) (long, short string) {
	outage := d.Snap.Outage(*run)
	if outage < 0 {
		age := textfmt.Duration(max(0, d.Snap.At.Sub(run.Fault)))
		return age + " outage so far", age + "+"
	}
	return textfmt.Duration(outage) + " outage", textfmt.Duration(outage)
}

// describeCause returns the fault that began a failover, such as "kill n1". It names only the leader if the fault
// is unknown.
func describeCause(run *failover.Run) string {
	if run.Action == failover.ActionSuspected || run.Action == failover.ActionElection {
		return cmp.Or(run.LeaderBefore, "leader") + " failed"
	}
	return run.Cause
}
