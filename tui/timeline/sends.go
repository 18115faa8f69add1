package timeline

import (
	"slices"
	"strings"

	"baton/node/adminapi/history"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/style"
)

// minSendScale is the smallest range of the chart of the sends, in messages per second.
const minSendScale = 20

// drawSends draws the rate of confirmed sends. A column without sends has a baseline, which is red if no leader
// served clients.
func (d *drawing) drawSends() {
	if d.heights.sends == 0 {
		return
	}
	top := d.addRule("sends")
	rows := d.addLane(Lane{}, d.heights.sends)
	last := rows[len(rows)-1]
	last.label = " confirmed"
	d.drawCounts(top, last)

	columns := d.axis.columns
	rates := sendRates(columns)
	scale := sendScale(rates)
	for x, rate := range rates {
		switch {
		case rate > 0:
			d.drawBar(rows, x, rate/scale, style.FadedGood)
		case rate == 0 && columns[x].Outage:
			d.drawBar(rows, x, 0, style.Bad)
		case rate == 0:
			d.drawBar(rows, x, 0, style.Dim)
		}
	}

	type state struct{ idle, outage bool }
	stateAt := func(x int) state { return state{idle: rates[x] == 0, outage: columns[x].Outage} }
	for _, s := range spans(d, stateAt) {
		switch stateAt(s.from) {
		case state{idle: true, outage: true}:
			last.plot.labelSpan(s.indented(), style.Bad, "sends wait", "wait")
		case state{idle: true}:
			last.plot.labelSpan(s.indented(), style.Dim, "no sends")
		}
	}
}

// sendScale returns the rate of a full bar. It is at most twice the median, so that one burst does not flatten the chart.
func sendScale(rates []float64) float64 {
	sorted := slices.DeleteFunc(slices.Sorted(slices.Values(rates)), func(rate float64) bool { return rate <= 0 })
	if len(sorted) == 0 {
		return minSendScale
	}
	return max(minSendScale, min(slices.Max(sorted), 2*sorted[len(sorted)/2]))
}

// sendRates returns the messages per second of each column, or -1 if they are unknown. A column that is too short
// for a new status of its leader continues the previous rate.
func sendRates(columns []history.Sample) []float64 {
	rates := slices.Repeat([]float64{-1}, len(columns))
	for x := range columns {
		c := &columns[x]
		switch {
		case c.SendsMS > 0:
			rates[x] = 1000 * float64(c.Sends) / float64(c.SendsMS)
		case c.Outage:
			rates[x] = 0
		case x > 0 && hasServingLeader(c) && !columns[x-1].Outage:
			rates[x] = rates[x-1]
		}
	}
	return rates
}

func hasServingLeader(c *history.Sample) bool {
	return slices.ContainsFunc(c.Nodes, func(n history.NodeSample) bool { return n.Activity == history.Serving })
}

// drawCounts writes the present rate beside the chart. In a demo, it adds the numbers of confirmed and lost messages.
func (d *drawing) drawCounts(top, chart *row) {
	s, t := d.Snap, d.Theme
	rate := ""
	if leader := s.LeaderNode(); leader != nil && leader.InRate >= 0 {
		rate = t.Paint(style.Strong, component.Short(leader.InRate)+"/s")
	}
	chart.figure = rate
	if !s.Ledger.OK || s.ReplaysFailover() {
		return
	}
	confirmed := t.Paint(style.Dim, " confirmed")
	top.figure = component.Fit(d.figureWidth-2,
		t.Paint(style.Strong, component.Grouped(s.Ledger.Confirmed))+confirmed,
		t.Paint(style.Strong, component.Short(float64(s.Ledger.Confirmed)))+confirmed)
	lost := t.Paint(style.Good, t.Glyphs.OK+" 0 LOST")
	switch {
	case s.LossUnknown():
		lost = t.Paint(style.Dim, "loss unknown")
	case s.Ledger.Lost > 0:
		lost = t.Paint(style.BadBadge, " "+s.Ledger.LostText()+" LOST ")
	}
	const rateWidth = 8
	chart.figure = component.Fit(d.figureWidth-1, component.Fill(rate, rateWidth)+lost, lost)
}

// describeAnomalies lists the demo's messages that arrived out of order or twice, were removed, or have an unknown
// outcome, as far as they fit in w cells.
func (d *drawing) describeAnomalies(w int) string {
	ledger := d.Snap.Ledger
	var parts []string
	if ledger.OutOfOrder > 0 {
		parts = append(parts, component.Grouped(ledger.OutOfOrder)+" out of order")
	}
	if ledger.Duplicates > 0 {
		parts = append(parts, textfmt.Count(int(ledger.Duplicates), "duplicate"))
	}
	if ledger.Removed > 0 {
		parts = append(parts, component.Grouped(ledger.Removed)+" removed")
	}
	if ledger.InDoubt > 0 {
		parts = append(parts, component.Grouped(ledger.InDoubt)+" in doubt")
	}
	for component.Width(strings.Join(parts, ", ")) > w && len(parts) > 0 {
		parts = parts[:len(parts)-1]
	}
	return d.Theme.Paint(style.Dim, strings.Join(parts, ", "))
}
