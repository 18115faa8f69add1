package failovers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/bubbles/viewport"

	"baton/demo/runreport"
	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/report"
	"baton/tui/style"
)

// render draws the report of the selected failover, or its list of clients. If there has been no failover, it
// draws a notice instead.
func (p *Page) render(f page.Frame) []string {
	run, ok := p.selectedFailover(f.Snap)
	if !ok {
		return p.renderNoFailovers(f)
	}
	v := view{
		Frame:  f,
		t:      f.Theme,
		s:      f.Snap,
		scroll: &p.scroll,
		r:      run,
		rep:    report.NewFailover(run, f.Snap.Events),
		total:  len(actualFailovers(f.Snap)),
	}
	if p.showClients {
		return v.renderClientDetails(p.client.At)
	}
	if hasApplicationClients(run.Clients) && f.H >= clientPaneHeight {
		return v.renderWithClients()
	}
	out := v.renderPhases(f.W, min(phasesHeight, f.H))
	return append(out, v.renderBelowPhases(f.H-len(out))...)
}

// renderNoFailovers draws the notice that there has been no failover. If this console can cause one,
// the notice explains how.
func (p *Page) renderNoFailovers(f page.Frame) []string {
	lines := []string{"", "  No failovers yet.", "", "  Every failover is timed automatically, regardless of its cause."}
	if p.ctx.Launched && p.ctx.ReadOnly == "" {
		lines = append(lines, "  To cause a failover, press x and kill the leader, or press 7 for lessons.")
	}
	lines = append(lines, "")
	box := component.Box{
		Title: f.Theme.Paint(style.Strong, "failovers"),
		Focus: true,
	}
	return box.Render(f.Theme, lines, f.W, min(f.H, len(lines)+2))
}

// phasesHeight is the height of the pane with the waterfall chart.
const phasesHeight = 9

// clientPaneHeight is the minimum height of the screen for a pane of clients below the phases.
const clientPaneHeight = 14

// tallHeight is the minimum height of the screen for the full set of panes.
const tallHeight = 30

// renderWithClients draws the report with a pane for the clients. A low terminal omits the comparison
// of failovers and the load clients, and shows the message counts in one line.
func (v view) renderWithClients() []string {
	const borderAndHeader = 3
	phases := v.renderPhases(v.W, phasesHeight)
	rowsLeft := v.H - len(phases)
	clients := v.r.Clients.Clients
	if v.H < tallHeight {
		paneHeight := countBeforeLoadClients(clients) + borderAndHeader
		return append(phases, v.renderClientsAndReasons(paneHeight, rowsLeft)...)
	}

	const minRowsBelow = 14 // rows for renderBelowPhases
	pane := v.renderClientPane(v.W, min(len(clients)+borderAndHeader, rowsLeft-minRowsBelow))
	return slices.Concat(phases, pane, v.renderBelowPhases(rowsLeft-len(pane)))
}

// countBeforeLoadClients returns the number of clients that precede the first load client.
func countBeforeLoadClients(clients []failover.ClientImpact) int {
	if i := slices.IndexFunc(clients, func(c failover.ClientImpact) bool { return c.Load }); i >= 0 {
		return i
	}
	return len(clients)
}

// renderClientsAndReasons draws a client pane of paneHeight rows, the brief message counts and the
// explanation in h rows. If the explanation does not fit, the client pane takes its rows.
func (v view) renderClientsAndReasons(paneHeight, h int) []string {
	var counts []string
	if v.s.Ledger.OK && !v.Small() {
		counts = v.renderBriefCounts()
	}
	rowsLeft := h - len(counts)
	const minReasonsHeight = 3
	if rowsLeft-paneHeight < minReasonsHeight {
		paneHeight = rowsLeft
	}
	reasons := v.renderReasons(v.reasonLines(v.W), v.W, rowsLeft-paneHeight)
	return slices.Concat(v.renderClientPane(v.W, paneHeight), counts, reasons)
}

