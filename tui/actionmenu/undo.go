package actionmenu

import (
	"cmp"
	"slices"
	"strings"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/fault"
	"baton/tui/data"
	"baton/tui/keymap"
)

// undoStep is a request that reverses an earlier action. The undo history holds each request at most
// once, which bounds its length.
type undoStep struct {
	request
	at time.Time // snapshot time at which the action was recorded
}

// effectDelay is the time after which snapshots are expected to show the effect of an action.
const effectDelay = 2 * time.Second

// UndoBinding returns the binding that reverses the newest action that is still in effect.
func (m *Menu) UndoBinding() keymap.Binding {
	inTask := keymap.Unless(!m.barsUndo(), "unavailable in a task; choose an action with "+OpenKey)
	return keymap.Binding{
		Keys:     []string{undoKey},
		Label:    "undo",
		Help:     "undo the last action; repeat for earlier ones",
		Mutates:  true,
		Disabled: cmp.Or(inTask, keymap.Unless(len(m.undo) > 0, "nothing to undo")),
		Run: func() tea.Cmd {
			n := len(m.undo) - 1
			if n < 0 { // the binding was created before the history changed
				return m.ctx.Status.Info("nothing to undo")
			}
			r := m.undo[n].request
			m.undo = m.undo[:n]
			v, _ := data.VerbByName(r.action)
			return m.startAction(v, r.target)
		},
	}
}

// barsUndo reports whether the next action would count for a task, whose action the learner must choose.
func (m *Menu) barsUndo() bool { return m.ctx.Live != nil && m.ctx.Live.Lesson.NextActionIsTask() }

// NextUndo describes the action that the undo key would run, such as "start n1". It returns "" if
// there is none.
func (m *Menu) NextUndo() string {
	if len(m.undo) == 0 || m.barsUndo() {
		return ""
	}
	last := m.undo[len(m.undo)-1]
	return strings.TrimSpace(last.action + " " + last.target)
}

// recordAction updates the undo history after an action. It removes what the action has undone,
// and makes the reverse action the newest step, if the cluster supports one. Recording an action twice is
// harmless.
func (m *Menu) recordAction(v data.Verb, target string) {
	undo := request{action: v.Undo, target: target}
	m.undo = slices.DeleteFunc(m.undo, func(s undoStep) bool { return s.request == undo })
	m.dropMembers(func(s undoStep, member string) bool { return s.action == v.Name && fault.Includes(target, member) })
	supported, _ := m.cluster.Can(v.Undo)
	if supported && v.Undo != "" {
		m.undo = append(m.undo, undoStep{request: undo, at: m.ctx.Live.At})
	}
}

// trackActions records new action events, so that undo also covers actions from other terminals. It
// then drops the steps that no longer apply, such as starting a node that is running again.
func (m *Menu) trackActions(live *data.Snapshot) {
	first := len(live.Events)
	for first > 0 && live.Events[first-1].At.After(m.lastSeen) {
		first--
	}
	for _, e := range live.Events[first:] {
		if e.Kind != data.KindConsole {
			continue
		}
		if verb, target, ok := data.ParseActionEvent(e); ok {
			m.lastSeen = e.At
			m.recordAction(verb, target)
		}
	}
	m.dropMembers(func(s undoStep, member string) bool { return s.isObsolete(live, member) })
}

// dropMembers removes the matching members from the target of each step, and then the steps without a target.
func (m *Menu) dropMembers(match func(s undoStep, member string) bool) {
	for i, s := range m.undo {
		rest := slices.DeleteFunc(fault.Members(s.target), func(member string) bool { return match(s, member) })
		m.undo[i].target = fault.JoinTarget(rest)
	}
	m.undo = slices.DeleteFunc(m.undo, func(s undoStep) bool { return s.target == "" })
}

// isObsolete reports whether the step no longer applies to a member of its target. A step younger than effectDelay
// is kept, because the snapshot may not show the effect of its action yet.
func (s undoStep) isObsolete(live *data.Snapshot, member string) bool {
	if live.Lesson != nil && s.at.Before(live.Lesson.Begun) { // a lesson begins with a repaired cluster
		return true
	}
	if live.Message() != nil { // the lesson restarts the killed node itself
		return true
	}
	if live.At.Sub(s.at) < effectDelay {
		return false
	}
	v, _ := data.VerbByName(s.action)
	applies, _ := v.Applicable(live, member)
	return !applies
}
