package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/demo/lesson"
	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// hint returns the line that suggests the next key, or "". A replay shows its keys. A demo leads the user
// through a tour: kill the leader, replay the failover, restart the node, kill the new leader during
// the catch-up, and start the first lesson.
// Any other console shows the security warnings in this line, or else a recent outage that the timeline does not name.
func (p *Page) hint(f page.Frame) string {
	t := f.Theme
	key := func(k string) string { return t.Paint(style.Badge, " "+k+" ") }
	readOnly := f.Hints.ActionMenu == ""
	showsTour := f.Snap.Launched && f.Snap.Playback == nil && !readOnly
	switch {
	case len(f.Replay) > 0:
		return p.replayHint(f, key)
	case !showsTour:
		return cmp.Or(warningsLine(f), longerOutageLine(f))
	case f.DialogRows > 0: // the dialog names its own keys
		return ""
	}
	return component.Cut(" "+t.Paint(style.Focus, "Next:")+" "+p.nextStep(f, key), f.W, t.Glyphs.Ellipsis)
}

// taskRows returns the open task of a lesson in at most h rows, or nil. It replaces the hint.
func taskRows(f page.Frame, h int) []string {
	task := f.Snap.Lesson.OpenTask()
	if task == nil || task.Text == "" || h < 1 {
		return nil
	}
	var rows []string
	head := " " + f.Theme.Paint(style.Focus, "Task:") + " "
	for _, line := range textfmt.WrapLines(task.Text, f.W-component.Width(head)) {
		rows = append(rows, head+line)
		head = strings.Repeat(" ", component.Width(head))
	}
	if len(rows) > h {
		rows = rows[:h]
		rows[h-1] = component.Cut(rows[h-1], f.W-1, "") + f.Theme.Glyphs.Ellipsis
	}
	return rows
}

// replayHint lists the keys that control a replay. The playback of a recording has no live view to return to.
func (p *Page) replayHint(f page.Frame, key func(string) string) string {
	keys := f.Theme.Paint(style.Dim, " space pause/play  - slower  + faster")
	if p.ctx.Live.Playback != nil {
		return keys
	}
	long := "press " + key("esc") + " to return to the live view "
	short := key("esc") + " live "
	return component.FitSpread(f.W, [2]string{keys, long}, [2]string{keys, short})
}

// longerOutageLine names the longest outage of the last day, unless that is the newest one. A short outage would
// otherwise hide the incident before it.
func longerOutageLine(f page.Frame) string {
	s := f.Snap
	longest := s.LastOutage()
	for i := range s.Outages {
		o := &s.Outages[i]
		if s.At.Sub(o.End()) < 24*time.Hour && o.Duration > longest.Elapsed(s.At) {
			longest = o
		}
	}
	if longest == s.LastOutage() {
		return ""
	}
	ago := textfmt.CoarseDuration(max(0, s.At.Sub(longest.Start)))
	text := fmt.Sprintf(" A longer outage (%s) began %s ago. Screen 5 lists all.", longest.DurationText(), ago)
	return component.Cut(text, f.W, f.Theme.Glyphs.Ellipsis)
}

// warningsLine returns the security warnings, cut to the width of the frame.
func warningsLine(f page.Frame) string {
	warnings := securityWarnings(f.Snap)
	if warnings == "" {
		return ""
	}
	return f.Theme.Paint(style.Warn, component.Cut(" "+warnings, f.W, f.Theme.Glyphs.Ellipsis))
}

// securityWarnings returns the warnings about anonymous access and connections without TLS, or "".
func securityWarnings(s *data.Snapshot) string {
	var warnings []string
	anonymous := false
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Fresh != data.Fresh {
			continue
		}
		if n.Status.Users != nil && n.Status.Users.Anonymous != nil {
			anonymous = true
		}
		text := n.Status.PlaintextWarning()
		if text != "" {
			warnings = append(warnings, text)
		}
	}
	if anonymous {
		warnings = slices.Insert(warnings, 0, "anonymous access is on")
	}
	return strings.Join(warnings, "; ")
}

// nextStep returns the instruction for the next step of the tour. The function key styles a key name.
func (p *Page) nextStep(f page.Frame, key func(string) string) string {
	s := f.Snap
	switch {
	case s != p.ctx.Live: // the display is frozen
		return "press " + key("L") + " to return to the live view"
	case s.InIncident():
		return fmt.Sprintf("find the cause, repair it with %s, and press %s to return to the lesson", key(f.Hints.ActionMenu), key("7"))
	case s.Lesson.InProgress() && s.Lesson.Talk != nil:
		return "press " + key("7") + " to return to the talk"
	case isTimeForSecondKill(s):
		return p.killStep(f, key) + " during this catch-up"
	case s.Lesson.InProgress():
		return "press " + key("7") + " to continue the lesson"
	}

	var forecast data.Forecast
	if !s.Condition.Serves() && !s.AwaitsFirstLeader() {
		forecast = s.CurrentForecast()
	}
	undo := f.Hints.Undo
	undoVerb, undoTarget, _ := strings.Cut(undo, " ")
	undoHelps := slices.ContainsFunc(fault.Members(undoTarget), func(member string) bool {
		return strings.Contains(strings.ToLower(forecast.Recovery), undoVerb+" "+member)
	})
	undoHelps = undoHelps || fault.IsGroup(undoTarget) && strings.HasPrefix(forecast.Recovery, undoVerb+" any ")
	// The forecast treats a process that has just been started or resumed as down, until it responds.
	awaitsEffect := firstNodeIn(s, data.StateStarting, data.StateUnknown) != nil || hasRecentRepair(s)
	electionWillSucceed := len(forecast.Candidates) > 0 && s.ActiveFailover() != nil
	failoverNeedsNoRepair := s.Health == data.HealthFailover && forecast.Recovery == ""
	switch {
	case forecast.DisksLost:
		return "only a forced recovery helps; press " + key("!") + " for its command"
	case forecast.Recovery != "" && !undoHelps && !awaitsEffect:
		return "press " + key(f.Hints.ActionMenu) + " to " + forecast.Recovery
	case electionWillSucceed, failoverNeedsNoRepair:
		return "watch the election"
	case undo != "" && !p.replayed && survivedFirstFailover(s) && s.ZooKeeperUp():
		return "press " + key(f.Hints.Replay) + " to replay the failover in slow motion"
	}
	if step := repairStep(f, key); step != "" {
		return step
	}
	return p.healthyStep(f, key)
}

