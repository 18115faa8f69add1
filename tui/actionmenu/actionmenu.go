// Package actionmenu implements the console's action menu, which injects faults and runs operator
// actions. It asks for confirmation with a forecast, and can undo actions.
//
// [data.Verbs] lists the actions on a demo, and [data.AttachedVerbs] those on an attached cluster.
// [data.Verb.Applicable] checks the target's state, and for an attached cluster also the role and the
// quorum. The menu, the palette, the footer and the help omit an action that is refused. A screen that
// suggests an action must first ask [page.Context.OffersAction].
package actionmenu

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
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
	OpenKey = page.MenuKey
	undoKey = "U"
)

// actionTimeout is the timeout for one action. A failing node may never respond.
const actionTimeout = 20 * time.Second

// restartTimeout is the timeout for a restart on an attached cluster. The restart has its own limits, except while a node
// opens its store.
const restartTimeout = 24 * time.Hour

// Menu is the action menu, a [dialog.Dialog]. It always uses the live snapshot.
type Menu struct {
	ctx     *page.Context
	cluster Cluster
	cli     data.CLI

	target        string        // selected node or process
	marked        []string      // nodes that the user has marked as a group
	onSecondLevel bool          // the menu shows its second level
	selected      string        // key of the selected row; an index would move when rows appear or disappear
	killDelay     time.Duration // time for which a killed node of an attached cluster stays down
	restarting    request       // restart that is waiting for an attached cluster; zero if there is none
	progressAt    time.Time     // time of the last progress event that the status line has shown

	undo     []undoStep // requests that reverse earlier actions, oldest first
	lastSeen time.Time  // time of the newest action event in a snapshot
}

// request is an action and its target.
type request struct{ action, target string }

// String returns the request as shown in the status line, such as "kill n1".
func (r request) String() string { return data.DescribeAction(r.action, r.target) }

type doneMsg struct {
	request
	took time.Duration
	err  error
}

// New returns a closed menu.
func New(ctx *page.Context, cluster Cluster, cli data.CLI) *Menu {
	return &Menu{
		ctx:       ctx,
		cluster:   cluster,
		cli:       cli,
		killDelay: adminapi.DefaultKillDelay,
	}
}

// OpenBinding returns the binding that opens the menu. The target is the given node, or the leader if node
// is empty.
func (m *Menu) OpenBinding(node string) keymap.Binding {
	live := m.ctx.Live
	hasTargets := live != nil && len(live.Targets()) > 0
	noAction := keymap.Unless(hasTargets, "no nodes discovered yet")
	if hasTargets && live.Message() != nil {
		noAction = data.KillRefusal(live.Message())
	}
	return keymap.Binding{
		Keys:     []string{OpenKey},
		Label:    "actions",
		Help:     "open the menu of faults and other actions",
		InFooter: true,
		Disabled: cmp.Or(m.ctx.ReadOnly, noAction),
		Run: func() tea.Cmd {
			m.target = cmp.Or(node, live.Leader, m.target)
			m.marked = nil
			m.onSecondLevel = false
			m.selected = ""
			if targets := live.Targets(); !slices.Contains(targets, m.target) {
				m.target = targets[0]
			}
			return m.ctx.OpenDialog(m)
		},
	}
}

