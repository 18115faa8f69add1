package timeline

import (
	"fmt"

	"baton/node/adminapi/problem"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// minDepthScale is the smallest range of the charts of the queues, in messages.
const minDepthScale = 100

// drawQueues draws the depth of each selected queue. All charts have one scale.
func (d *drawing) drawQueues() {
	if d.heights.queues == 0 {
		return
	}
	s := d.Snap
	rule := d.addRule("queue depth")
	rule.figure = d.Theme.Paint(style.Dim, d.queueFigures("depth", " ", d.rateFigures("in", "out", "oldest")))
	if age := page.QueuesAgeNote(d.Frame); age != "" {
		rule.figure = age
	}
	if len(d.Queues) < len(s.Queues) {
		count := fmt.Sprintf("%d of %d", len(d.Queues), len(s.Queues))
		const afterTitle = 4
		rule.plot.writeAt(afterTitle, style.Dim, count+"; screen 6 has all", count)
	}

	scale := uint64(minDepthScale)
	for x := range d.axis.columns {
		for _, q := range d.Queues {
			sample, _ := d.axis.columns[x].Queue(q.Name)
			scale = max(scale, sample.Depth)
		}
	}
	pitch := d.heights.queues / max(1, len(d.Queues))
	spare := d.addLane(Lane{}, d.heights.queues-pitch*len(d.Queues))
	if len(s.Queues) == 0 && !s.QueuesAt.IsZero() {
		spare[0].plot.writeAt(0, style.Dim, "no queues; the first send creates one", "no queues")
	}
	var labels []string
	for _, q := range d.Queues {
		labels = append(labels, q.Label())
	}
	for _, q := range d.Queues {
		rows := d.addLane(Lane{Queue: q.Name}, pitch)
		lane := rows[pitch-1]
		lane.label = d.cursor(lane.lane) + d.ShortName(q.Label(), labels, d.labelWidth-2)
		lane.figure = d.describeQueue(q)
		d.drawDepth(rows, q, scale)
	}
}

// drawDepth draws the chart of a queue, and states a peak that has passed. The few messages that pass through a
// busy queue are drawn as a dim baseline.
func (d *drawing) drawDepth(rows []*row, q *data.QueueRow, scale uint64) {
	var peak data.QueueSample
	peakColumn := 0
	for x := range d.axis.columns {
		sample, known := d.axis.columns[x].Queue(q.Name)
		role := style.Accent
		switch {
		case !known:
			continue
		case float64(sample.Depth) <= data.NormalBacklog(0):
			role = style.Dim
		case sample.Planned:
			role = style.Faded
		}
		d.drawBar(rows, x, float64(sample.Depth)/float64(scale), role)
		if sample.Depth >= peak.Depth {
			peak, peakColumn = sample, x
		}
	}
	depth := component.Grouped(peak.Depth)
	switch {
	case peak.Depth < minDepthScale:
	case peak.Planned:
		labelPeak(rows, peakColumn, style.Dim, depth+" (demo pause)", "demo pause")
	case peak.Depth > q.Depth:
		labelPeak(rows, peakColumn, style.Dim, "max "+depth)
	}
}

// describeQueue returns the depth of a queue, its direction, and its rates. A status other than OK replaces the rates.
func (d *drawing) describeQueue(q *data.QueueRow) string {
	t := d.Theme
	depth := component.Grouped(q.Depth)
	if len(depth) > depthWidth {
		depth = component.Short(float64(q.Depth))
	}
	if d.Snap.QueuesStale {
		return t.Paint(style.Dim, d.queueFigures(depth, "?", ""))
	}

	direction := " "
	if q.Depth > 0 && !q.HasNormalBacklog() && q.InRate >= 0 {
		switch {
		case q.InRate > q.OutRate:
			direction = t.Paint(style.Accent, t.Glyphs.Up)
		case q.InRate < q.OutRate:
			direction = t.Paint(style.Dim, t.Glyphs.DownArrow)
		}
	}

	status := problem.QueueStatus(q.Queue)
	rest := t.Paint(style.Dim, status)
	switch {
	case status == problem.StatusFull:
		rest = t.Paint(style.Bad, status)
	case q.HasProblem():
		rest = t.Paint(style.Warn, status)
	case q.Name == d.Snap.Ledger.PausedQueue:
		rest = t.Paint(style.Dim, "demo pause")
	case status == problem.StatusOK:
		oldest := page.OldestText(q.Depth, q.OutRate, q.OldestMS)
		rest = t.Paint(style.Dim, d.rateFigures(component.Short(q.InRate), component.Short(q.OutRate), oldest))
	}
	return d.queueFigures(t.Paint(style.Strong, depth), direction, rest)
}

// depthWidth is the width of the depth of a queue.
const depthWidth = 6

// queueFigures aligns the figures of a queue, or their titles. The direction is one cell wide.
func (d *drawing) queueFigures(depth, direction, rest string) string {
	return component.PadLeft(depth, depthWidth) + direction + " " + rest
}

// rateFigures aligns the rates of a queue, or their titles. Only a wide frame has the age of the oldest message.
func (d *drawing) rateFigures(in, out, oldest string) string {
	rates := component.PadLeft(in, 5) + component.PadLeft(out, 5)
	if d.W < wideWidth {
		return rates
	}
	return rates + component.PadLeft(oldest, 8)
}
