package overview

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/diagram"
	"baton/tui/page"
	"baton/tui/page/failovers"
	"baton/tui/page/queuelist"
	"baton/tui/style"
)

// view holds the input for drawing one frame.
type view struct {
	*Page
	page.Frame
	t style.Theme
	s *data.Snapshot
}

func (p *Page) render(f page.Frame) []string {
	l := p.layoutOf(f)
	v := view{Page: p, Frame: f, t: f.Theme, s: f.Snap}
	out := make([]string, f.H)
	place := func(a area, lines []string) { copy(out[a.y:a.end()], lines) }
	place(l.diagram, diagram.Render(f, l.diagram.h, p.diagramFocus(f)))
	if len(f.Replay) > 0 {
		l.captionLines = v.replayRows(l.caption.h)
	}
	place(l.caption, l.captionLines)
	place(l.hint, []string{l.hintLine})
	place(l.problems, v.problemsPane(l.problemRows, f.W, l.problems.h))
	if l.events.h >= minPaneHeight {
		place(l.events, v.eventsPane(f.W, l.events.h))
	}
	options := queuelist.Options{
		Title: "queues",
		Right: v.messageCounts(),
		Focus: v.hasFocus(paneQueues),
	}
	place(l.queues, p.queues.Render(f, f.W, l.queues.h, options))
	return out
}

func (v view) paintTitle(name string) string { return v.t.Paint(style.Strong, name) }

func (v view) hasFocus(kind int) bool { return v.currentPane(v.Frame) == kind }

// resultDuration is how long the overview shows the phases of a completed failover.
const resultDuration = 8 * time.Second

// displayedFailover returns the failover that is in progress or has just ended, or nil.
func displayedFailover(s *data.Snapshot) *failover.Run {
	if s.Message() != nil { // the learner sets the pace of the failover
		return nil
	}
	if r := s.ActiveFailover(); r != nil {
		return r
	}
	r := s.LastFailover()
	if r == nil || !r.Served() {
		return nil
	}
	endedAt := r.Fault.Add(r.Outage())
	if s.At.Sub(endedAt) >= resultDuration {
		return nil
	}
	return r
}

// caption returns at most h rows that explain the diagram. If h is at least 2, the last rows list the injected
// faults. During a failover, a spare row lists its phases.
func caption(f page.Frame, h int) []string {
	faults := faultRows(f, h-1)
	h -= len(faults)
	lines := diagram.Caption(f, h)
	if r := displayedFailover(f.Snap); r != nil && len(lines) < h {
		lines = append(lines, phaseRow(f, r))
	}
	return append(lines, faults...)
}

// faultRows lists the injected faults in at most h rows. If their descriptions need more than one row, it names
// only the actions.
func faultRows(f page.Frame, h int) []string {
	if len(f.Snap.Faults) == 0 || h < 1 {
		return nil
	}
	var results, actions []string
	for _, injected := range f.Snap.Faults {
		verb, _ := fault.FindVerb(injected.Action)
		action := strings.TrimSpace(injected.Action + " " + injected.Target)
		results = append(results, cmp.Or(verb.DescribeResult(injected.Target), action))
		actions = append(actions, action)
	}
	head := " " + f.Theme.Paint(style.Warn, "Injected:") + " "
	text := component.Fit(f.W-component.Width(head), strings.Join(results, "; ")+".", strings.Join(actions, ", "))
	rows := component.WrapHanging(head, text, f.W)
	if len(rows) > h {
		rows = rows[:h]
		rows[h-1] = component.Cut(rows[h-1], f.W-1, "") + f.Theme.Glyphs.Ellipsis
	}
	return rows
}

// phaseRow shows the duration of a failover, and marks the phases that have ended. If the frame is too
// narrow, it omits the times of the phases, and then the phases.
func phaseRow(f page.Frame, r *failover.Run) string {
	title := " " + f.Theme.Paint(style.Strong, fmt.Sprintf("failover #%d", r.ID)) + " "
	switch {
	case f.Snap.ActiveFailover() == nil:
		title += textfmt.Duration(r.Outage()) + " "
	case !r.Done(): // beside a complete list of phases, the running time would read as the result
		title += textfmt.Duration(max(0, f.Now.Sub(r.Fault))) + " "
	}
	timed, plain := phaseLabels(f.Theme, r)
	return component.Fit(f.W, title+" "+strings.Join(timed, "  "), title+strings.Join(plain, " "), title)
}

// phaseLabels returns the state symbol and the name of each phase, with and without the time at which it ended.
func phaseLabels(t style.Theme, r *failover.Run) (timed, plain []string) {
	for i, p := range r.Phases() {
		mark := t.Glyphs.Pending
		role := style.Dim
		at := ""
		ended := p.At >= 0
		if ended {
			mark = t.Glyphs.OK
			at = " +" + textfmt.Duration(p.At)
		} else if i == r.Running() {
			mark = t.Glyphs.Timer
			role = style.Accent
		}
		phase := t.Paint(role, mark+" "+p.Name)
		plain = append(plain, phase)
		timed = append(timed, phase+t.Paint(style.Dim, at))
	}
	return timed, plain
}

// chartHeight is the height of the phase chart of a failover.
const chartHeight = 9

// replayRows draws the explanations of the phases so far in h rows, with the current phase last. A
// large terminal also shows the phase chart.
func (v view) replayRows(h int) []string {
	run := v.s.LastFailover()
	textWidth := v.W
	if textWidth >= wideWidth && h >= chartHeight {
		textWidth = max(80, v.W/2)
	}
	var lines []string
	for i, step := range v.Replay {
		role := style.Text
		if i == len(v.Replay)-1 {
			role = style.Strong
		}
		since := v.t.Paint(style.Accent, component.PadLeft(step.Since, 9)) + "  "
		lines = append(lines, component.WrapHangingStyled(v.t, role, since, step.Text, textWidth-1)...)
	}
	lines = lines[max(0, len(lines)-h):]
	hasRoomForChart := textWidth != v.W
	beforeFault := len(v.Replay) < 2 // the first step describes the state before the fault
	if !hasRoomForChart || run == nil || beforeFault {
		return lines
	}
	chartWidth := v.W - textWidth
	chart := failovers.Chart(v.Frame, *run, chartWidth, chartHeight)
	return component.JoinHorizontal([]int{textWidth, chartWidth}, lines, chart)
}

// messageCounts returns the load generator's message counts for the border of the queue pane, least
// important first.
func (v view) messageCounts() []string {
	ledger := v.s.Ledger
	t := v.t
	if !ledger.OK {
		return nil
	}
	lost := t.Paint(style.Good, t.Glyphs.OK+" LOST 0")
	if ledger.Lost > 0 {
		lost = t.Paint(style.Bad, t.Glyphs.Down+" LOST "+component.Grouped(ledger.Lost))
	}
	parts := []string{t.Paint(style.Dim, "confirmed "+component.Short(float64(ledger.Confirmed)))}
	anomalies := []struct {
		name string
		n    uint64
	}{
		{"in doubt", ledger.InDoubt},
		{"out of order", ledger.OutOfOrder},
		{"duplicates", ledger.Duplicates},
	}
	for _, c := range anomalies {
		if c.n > 0 {
			parts = append(parts, t.Paint(style.Dim, c.name+" "+component.Grouped(c.n)))
		}
	}
	if v.s.LossUnknown() {
		return parts
	}
	return append(parts, lost)
}