// PaletteEntries returns a command palette entry for every action and target. If the query ends with a group, as in
// "cut n2+n3", the targets include that group.
func (m *Menu) PaletteEntries(query string) []dialog.Entry {
	live := m.ctx.Live
	if live == nil || m.ctx.ReadOnly != "" {
		return nil
	}
	var out []dialog.Entry
	_, group, _ := strings.Cut(strings.ToLower(query), " ")
	group = strings.ReplaceAll(group, " ", "")
	for _, v := range m.verbs() {
		if fault.IsGroup(group) {
			out = append(out, m.groupEntry(v, group))
		}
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

// groupEntry returns the palette entry for an action on a group, as the user has typed it. The entry is disabled if the
// group is invalid.
func (m *Menu) groupEntry(v data.Verb, group string) dialog.Entry {
	target, err := m.ctx.Live.ResolveTarget(v, group)
	e := dialog.Entry{Binding: m.faultBinding(v, target), Name: v.Name + " " + group}
	switch {
	case !m.ctx.Launched:
		e.Disabled = "a group of nodes is " + data.DemoOnly
	case err != nil:
		e.Disabled = err.Error()
	}
	return e
}

// faultBinding returns the key binding that injects a fault into the target. The binding asks for
// confirmation if the fault is disruptive.
func (m *Menu) faultBinding(v data.Verb, target string) keymap.Binding {
	r := request{v.Name, v.EffectiveTarget(target)}
	return keymap.Binding{
		Keys:     []string{v.Key},
		Label:    v.Name,
		Help:     v.Help,
		Topic:    v.Group.String(),
		Mutates:  true,
		Disabled: m.disabledReason(v, target),
		Run: func() tea.Cmd {
			if !fault.IsGroup(target) {
				m.target = target
			}
			if !v.Confirm {
				return m.startAction(v, r.target)
			}
			return m.confirm(v, target)
		},
	}
}

// confirm opens the confirmation of an action. Its forecast follows the live cluster. The action is refused
// while it cannot run, and while the target has another role than the title says.
func (m *Menu) confirm(v data.Verb, target string) tea.Cmd {
	r := request{v.Name, v.EffectiveTarget(target)}
	title := r.String() + roleSuffix(m.ctx.Live, r.target)
	subject := r.target
	if v.Name == data.ActionRollingRestart {
		title = "restart all nodes"
		subject = m.ctx.Live.Cluster
	}
	oldLeader := m.ctx.Live.Leader

	question := func() dialog.Question {
		live := m.ctx.Live
		return dialog.Question{
			Title:   title,
			Text:    v.Warning(live, target),
			Severe:  v.StopsCluster(live, target),
			Refusal: m.refusalReason(v, target, oldLeader),
		}
	}
	accept := func() tea.Cmd {
		reason := m.refusalReason(v, target, oldLeader)
		if reason != "" {
			return m.ctx.Status.Error(r.String() + " was not run: " + reason)
		}
		return m.startAction(v, r.target)
	}
	return m.ctx.OpenConfirmation(&dialog.Confirm{Question: question, Verb: v.Name, OnAccept: accept}, subject)
}

// refusalReason returns why an action that awaits confirmation cannot run now, or "" if it can. oldLeader
// was the leader when the confirmation opened.
func (m *Menu) refusalReason(v data.Verb, target, oldLeader string) string {
	if reason := m.disabledReason(v, target); reason != "" {
		return reason
	}
	leader := m.ctx.Live.Leader
	switch {
	case leader == oldLeader:
	case fault.Includes(v.EffectiveTarget(target), leader):
		return leader + " is now the leader"
	case fault.Includes(v.EffectiveTarget(target), oldLeader):
		return oldLeader + " is no longer the leader"
	}
	return ""
}

// roleSuffix names the role of a node, or the leader in a group, for the title of a confirmation. It returns ""
// for other targets.
func roleSuffix(s *data.Snapshot, target string) string {
	n := s.NodeByID(target)
	switch {
	case n == nil && fault.Includes(target, s.Leader):
		return ", including the leader " + s.Leader
	case n == nil:
		return ""
	case target == s.Leader:
		return ", the leader"
	case n.State.Follows():
		return ", a follower"
	}
	return ""
}

// disabledReason returns the reason why an action cannot run on the target now, or "" if it can.
func (m *Menu) disabledReason(v data.Verb, target string) string {
	switch {
	case target == "" && v.Scope != data.ScopeCluster:
		return "no target"
	case m.Restarting():
		return m.restarting.String() + " is in progress"
	}
	whyUnsupported := keymap.Unless(m.cluster.Can(v.Name))
	whyInapplicable := keymap.Unless(v.Applicable(m.ctx.Live, target))
	return cmp.Or(whyUnsupported, whyInapplicable)
}

// Offers reports whether the menu can run the named action on at least one node now.
func (m *Menu) Offers(action string) bool {
	live := m.ctx.Live
	if live == nil || m.ctx.ReadOnly != "" {
		return false
	}
	for _, v := range m.verbs() {
		if v.Name != action {
			continue
		}
		for i := range live.Nodes {
			if m.disabledReason(v, live.Nodes[i].ID) == "" {
				return true
			}
		}
	}
	return false
}

// Restarting reports whether a restart or a rolling restart is waiting for an attached cluster.
func (m *Menu) Restarting() bool { return m.restarting != request{} }

// startAction closes the menu and runs an action in the background.
// A restart on an attached cluster disables the other actions until it ends. The result arrives as a doneMsg.
// In the lesson about one message, it passes a kill to the lesson.
func (m *Menu) startAction(v data.Verb, target string) tea.Cmd {
	if v.Name == data.ActionKill && m.ctx.Live.Message() != nil && m.ctx.Lessons != nil {
		m.ctx.Dialogs.Clear()
		return m.ctx.ChooseKill(target)
	}
	r := request{action: v.Name, target: target}
	cluster := m.cluster
	action := v.Request(m.killDelay)
	timeout := actionTimeout
	isRestart := v.Name == "restart" || v.Name == data.ActionRollingRestart
	if isRestart && !m.ctx.Launched {
		m.restarting = r
		m.progressAt = m.ctx.Live.At
		timeout = restartTimeout
	}

	m.ctx.Dialogs.Clear()
	status := m.ctx.Status.Info(r.String() + m.ctx.Theme.Glyphs.Ellipsis)
	run := m.ctx.Async(timeout, func(ctx context.Context) tea.Msg {
		start := time.Now()
		err := cluster.Do(ctx, action, target)
		return doneMsg{request: r, took: time.Since(start), err: err}
	})
	return tea.Batch(status, run)
}

// showProgress shows the newest step of a restart in the status line. It repeats the step whenever the
// line is empty.
func (m *Menu) showProgress() tea.Cmd {
	if !m.Restarting() {
		return nil
	}
	for _, e := range slices.Backward(m.ctx.Live.Events) {
		if e.Kind != data.KindProgress {
			continue
		}
		repeat := e.At.Equal(m.progressAt) && m.ctx.Status.Text == ""
		if e.At.After(m.progressAt) || repeat {
			m.progressAt = e.At
			return m.ctx.Status.Info(e.Text + m.ctx.Theme.Glyphs.Ellipsis)
		}
	}
	return nil
}

// Update handles the result of an action and [page.SnapshotMsg].
func (m *Menu) Update(msg tea.Msg) tea.Cmd {
	switch msg := msg.(type) {
	case page.SnapshotMsg:
		m.trackActions(m.ctx.Live)
		return m.showProgress()
	case doneMsg:
		return m.finishAction(msg)
	}
	return nil
}

// finishAction shows the result of an action in the status line. In a demo, it also records a successful
// action for undo.
func (m *Menu) finishAction(msg doneMsg) tea.Cmd {
	if msg.request == m.restarting {
		m.restarting = request{}
	}
	if msg.err != nil {
		return m.ctx.Status.Error(msg.err.Error())
	}
	verb, known := data.VerbByName(msg.action)
	if known && m.ctx.Launched {
		m.recordAction(verb, msg.target)
	}
	return m.ctx.Status.Info(msg.String() + ": done in " + textfmt.Duration(msg.took) + m.undoSuffix(msg.target))
}

// undoSuffix names the next undo step for a status text, or returns "" if there is none. It omits the target
// of the step if that is namedTarget, which the text already contains.
func (m *Menu) undoSuffix(namedTarget string) string {
	if m.NextUndo() == "" {
		return ""
	}
	last := m.undo[len(m.undo)-1]
	step := last.String()
	if last.target == namedTarget {
		step = last.action
	}
	return "   " + undoKey + " undo (" + step + ")"
}