// renderBriefCounts draws a pane with the message counts in one line.
func (v view) renderBriefCounts() []string {
	l := v.s.Ledger
	line := fmt.Sprintf("confirmed %s  received %s  in doubt %s  lost %s",
		component.Grouped(l.Confirmed), component.Grouped(l.Received), component.Grouped(l.InDoubt), v.lostText())
	line = component.Fit(v.W-4, line+"  duplicates "+component.Grouped(l.Duplicates), line)
	box := component.Box{Title: v.t.Paint(style.Strong, "message counts"), Pad: true}
	return box.Render(v.t, []string{line}, v.W, 3)
}

// renderBelowPhases draws the facts, the explanation and the timeline in h rows. A small frame shows only
// the explanation.
func (v view) renderBelowPhases(h int) []string {
	if v.Small() {
		return v.renderReasons(v.reasonLines(v.W), v.W, h)
	}
	factsHeight := 7
	if v.H >= tallHeight {
		factsHeight = 9
	}
	factsHeight = min(factsHeight, h)
	return append(v.renderFacts(factsHeight), v.renderReasonsAndTimeline(h-factsHeight)...)
}

// renderFacts draws the message counts, the candidates and the comparison of failovers side by side
// in h rows. A narrow frame omits the candidates.
func (v view) renderFacts(h int) []string {
	const threePanesWidth = 110
	if v.W < threePanesWidth {
		widths := component.Split(v.W, 2)
		return component.JoinHorizontal(widths, v.renderMessageCounts(widths[0], h), v.renderComparison(widths[1], h))
	}
	widths := component.Split(v.W, 3)
	return component.JoinHorizontal(widths,
		v.renderMessageCounts(widths[0], h),
		v.renderCandidates(widths[1], h),
		v.renderComparison(widths[2], h))
}

// renderReasonsAndTimeline draws the explanation in h rows. If there is room for both, the timeline gets
// the rows that the explanation does not need.
func (v view) renderReasonsAndTimeline(h int) []string {
	const minReasonsHeight, maxReasonsHeight, minTimelineHeight = 3, 13, 4
	if h < minReasonsHeight {
		return nil
	}
	reasons := v.reasonLines(v.W)
	reasonsHeight := h
	if h >= maxReasonsHeight+minTimelineHeight {
		reasonsHeight = min(maxReasonsHeight, len(reasons)+2)
	}
	return append(v.renderReasons(reasons, v.W, reasonsHeight), v.renderTimeline(v.W, h-reasonsHeight)...)
}

// Chart draws the phases of a failover for use on another screen.
func Chart(f page.Frame, r failover.Run, w, h int) []string {
	return view{
		Frame:    f,
		t:        f.Theme,
		s:        f.Snap,
		r:        r,
		rep:      report.NewFailover(r, f.Snap.Events),
		total:    len(actualFailovers(f.Snap)),
		embedded: true,
	}.renderPhases(w, h)
}

// view holds the input for drawing the report of one failover.
type view struct {
	page.Frame
	embedded bool // the chart is embedded in another screen and is never focused
	t        style.Theme
	s        *data.Snapshot
	r        failover.Run
	rep      runreport.Failover
	total    int             // number of failovers, without false alarms
	scroll   *viewport.Model // nil in an embedded chart
}

// renderPhases draws the pane with the waterfall chart and the outcome of the failover. The outcome is in
// the top border if it fits. If the clients have no pane of their own, the footer summarizes them.
func (v view) renderPhases(w, h int) []string {
	name := v.t.Paint(style.Strong, fmt.Sprintf("failover #%d of %d", v.r.ID, v.total))
	at := v.t.Paint(style.Dim, " at "+v.r.Fault.Format("15:04:05.000"))
	box := component.Box{Title: name + "  " + v.r.Cause + at, Focus: !v.embedded}

	outcome := v.t.Paint(style.Strong, v.rep.Outcome)
	if !v.r.Served() {
		outcome = v.t.Paint(style.Accent, v.rep.Outcome)
	}
	lines := v.waterfallRows(w - 2)
	const borderCells = 11 // cells of the top border that are not available for the two texts
	fitsInBorder := component.Width(box.Title)+component.Width(outcome)+borderCells <= w
	if fitsInBorder {
		box.Right = outcome
		lines = append(lines, "")
	} else {
		lines = append(lines, " "+outcome)
	}
	lines = append(lines, v.leaderChangeLine(w-2))

	hasClientPane := hasApplicationClients(v.r.Clients) && v.H >= clientPaneHeight
	summary := v.clientSummary()
	if summary != "" && !v.embedded && !hasClientPane {
		box.Footer = v.t.Paint(style.Dim, "clients: ") + summary
	}
	return box.Render(v.t, lines, w, h)
}

