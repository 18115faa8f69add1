package lesson

import (
	"fmt"
	"slices"
	"strings"

	"baton/demo/runreport"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// renderStep draws the pane with the current step or the end of the lesson.
func (v view) renderStep(w, h int) []string {
	steps := len(v.l.Steps)
	box := component.Box{
		Title: v.t.Paint(style.Strong, v.l.Title),
		Focus: true,
		Pad:   true,
		Right: v.talkStatus() + v.t.Paint(style.Dim, fmt.Sprintf("step %d of %d", min(v.l.Step+1, steps), steps)),
	}
	if v.l.Message != nil { // the list of stages shows the progress
		box.Right = ""
	}
	return box.Render(v.t, v.stepLines(box.Inner(w), h), w, h)
}

// rank is the importance of a line. If a step does not fit, the lines of the lowest ranks are omitted.
type rank uint8

const (
	rankBlank    rank = iota
	rankFinished      // a confirmation that the marked choice implies
	rankRead          // text that the learner has read before the current stage of the step
	rankContext       // the wait while the hint is shown, and the checks of a passed step
	rankAnswered      // the question and the chosen answer of a passed step
	rankStory         // the story while the hint is shown; the picture shrinks for this rank
	rankRequired
)

// textBuilder collects lines that are wrapped to w cells.
type textBuilder struct {
	view
	w     int
	lines []rankedLine
}

type rankedLine struct {
	text string
	rank rank
}

func (p *textBuilder) addLines(r rank, lines ...string) {
	for _, text := range lines {
		p.lines = append(p.lines, rankedLine{text, r})
	}
}

// addParagraph appends wrapped text.
func (p *textBuilder) addParagraph(r rank, role style.Role, text string) {
	for _, line := range textfmt.WrapLines(text, p.w) {
		p.addLines(r, p.t.Paint(role, line))
	}
}

// addItem appends a list item with a bullet symbol and a hanging indent.
func (p *textBuilder) addItem(r rank, mark string, role style.Role, text string) {
	p.addLines(r, component.WrapHangingStyled(p.t, role, mark+" ", text, p.w)...)
}

// addWarning appends text with a yellow mark. The text keeps the default colour, because the terminal can have a
// light background without reporting it.
func (p *textBuilder) addWarning(text string) {
	p.addItem(rankRequired, p.t.Paint(style.Warn, p.t.Glyphs.Down), style.Text, text)
}

func (p *textBuilder) addBlankLine() { p.addLines(rankBlank, "") }

func (p *textBuilder) addEnterHint(what string) { p.addKeyHint("enter", what) }

func (p *textBuilder) addKeyHint(key, what string) {
	p.addItem(rankRequired, p.t.Paint(style.Focus, p.t.Glyphs.Cursor)+" "+p.t.Paint(style.Strong, key), style.Text, what)
}

// addRestartHint offers to start again, unless the user is a viewer.
func (p *textBuilder) addRestartHint() {
	if !p.l.Watched {
		p.addKeyHint("r", "repair the cluster and start again")
	}
}

// addWaiting appends the condition for which a step waits, if any, and the keys that end the wait.
func (p *textBuilder) addWaiting(s data.LessonStep) {
	waiting := "Waiting until " + textfmt.Sentence(s.Waiting)
	switch {
	case s.Waiting == "":
	case s.Seen != "" && !s.NeedsUndo:
		p.addParagraph(rankRequired, style.Accent, waiting+" Seen instead: "+textfmt.Sentence(s.Seen))
	case p.l.Watched:
		p.addParagraph(rankRequired, style.Dim, waiting)
	case s.NeedsUndo:
		p.addWarning(waiting + " That fault is not part of the lesson.")
		if p.Hints.Undo != "" {
			p.addKeyHint("U", p.Hints.Undo)
		}
		p.addRestartHint()
	default:
		p.addParagraph(rankIf(p.showHint, rankContext), style.Dim, waiting)
	}
}

// fit deletes lines by rank, lowest rank first, until they fit into the given number of rows. It returns the
// remaining text. Required lines are never deleted.
func (p *textBuilder) fit(rows int) (out []string) {
	for r := rankBlank; r < rankRequired && len(p.lines) > rows; r++ {
		p.lines = slices.DeleteFunc(p.lines, func(l rankedLine) bool { return l.rank == r })
	}
	for _, l := range p.lines {
		out = append(out, l.text)
	}
	return out
}

// rankIf returns r if the condition is true, and rankRequired otherwise.
func rankIf(condition bool, r rank) rank {
	if condition {
		return r
	}
	return rankRequired
}

// stepLines returns the text of the current step, or the summary of a finished lesson. It omits
// optional parts that do not fit into a pane of h rows.
func (v view) stepLines(w, h int) []string { return v.buildStep(w, h).fit(h - 2) }

// buildStep is like stepLines, but keeps the optional parts of a step.
func (v view) buildStep(w, h int) *textBuilder {
	p := &textBuilder{view: v, w: w}
	p.addLossBanner()
	switch {
	case v.l.Interrupted:
		p.addWarning("The lesson has stopped, because " + v.l.Failed + ".")
		p.addParagraph(rankRequired, style.Text, "Its explanations would no longer match the cluster.")
		p.addBlankLine()
		p.addRestartHint()
	case v.l.Failed != "":
		p.addItem(rankRequired, v.t.Paint(style.Bad, v.t.Glyphs.Down), style.Bad, "The lesson failed: "+v.l.Failed)
		p.addBlankLine()
		p.addRestartHint()
	case v.l.Step >= len(v.l.Steps):
		p.addSummary(h - 2)
	case v.awaitsStart():
		p.addParagraph(rankRequired, style.Dim, "Waiting until the cluster has started.")
	default:
		step := v.l.Steps[v.l.Step]
		if v.l.Message != nil && v.l.Message.Killed != "" && step.Ask != "" { // the title announces the kill
			step.Title = "You have killed " + v.l.Message.Killed
		}
		p.addStep(step)
	}
	return p
}

// awaitsStart reports whether the first step waits for a cluster that has just been launched. The step's text may name a
// leader, and would call the nodes that have not started yet a fault.
func (v view) awaitsStart() bool {
	return v.l.Step == 0 && v.l.Steps[0].Waiting != "" && v.l.Message == nil && v.Snap.AwaitsFirstLeader()
}

// addLossBanner appends a banner if messages were lost.
func (p *textBuilder) addLossBanner() {
	lost := p.Snap.Ledger.Lost
	if lost > 0 {
		p.addLines(rankRequired, p.t.Paint(style.BadBadge, runreport.LossBanner(lost, p.w)))
	}
}

// addComparison appends the results of the sync modes side by side, once two modes have run.
func (p *textBuilder) addComparison(results runreport.SyncResults) {
	lines := p.comparisonLines(results)
	for _, line := range lines {
		p.addLines(rankRequired, component.Cut(line, p.w, p.t.Glyphs.Ellipsis))
	}
	if lines != nil {
		p.addBlankLine()
	}
}

// comparisonLines returns the table of the results at its full width, or nil for fewer than two results.
func (v view) comparisonLines(results runreport.SyncResults) (lines []string) {
	table := results.Table()
	widths := textfmt.ColumnWidths(table)
	for i, row := range table {
		line := v.t.Paint(style.Dim, component.Pad(row[0], widths[0]))
		for j, result := range results {
			role := style.Strong
			isLossRow := i == len(table)-1
			switch {
			case isLossRow && result.Lost > 0:
				role = style.BadBadge
			case isLossRow:
				role = style.GoodBadge
			}
			line += "  " + v.t.Paint(role, fmt.Sprintf(" %*s ", widths[j+1], row[j+1]))
		}
		lines = append(lines, line)
	}
	return lines
}

// addStep appends the current step, with its question, action, checks and result.
func (p *textBuilder) addStep(s data.LessonStep) {
	showHint := p.showHint && s.Hint != "" && !s.Ready
	hasQuestion := s.Ask != ""

	p.addParagraph(rankRequired, style.Strong, s.Title)
	p.addBlankLine()
	p.addStory(s, showHint)
	p.addTask(s)
	p.addQuestion(s)
	p.addAction(s)
	p.addKillHint()
	checksRevealAnswer := hasQuestion && !s.Acted && !s.Ready
	pictureShowsState := p.l.Message != nil && (s.Do != "" || s.Ready)
	if !checksRevealAnswer && !pictureShowsState {
		p.addChecks(s)
	}
	p.addWaiting(s)
	if s.Repair && len(p.l.WrongActions) > 0 {
		p.addItem(rankRequired, "  "+p.t.Paint(style.Bad, p.t.Glyphs.Down), style.Bad, describeWrongActions(p.l))
	}
	if s.Ready {
		p.addResult(s)
	}
	if showHint {
		p.addBlankLine()
		p.addParagraph(rankRequired, style.Accent, "Hint: "+s.Hint)
	}
}

// addStory appends the story of a step, unless the step shows its answer. After the action, or while
// the hint is shown, the story may be omitted for lack of room.
func (p *textBuilder) addStory(s data.LessonStep, showHint bool) {
	showsAnswer := s.Ready && (s.Ask != "" || s.Repair || s.Task != nil)
	if showsAnswer {
		return
	}
	storyRank := rankRequired
	switch {
	case s.Acted || s.NeedsUndo || s.Seen != "":
		storyRank = rankRead
	case showHint:
		storyRank = rankStory
	}
	p.addParagraph(storyRank, style.Text, s.Story)
	p.addBlankLine()
}

// addAction appends the action of a step, if it has one. A user who controls the lesson sees the action
// only after answering the question.
func (p *textBuilder) addAction(s data.LessonStep) {
	if s.Do == "" {
		return
	}
	awaitsAnswer := s.Ask != "" && s.Guess < 0
	switch {
	case p.l.Talk != nil:
		p.addItem(rankRequired, p.t.Paint(style.Dim, p.t.Glyphs.Cursor), style.Text, "next: "+s.Do)
	case p.l.Watched:
		p.addItem(rankRequired, p.t.Paint(style.Dim, p.t.Glyphs.Cursor), style.Text, "the trainer will "+s.Do)
	case !awaitsAnswer:
		p.addEnterHint(s.Do)
	}
}

// addChecks appends the checks of a step. After the step has passed, or while it waits too long, they may be omitted for lack of room.
func (p *textBuilder) addChecks(s data.LessonStep) {
	for _, c := range s.Checks {
		mark := p.t.Paint(style.Dim, p.t.Glyphs.Pending)
		if c.OK {
			mark = p.t.Paint(style.Good, p.t.Glyphs.OK)
		}
		p.addItem(rankIf(s.Ready || s.Seen != "", rankContext), "  "+mark, style.Text, c.Text)
	}
}

// describeWrongActions names the last wrong action and counts all of them. There must be at least one.
func describeWrongActions(l *data.Lesson) string {
	n := len(l.WrongActions)
	return fmt.Sprintf("%s did not repair the fault (%s)", component.Clean(l.WrongActions[n-1]), textfmt.Count(n, "wrong action"))
}

// addSummary appends the result, the rule, the next lesson, and as many explanations as fit into the given rows.
func (p *textBuilder) addSummary(rows int) {
	p.addOutcome()
	p.addBlankLine()
	if len(p.l.Steps) > 0 {
		p.addComparison(p.l.Steps[len(p.l.Steps)-1].Results)
	}
	if p.l.Rule != "" {
		p.addParagraph(rankRequired, style.Accent, "The rule: "+p.l.Rule)
		p.addBlankLine()
	}
	p.addKillChecklist()
	if e, ok := nextLesson(p.l); ok && !p.l.Watched {
		p.addParagraph(rankRequired, style.Strong, "Next lesson: "+e.Title)
		p.addEnterHint("start the next lesson")
		p.addBlankLine()
	}
	p.addExplanations(rows)
}

// addOutcome appends whether the lesson was passed, the wrong actions and the score.
func (p *textBuilder) addOutcome() {
	wrong := p.l.WrongActions
	watchedWithoutFault := p.l.Watched && len(wrong) == 0
	switch {
	case p.l.Talk != nil:
		p.addItem(rankRequired, p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "End of the talk.")
	case p.l.Passed() || watchedWithoutFault:
		p.addItem(rankRequired, p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "Lesson complete.")
	default:
		p.addWarning("Lesson complete, but not passed. To pass, name the cause and take no wrong action.")
	}
	if len(wrong) > 0 {
		text := textfmt.Count(len(wrong), "wrong action") + ": " + strings.Join(wrong, ", ")
		p.addLines(rankRequired, component.Cut(component.Clean(text), p.w, p.t.Glyphs.Ellipsis))
	}
	if score := p.l.Score(); score.Asked > 0 {
		p.addParagraph(rankRequired, style.Strong, fmt.Sprintf("Your score: %d of %d.", score.Right, score.Asked))
	}
}

// addExplanations appends the explanation of each step, unless the text would then exceed the given rows.
func (p *textBuilder) addExplanations(rows int) {
	for i, s := range p.l.Steps {
		explanation := p.l.OwnExplanation(i)
		if explanation == "" {
			continue
		}
		heading := fmt.Sprintf("After step %d (%s): ", i+1, s.Title)
		if len(p.lines)+len(textfmt.WrapLines(heading+explanation, p.w)) <= rows {
			p.addParagraph(rankRequired, style.Text, heading+explanation)
			p.addBlankLine()
		}
	}
}

// addQuestion appends the question and its choices, with the answers of the user and the audience.
func (p *textBuilder) addQuestion(s data.LessonStep) {
	if s.Ask == "" {
		return
	}
	questionRank := rankIf(s.Ready || s.Seen != "", rankAnswered)
	p.addParagraph(questionRank, style.Strong, s.Ask)
	for i, choice := range s.Choices {
		mark, role := "  ", style.Text
		if i == s.Guess {
			mark, role = p.t.Glyphs.Cursor+" ", style.Focus
		}
		label := p.t.Paint(role, fmt.Sprintf("%s%c ", mark, 'a'+i))
		choiceRank := questionRank
		if s.Acted && i != s.Guess { // after the action, only the user's choice matters
			choiceRank = rankRead
		}
		p.addItem(choiceRank, label, role, choice)
	}
	p.addTally(s)
	if !s.Ready {
		p.addAnswerStatus(s)
	}
	if s.Trainer != "" {
		p.addParagraph(rankRequired, style.Accent, "The trainer's answer: "+s.Trainer)
	}
	p.addBlankLine()
}

// addTally appends the votes of the audience, if there are any.
func (p *textBuilder) addTally(s data.LessonStep) {
	total := 0
	line := p.t.Paint(style.Accent, "audience votes:")
	for i, votes := range s.Tally {
		total += votes
		line += p.t.Paint(style.Strong, fmt.Sprintf("   %c %d", 'a'+i, votes))
	}
	if s.Open { // the votes are not revealed yet
		line += p.t.Paint(style.Dim, "   v reveal")
	}
	if total > 0 {
		p.addLines(rankRequired, line)
	}
}

// addAnswerStatus appends whether the user has answered the question, or can still do so.
func (p *textBuilder) addAnswerStatus(s data.LessonStep) {
	answered := s.Guess >= 0
	switch {
	case !answered && p.l.Watched && !s.Open:
		p.addParagraph(rankRequired, style.Dim, "Voting is closed.")
	case !answered && p.l.Talk != nil && s.Acted: // a talk does not wait for the answer
	case !answered:
		p.addParagraph(rankRequired, style.Accent, "Press the letter of your answer.")
	case p.l.Watched && s.Open && p.l.Talk != nil:
		p.addItem(rankRequired, p.t.Paint(style.Dim, p.t.Glyphs.OK), style.Dim,
			"Vote recorded. You can change it until the talk continues.")
	case p.l.Watched && s.Open:
		const text = "Vote recorded. You can change it until the trainer reveals the votes."
		p.addItem(rankRequired, p.t.Paint(style.Dim, p.t.Glyphs.OK), style.Dim, text)
	default:
		p.addItem(rankFinished, " ", style.Dim, "Answer recorded.")
	}
}

// addResult appends the correct answer and its explanation.
func (p *textBuilder) addResult(s data.LessonStep) {
	p.addBlankLine()
	if s.Right >= 0 && s.Right < len(s.Choices) {
		answer := fmt.Sprintf("The answer is %c: %s", 'a'+s.Right, textfmt.Sentence(s.Choices[s.Right]))
		switch {
		case s.Guess == s.Right:
			p.addItem(rankRequired, p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "Your answer is correct.")
		case s.Guess >= 0: // the user has answered
			p.addWarning(strings.TrimSpace("Incorrect. "+s.ReasonAgainst(s.Guess)) + " " + answer)
		default:
			p.addParagraph(rankRequired, style.Text, answer)
		}
	}
	p.addTaskResult(s.Task)
	p.addComparison(s.Results)
	p.addParagraph(rankRequired, style.Text, s.Explain)
	if !p.l.Watched && p.l.Talk == nil {
		p.addBlankLine()
		next := "continue"
		if p.l.NextActionIsTask() {
			next += "; your next action counts for the task that follows"
		}
		p.addEnterHint(next)
	}
}
