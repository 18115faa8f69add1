// Package actionmenu implements the console's action menu, which injects faults and runs operator
// actions. It shows a forecast for each action, asks for confirmation, and can undo actions.
package actionmenu

import (
	"cmp"
	"context"
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/textfmt"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
)

// Cluster performs the actions.
type Cluster interface {
	// Do performs an action on a node. It may block until ctx is done.
	Do(ctx context.Context, action, node string) error
	// Can reports whether the cluster supports an action, and if not, why. It must not block.
	Can(action string) (ok bool, why string)
}

// The keys that open the menu and undo the last action.
const (
	OpenKey = "x"
	undoKey = "U"
)

// actionTimeout is the timeout for one action. A failing node may never respond.
const actionTimeout = 20 * time.Second

// Menu is the action menu, a [dialog.Dialog]. It remembers the selected target between uses. It
// always uses the live snapshot, even during playback.
type Menu struct {
	ctx        *page.Context
	cluster    Cluster
	cli        data.CLI
	screenRows func() keymap.Map

	target   string // selected node or process
	cursor   int
	undo     []undoStep // requests that reverse earlier actions, oldest first
	lastSeen time.Time  // time of the newest action event in a snapshot
}

// request is an action and its target.
type request struct{ action, target string }

// String returns the request as shown in the status line, such as "kill n1".
func (r request) String() string {
	if r.target == data.TargetAll {
		return r.action
	}
	return r.action + " " + r.target
}

type doneMsg struct {
	request
	took time.Duration
	err  error
}

// New returns a closed menu. On an attached cluster, screenRows supplies additional menu rows.
func New(ctx *page.Context, cluster Cluster, cli data.CLI, screenRows func() keymap.Map) *Menu {
	return &Menu{ctx: ctx, cluster: cluster, cli: cli, screenRows: screenRows}
}

// OpenBinding returns the binding that opens the menu. If a node ID is given, it becomes the
// target.
func (m *Menu) OpenBinding(node string) keymap.Binding {
	live := m.ctx.Live
	return keymap.Binding{Keys: []string{OpenKey}, Label: "actions", Help: "open the menu of faults and other actions", InFooter: true,
		Disabled: cmp.Or(m.ctx.ReadOnly, keymap.Unless(live != nil && len(live.Targets()) > 0, "no nodes discovered yet")),
		Run: func() tea.Cmd {
			m.target, m.cursor = cmp.Or(node, m.target), 0
			if targets := live.Targets(); !slices.Contains(targets, m.target) {
				m.target = targets[0]
			}
			return m.ctx.OpenDialog(m)
		}}
}

// PaletteEntries returns a command palette entry for every fault and target.
func (m *Menu) PaletteEntries() []dialog.Entry {
	live := m.ctx.Live
	if live == nil || m.ctx.ReadOnly != "" {
		return nil
	}
	var out []dialog.Entry
	for _, v := range data.Verbs() {
		if v.Scope == data.ScopeCluster {
			out = append(out, dialog.Entry{Binding: m.faultBinding(v, m.target), Name: v.Name})
			continue
		}
		for _, target := range live.Targets() {
			e := dialog.Entry{Binding: m.faultBinding(v, target), Name: v.Name + " " + target}
			if target == live.Leader {
				e.Keywords = "leader"
			}
			out = append(out, e)
		}
	}
	return out
}

// faultBinding returns the key binding that injects a fault into the target. The binding asks for
// confirmation if the fault has a warning.
func (m *Menu) faultBinding(v data.Verb, target string) keymap.Binding {
	r := request{v.Name, v.EffectiveTarget(target)}
	return keymap.Binding{Keys: []string{v.Key}, Label: v.Name, Help: v.Help, Topic: v.Group.String(), Mutates: true, Disabled: m.disabledReason(v, target),
		Run: func() tea.Cmd {
			m.target = target
			warning := v.Warning(m.ctx.Live, target)
			if len(warning) == 0 {
				return m.startAction(r)
			}
			return m.ctx.Confirm(v.Name+" "+r.target, warning, r.target, func() tea.Cmd {
				// The cluster may have changed while the dialog was open.
				if reason := m.disabledReason(v, target); reason != "" {
					return m.ctx.Status.Error("action unavailable: " + reason)
				}
				return m.startAction(r)
			})
		}}
}

