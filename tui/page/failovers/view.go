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

func (p *Page) render(f page.Frame) []string {
	t := f.Theme
	run, ok := p.selectedFailover(f.Snap)
	if !ok {
		lines := []string{"", "  No failovers yet.", "",
			"  Every failover is timed automatically, regardless of its cause.", ""}
		if p.ctx.Launched && p.ctx.ReadOnly == "" {
			lines = append(lines[:len(lines)-1], "  To cause a failover, press x and kill the leader, or press 7 for lessons.", "")
		}
		return component.Box{
			Title: t.Paint(style.Strong, "failovers"),
			Focus: true,
		}.Render(t, lines, f.W, min(f.H, len(lines)+2))
	}
	v := view{
		Frame:  f,
		t:      t,
		s:      f.Snap,
		scroll: &p.scroll,
		r:      run,
		rep:    report.NewFailover(run, f.Snap.Events),
		n:      len(actualFailovers(f.Snap)),
	}
	if p.showClients {
		return v.renderClientDetails(p.client.At)
	}
	if hasApplicationClients(run.Clients) && f.H >= clientPaneHeight {
		return v.renderWithClients()
	}
	out := v.renderPhases(f.W, min(9, f.H))
	return append(out, v.renderBelowPhases(f.H-len(out))...)
}

// clientPaneHeight is the minimum height of the screen for a pane of clients below the phases.
const clientPaneHeight = 14

// renderWithClients draws the report with a pane for the clients. A low terminal omits the comparison
// of failovers and the load clients, and shows the message counts in one line.
func (v view) renderWithClients() []string {
	const borderAndHeader = 3
	out := v.renderPhases(v.W, 9)
	clients := v.r.Clients.Clients
	if v.H >= 30 {
		out = append(out, v.renderClientPane(v.W, min(len(clients)+borderAndHeader, v.H-len(out)-14))...)
		return append(out, v.renderBelowPhases(v.H-len(out))...)
	}
	var counts []string
	if l := v.s.Ledger; l.OK && !v.Small() {
		line := fmt.Sprintf("confirmed %s  received %s  in doubt %s  lost %s", component.Grouped(l.Receipted), component.Grouped(l.Received), component.Grouped(l.InDoubt), v.lostText())
		line = component.Fit(v.W-4, line+"  duplicates "+component.Grouped(l.Duplicates), line)
		counts = component.Box{
			Title: v.t.Paint(style.Strong, "message counts"),
			Pad:   true,
		}.Render(v.t, []string{line}, v.W, 3)
	}
	if i := slices.IndexFunc(clients, func(c failover.ClientImpact) bool { return c.Load }); i >= 0 {
		clients = clients[:i]
	}
	rest := v.H - len(out) - len(counts)
	pane := len(clients) + borderAndHeader
	if rest-pane < 3 { // the explanation does not fit
		pane = rest
	}
	return slices.Concat(out, v.renderClientPane(v.W, pane), counts, v.renderReasons(v.reasonLines(v.W), v.W, rest-pane))
}

// renderBelowPhases draws the remaining panes in the given number of rows.
func (v view) renderBelowPhases(rest int) []string {
	f := v.Frame
	if f.Small() {
		return v.renderReasons(v.reasonLines(f.W), f.W, rest)
	}
	facts := 7
	if f.H >= 30 {
		facts = 9
	}
	facts = min(facts, rest)
	cols := component.Split(f.W, 3)
	blocks := [][]string{v.renderMessageCounts(cols[0], facts), v.renderCandidates(cols[1], facts), v.renderComparison(cols[2], facts)}
	if f.W < 110 {
		cols = component.Split(f.W, 2)
		blocks = [][]string{v.renderMessageCounts(cols[0], facts), v.renderComparison(cols[1], facts)}
	}
	out := component.JoinHorizontal(cols, blocks...)
	rest -= facts
	if rest < 3 {
		return out
	}
	reasons := v.reasonLines(f.W)
	why := rest
	if rest > 16 { // give the remaining rows to the timeline
		why = min(13, len(reasons)+2)
	}
	out = append(out, v.renderReasons(reasons, f.W, why)...)
	return append(out, v.renderTimeline(f.W, rest-why)...)
}

// Chart draws the phases of a failover for use on another screen.
func Chart(f page.Frame, r failover.Run, w, h int) []string {
	return view{
		Frame:    f,
		t:        f.Theme,
		s:        f.Snap,
		r:        r,
		rep:      report.NewFailover(r, f.Snap.Events),
		n:        len(actualFailovers(f.Snap)),
		embedded: true,
	}.renderPhases(w, h)
}

