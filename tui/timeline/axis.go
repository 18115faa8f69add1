package timeline

import (
	"strings"
	"time"

	"baton/node/adminapi/history"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/style"
)

// axis maps times to columns. All times are Unix times in milliseconds.
type axis struct {
	columns []history.Sample
	step    int64 // duration of a column
	start   int64 // start of the first column
	begin   int64 // time from which the history is shown; it can precede start
}

// Durations in milliseconds.
const (
	finestStep = 125
	minWindow  = 40_000 // the shortest time that the axis covers, unless the history is shorter
)

// newAxis returns an axis of w columns that ends with the history. It has the finest step with which it covers the
// time that the options select.
func newAxis(h history.History, w int, opts Options) axis {
	since := opts.Since
	if len(h) == 0 {
		return axis{columns: make([]history.Sample, w), step: finestStep}
	}
	a := axis{step: finestStep, begin: h[0].From}
	if !since.IsZero() {
		a.begin = min(max(a.begin, since.UnixMilli()), h.End())
	}
	for {
		a.start = (h.End()/a.step - int64(w) + 1) * a.step
		coversWindow := since.IsZero() && a.step*int64(w) >= max(minWindow, opts.Window.Milliseconds())
		if a.start <= a.begin || coversWindow {
			break
		}
		a.step = nextStep(a.step)
	}
	a.columns = h.After(a.begin-1).Columns(w, a.step)
	return a
}

// nextStep doubles a step up to one second. The longer steps are 1.5, 2, 3, 4, 6, 8 seconds and so on.
func nextStep(step int64) int64 {
	switch {
	case step < time.Second.Milliseconds():
		return 2 * step
	case step%3 == 0:
		return step / 3 * 4
	}
	return step / 2 * 3
}

// columnOf returns the column of a time, or -1 if the time precedes what the axis shows. A later time than the axis
// shows has the last column.
func (a *axis) columnOf(t time.Time) int {
	ms := t.UnixMilli()
	if a.begin == 0 || ms < max(a.start, a.begin) {
		return -1
	}
	return int(min((ms-a.start)/a.step, int64(len(a.columns)-1)))
}

// tickIntervals lists the times between two ticks of the axis. A longer interval is a multiple of the last one.
var tickIntervals = []time.Duration{
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 6 * time.Hour, 12 * time.Hour, 24 * time.Hour,
}

// tickInterval returns the shortest round time that leaves room for the label of a tick, in milliseconds. The label of
// a whole minute is shorter, unless the axis needs dates.
func (a *axis) tickInterval(needsDates bool) int64 {
	const minColumns, minMinuteColumns = 14, 9
	var ms int64
	for _, interval := range tickIntervals {
		ms = interval.Milliseconds()
		if ms >= minColumns*a.step || interval >= time.Minute && !needsDates && ms >= minMinuteColumns*a.step {
			return ms
		}
	}
	return (minColumns*a.step/ms + 1) * ms
}

// drawAxis draws the bottom border with the length of the axis and the clock times.
func (d *drawing) drawAxis() {
	r := d.addLane(Lane{}, 1)[0]
	r.isRule = true
	r.figure = d.Theme.Paint(style.Strong, "now")
	if d.Past {
		r.figure = d.Theme.Paint(style.Accent, d.Snap.At.Format(time.TimeOnly))
	}
	a := &d.axis
	if a.begin == 0 {
		return
	}
	length := textfmt.CoarseDuration(time.Duration(a.step*int64(len(a.columns))) * time.Millisecond)
	r.label = d.Theme.Paint(style.Dim, component.Fit(d.labelWidth, " last "+length+" ", " last "+length, " "+length+" "))

	now := d.Snap.At
	interval := a.tickInterval(time.UnixMilli(a.start).In(now.Location()).YearDay() != now.YearDay())
	for at := (a.start/interval + 1) * interval; at <= d.Snap.History.End(); at += interval {
		x := int((at - a.start) / a.step)
		r.plot.write(x, d.glyphs.bottom, style.Dim)
		label := component.FormatTime(now, time.UnixMilli(at))
		if interval >= time.Minute.Milliseconds() && len(label) == len(time.TimeOnly) {
			label = strings.TrimSuffix(label, ":00")
		}
		r.plot.writeAt(x+1, style.Dim, label)
	}
}
