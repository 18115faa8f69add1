// Package timeline draws the history of a cluster on one time axis: the confirmed sends, the role and the lag of
// each node, the elections, and the depth of the queues. The past is on the left, and the present figures are on
// the right. The overview and the lessons use it.
//
// The picture is a pure function of a snapshot, a size and the [Options]. A column shows the worst state and the
// largest lag and depth of its interval, and is blank if that interval was not observed. An outage is a
// vertical line at its start, because most outages are shorter than a column.
package timeline

import (
	"strings"
	"time"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// Options selects what a timeline shows.
type Options struct {
	// Since, if not zero, makes the axis cover the time from Since to the present. Otherwise the axis covers Window
	// and less than twice as much, unless the history is shorter.
	Since  time.Time
	Window time.Duration // 0 means 40 seconds
	// Queues lists the queues that may get a lane. Those that changed the most within the axis are preferred.
	// If it is nil, the section is omitted.
	Queues []data.QueueRow
	Focus  Lane // the lane that has the cursor
	Past   bool // the snapshot is not the live one, so the axis ends with its time instead of "now"
}

// Lane identifies a selectable part of a timeline. At most one field is set.
type Lane struct {
	Node, Queue string
	ZooKeeper   bool
}

// Picture is a drawn timeline.
type Picture struct {
	Lines []string
	Lanes []Lane // the lane of each line, as far as it has one; the zero Lane for a border
}

// Cut returns a picture of at most h rows. It keeps the first rows and the axis, so the lanes keep their places.
func (p Picture) Cut(h int) Picture {
	switch {
	case h >= len(p.Lines):
		return p
	case h < minHeight:
		return Picture{}
	}
	axis := p.Lines[len(p.Lines)-1]
	return Picture{Lines: append(p.Lines[:h-1:h-1], axis), Lanes: p.Lanes[:h-1]}
}

// Render draws a timeline in h rows of f.W cells. If the rows are too few, it omits ZooKeeper, then the queues,
// then the sends, and then the last nodes. It draws nothing in fewer than three rows.
func Render(f page.Frame, h int, opts Options) Picture {
	if h < minHeight {
		return Picture{}
	}
	d := &drawing{Frame: f, Options: opts, glyphs: glyphsOf(f.Theme), heights: divideHeight(h, f.Snap, opts.Queues)}
	d.divideWidth()
	d.axis = newAxis(f.Snap.WholeHistory(), d.plotWidth, opts)
	d.marks = d.outageMarks()

	d.drawSends()
	d.drawNodes()
	d.drawOutages()
	d.drawZooKeeper()
	d.drawQueues()
	d.drawAxis()
	return d.picture()
}

// drawing holds the input for one picture, and the rows that are drawn so far.
type drawing struct {
	page.Frame
	Options
	glyphs  glyphs
	heights heights

	labelWidth, plotWidth, figureWidth int // cells left of the plot, in it, and right of it, without the borders

	axis  axis
	marks []mark
	rows  []*row
}

// Heights in rows.
const (
	minHeight     = 3  // the borders and one node
	sectionHeight = 2  // a title and one row
	tallHeight    = 26 // from this height on, the sends and ZooKeeper have two rows
	maxNodePitch  = 6
)

// heights holds the rows of each section, without its title. A section of 0 rows is omitted.
type heights struct {
	sends, nodes, zooKeeper, queues int
	nodePitch                       int // rows per node: its lane, and the chart of its lag above it
}

// divideHeight divides h rows among the sections. The nodes get about three fifths of the rows that the charts
// share. Their rows do not depend on the number of queues, so the lanes keep their places.
func divideHeight(h int, s *data.Snapshot, queues []data.QueueRow) heights {
	nodes := max(1, len(s.Nodes))
	free := h - (minHeight - 1) - nodes // rows beyond the borders and one row for each node
	takeSection := func() int {
		if free < sectionHeight {
			return 0
		}
		free -= sectionHeight
		return 1
	}
	var out heights
	out.sends = takeSection()
	if queues != nil {
		out.queues = takeSection()
	}
	out.zooKeeper = takeSection()
	if h >= tallHeight && free >= 2 {
		out.sends++
		out.zooKeeper++
		free -= 2
	}

	out.nodes = nodes + free
	if out.queues > 0 {
		const nodeShare, allShares = 3, 5
		shared := out.nodes + out.queues
		pitch := min((shared*nodeShare/allShares+nodes/2)/nodes, maxNodePitch)
		if nodes == 1 { // a single node has no lag
			pitch = min(pitch, 2)
		}
		out.nodes = nodes * max(1, pitch)
		if pitch > 2 { // a blank row below the last lane
			out.nodes++
		}
		out.queues = shared - out.nodes
	}
	out.nodePitch = max(1, out.nodes/nodes)
	return out
}

// Widths in cells.
const (
	minLabelWidth   = 11
	nodePrefixWidth = 3   // the cursor, the symbol of the state and a space
	narrowWidth     = 60  // in a narrower frame, the figures get only a third of the width
	wideWidth       = 120 // from this width on, the figures have more detail
)

// divideWidth gives the labels the width of the longest name, up to about a quarter of the frame.
func (d *drawing) divideWidth() {
	longest := 0
	for i := range d.Snap.Nodes {
		longest = max(longest, nodePrefixWidth+component.Width(d.Snap.Nodes[i].ID))
	}
	for i := range d.Queues { // also those without a lane, because their selection depends on the axis
		longest = max(longest, 1+component.Width(d.Queues[i].Label()))
	}
	if len(d.Snap.Queues) == 0 && d.Snap.HasPast() { // only recorded queues can have a lane
		for _, sample := range d.Snap.Past.Samples {
			for _, q := range sample.Queues {
				longest = max(longest, 1+len(q.Name))
			}
		}
	}
	d.labelWidth = max(minLabelWidth, min(longest+1, d.W/4))
	switch {
	case d.W < narrowWidth:
		d.figureWidth = d.W / 3
	case d.W < wideWidth:
		d.figureWidth = 21
	default:
		d.figureWidth = 29
	}
	const borders = 3
	d.plotWidth = max(1, d.W-borders-d.labelWidth-d.figureWidth)
}

// cursor returns one cell, which has the cursor if the lane has the focus.
func (d *drawing) cursor(lane Lane) string {
	if lane == d.Focus {
		return d.Theme.Paint(style.Focus, d.Theme.Glyphs.Cursor)
	}
	return " "
}

// addLane appends h blank rows that belong to a lane, and returns them.
func (d *drawing) addLane(lane Lane, h int) []*row {
	for range h {
		d.rows = append(d.rows, &row{lane: lane, plot: make(cells, d.plotWidth)})
	}
	return d.rows[len(d.rows)-h:]
}

// addRule appends a horizontal border with the title of a section.
func (d *drawing) addRule(title string) *row {
	r := d.addLane(Lane{}, 1)[0]
	r.isRule = true
	r.label = d.Theme.Paint(style.Dim, d.Theme.Glyphs.Border.H) + " " + d.Theme.Paint(style.Strong, title) + " "
	overflow := component.Width(r.label) - d.labelWidth
	if overflow > 0 { // the end of the title is in the plot
		r.label = component.Cut(r.label, d.labelWidth, "")
		padded := title + " "
		r.plot.write(0, padded[len(padded)-overflow:], style.Strong)
	}
	return r
}

// picture joins the parts of each row, and adds the borders.
func (d *drawing) picture() Picture {
	t := d.Theme
	border := t.Glyphs.Border
	var p Picture
	for i, r := range d.rows {
		edges := [3]string{border.V, border.V, border.V}
		blank := " "
		switch {
		case i == 0:
			edges = [3]string{border.TL, d.glyphs.top, border.TR}
		case i == len(d.rows)-1:
			edges = [3]string{border.BL, d.glyphs.bottom, border.BR}
		case r.isRule:
			edges = d.glyphs.junctions
		}
		figure := component.Cut(" "+r.figure, d.figureWidth, t.Glyphs.Ellipsis)
		if r.isRule {
			blank = border.H
			figure = ""
			if r.figure != "" {
				figure = component.Cut(" "+r.figure+" ", d.figureWidth, t.Glyphs.Ellipsis)
			}
		}
		fill := func(text string, w int) string {
			return text + t.Paint(style.Dim, strings.Repeat(blank, max(0, w-component.Width(text))))
		}
		line := t.Paint(style.Dim, edges[0]) + fill(r.label, d.labelWidth) + r.plot.render(t, blank) +
			t.Paint(style.Dim, edges[1]) + fill(figure, d.figureWidth) + t.Paint(style.Dim, edges[2])
		p.Lines = append(p.Lines, line)
		p.Lanes = append(p.Lanes, r.lane)
	}
	return p
}