type view struct {
	page.Frame
	embedded bool // the chart is embedded in another screen and is never focused
	t        style.Theme
	s        *data.Snapshot
	r        failover.Run
	rep      runreport.Failover
	n        int
	scroll   *viewport.Model // nil in an embedded chart
}

// renderPhases draws the pane with the waterfall chart and the outcome of the failover.
func (v view) renderPhases(w, h int) []string {
	title := v.t.Paint(style.Strong, fmt.Sprintf("failover #%d of %d", v.r.ID, v.n)) + "  " + v.r.Cause + v.t.Paint(style.Dim, " at "+v.r.Fault.Format("15:04:05.000"))
	right := v.t.Paint(style.Strong, v.rep.Outcome)
	if !v.r.Served() {
		right = v.t.Paint(style.Accent, v.rep.Outcome)
	}
	lines := v.waterfallRows(w - 2)
	to := cmp.Or(v.r.LeaderAfter, v.t.Glyphs.Ellipsis)
	leaders := " " + cmp.Or(v.r.LeaderBefore, "–") + " " + v.t.Glyphs.Arrow + " " + v.t.Paint(style.Good, to) + fmt.Sprintf("   epoch %d", v.r.EpochBefore)
	if v.r.Epoch != 0 {
		leaders += fmt.Sprintf(" %s %d", v.t.Glyphs.Arrow, v.r.Epoch)
	}
	redundant := ""
	if v.rep.RedundantMS != nil {
		redundant = fmt.Sprintf("follower in sync after %.0f ms ", *v.rep.RedundantMS)
	}
	below := ""
	if component.Width(title)+component.Width(right)+11 > w { // the outcome does not fit into the top border
		below, right = " "+right, ""
	}
	lines = append(lines, below, component.FitSpread(w-2, [2]string{leaders, v.t.Paint(style.Dim, redundant)}, [2]string{leaders, ""}))
	box := component.Box{Title: title, Right: right, Focus: !v.embedded}
	if summary := v.clientSummary(); summary != "" && !v.embedded && !(hasApplicationClients(v.r.Clients) && v.H >= clientPaneHeight) {
		box.Footer = v.t.Paint(style.Dim, "clients: ") + summary
	}
	return box.Render(v.t, lines, w, h)
}

// waterfallRows returns one line per phase, with a bar that starts where the previous phase ended.
func (v view) waterfallRows(w int) []string {
	const name, took, since = 16, 12, 11
	bar := max(4, w-name-took-since-3)
	total := v.chartMillis()
	running := v.r.Running()
	var lines []string
	before := 0.0
	for i, p := range v.rep.Phases {
		at := before
		length := ""
		mark := v.t.Glyphs.OK
		fill := v.t.Glyphs.Block
		stamp := ""
		switch {
		case p.AtMS != nil:
			at, length, stamp = *p.AtMS, "+"+textfmt.DurationMillis(*p.TookMS), textfmt.DurationMillis(*p.AtMS)
		case i == running:
			at, length, mark, fill = total, textfmt.DurationMillis(total-before)+v.t.Glyphs.Ellipsis, v.t.Glyphs.Timer, "."
			if !v.t.ASCII {
				fill = "▒"
			}
		default:
			lines = append(lines, v.t.Paint(style.Dim, " "+v.t.Glyphs.Pending+" "+component.Pad(p.Name, name-3)+component.PadLeft(v.missingPhaseText(i), took)))
			continue
		}
		label := v.t.Paint(style.Accent, mark) + " " + component.Pad(p.Name, name-3)
		times := component.PadLeft(length, took) + v.t.Paint(style.Dim, component.PadLeft(stamp, since))
		line := " " + label + times + "  "
		if from, to := int(before/total*float64(bar)), int(at/total*float64(bar)); at <= total {
			from = min(from, bar-1)
			line += component.Fill("", from) + v.t.Paint(style.Accent, strings.Repeat(fill, min(max(to-from, 1), bar-from)))
		}
		before = max(before, at)
		lines = append(lines, line)
	}
	return lines
}

// chartMillis returns the duration that the waterfall chart covers, in milliseconds.
func (v view) chartMillis() float64 {
	if v.rep.TotalMS != nil {
		return max(1, *v.rep.TotalMS)
	}
	return max(1, float64(v.s.At.Sub(v.r.Fault).Milliseconds()))
}

