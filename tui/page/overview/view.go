package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/diagram"
	"baton/tui/page"
	"baton/tui/page/failovers"
	"baton/tui/style"
	"baton/tui/timeline"
)

// screen is one drawn frame, with the item that a click on each row selects.
type screen struct {
	lines    []string
	lanes    []timeline.Lane // the lanes of the first rows
	problems map[int]int     // index of the problem in each row that shows one
}

// render draws the timeline above a few rows of text. A dialog or the problem list covers the last rows of the
// timeline, so the lanes keep their places.
func (p *Page) render(f page.Frame) screen {
	if showsDiagram(f) {
		return screen{lines: p.renderDiagram(f)}
	}
	fullHeight := f.H + f.DialogRows
	picture := p.renderTimeline(f)
	text, problems := p.renderText(f, fullHeight-len(picture.Lines))
	picture = picture.Cut(min(f.H, fullHeight-len(text)))
	out := screen{
		lines:    slices.Concat(picture.Lines, text, make([]string, f.H))[:f.H],
		lanes:    picture.Lanes,
		problems: map[int]int{},
	}
	for row, index := range problems {
		out.problems[len(picture.Lines)+row] = index
	}
	return out
}

// showsDiagram reports whether the diagram replaces the timeline: in a replay, and in the lesson that follows one message.
func showsDiagram(f page.Frame) bool { return len(f.Replay) > 0 || f.Snap.Message() != nil }

// renderTimeline draws the timeline in the rows above the text.
func (p *Page) renderTimeline(f page.Frame) timeline.Picture {
	options := timeline.Options{
		Queues: f.Snap.Queues,
		Focus:  p.focusedLane(),
		Past:   p.ctx.ShowsPast(),
	}
	if options.Queues == nil { // the section keeps its rows until the first queue exists
		options.Queues = []data.QueueRow{}
	}
	switch p.zoom {
	case zoomHour:
		options.Window = time.Hour
	case zoomAll:
		options.Since = time.UnixMilli(0)
	}
	fullHeight := f.H + f.DialogRows
	return timeline.Render(f, fullHeight-textHeight(fullHeight), options)
}

// textHeight returns the rows below the timeline, on a screen of h rows. The caption, the worst problem, the injected
// faults and the hint need one row each.
func textHeight(h int) int {
	if h < 16 {
		return min(h, 2)
	}
	return 4
}

// renderText draws at least h rows below the timeline, and returns the index of the problem in each row that has one.
// Only the open problem list takes more rows.
//
// The rows go first to the worst problem, the line about the past, the hint, the start of the caption and the injected
// faults. Then follow the rest of the caption and the other problems.
func (p *Page) renderText(f page.Frame, h int) (lines []string, problems map[int]int) {
	if p.showsProblemList() && h > 1 {
		return p.problems.renderList(f, h)
	}
	free := h - min(1, len(f.Snap.Problems))
	last := slices.DeleteFunc([]string{p.pastLine(f), p.hint(f)}, func(line string) bool { return line == "" })
	last = last[:min(len(last), max(0, free))]
	if task := taskRows(f, free-1); task != nil && !p.ctx.ShowsPast() {
		last = task
	}
	faults := faultRows(f, free-len(last)-1)
	shareRow := len(last) == 1 && len(faults) == 1 && component.Width(last[0]+faults[0]) < f.W-1
	if shareRow {
		last = []string{component.Spread(last[0], faults[0], f.W-1)}
	} else {
		last = append(faults, last...)
	}
	free -= len(last)

	lines = diagram.Caption(f, free)
	summary := p.problems.summaryRows(f, h-len(last)-len(lines), p.focusedPane() == paneProblems)
	problems = map[int]int{}
	for _, row := range summary {
		problems[len(lines)] = row.index
		lines = append(lines, row.text)
	}
	blank := make([]string, h-len(last)-len(lines))
	return slices.Concat(lines, blank, last), problems
}

// renderDiagram draws the diagram above its explanation and the hint.
func (p *Page) renderDiagram(f page.Frame) []string {
	fullHeight := f.H + f.DialogRows
	lines := diagram.Render(f, diagram.Height(len(f.Snap.Nodes), fullHeight/2+1), p.focusedLane().Node)
	const airyHeight = 26 // a screen of this height has a blank row below the diagram
	if fullHeight >= airyHeight {
		lines = append(lines, "")
	}
	rows := max(0, f.H-len(lines)-1)
	text := make([]string, rows)
	if len(f.Replay) > 0 {
		copy(text, replayRows(f, rows))
	} else {
		copy(text, diagram.Caption(f, rows))
	}
	return slices.Concat(lines, text, []string{p.hint(f)})[:f.H]
}

// isShownInLane reports whether the lane of a node already states an injected fault.
func isShownInLane(s *data.Snapshot, injected data.Fault) bool {
	return s.NodeByID(injected.Target) != nil && slices.Contains([]string{data.ActionKill, "stop", "pause"}, injected.Action)
}

// faultRows lists the injected faults that no lane states, in at most h rows. If their descriptions need more than
// one row, it names only the actions.
func faultRows(f page.Frame, h int) []string {
	var results, actions []string
	sides := f.Snap.DescribeSides()
	if sides != "" {
		results = append(results, "partition "+sides)
		actions = append(actions, sides)
	}
	for _, injected := range f.Snap.Faults {
		isCut := injected.Action == data.ActionCut || injected.Action == fault.CutPeers
		if isShownInLane(f.Snap, injected) || sides != "" && isCut {
			continue
		}
		verb, _ := fault.FindVerb(injected.Action)
		action := strings.TrimSpace(injected.Action + " " + injected.Target)
		results = append(results, cmp.Or(verb.DescribeResult(injected.Target), action))
		actions = append(actions, action)
	}
	if len(actions) == 0 || h < 1 {
		return nil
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

// wideWidth is the minimum width of the screen for the phase chart beside the explanations of a replay.
const wideWidth = 132

// replayRows draws the explanations of the phases so far in h rows, with the current phase last. A
// large terminal also shows the phase chart.
func replayRows(f page.Frame, h int) []string {
	election := f.Snap.LastElection()
	textWidth := f.W
	if textWidth >= wideWidth && h >= failovers.ChartHeight {
		textWidth = max(80, f.W/2)
	}
	sinceWidth := 9
	for _, step := range f.Replay {
		sinceWidth = max(sinceWidth, len(step.Since)+1)
	}
	var lines []string
	for i, step := range f.Replay {
		role := style.Text
		if i == len(f.Replay)-1 {
			role = style.Strong
		}
		since := f.Theme.Paint(style.Accent, component.PadLeft(step.Since, sinceWidth)) + "  "
		lines = append(lines, component.WrapHangingStyled(f.Theme, role, since, step.Text, textWidth-1)...)
	}
	lines = lines[max(0, len(lines)-h):]
	hasRoomForChart := textWidth != f.W
	beforeFault := len(f.Replay) < 2 // the first step describes the state before the fault
	if !hasRoomForChart || election == nil || beforeFault {
		return lines
	}
	chartWidth := f.W - textWidth
	chart := failovers.Chart(f, *election, chartWidth, failovers.ChartHeight)
	return component.JoinHorizontal([]int{textWidth, chartWidth}, lines, chart)
}
