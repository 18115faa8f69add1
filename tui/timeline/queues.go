package timeline

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/health"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// minDepthScale is the smallest range of the chart of a queue, in messages.
const minDepthScale = 100

// visibleDepths returns the range of the depth of each queue within the axis, by name.
func (d *drawing) visibleDepths() map[string]history.QueueSample {
	depths := map[string]history.QueueSample{}
	for x := range d.axis.columns {
		for _, q := range d.axis.columns[x].Queues {
			depths[q.Name] = depths[q.Name].Merge(q)
		}
	}
	return depths
}

// selectQueues returns the queues that get a lane. It sorts them by name, so that the lanes do not swap their places.
func (d *drawing) selectQueues(depths map[string]history.QueueSample) []*data.QueueRow {
	limit := min(d.heights.queues, history.QueuesMax)
	queues := data.RankQueues(d.withRecordedQueues(depths), limit, func(q *data.QueueRow) (low, high uint64) {
		return depths[q.Name].Low, depths[q.Name].Depth
	})
	slices.SortFunc(queues, func(a, b *data.QueueRow) int { return cmp.Compare(a.Name, b.Name) })
	return queues
}

// withRecordedQueues returns d.Queues, and a row for each queue that only the history has. That is every queue if no
// leader has answered yet, and otherwise a deleted queue that had a backlog.
func (d *drawing) withRecordedQueues(depths map[string]history.QueueSample) []data.QueueRow {
	if !d.Snap.HasPast() {
		return d.Queues
	}
	unlisted := maps.Clone(depths)
	for i := range d.Queues {
		delete(unlisted, d.Queues[i].Name)
	}
	rows := slices.Clip(d.Queues)
	for _, name := range slices.Sorted(maps.Keys(unlisted)) {
		if d.Snap.QueuesAt.IsZero() || depths[name].Depth >= minDepthScale {
			rows = append(rows, data.QueueRow{Queue: adminapi.Queue{Name: name}})
		}
	}
	return rows
}

// queueNotes returns the text for the title row of the section, longest form first. It names the consumer that the
// demo has paused, and counts the queues if some have no lane.
func (d *drawing) queueNotes(queues []*data.QueueRow) []string {
	var notes []string
	prefix := ""
	if len(queues) < len(d.Snap.Queues) {
		count := fmt.Sprintf("%d of %d", len(queues), len(d.Snap.Queues))
		prefix = count + "; "
		notes = []string{prefix + "screen 6 has all", count}
	}
	for _, q := range queues {
		if d.Snap.IsPausedByDemo(q) {
			notes = slices.Insert(notes, 0, prefix+"the demo paused the "+q.Label()+" consumer", prefix+"demo paused a consumer")
		}
	}
	return notes
}

// drawQueues draws the depth of each selected queue. Each chart has its own scale.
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
	depths := d.visibleDepths()
	queues := d.selectQueues(depths)
	const afterTitle = 4
	rule.plot.writeAt(afterTitle, style.Dim, d.queueNotes(queues)...)

	pitch := d.heights.queues / max(1, len(queues))
	spare := d.addLane(Lane{}, d.heights.queues-pitch*len(queues))
	if len(s.Queues) == 0 && !s.QueuesAt.IsZero() {
		spare[0].plot.writeAt(0, style.Dim, "no queues; the first send creates one", "no queues")
	}
	var labels []string
	for _, q := range queues {
		labels = append(labels, q.Label())
	}
	for _, q := range queues {
		rows := d.addLane(Lane{Queue: q.Name}, pitch)
		lane := rows[pitch-1]
		lane.label = d.cursor(lane.lane) + d.ShortName(q.Label(), labels, d.labelWidth-2)
		lane.figure = d.describeQueue(q)
		if s.HasPast() && s.QueueByName(q.Name) == nil { // the queue cannot be opened, and has no present figures
			lane.figure = ""
			for _, r := range rows {
				r.lane = Lane{}
			}
		}
		d.drawDepth(rows, q, max(minDepthScale, depths[q.Name].Depth))
	}
}

// drawDepth draws the chart of a queue, and states a peak that has passed. The few messages that pass through a
// busy queue are drawn as a dim baseline.
func (d *drawing) drawDepth(rows []*row, q *data.QueueRow, scale uint64) {
	var peak history.QueueSample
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
	if peak.Depth < minDepthScale || peak.Depth <= q.Depth {
		return
	}
	label := "max " + component.Grouped(peak.Depth)
	if len(rows) > 1 {
		labelPeak(rows, peakColumn, style.Dim, label)
		return
	}
	// A single row has no space above the bars, so the label replaces a part of the baseline.
	isEmpty := func(x int) bool {
		sample, _ := d.axis.columns[x].Queue(q.Name)
		return float64(sample.Depth) <= data.NormalBacklog(0)
	}
	for _, s := range spans(d, isEmpty) {
		if s.from > peakColumn && isEmpty(s.from) {
			rows[0].plot.labelSpan(s, style.Dim, label)
			return
		}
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

	status := health.QueueStatus(q.Queue)
	rest := t.Paint(style.Dim, status)
	switch {
	case status == health.StatusFull:
		rest = t.Paint(style.Bad, status)
	case q.HasProblem():
		rest = t.Paint(style.Warn, status)
	case status == health.StatusOK:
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
