package failovers

import (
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

// render draws the list of outages and the election of the selected one, or the clients of that election. If there has
// been no outage, it draws a notice instead.
func (p *Page) render(f page.Frame) []string {
	selected := p.selectedIndex(f.Snap)
	if selected < 0 {
		return p.renderNoOutages(f)
	}
	run := p.selectedElection(f.Snap)
	if run == nil {
		return renderList(f, selected, true)
	}
	v := view{
		Frame:  f,
		focus:  p.inElection,
		theme:  f.Theme,
		snap:   f.Snap,
		scroll: &p.scroll,
		run:    *run,
		report: report.NewFailover(*run, f.Snap.Events),
	}
	if p.showClients {
		return v.renderClientDetails(p.client.At)
	}
	list := renderList(f, selected, !p.inElection)
	v.H -= len(list)
	return append(list, v.renderElection()...)
}

// renderElection draws the phases, and as many of the other panes as fit.
func (v view) renderElection() []string {
	if v.H < minPaneHeight {
		return nil
	}
	if hasApplicationClients(v.report.Clients) && v.H >= minHeightForClientPane {
		return v.renderWithClients()
	}
	out := v.renderPhases(v.W, min(ChartHeight, v.H))
	return append(out, v.renderBelowPhases(v.H-len(out))...)
}

// minPaneHeight is the height of a pane with one line.
const minPaneHeight = 3

// renderNoOutages draws the notice that no outage is known. If this console can cause one,
// the notice explains how.
func (p *Page) renderNoOutages(f page.Frame) []string {
	lines := []string{"", "  No outage or leader change is known.", "", "  The nodes record each one, also while no console is attached."}
	if p.ctx.Launched && p.ctx.ReadOnly == "" {
		lines = append(lines, "  To cause a failover, press x and kill the leader, or press 7 for lessons.")
	}
	lines = append(lines, "")
	box := component.Box{
		Title: f.Theme.Paint(style.Strong, "outages and leader changes"),
		Focus: true,
	}
	return box.Render(f.Theme, lines, f.W, min(f.H, len(lines)+2))
}

// ChartHeight is the height of the pane with the waterfall chart.
const ChartHeight = 7

// minHeightForClientPane is the minimum height below the list for a pane of clients below the phases.
const minHeightForClientPane = ChartHeight + 5

// tallHeight is the minimum height below the list for the full set of panes.
const tallHeight = 30

// renderWithClients draws the report with a pane for the clients. A low terminal omits the comparison
// of failovers and the load clients, and shows the message counts in one line.
func (v view) renderWithClients() []string {
	const borderAndHeader = 3
	phases := v.renderPhases(v.W, ChartHeight)
	rowsLeft := v.H - len(phases)
	clients := v.report.Clients.Clients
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
	for i := range clients {
		if clients[i].Load {
			return i
		}
	}
	return len(clients)
}

// renderClientsAndReasons draws a client pane of paneHeight rows, the brief message counts and the
// explanation in h rows. If the explanation does not fit, the client pane takes its rows.
func (v view) renderClientsAndReasons(paneHeight, h int) []string {
	var counts []string
	if v.snap.Ledger.OK && !v.Small() {
		counts = v.renderBriefCounts()
	}
	rowsLeft := h - len(counts)
	if rowsLeft-paneHeight < minPaneHeight {
		paneHeight = rowsLeft
	}
	reasons := v.renderReasons(v.reasonLines(v.W), v.W, rowsLeft-paneHeight)
	return slices.Concat(v.renderClientPane(v.W, paneHeight), counts, reasons)
}

// renderBriefCounts draws a pane with the message counts in one line.
func (v view) renderBriefCounts() []string {
	l := v.snap.Ledger
	line := fmt.Sprintf("confirmed %s  received %s  in doubt %s  lost %s",
		component.Grouped(l.Confirmed), component.Grouped(l.Received), component.Grouped(l.InDoubt), v.lostText())
	if l.Removed > 0 {
		line = component.Fit(v.W-4, line+"  removed "+component.Grouped(l.Removed), line)
	}
	line = component.Fit(v.W-4, line+"  duplicates "+component.Grouped(l.Duplicates), line)
	box := component.Box{Title: v.theme.Paint(style.Strong, "message counts"), Pad: true}
	return box.Render(v.theme, []string{line}, v.W, 3)
}

// renderBelowPhases draws the facts, the explanation and the timeline in h rows. Only a demo has the facts, and a low
// frame reduces them to one line.
func (v view) renderBelowPhases(h int) []string {
	const factsHeight = 8
	var facts []string
	switch {
	case !v.snap.Ledger.OK || v.W < minFactsWidth:
	case h >= factsHeight+2*minPaneHeight:
		facts = v.renderFacts(factsHeight)
	case h >= 2*minPaneHeight:
		facts = v.renderBriefCounts()
	}
	return append(facts, v.renderReasonsAndTimeline(h-len(facts))...)
}

// minFactsWidth is the minimum width of the screen for the message counts.
const minFactsWidth = 70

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
	const maxReasonsHeight, minTimelineHeight = 13, 4
	if h < minPaneHeight {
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
func Chart(f page.Frame, r failover.Election, w, h int) []string {
	return view{
		Frame:    f,
		theme:    f.Theme,
		snap:     f.Snap,
		run:      r,
		report:   report.NewFailover(r, f.Snap.Events),
		embedded: true,
	}.renderPhases(w, h)
}

// view holds the input for drawing the report of one failover.
type view struct {
	page.Frame
	embedded bool // the chart is embedded in another screen
	focus    bool
	theme    style.Theme
	snap     *data.Snapshot
	run      failover.Election
	report   runreport.Failover
	scroll   *viewport.Model // nil in an embedded chart
}

// renderPhases draws the pane with the waterfall chart. The top border names the outage and, if it fits, the
// change of leader. If the clients have no pane of their own, the footer summarizes them.
func (v view) renderPhases(w, h int) []string {
	const borderCells = 11 // cells of the top border that are not available for the two texts
	o := v.run.Outage
	label := o.Label(v.snap.At)
	title := component.Fit(w-borderCells, o.Cause+": "+label, label)
	box := component.Box{Title: v.theme.Paint(style.Strong, title), Focus: v.focus}
	box.Right = component.Fit(w-borderCells-component.Width(title), o.LeaderChange(v.theme.Glyphs.Arrow), "")
	lines := v.waterfallRows(w - 2)

	hasClientPane := hasApplicationClients(v.report.Clients) && v.H >= minHeightForClientPane
	summary := v.clientSummary()
	if summary != "" && !v.embedded && !hasClientPane {
		box.Footer = v.theme.Paint(style.Dim, "clients: ") + summary
	}
	return box.Render(v.theme, lines, w, h)
}

// Widths of the text columns of the waterfall chart, in cells.
const (
	phaseNameWidth = 13
	phaseTimeWidth = len("at least 10.0 s")
)

// waterfallRows returns one line per phase, with a bar that starts where the previous phase ended.
func (v view) waterfallRows(w int) []string {
	totalMS := v.chartMillis()
	runningPhase := v.run.Running()

	var lines []string
	startMS := 0.0
	for i, phase := range v.report.Phases {
		row := waterfallRow{name: phase.Name, startMS: startMS}
		switch {
		case phase.AtMS != nil: // the phase has ended
			row.endMS = *phase.AtMS
			row.mark = v.theme.Glyphs.OK
			row.fill = v.theme.Glyphs.Block
			row.elapsed = phase.Elapsed
		case i == runningPhase:
			row.endMS = totalMS
			row.mark = v.theme.Glyphs.Timer
			row.fill = runningFill(v.theme)
			row.elapsed = v.theme.Glyphs.Ellipsis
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
	elapsed        string  // endMS for display
	startMS, endMS float64 // milliseconds since the start of the outage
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
	barWidth := max(minBarWidth, w-phaseNameWidth-phaseTimeWidth-spacing)

	label := v.theme.Paint(style.Accent, row.mark) + " " + component.Pad(row.name, phaseNameWidth)
	line := " " + label + component.PadLeft(row.elapsed, phaseTimeWidth) + "  "
	if row.endMS <= totalMS {
		line += v.waterfallBar(row.fill, row.startMS/totalMS, row.endMS/totalMS, barWidth)
	}
	return line
}

// missingPhaseLine draws phase i, which has no end time and is not running.
func (v view) missingPhaseLine(i int) string {
	name := component.Pad(v.report.Phases[i].Name, phaseNameWidth)
	missing := component.PadLeft(v.missingPhaseText(i), phaseTimeWidth)
	return v.theme.Paint(style.Dim, " "+v.theme.Glyphs.Pending+" "+name+missing)
}

// waterfallBar draws a bar of at least one cell in a chart of w cells. Its start and end are fractions
// of the chart's width.
func (v view) waterfallBar(fill string, start, end float64, w int) string {
	from := min(int(start*float64(w)), w-1)
	to := int(end * float64(w))
	length := min(max(to-from, 1), w-from)
	return component.Fill("", from) + v.theme.Paint(style.Accent, strings.Repeat(fill, length))
}

// chartMillis returns the duration that the waterfall chart covers, in milliseconds. The result is at least 1.
// It includes the first receipt only for a monitored producer, because other producers may have been idle.
func (v view) chartMillis() float64 {
	covered := v.run.Outage.Elapsed(v.snap.At)
	if v.run.Heard {
		covered = max(covered, v.run.Elapsed(v.run.FirstReceipt))
	}
	return max(1, textfmt.Millis(covered))
}

// missingPhaseText returns the text for a phase that has no recorded time.
func (v view) missingPhaseText(phase int) string {
	switch {
	case !v.run.Served() && phase > v.run.Running():
		return "–"
	case phase == failover.PhaseFirstReceipt:
		return "none seen"
	case phase == failover.PhaseSuspected && v.run.HasKnownFault():
		return "not needed"
	}
	return "unknown"
}

// isNewest reports whether the displayed failover is the most recent one.
func (v view) isNewest() bool {
	r := v.snap.LastFailover()
	return r != nil && r.ID == v.run.ID
}

// lostText returns the number of lost messages with a symbol for success or failure.
func (v view) lostText() string {
	if v.snap.LossUnknown() {
		return v.theme.Paint(style.Dim, "–")
	}
	if v.snap.Ledger.Lost > 0 {
		return v.theme.Paint(style.Bad, v.theme.Glyphs.Down+" "+v.snap.Ledger.LostText())
	}
	return v.theme.Paint(style.Good, v.theme.Glyphs.OK+" 0")
}

// renderMessageCounts draws the pane with the counts of the demo's load generator.
func (v view) renderMessageCounts(w, h int) []string {
	box := component.Box{Title: v.theme.Paint(style.Strong, "message counts"), Pad: true}
	ledger := v.snap.Ledger
	inner := box.Inner(w)
	received := component.Spread("received", component.Grouped(ledger.Received), inner)
	if ledger.Removed > 0 { // the pane has no spare row
		received = component.Spread("received + removed", component.Grouped(ledger.Received)+" + "+component.Grouped(ledger.Removed), inner)
	}
	lines := []string{
		component.Spread("confirmed", component.Grouped(ledger.Confirmed), inner),
		received,
		component.Spread("in doubt", component.Grouped(ledger.InDoubt), inner),
		component.Spread("duplicates", component.Grouped(ledger.Duplicates), inner),
		component.Spread("out of order", component.Grouped(ledger.OutOfOrder), inner),
		component.Spread("confirmed but lost", v.lostText(), inner),
	}
	return box.Render(v.theme, lines, w, h)
}

// renderCandidates draws the ballots of the election and the rule that decided it.
func (v view) renderCandidates(w, h int) []string {
	var lines []string
	for _, b := range v.report.Candidates {
		mark := "  "
		if b.Won {
			mark = v.theme.Paint(style.Good, v.theme.Glyphs.Vote+" ")
		}
		candidate := mark + b.Node + v.theme.Paint(style.Dim, fmt.Sprintf(" epoch %d", b.LastEpoch))
		if b.Uncounted {
			candidate += v.theme.Paint(style.Warn, " not counted")
		}
		lines = append(lines, component.Spread(candidate, component.Grouped(b.Position), w-4))
	}
	if len(lines) == 0 {
		lines = []string{v.theme.Paint(style.Dim, "no candidates recorded")}
	}
	if v.report.Rule != "" {
		lines = append(lines, "", v.theme.Paint(style.Accent, page.RuleLabel(v.report.Rule)))
	}
	box := component.Box{
		Title: v.theme.Paint(style.Strong, "candidates and log positions"),
		Pad:   true,
	}
	return box.Render(v.theme, lines, w, h)
}

// renderComparison draws the best, median and worst outage for each cause of a failover.
func (v view) renderComparison(w, h int) []string {
	var lines []string
	for _, c := range report.Compare(v.snap) {
		count := " " + v.theme.Paint(style.Dim, fmt.Sprintf("n=%d", c.Runs))
		figures := " " + outageFigures(c)
		aligned := [2]string{component.Pad(c.Action, 9) + count, figures}
		lines = append(lines, component.FitSpread(w-4, aligned, [2]string{c.Action + count, figures}, [2]string{c.Action, figures}))
	}
	if len(lines) == 0 {
		lines = []string{v.theme.Paint(style.Dim, "no outages to compare")}
	}
	box := component.Box{
		Title: v.theme.Paint(style.Strong, "outages") + v.theme.Paint(style.Dim, "  best / median / worst"),
		Pad:   true,
	}
	return box.Render(v.theme, lines, w, h)
}

// outageFigures formats the best, median and worst outage of a cause, as in "93 / 96 ms / 1.20 s". It formats a
// single outage only once.
func outageFigures(c runreport.ActionStats) string {
	if c.Runs == 1 {
		return textfmt.DurationMillis(c.MedianMS)
	}
	figures := []string{textfmt.DurationMillis(c.MinMS), textfmt.DurationMillis(c.MedianMS), textfmt.DurationMillis(c.MaxMS)}
	for i := range len(figures) - 1 {
		_, nextUnit, _ := strings.Cut(figures[i+1], " ")
		figures[i] = strings.TrimSuffix(figures[i], " "+nextUnit)
	}
	return strings.Join(figures, " / ")
}

// reasonLines returns an explanation of each phase's duration.
func (v view) reasonLines(w int) []string {
	var lines []string
	explain := func(phase int, text string) {
		label := v.theme.Paint(style.Dim, component.Pad(v.report.Phases[phase].Name, 14)) + " "
		lines = append(lines, component.WrapHanging(label, text, w-4)...)
	}

	// List the phase in progress first, with the condition that it waits for.
	running := v.run.Running()
	condition := ""
	if running >= 0 && v.isNewest() {
		condition = v.snap.BlockingCondition()
	}
	if condition != "" {
		explain(running, condition)
	}
	for i, p := range v.report.Phases {
		listedFirst := i == running && condition != ""
		if !listedFirst {
			explain(i, p.Why)
		}
	}
	return lines
}

func (v view) renderReasons(lines []string, w, h int) []string {
	footer := ""
	if len(lines) > h-2 {
		footer = "tab more"
		if v.focus {
			footer = "↑↓ scroll"
		}
		footer = v.theme.Paint(style.Dim, footer)
	}
	box := component.Box{
		Title:  v.theme.Paint(style.Strong, "explanation"),
		Pad:    true,
		Footer: footer,
	}
	return box.Render(v.theme, component.Scrolled(v.scroll, lines, h-2), w, h)
}

// renderTimeline draws the events from the fault until shortly after the outage, with their times since its start.
func (v view) renderTimeline(w, h int) []string {
	if h < 3 {
		return nil
	}
	const maxAfter = 15 * time.Second
	var lines []string
	for _, e := range v.snap.Events {
		elapsed := v.run.Elapsed(e.At)
		isEarlier := elapsed == 0 && e.At.Before(v.run.Fault)
		if isEarlier || elapsed > v.run.Outage.Elapsed(v.snap.At)+maxAfter {
			continue
		}
		offset := textfmt.Duration(elapsed)
		head := v.theme.Paint(style.Dim, component.PadLeft(offset, 12)) + "  " + component.Pad(e.Node, 9) + " "
		lines = append(lines, component.WrapHanging(head, e.Text, w-3)...)
	}
	box := component.Box{Title: v.theme.Paint(style.Strong, "events of the failover")}
	return box.Render(v.theme, lines, w, h)
}