// leaderChangeLine names the old and the new leader and epoch. If w cells suffice, it also says when a
// follower was in sync again.
func (v view) leaderChangeLine(w int) string {
	arrow := v.t.Glyphs.Arrow
	from := cmp.Or(v.r.LeaderBefore, "–")
	to := v.t.Paint(style.Good, cmp.Or(v.r.LeaderAfter, v.t.Glyphs.Ellipsis))
	change := fmt.Sprintf(" %s %s %s   epoch %d", from, arrow, to, v.r.EpochBefore)
	newEpochKnown := v.r.Epoch != 0
	if newEpochKnown {
		change += fmt.Sprintf(" %s %d", arrow, v.r.Epoch)
	}
	redundant := ""
	if v.rep.RedundantMS != nil {
		redundant = fmt.Sprintf("follower in sync after %.0f ms ", *v.rep.RedundantMS)
	}
	return component.FitSpread(w, [2]string{change, v.t.Paint(style.Dim, redundant)}, [2]string{change, ""})
}

// Widths of the text columns of the waterfall chart, in cells.
const (
	phaseNameWidth  = 13
	phaseTookWidth  = 12
	phaseSinceWidth = 11
)

// waterfallRows returns one line per phase, with a bar that starts where the previous phase ended.
func (v view) waterfallRows(w int) []string {
	totalMS := v.chartMillis()
	runningPhase := v.r.Running()

	var lines []string
	startMS := 0.0
	for i, phase := range v.rep.Phases {
		row := waterfallRow{name: phase.Name, startMS: startMS}
		switch {
		case phase.AtMS != nil: // the phase has ended
			row.endMS = *phase.AtMS
			row.mark = v.t.Glyphs.OK
			row.fill = v.t.Glyphs.Block
			row.took = "+" + textfmt.DurationMillis(*phase.TookMS)
			row.since = textfmt.DurationMillis(row.endMS)
		case i == runningPhase:
			row.endMS = totalMS
			row.mark = v.t.Glyphs.Timer
			row.fill = runningFill(v.t)
			row.took = textfmt.DurationMillis(totalMS-startMS) + v.t.Glyphs.Ellipsis
		default:
			lines = append(lines, v.missingPhaseLine(i))
			continue
		}
		lines = append(lines, v.waterfallLine(row, totalMS, w))
		startMS = max(startMS, row.endMS)
	}
	return lines
}

// waterfallRow describes a phase that has ended or is running.
type waterfallRow struct {
	name           string
	mark           string  // state symbol
	fill           string  // symbol of the bar
	took           string  // duration of the phase
	since          string  // time from the fault to the end of the phase; empty while it runs
	startMS, endMS float64 // milliseconds since the fault
}

// runningFill returns the symbol for the bar of the running phase.
func runningFill(t style.Theme) string {
	if t.ASCII {
		return "."
	}
	return "▒"
}

// waterfallLine draws a phase in w cells, on a time axis of totalMS milliseconds. A phase that ends
// beyond the axis has no bar.
func (v view) waterfallLine(row waterfallRow, totalMS float64, w int) string {
	const spacing = 6 // the state symbol, the blanks between the columns and the right margin
	const minBarWidth = 4
	barWidth := max(minBarWidth, w-phaseNameWidth-phaseTookWidth-phaseSinceWidth-spacing)

	label := v.t.Paint(style.Accent, row.mark) + " " + component.Pad(row.name, phaseNameWidth)
	took := component.PadLeft(row.took, phaseTookWidth)
	since := v.t.Paint(style.Dim, component.PadLeft(row.since, phaseSinceWidth))
	line := " " + label + took + since + "  "
	if row.endMS <= totalMS {
		line += v.waterfallBar(row.fill, row.startMS/totalMS, row.endMS/totalMS, barWidth)
	}
	return line
}

