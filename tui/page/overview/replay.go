package overview

import (
	"baton/tui/component"
	"baton/tui/style"
)

// replayRows is the height of a replay pane that shows every phase of a failover.
const replayRows = 9

// replayPanes draws the h rows below the stopwatch during a replay. The explanations replace the
// queues. They also replace the events if both panes do not fit.
func (v view) replayPanes(h int) []string {
	if h < replayRows+4 {
		return v.replayPane(v.w, h)
	}
	return append(v.replayPane(v.w, replayRows), v.eventsPane(v.w, h-replayRows)...)
}

// replayPane lists the explanations of the phases so far, with the current phase last.
func (v view) replayPane(w, h int) []string {
	box := component.Box{Title: v.paintTitle("what happened"), Pad: v.tall, Footer: v.t.Paint(style.Dim, "space pause/play  - slower  + faster")}
	var lines []string
	for i, s := range v.Replay {
		role := style.Text
		if i == len(v.Replay)-1 {
			role = style.Strong
		}
		since := v.t.Paint(style.Accent, component.PadLeft(s.Since, 9)) + "  "
		lines = append(lines, component.WrapHangingStyled(v.t, role, since, s.Text, box.Inner(w))...)
	}
	return box.Render(v.t, lines[max(0, len(lines)-max(0, h-2)):], w, h)
}
