package lesson

import (
	"fmt"
	"slices"

	"baton/demo/lesson/lessonfile"
	"baton/node/adminapi/failover"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/diagram"
	"baton/tui/page"
	"baton/tui/page/election"
	"baton/tui/page/failovers"
	"baton/tui/style"
	"baton/tui/timeline"
)

const (
	frameWidth   = 4  // border and padding on both sides of a pane
	minSideWidth = 30 // of the panes beside the step
)

// render draws the table of contents, or a picture above the current step. A wide screen also has panes
// beside the step.
func (p *Page) render(f page.Frame) []string {
	l := f.Snap.Lesson
	if p.showsContents(l) {
		return p.renderContents(f, l)
	}
	v := view{Page: p, Frame: f, t: f.Theme, s: f.Snap, l: l}
	if l.Message != nil {
		return v.renderMessage()
	}
	wide := f.W >= 110 && f.H >= 24
	stepWidth := f.W
	if wide {
		stepWidth = max(f.W*55/100, min(v.comparisonWidth(), f.W-minSideWidth))
	}
	picture := v.renderPicture(stepWidth)
	h := f.H - len(picture)
	if !wide {
		return append(picture, v.renderStep(f.W, h)...)
	}
	sideWidth := f.W - stepWidth
	panes := component.JoinHorizontal([]int{stepWidth, sideWidth}, v.renderStep(stepWidth, h), v.renderSide(sideWidth, h))
	return append(picture, panes...)
}

// comparisonWidth returns the width of a pane that fits the lesson's table of results, or 0 if there is no table yet.
func (v view) comparisonWidth() (width int) {
	for _, step := range v.l.Steps {
		for _, line := range v.comparisonLines(step.Results) {
			width = max(width, component.Width(line)+frameWidth)
		}
	}
	return width
}

// renderPicture draws the picture of the current step, in the rows that the step's text leaves free. The text is w cells
// wide. The picture takes at most about half of the screen, and is omitted if the nodes do not fit.
func (v view) renderPicture(w int) (picture []string) {
	const borderRows, usualRows = 2, 12
	var show lessonfile.Picture
	if v.l.InProgress() && !v.awaitsStart() {
		show = v.l.Steps[v.l.Step].Show
	}
	least := len(v.s.Nodes) + borderRows
	if show == lessonfile.ShowElection {
		picture = election.Members(v.Frame)
		least = len(picture)
	}
	fullHeight := v.H + v.DialogRows // including the rows of an open dialog
	text := v.buildStep(component.Box{Pad: true}.Inner(w), 0).lines
	rowsBeside := func(lowest rank) int {
		kept := slices.DeleteFunc(slices.Clone(text), func(l rankedLine) bool { return l.rank < lowest || l.text == "" })
		return fullHeight - len(kept) - borderRows
	}
	if rowsBeside(rankRequired) < least {
		return nil
	}
	h := max(least, min(rowsBeside(rankStory), max(usualRows, fullHeight/2)))

	switch show {
	case lessonfile.ShowElection:
	case lessonfile.ShowReplication:
		picture = diagram.Render(v.Frame, diagram.Height(len(v.s.Nodes), h), "")
	default:
		options := timeline.Options{Since: v.l.Begun, Past: v.ctx.ShowsPast()}
		if q := v.s.QueueByName(v.l.Queue); q != nil {
			options.Queues = []data.QueueRow{*q}
		}
		return timeline.Render(v.Frame, h, options).Cut(v.H).Lines
	}
	return picture[:min(len(picture), v.H)]
}

// renderSide draws the panes beside the step in h rows, as far as they fit.
func (v view) renderSide(w, h int) (side []string) {
	const borderRows = 2
	freeRows := func() int { return h - len(side) }

	audienceRows := len(v.audienceLines(w - frameWidth))
	if audienceRows > 0 {
		side = append(side, v.renderAudience(w, min(audienceRows+borderRows, freeRows()))...)
	}
	newest := v.lessonElection()
	if newest != nil && freeRows() >= failovers.ChartHeight {
		side = append(side, failovers.Chart(v.Frame, *newest, w, failovers.ChartHeight)...)
	}
	if freeRows() > borderRows {
		side = append(side, v.renderStepList(w, min(len(v.l.Steps)+borderRows, freeRows()))...)
	}
	if freeRows() > borderRows {
		side = append(side, v.renderEvents(w, freeRows())...)
	}
	return side
}

// lessonElection returns the newest election that began during the lesson, or nil.
func (v view) lessonElection() *failover.Election {
	for _, r := range slices.Backward(v.s.Failovers) {
		if !r.FalseAlarm() && r.Fault.After(v.l.Begun) {
			return r.FindElection(v.s.Outages)
		}
	}
	return nil
}

type view struct {
	*Page
	page.Frame
	t style.Theme
	s *data.Snapshot
	l *data.Lesson
}

func (v view) renderStepList(w, h int) []string {
	var lines []string
	for i, s := range v.l.Steps {
		mark, role := v.t.Glyphs.Pending, style.Dim
		switch {
		case i < v.l.Step:
			mark, role = v.t.Glyphs.OK, style.Dim
		case i == v.l.Step:
			mark, role = v.t.Glyphs.Cursor, style.Focus
		}
		lines = append(lines, v.t.Paint(role, fmt.Sprintf(" %s %d  ", mark, i+1))+s.Title)
	}
	return component.Box{Title: v.t.Paint(style.Strong, "steps")}.Render(v.t, lines, w, h)
}

// renderEvents draws the newest events since the lesson began.
func (v view) renderEvents(w, h int) []string {
	rows := h - 2
	var lines []string
	for _, e := range v.s.Events[max(0, len(v.s.Events)-rows):] {
		if e.At.Before(v.l.Begun) {
			continue
		}
		at := v.t.Paint(style.Dim, component.FormatMillis(v.s.At, e.At))
		prefix := " " + at + " " + component.Pad(e.Node, 4) + " "
		lines = append(lines, component.WrapHanging(prefix, e.Text, w-2)...)
	}
	if len(lines) == 0 {
		lines = []string{v.t.Paint(style.Dim, " none since the lesson began")}
	}
	box := component.Box{Title: v.t.Paint(style.Strong, "events")}
	return box.Render(v.t, lines[max(0, len(lines)-rows):], w, h)
}