// missingPhaseText returns the text for a phase that has no recorded time.
func (v view) missingPhaseText(phase int) string {
	switch {
	case !v.r.Served() && phase > v.r.Running():
		return "–"
	case phase == 4:
		return "no sends"
	case phase == 0:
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

func (v view) renderMessageCounts(w, h int) []string {
	l := v.s.Ledger
	lines := []string{v.t.Paint(style.Dim, "Message counts require the"), v.t.Paint(style.Dim, "demo's load generator.")}
	if l.OK {
		lines = []string{
			component.Spread("confirmed", component.Grouped(l.Receipted), w-4),
			component.Spread("received", component.Grouped(l.Received), w-4),
			component.Spread("in doubt", component.Grouped(l.InDoubt), w-4),
			component.Spread("duplicates", component.Grouped(l.Duplicates), w-4),
			component.Spread("out of order", component.Grouped(l.OutOfOrder), w-4),
			component.Spread("confirmed but lost", v.lostText(), w-4),
		}
		if h < 9 {
			lines = append(lines[:4:4], lines[5])
		}
	}
	return component.Box{Title: v.t.Paint(style.Strong, "message counts"), Pad: true}.Render(v.t, lines, w, h)
}

func (v view) renderCandidates(w, h int) []string {
	var lines []string
	for _, b := range v.rep.Candidates {
		mark := "  "
		if b.Won {
			mark = v.t.Paint(style.Good, v.t.Glyphs.Vote+" ")
		}
		candidate := mark + b.Node + v.t.Paint(style.Dim, " epoch "+b.LastEpoch)
		lines = append(lines, component.Spread(candidate, component.GroupedText(b.Position), w-4))
	}
	if len(lines) == 0 {
		lines = []string{v.t.Paint(style.Dim, "no candidates recorded")}
	}
	if v.rep.Rule != "" {
		lines = append(lines, "", v.t.Paint(style.Accent, page.RuleLabel(v.rep.Rule)))
	}
	return component.Box{
		Title: v.t.Paint(style.Strong, "candidates and log positions"),
		Pad:   true,
	}.Render(v.t, lines, w, h)
}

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
	return component.Box{
		Title: v.t.Paint(style.Strong, "by cause") + v.t.Paint(style.Dim, "  best / median / worst"),
		Pad:   true,
	}.Render(v.t, lines, w, h)
}

// reasonLines returns an explanation of each phase's duration.
func (v view) reasonLines(w int) []string {
	var lines []string
	explain := func(i int, text string) {
		lines = append(lines, component.WrapHanging(v.t.Paint(style.Dim, component.Pad(v.rep.Phases[i].Name, 14))+" ", text, w-4)...)
	}
	running, waits := -1, ""
	if v.isNewest() && v.r.Running() >= 0 { // list the phase in progress first
		running, waits = v.r.Running(), v.s.BlockingCondition()
	}
	if waits != "" {
		explain(running, waits)
	}
	for i, p := range v.rep.Phases {
		if i != running || waits == "" {
			explain(i, p.Why)
		}
	}
	return lines
}

func (v view) renderReasons(lines []string, w, h int) []string {
	foot := "←→ other failovers"
	if len(lines) > h-2 {
		foot = "↑↓ scroll  " + foot
	}
	box := component.Box{
		Title:  v.t.Paint(style.Strong, "explanation"),
		Pad:    true,
		Footer: v.t.Paint(style.Dim, foot),
	}
	return box.Render(v.t, component.Scrolled(v.scroll, lines, h-2), w, h)
}

func (v view) renderTimeline(w, h int) []string {
	if h < 3 {
		return nil
	}
	var lines []string
	for _, e := range v.s.Events {
		d := e.At.Sub(v.r.Fault)
		if d < -100*time.Millisecond || d > 15*time.Second {
			continue
		}
		sign := "+"
		if d < 0 {
			sign, d = "-", -d
		}
		head := v.t.Paint(style.Dim, component.PadLeft(fmt.Sprintf("%s%.1f ms", sign, textfmt.Millis(d)), 12)) + "  " + component.Pad(e.Node, 9) + " "
		lines = append(lines, component.WrapHanging(head, e.Text, w-3)...)
	}
	return component.Box{Title: v.t.Paint(style.Strong, "timeline since the fault")}.Render(v.t, lines, w, h)
}