// disabledReason returns the reason why an action cannot run on the target now, or "" if it can.
func (m *Menu) disabledReason(v data.Verb, target string) string {
	if target == "" && v.Scope != data.ScopeCluster {
		return "no target"
	}
	return cmp.Or(keymap.Unless(m.cluster.Can(v.Name)), keymap.Unless(v.Applicable(m.ctx.Live, target)))
}

func (m *Menu) startAction(r request) tea.Cmd {
	cluster := m.cluster
	m.ctx.Dialogs.Clear()
	return tea.Batch(m.ctx.Status.Info(r.String()+m.ctx.Theme.Glyphs.Ellipsis), m.ctx.Async(actionTimeout, func(ctx context.Context) tea.Msg {
		start := time.Now()
		err := cluster.Do(ctx, r.action, r.target)
		return doneMsg{r, time.Since(start), err}
	}))
}

// Update handles the result of an action and [page.SnapshotMsg].
func (m *Menu) Update(msg tea.Msg) tea.Cmd {
	switch msg := msg.(type) {
	case page.SnapshotMsg:
		m.trackActions(m.ctx.Live)
	case doneMsg:
		if msg.err != nil {
			return m.ctx.Status.Error(msg.err.Error())
		}
		text := msg.String() + ": done in " + textfmt.Duration(msg.took)
		if v, ok := data.VerbByName(msg.action); ok {
			m.recordAction(v, msg.target)
		}
		if n := len(m.undo); n > 0 {
			next := m.undo[n-1].String()
			if m.undo[n-1].target == msg.target {
				next = m.undo[n-1].action
			}
			text += "   " + undoKey + " undo (" + next + ")"
		}
		return m.ctx.Status.Info(text)
	}
	return nil
}

// listRows returns the menu rows, starting with one row per returned fault. On an attached cluster,
// it omits unsupported faults and appends the actions that the screens provide.
func (m *Menu) listRows() (rows keymap.Map, verbs []data.Verb) {
	for _, v := range data.Verbs() {
		if ok, _ := m.cluster.Can(v.Name); ok || m.ctx.Launched {
			rows, verbs = append(rows, m.faultBinding(v, m.target)), append(verbs, v)
		}
	}
	if !m.ctx.Launched {
		rows = append(rows, m.screenRows()...)
	}
	return rows, verbs
}

// HandleKey implements [dialog.Dialog].
func (m *Menu) HandleKey(s *dialog.Stack, key tea.KeyMsg) tea.Cmd {
	rows, verbs := m.listRows()
	m.cursor = min(m.cursor, len(rows)-1)
	run := func(b keymap.Binding) tea.Cmd {
		if b.Scope == keymap.Menu {
			s.Pop()
		}
		return m.ctx.Run(b)
	}
	switch k := key.String(); k {
	case "esc", OpenKey, "q":
		s.Pop()
	case "left", "shift+tab":
		m.cycleTarget(-1)
	case "right", "tab":
		m.cycleTarget(1)
	case "up":
		m.cursor = max(0, m.cursor-1)
	case "down":
		m.cursor = min(m.cursor+1, len(rows)-1)
	case "pgdown":
		m.cursor = startOfGroup(rows, m.cursor, 1)
	case "pgup":
		m.cursor = startOfGroup(rows, m.cursor, -1)
	case "enter":
		return run(rows[m.cursor])
	case "y":
		if m.cursor >= len(verbs) {
			break
		}
		if command := verbs[m.cursor].Command(m.cli, m.target, m.ctx.Live.Leader); command != "" {
			return m.ctx.Copy("the command", command)
		}
	default:
		for _, v := range data.Verbs() { // include hidden faults, so that their keys show why they are unsupported
			rows = append(rows, m.faultBinding(v, m.target))
		}
		if b, ok := rows.Find(k); ok {
			return run(b)
		}
	}
	return nil
}

// startOfGroup returns the first row of the next (step 1) or previous (step -1) group, wrapping around
// at the ends.
func startOfGroup(rows keymap.Map, cursor, step int) int {
	for range rows {
		if cursor = page.Cycle(cursor, step, len(rows)); startsGroup(rows, cursor) {
			break
		}
	}
	return cursor
}

func startsGroup(rows keymap.Map, i int) bool { return i == 0 || rows[i].Topic != rows[i-1].Topic }

func (m *Menu) cycleTarget(step int) {
	if targets := m.ctx.Live.Targets(); len(targets) > 0 {
		m.target = targets[page.Cycle(slices.Index(targets, m.target), step, len(targets))]
	}
}
