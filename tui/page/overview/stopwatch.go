package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/admin/failover"
	"baton/node/textfmt"
	"baton/tui/component"
	"baton/tui/page"
	"baton/tui/page/failovers"
	"baton/tui/style"
)

// resultDuration is how long the overview shows a completed failover.
const resultDuration = 8 * time.Second

// displayedFailover returns the failover that is in progress or has just ended, or nil.
func displayedFailover(f page.Frame) *failover.Run {
	if r := f.Snap.ActiveFailover(); r != nil {
		return r
	}
	if r := f.Snap.LastFailover(); r != nil && r.Served() && f.Snap.At.Sub(r.Fault.Add(r.Outage())) < resultDuration {
		return r
	}
	return nil
}

// phase is one phase of a failover.
type phase struct {
	name    string
	at      time.Duration // time from the fault to the end of the phase; -1 until the phase ends
	took    time.Duration
	running bool
}

// phasesOf returns the phases of a failover with their current durations.
func phasesOf(r *failover.Run, now time.Time) []phase {
	var out []phase
	before := time.Duration(0)
	for i, p := range r.Phases() {
		s := phase{name: p.Name, at: p.At, took: p.At - before}
		switch {
		case p.At >= 0:
			s.took = max(0, s.took)
			before = max(before, p.At)
		case i == r.Running():
			s.running = true
			s.took = max(0, now.Sub(r.Fault)-before)
		default:
			s.took = 0
		}
		out = append(out, s)
	}
	return out
}

func (v view) phaseFill(i int) string {
	if v.t.ASCII {
		return []string{"#", "=", "+", "-", "*"}[i%5]
	}
	return []string{"█", "▓", "█", "▓", "█"}[i%5]
}

// phaseBarFill returns the fill character for phase i. The phase in progress has a distinct fill.
func (v view) phaseBarFill(s phase, i int) string {
	switch {
	case !s.running:
		return v.phaseFill(i)
	case v.t.ASCII:
		return "."
	}
	return "▒"
}

// timeAxis returns the time scale above the phase bars.
func (v view) timeAxis(st []phase, left, cells int) string {
	var sum time.Duration
	for _, s := range st {
		sum += s.took
	}
	line := component.Fill("", left)
	for i := range 4 {
		label := textfmt.Duration(sum * time.Duration(i) / 4)
		if i == 0 {
			label = "0"
		}
		line += component.Pad(label, cells/4)
	}
	return v.t.Paint(style.Dim, line+textfmt.Duration(sum))
}

// renderStopwatch draws the phases of a failover with their durations.
func (v view) renderStopwatch(r *failover.Run, w, h int) []string {
	st := phasesOf(r, v.Now)
	elapsed := v.Now.Sub(r.Fault)
	role, state := style.Bad, "running"
	if v.s.ActiveFailover() == nil {
		elapsed, role, state = r.Outage(), style.Good, "done in"
		if r.WaitedForOperator() {
			role, state = style.Warn, "outage of"
		}
	}
	title := v.t.Paint(style.Strong, fmt.Sprintf("failover #%d", r.ID)) + "  " + r.Cause +
		v.t.Paint(style.Dim, " at "+r.Fault.Format("15:04:05.000"))
	right := v.t.Paint(role, state+" "+textfmt.Duration(elapsed))
	box := component.Box{Title: title, Right: right, Alarm: role, Pad: v.tall, Focus: v.hasFocus(paneFailovers)}
	if r.Served() && v.Hints.Replay != "" {
		box.Footer = v.t.Paint(style.Strong, v.Hints.Replay) + v.t.Paint(style.Dim, " replay slowly")
	}
	inner := box.Inner(w)
	var lines []string
	if h >= 9 {
		lines = v.waterfallRows(r, st, inner)
		for len(lines) < h-4 {
			lines = append(lines, "")
		}
		median := "" // without a load generator, outcomeLine shows the median
		if v.s.Ledger.OK {
			median = v.medianText()
		}
		advice := ""
		if !r.Served() {
			advice = v.recoveryAdvice(r)
		}
		if advice != "" {
			advice = v.t.Paint(style.Warn, " to recover: "+advice)
		}
		lines = append(lines[:h-4], component.FitSpread(inner, [2]string{advice, median}, [2]string{advice, ""}))
	} else {
		lines = v.phaseRows(st, inner)
		if !r.Served() {
			if way := v.recoveryAdvice(r); way != "" {
				box.Footer = v.t.Paint(style.Warn, "to recover: "+way)
			}
		}
	}
	return box.Render(v.t, append(lines, v.outcomeLine(r, inner)), w, h)
}

// recoveryAdvice returns the repair that a running failover needs, or "". In a replay, it returns
// advice only if the recorded failover had a repair that is still ahead.
func (v view) recoveryAdvice(r *failover.Run) string {
	if p := v.s.Playback; p != nil && p.Failover && !r.Repaired.After(v.s.At) {
		return ""
	}
	return v.s.CurrentForecast().Recovery
}