// missingPhaseLine draws phase i, which has no end time and is not running.
func (v view) missingPhaseLine(i int) string {
	name := component.Pad(v.rep.Phases[i].Name, phaseNameWidth)
	missing := component.PadLeft(v.missingPhaseText(i), phaseTookWidth)
	return v.t.Paint(style.Dim, " "+v.t.Glyphs.Pending+" "+name+missing)
}

// waterfallBar draws a bar of at least one cell in a chart of w cells. Its start and end are fractions
// of the chart's width.
func (v view) waterfallBar(fill string, start, end float64, w int) string {
	from := min(int(start*float64(w)), w-1)
	to := int(end * float64(w))
	length := min(max(to-from, 1), w-from)
	return component.Fill("", from) + v.t.Paint(style.Accent, strings.Repeat(fill, length))
}

// chartMillis returns the duration that the waterfall chart covers, in milliseconds.
// For an unfinished failover, it is the time since the fault. The result is at least 1.
func (v view) chartMillis() float64 {
	if v.rep.TotalMS != nil {
		return max(1, *v.rep.TotalMS)
	}
	return max(1, float64(v.s.At.Sub(v.r.Fault).Milliseconds()))
}

// missingPhaseText returns the text for a phase that has no recorded time.
func (v view) missingPhaseText(phase int) string {
	const phaseDetected, phaseFirstReceipt = 0, 4 // indexes in failover.Run.Phases
	switch {
	case !v.r.Served() && phase > v.r.Running():
		return "–"
	case phase == phaseFirstReceipt:
		return "no sends"
	case phase == phaseDetected:
		return "not needed"
	}
	return "unknown"
}

// isNewest reports whether the displayed failover is the most recent one.
func (v view) isNewest() bool {
	r := v.s.LastFailover()
	return r != nil && r.ID == v.r.ID
}

// lostText returns the number of lost messages with a symbol for success or failure.
func (v view) lostText() string {
	if lost := v.s.Ledger.Lost; lost > 0 {
		return v.t.Paint(style.Bad, v.t.Glyphs.Down+" "+component.Grouped(lost))
	}
	return v.t.Paint(style.Good, v.t.Glyphs.OK+" 0")
}

// renderMessageCounts draws the pane with the counts of the demo's load generator, or a notice without one.
func (v view) renderMessageCounts(w, h int) []string {
	ledger := v.s.Ledger
	lines := []string{v.t.Paint(style.Dim, "Message counts require the"), v.t.Paint(style.Dim, "demo's load generator.")}
	if ledger.OK {
		lines = []string{
			component.Spread("confirmed", component.Grouped(ledger.Confirmed), w-4),
			component.Spread("received", component.Grouped(ledger.Received), w-4),
			component.Spread("in doubt", component.Grouped(ledger.InDoubt), w-4),
			component.Spread("duplicates", component.Grouped(ledger.Duplicates), w-4),
			component.Spread("out of order", component.Grouped(ledger.OutOfOrder), w-4),
			component.Spread("confirmed but lost", v.lostText(), w-4),
		}
		if h < 9 { // a low pane omits one line
			const outOfOrderLine = 4
			lines = slices.Delete(lines, outOfOrderLine, outOfOrderLine+1)
		}
	}
	return component.Box{Title: v.t.Paint(style.Strong, "message counts"), Pad: true}.Render(v.t, lines, w, h)
}