// isTimeForSecondKill reports whether the demo's long catch-up is in progress, and the cluster would survive the
// loss of its leader.
func isTimeForSecondKill(s *data.Snapshot) bool {
	inLongCatchUp := slices.ContainsFunc(s.Links, func(l data.Link) bool {
		n := s.NodeByID(l.From)
		return l.LongCatchUp && l.To == s.Leader && n != nil && n.State == data.StateCatchingUp
	})
	return inLongCatchUp && !s.Lesson.InProgress() && !s.Forecast(data.ActionKill, s.Leader).Unavailable
}

// survivedFirstFailover reports whether the cluster has had exactly one failover and serves clients again.
func survivedFirstFailover(s *data.Snapshot) bool {
	return len(s.Failovers) == 1 && s.LastFailover().Served() && s.Condition.Serves()
}

// repairStep returns the instruction that leads back to a healthy cluster, or "" if none is needed.
func repairStep(f page.Frame, key func(string) string) string {
	s := f.Snap
	undo := f.Hints.Undo
	down := firstNodeIn(s, data.StateDown)
	returning := firstNodeIn(s, data.StateStarting, data.StateProbing, data.StateCatchingUp, data.StateLearner)
	healthy := s.Health == data.HealthHealthy
	needsRepair := len(s.Faults) > 0 || slices.ContainsFunc(s.Processes, func(p data.Process) bool { return p.Stopped() })
	switch {
	case down != nil && undo == "start "+down.ID && s.RejoinsAfterStart(down.ID):
		return "press " + key("U") + " to restart " + down.ID + " and watch it catch up"
	case strings.HasPrefix(undo, "normal-load") && len(s.Faults) > 0:
		return "press " + key("U") + " to restore the normal load"
	case undo != "" && (!healthy || len(s.Faults) > 0):
		return "press " + key("U") + " to " + undo
	case s.Leader == "" && s.LastFailover() == nil:
		return "wait for the first election"
	case returning != nil:
		return "watch the lag of " + returning.ID + " fall until the node is in sync"
	case !healthy && hasRecentAction(s):
		return "wait for the action to take effect"
	case down != nil:
		return "press " + key(f.Hints.ActionMenu) + " to start " + down.ID
	case !healthy && !needsRepair:
		return "wait for the cluster to recover, or press " + key("!") + " for its problems"
	case !healthy:
		return "press " + key(f.Hints.ActionMenu) + " for the actions that repair the cluster"
	}
	return ""
}

// firstNodeIn returns the first node that is in one of the states, or nil.
func firstNodeIn(s *data.Snapshot, states ...data.State) *data.Node {
	for i := range s.Nodes {
		if slices.Contains(states, s.Nodes[i].State) {
			return &s.Nodes[i]
		}
	}
	return nil
}

// healthyStep returns the instruction for a healthy cluster: first kill the leader, and then start a lesson.
func (p *Page) healthyStep(f page.Frame, key func(string) string) string {
	if f.Snap.LastFailover() != nil {
		return lessonStep(f, key)
	}
	return p.killStep(f, key)
}

// killStep returns the instruction that leads to a kill of the leader.
func (p *Page) killStep(f page.Frame, key func(string) string) string {
	s := f.Snap
	selected := p.State().Node
	if selected != "" && selected != s.Leader {
		return fmt.Sprintf("select the leader %s with %s or %s to kill it", s.Leader, key("up"), key("down"))
	}
	return fmt.Sprintf("press %s then %s then %s to kill the leader", key(f.Hints.ActionMenu), key("k"), key("y"))
}

// lessonStep returns the instruction that leads to the next lesson, or to the action menu after the last one.
func lessonStep(f page.Frame, key func(string) string) string {
	var catalog []lesson.CatalogEntry
	if f.Snap.Lesson != nil {
		catalog = f.Snap.Lesson.Book
	}
	switch {
	case !slices.ContainsFunc(catalog, func(e lesson.CatalogEntry) bool { return e.Passed }):
		return "press " + key("7") + " to start the first lesson"
	case slices.ContainsFunc(catalog, func(e lesson.CatalogEntry) bool { return !e.Passed }):
		return "press " + key("7") + " to start the next lesson"
	}
	return "press " + key(f.Hints.ActionMenu) + " to try another fault; you have passed all lessons"
}

// actionDelay is the time within which an action, such as the start of a node, shows its effect.
const actionDelay = 4 * time.Second

func hasRecentAction(s *data.Snapshot) bool {
	return slices.ContainsFunc(s.Events, func(e adminapi.Event) bool {
		return e.Kind == data.KindConsole && s.At.Sub(e.At) < actionDelay
	})
}

// hasRecentRepair reports whether a recent action has undone a fault.
func hasRecentRepair(s *data.Snapshot) bool {
	return slices.ContainsFunc(s.Events, func(e adminapi.Event) bool {
		verb, _, ok := data.ParseActionEvent(e)
		return ok && s.At.Sub(e.At) < actionDelay && verb.Repairs()
	})
}