// phaseStatus returns the symbol, color and duration text of phase i.
func (v view) phaseStatus(s phase, i int) (mark string, role style.Role, text string) {
	switch {
	case s.at >= 0:
		return v.t.Glyphs.OK, failovers.PhaseRoles[i], "+" + textfmt.Duration(s.took)
	case s.running:
		return v.t.Glyphs.Timer, failovers.PhaseRoles[i], textfmt.Duration(s.took) + v.t.Glyphs.Ellipsis
	}
	return v.t.Glyphs.Pending, style.Dim, v.t.Glyphs.Missing
}

// phaseRows draws the compact stopwatch, with phase names, one bar and durations.
func (v view) phaseRows(st []phase, w int) []string {
	heads, times := "", ""
	for i, col := range component.Split(w, len(st)) {
		mark, role, text := v.phaseStatus(st[i], i)
		if st[i].running {
			role = style.Warn
		}
		heads += v.t.Paint(role, component.Pad(mark+" "+st[i].name, col))
		times += component.Pad("  "+text, col)
	}
	return []string{heads, v.phaseBar(st, w), times}
}

// phaseBar draws all phases as one bar, in proportion to their durations.
func (v view) phaseBar(st []phase, w int) string {
	inner := w - 2
	if inner < 1 {
		return ""
	}
	var b strings.Builder
	cells := distributeCells(st, inner)
	for i, n := range cells {
		b.WriteString(v.t.Paint(failovers.PhaseRoles[i], strings.Repeat(v.phaseBarFill(st[i], i), n)))
	}
	return v.t.Paint(style.Dim, v.t.Glyphs.BarLeft) + component.Fill(b.String(), inner) + v.t.Paint(style.Dim, v.t.Glyphs.BarRight)
}

// distributeCells divides cells among the phases in proportion to their durations. A phase with a
// nonzero duration gets at least one cell.
func distributeCells(st []phase, cells int) []int {
	var sum time.Duration
	for _, s := range st {
		sum += s.took
	}
	out := make([]int, len(st))
	if sum == 0 || cells < len(st) {
		return out
	}
	used := 0
	for i, s := range st {
		if s.took > 0 {
			out[i] = max(1, int(int64(s.took)*int64(cells)/int64(sum)))
		}
		used += out[i]
	}
	out[slices.Index(out, slices.Max(out))] += cells - used // the longest phase absorbs the rounding error
	return out
}

// waterfallRows draws the tall stopwatch, with one bar and one description per phase.
func (v view) waterfallRows(r *failover.Run, st []phase, w int) []string {
	const name, took, description = 17, 11, 44
	bar := w - name - took - description
	cells := distributeCells(st, max(0, bar-2))
	lines := []string{v.timeAxis(st, name+took, max(0, bar-2))}
	at := 0
	for i, s := range st {
		mark, role, text := v.phaseStatus(s, i)
		line := " " + v.t.Paint(role, component.Pad(mark+" "+s.name, name-1)) + component.PadLeft(text, took-2) + "  "
		line += component.Fill("", at) + v.t.Paint(role, strings.Repeat(v.phaseBarFill(s, i), cells[i]))
		at += cells[i]
		lines = append(lines, component.Fill(line, name+took+bar)+v.t.Paint(style.Dim, component.Cut(v.describePhase(r, s, i), description, v.t.Glyphs.Ellipsis)))
	}
	return lines
}

// describePhase returns the result of a completed phase, or what a running phase is waiting for.
func (v view) describePhase(r *failover.Run, s phase, i int) string {
	switch {
	case s.at >= 0:
		return v.describeCompletedPhase(r, i)
	case s.running:
		if v.recoveryAdvice(r) != "" {
			return "waiting for an operator"
		}
		return []string{"waiting for a follower to detect the failure", fmt.Sprintf("waiting for a quorum to seal epoch %d", max(r.Epoch, r.EpochBefore+1)),
			"electing the node with the newest log", "waiting for the first record to commit", "waiting for the first confirmed send"}[i]
	case r.Served() && i == 4:
		return "no message was sent since the failover"
	}
	return ""
}

func (v view) describeCompletedPhase(r *failover.Run, i int) string {
	after := cmp.Or(r.LeaderAfter, v.t.Glyphs.Ellipsis)
	return []string{
		"a follower detected the failure",
		fmt.Sprintf("a quorum sealed epoch %d on disk", max(r.Epoch, r.EpochBefore+1)),
		after + " won; no candidate has a newer log",
		after + " committed a record and accepts clients",
		"the new leader confirmed the first send",
	}[i]
}

