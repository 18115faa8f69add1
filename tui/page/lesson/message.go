package lesson

import (
	"slices"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/lesson"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/diagram"
	"baton/tui/keymap"
	"baton/tui/style"
)

// This file holds the layout and the keys of the lesson that follows one message.

const (
	killKey = "k"
	// messageMaxWidth limits the width of the lesson, so that its lines stay readable in a wide terminal.
	messageMaxWidth = 130
	// The pane of the step has between minStepRows and maxStepRows rows, including its border.
	minStepRows = 11
	maxStepRows = 13
)

// renderMessage draws the picture, the list of stages and the current step below each other. A tall screen also
// shows the audience and the kills to try.
func (v view) renderMessage() []string {
	indent := max(0, v.W-messageMaxWidth) / 2
	v.W = min(v.W, messageMaxWidth)

	stages := []string{v.stagesRow()}
	fullHeight := v.H + v.DialogRows // the picture keeps its size while a dialog is open
	h := diagram.MessageHeight(len(v.s.Nodes), fullHeight-len(stages)-minStepRows)
	var lines []string
	if h+len(stages)+minStepRows <= fullHeight {
		lines = diagram.Render(v.Frame, h, "")
	}
	if len(lines)+len(stages)+minStepRows < fullHeight {
		lines = append(lines, "")
	}
	lines = append(lines, stages...)

	const borderRows = 2
	freeRows := func() int { return max(0, v.H-len(lines)) }
	kills := v.killChecklist()
	killRows := len(kills) + borderRows
	stepRows := freeRows()
	if stepRows >= minStepRows+killRows {
		stepRows = min(maxStepRows, stepRows-killRows)
	}
	lines = append(lines, v.renderStep(v.W, stepRows)...)
	if audienceRows := len(v.audienceLines(v.W - 4)); audienceRows > 0 && freeRows() > 0 {
		lines = append(lines, v.renderAudience(v.W, audienceRows+borderRows)...)
	}
	if freeRows() >= killRows {
		box := component.Box{Title: v.t.Paint(style.Strong, "kills to try"), Pad: true}
		lines = append(lines, box.Render(v.t, kills, v.W, killRows)...)
	}

	lines = lines[:min(len(lines), v.H)]
	for i := range lines {
		lines[i] = strings.Repeat(" ", indent) + lines[i]
	}
	return lines
}

// killChecklist lists the kills that have different outcomes, and marks those that the learner has tried.
func (v view) killChecklist() (lines []string) {
	for _, kill := range lesson.KillsToTry() {
		line := v.t.Paint(style.Dim, v.t.Glyphs.Pending) + " " + kill
		triedEarlier := slices.ContainsFunc(v.l.Earlier, func(earlier lesson.View) bool { return earlier.Kill == kill })
		if triedEarlier || v.l.Kill == kill {
			line = v.t.Paint(style.Good, v.t.Glyphs.OK) + " " + v.t.Paint(style.Dim, kill)
		}
		lines = append(lines, line)
	}
	return lines
}

// addKillChecklist invites another round after the lesson that follows one message.
func (p *textBuilder) addKillChecklist() {
	if p.l.Name != lesson.FollowName || p.l.Watched {
		return
	}
	for _, line := range p.killChecklist() {
		p.addLines(rankRequired, component.Cut(line, p.w, p.t.Glyphs.Ellipsis))
	}
	p.addKeyHint("r", "start again, and try another kill")
	p.addBlankLine()
}

// stagesRow lists the stages of the message. If they do not fit, it omits those that are farthest from the
// current one.
func (v view) stagesRow() string {
	stages := v.l.Message.Stages
	current := slices.IndexFunc(stages, func(s lesson.Stage) bool { return s.State == lesson.StagePlanned }) - 1
	if current < -1 { // no stage is planned
		current = len(stages) - 1
	}
	first, end := 0, len(stages)
	row := v.drawStages(stages, first, end)
	for component.Width(row) > v.W && end-first > 1 {
		if current-first > end-1-current {
			first++
		} else {
			end--
		}
		row = v.drawStages(stages, first, end)
	}
	return component.Cut(row, v.W, v.t.Glyphs.Ellipsis)
}

// drawStages draws stages[first:end], with an ellipsis in place of the omitted ones.
func (v view) drawStages(stages []lesson.Stage, first, end int) string {
	g := v.t.Glyphs
	omitted := v.t.Paint(style.Dim, g.Ellipsis)
	var parts []string
	if first > 0 {
		parts = append(parts, omitted)
	}
	for _, s := range stages[first:end] {
		mark, markRole, role := g.Pending, style.Dim, style.Dim
		switch s.State {
		case lesson.StageDone:
			mark, markRole, role = g.OK, style.Good, style.Text
		case lesson.StageCurrent:
			mark, markRole, role = g.Cursor, style.Focus, style.Focus
		case lesson.StageKill:
			mark, markRole, role = g.Down, style.Bad, style.Text
		}
		parts = append(parts, v.t.Paint(markRole, mark)+" "+v.t.Paint(role, s.Title))
	}
	if end < len(stages) {
		parts = append(parts, omitted)
	}
	return " " + strings.Join(parts, "  ")
}

// nextVictim returns the node that the kill key chooses: first the leader, and then the other nodes in turn. It
// returns "" if no node can be killed now.
func nextVictim(m *lesson.MessageView) string {
	if len(m.Candidates) == 0 {
		return ""
	}
	if m.Chosen == "" && slices.Contains(m.Candidates, m.Leader) {
		return m.Leader
	}
	return m.Candidates[(slices.Index(m.Candidates, m.Chosen)+1)%len(m.Candidates)]
}

// killKeys returns the bindings that choose a node to kill, and that cancel the choice. A nonempty disabled is
// the reason why they are unavailable.
func (p *Page) killKeys(disabled string) keymap.Map {
	m := p.ctx.Live.Message()
	if m == nil || p.contentsOpen {
		return nil
	}
	if disabled == "" {
		disabled = data.KillRefusal(m)
	}
	kill := keymap.Binding{
		Keys:     []string{killKey},
		Label:    "kill",
		Help:     "choose a node to kill; repeat for another node",
		InFooter: true,
		Mutates:  true,
		Disabled: disabled,
		Run:      func() tea.Cmd { return p.ctx.ChooseKill(nextVictim(m)) },
	}
	if m.Chosen == "" || disabled != "" || p.ctx.ReadOnly != "" { // esc keeps its usual meaning
		return keymap.Map{kill}
	}
	kill.FooterLabel = "another node"
	return keymap.Map{kill, {
		Keys:     []string{"esc"},
		Label:    "do not kill",
		Help:     "return to the step without a kill",
		InFooter: true,
		Mutates:  true,
		Run:      func() tea.Cmd { return p.ctx.ChooseKill("") },
	}}
}

// addKillHint appends the keys that choose a node to kill, if the user can do that now.
func (p *textBuilder) addKillHint() {
	m := p.l.Message
	if m == nil || p.l.Watched || len(m.Candidates) == 0 {
		return
	}
	key := func(name string) string { return p.t.Paint(style.Strong, name) }
	hint := "  " + key(killKey) + "     kill a node at this step"
	if m.Chosen != "" {
		hint = "  " + key(killKey) + " kill " + nextVictim(m) + " instead   " + key("esc") + " do not kill"
	}
	p.addLines(rankContext, component.Cut(hint, p.w, p.t.Glyphs.Ellipsis))
}