// renderCandidates draws the ballots of the election and the rule that decided it.
func (v view) renderCandidates(w, h int) []string {
	var lines []string
	for _, b := range v.rep.Candidates {
		mark := "  "
		if b.Won {
			mark = v.t.Paint(style.Good, v.t.Glyphs.Vote+" ")
		}
		candidate := mark + b.Node + v.t.Paint(style.Dim, fmt.Sprintf(" epoch %d", b.LastEpoch))
		lines = append(lines, component.Spread(candidate, component.Grouped(b.Position), w-4))
	}
	if len(lines) == 0 {
		lines = []string{v.t.Paint(style.Dim, "no candidates recorded")}
	}
	if v.rep.Rule != "" {
		lines = append(lines, "", v.t.Paint(style.Accent, page.RuleLabel(v.rep.Rule)))
	}
	box := component.Box{
		Title: v.t.Paint(style.Strong, "candidates and log positions"),
		Pad:   true,
	}
	return box.Render(v.t, lines, w, h)
}

// renderComparison draws the best, median and worst outage for each cause of a failover.
func (v view) renderComparison(w, h int) []string {
	var lines []string
	for _, c := range report.Compare(v.s.Failovers) {
		figures := fmt.Sprintf("%.0f / %.0f / %.0f ms", c.BestMS, c.MedianMS, c.WorstMS)
		if c.Runs == 1 {
			figures = textfmt.DurationMillis(c.MedianMS)
		}
		action := component.Pad(c.Action, 9) + " " + v.t.Paint(style.Dim, fmt.Sprintf("n=%d", c.Runs))
		lines = append(lines, component.Spread(action, figures, w-4))
	}
	if len(lines) == 0 {
		lines = []string{v.t.Paint(style.Dim, "no completed failovers")}
	}
	box := component.Box{
		Title: v.t.Paint(style.Strong, "by cause") + v.t.Paint(style.Dim, "  best / median / worst"),
		Pad:   true,
	}
	return box.Render(v.t, lines, w, h)
}

// reasonLines returns an explanation of each phase's duration.
func (v view) reasonLines(w int) []string {
	var lines []string
	explain := func(phase int, text string) {
		label := v.t.Paint(style.Dim, component.Pad(v.rep.Phases[phase].Name, 14)) + " "
		lines = append(lines, component.WrapHanging(label, text, w-4)...)
	}

	// List the phase in progress first, with the condition that it waits for.
	blocked := -1 // index of that phase, or -1
	if running := v.r.Running(); running >= 0 && v.isNewest() {
		if condition := v.s.BlockingCondition(); condition != "" {
			blocked = running
			explain(blocked, condition)
		}
	}
	for i, p := range v.rep.Phases {
		if i != blocked {
			explain(i, p.Why)
		}
	}
	return lines
}

func (v view) renderReasons(lines []string, w, h int) []string {
	footer := "←→ other failovers"
	if len(lines) > h-2 {
		footer = "↑↓ scroll  " + footer
	}
	box := component.Box{
		Title:  v.t.Paint(style.Strong, "explanation"),
		Pad:    true,
		Footer: v.t.Paint(style.Dim, footer),
	}
	return box.Render(v.t, component.Scrolled(v.scroll, lines, h-2), w, h)
}

// renderTimeline draws the events around the fault, with their times relative to it.
func (v view) renderTimeline(w, h int) []string {
	if h < 3 {
		return nil
	}
	const maxBefore, maxAfter = 100 * time.Millisecond, 15 * time.Second
	var lines []string
	for _, e := range v.s.Events {
		sinceFault := e.At.Sub(v.r.Fault)
		if sinceFault < -maxBefore || sinceFault > maxAfter {
			continue
		}
		sign := "+"
		if sinceFault < 0 {
			sign = "-"
		}
		offset := fmt.Sprintf("%s%.1f ms", sign, textfmt.Millis(sinceFault.Abs()))
		head := v.t.Paint(style.Dim, component.PadLeft(offset, 12)) + "  " + component.Pad(e.Node, 9) + " "
		lines = append(lines, component.WrapHanging(head, e.Text, w-3)...)
	}
	box := component.Box{Title: v.t.Paint(style.Strong, "timeline since the fault")}
	return box.Render(v.t, lines, w, h)
}