// outcomeLine returns the old and new leader, the epochs and the number of lost messages.
func (v view) outcomeLine(r *failover.Run, w int) string {
	leaders := cmp.Or(r.LeaderBefore, "?") + " " + v.t.Glyphs.Arrow + " " + v.t.Paint(style.Good, cmp.Or(r.LeaderAfter, v.t.Glyphs.Ellipsis))
	epoch := fmt.Sprintf("epoch %d", r.EpochBefore)
	if r.Epoch > 0 {
		epoch += fmt.Sprintf(" %s %d", v.t.Glyphs.Arrow, r.Epoch)
	}
	left := leaders + "   " + epoch
	l := v.s.Ledger
	if !l.OK {
		return component.Spread(left, v.medianText(), w)
	}
	lost := v.t.Paint(style.Good, v.t.Glyphs.OK+" confirmed messages lost 0")
	if l.Lost > 0 {
		lost = v.t.Paint(style.Bad, v.t.Glyphs.Down+" confirmed messages lost "+component.Grouped(l.Lost))
	}
	if v.s.ActiveFailover() != nil {
		lost += " so far"
	}
	doubt := "in doubt " + component.Grouped(l.InDoubt)
	return component.FitSpread(w, [2]string{left + "   " + doubt, lost}, [2]string{left, lost}, [2]string{leaders, lost})
}

// medianText formats the median failover duration. It returns "" until two failovers have finished.
func (v view) medianText() string {
	all := v.sortedOutages()
	if len(all) < 2 {
		return ""
	}
	return v.t.Paint(style.Dim, fmt.Sprintf("median of %d runs: %s", len(all), textfmt.Duration(failover.Median(all))))
}

// sortedOutages returns the durations of the automatic failovers, shortest first.
func (v view) sortedOutages() []time.Duration {
	var all []time.Duration
	for i := range v.s.Failovers {
		if r := &v.s.Failovers[i]; r.Automatic() {
			all = append(all, r.Outage())
		}
	}
	slices.Sort(all)
	return all
}

// failoverPane draws the newest failover beside the queues, in the wide layout.
func (v view) failoverPane(w, h int) []string {
	box := component.Box{Title: v.paintTitle("failovers"), Pad: v.tall, Focus: v.hasFocus(paneFailovers) && displayedFailover(v.Frame) == nil}
	inner := box.Inner(w)
	r := v.s.LastFailover()
	if r == nil {
		return box.Render(v.t, []string{v.t.Paint(style.Dim, "none yet"),
			v.t.Paint(style.Dim, component.Fit(inner, "the next failover is timed automatically", "timed automatically"))}, w, h)
	}
	lines := []string{v.failoverLine(r, inner)}
	if displayedFailover(v.Frame) != nil { // the stopwatch shows the newest failover, so list the earlier ones
		for i := len(v.s.Failovers) - 1; i >= 0 && len(lines) < h-2; i-- {
			if earlier := &v.s.Failovers[i]; earlier.ID != r.ID {
				lines = append(lines, v.failoverLine(earlier, inner))
			}
		}
		return box.Render(v.t, lines, w, h)
	}
	st := phasesOf(r, v.Now)
	longest := time.Duration(1)
	for _, s := range st {
		longest = max(longest, s.took)
	}
	for i, s := range st {
		text := v.t.Glyphs.Missing
		if s.at >= 0 || s.running {
			text = textfmt.Duration(s.took)
		}
		n := int(int64(s.took) * int64(max(0, inner-25)) / int64(longest))
		lines = append(lines, component.Pad(s.name, 14)+component.PadLeft(text, 9)+"  "+v.t.Paint(failovers.PhaseRoles[i], strings.Repeat(v.phaseFill(i), n)))
	}
	if all := v.sortedOutages(); len(all) > 1 && h-2 > len(lines) {
		lines = append(lines, v.t.Paint(style.Dim, component.Cut(fmt.Sprintf("best %s  median %s  count %d",
			textfmt.Duration(all[0]), textfmt.Duration(failover.Median(all)), len(all)), inner, v.t.Glyphs.Ellipsis)))
	}
	return box.Render(v.t, lines, w, h)
}

// failoverLine returns the number, cause and outcome of a failover on one line.
func (v view) failoverLine(r *failover.Run, w int) string {
	sum := v.t.Paint(style.Dim, "not finished")
	switch now := v.s.ActiveFailover(); {
	case now != nil && now.ID == r.ID:
		sum = v.t.Paint(style.Warn, "running")
	case r.WaitedForOperator():
		sum = v.t.Paint(style.Warn, "outage "+textfmt.Duration(r.Outage()))
	case r.Served():
		sum = v.t.Paint(style.Good, textfmt.Duration(r.Outage()))
	case r.FalseAlarm():
		sum = v.t.Paint(style.Dim, "false alarm")
	}
	return component.Spread(v.t.Paint(style.Strong, fmt.Sprintf("#%d ", r.ID))+r.Cause, sum, w)
}
