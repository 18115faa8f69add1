package lesson

import (
	"fmt"
	"slices"
	"strings"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// renderStep draws the pane with the current step or the end of the lesson.
func (v view) renderStep(w, h int) []string {
	n := len(v.l.Steps)
	box := component.Box{
		Title: v.t.Paint(style.Strong, v.l.Title),
		Focus: true,
		Pad:   true,
		Right: v.t.Paint(style.Dim, fmt.Sprintf("step %d of %d", min(v.l.Step+1, n), n)),
	}
	return box.Render(v.t, v.stepLines(box.Inner(w), h), w, h)
}

// rank is the importance of a line. If a step does not fit, the lines of the lowest ranks are omitted.
type rank uint8

const (
	rankBlank    rank = iota
	rankFinished      // a confirmation that the marked choice implies
	rankRead          // text that the learner has read before the current stage of the step
	rankContext       // the story while the hint is shown, and the checks of a passed step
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
	p.addLines(r, component.Paragraph(p.t, role, "", text, p.w)...)
}

// addItem appends a list item with a bullet symbol and a hanging indent.
func (p *textBuilder) addItem(r rank, mark string, role style.Role, text string) {
	p.addLines(r, component.WrapHangingStyled(p.t, role, mark+" ", text, p.w)...)
}

func (p *textBuilder) addBlankLine() { p.addLines(rankBlank, "") }

func (p *textBuilder) addEnterHint(what string) {
	p.addItem(rankRequired, p.t.Paint(style.Focus, p.t.Glyphs.Cursor)+" "+p.t.Paint(style.Strong, "enter"), style.Text, what)
}

// fit omits one rank after the other until the lines fit into the given number of rows.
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
func (v view) stepLines(w, h int) []string {
	p := &textBuilder{view: v, w: w}
	switch {
	case v.l.Failed != "":
		p.addItem(rankRequired, v.t.Paint(style.Bad, v.t.Glyphs.Down), style.Bad, "The lesson failed: "+v.l.Failed)
		p.addBlankLine()
		if !v.l.Watched {
			p.addEnterHint("restart the lesson")
		}
	case v.l.Step >= len(v.l.Steps):
		p.addSummary(h - 2)
	default:
		p.addStep(v.l.Steps[v.l.Step])
	}
	return p.fit(h - 2)
}

func (p *textBuilder) addStep(s data.LessonStep) {
	hint := p.showHint && s.Hint != "" && !s.Ready
	p.addParagraph(rankRequired, style.Strong, s.Title)
	p.addBlankLine()
	if !s.Ready || s.Ask == "" && !s.Repair { // hide the introduction once the answer is shown
		p.addParagraph(min(rankIf(s.Acted, rankRead), rankIf(hint, rankContext)), style.Text, s.Story)
		p.addBlankLine()
	}
	p.addQuestion(s)
	switch {
	case s.Do != "" && p.l.Watched:
		p.addItem(rankRequired, p.t.Paint(style.Dim, p.t.Glyphs.Cursor), style.Text, "the trainer will "+s.Do)
	case s.Do != "" && (s.Ask == "" || s.Guess >= 0):
		p.addEnterHint(s.Do)
	}
	if s.Ask == "" || s.Acted || s.Ready { // the checks would give away the answer
		p.addChecks(s)
	}
	if s.Repair && len(p.l.WrongActions) > 0 {
		p.addItem(rankRequired, "  "+p.t.Paint(style.Bad, p.t.Glyphs.Down), style.Bad, describeWrongActions(p.l))
	}
	if s.Ready {
		p.addResult(s)
	}
	if hint {
		p.addBlankLine()
		p.addParagraph(rankRequired, style.Accent, "Hint: "+s.Hint)
	}
}

func (p *textBuilder) addChecks(s data.LessonStep) {
	for _, c := range s.Checks {
		mark := p.t.Paint(style.Dim, p.t.Glyphs.Pending)
		if c.OK {
			mark = p.t.Paint(style.Good, p.t.Glyphs.OK)
		}
		p.addItem(rankIf(s.Ready, rankContext), "  "+mark, style.Text, c.Text)
	}
}

// describeWrongActions names the last wrong action and counts all of them. There must be at least one.
func describeWrongActions(l *data.Lesson) string {
	n := len(l.WrongActions)
	return fmt.Sprintf("%s did not repair the fault (%s)", component.Clean(l.WrongActions[n-1]), textfmt.Count(n, "wrong action"))
}

// addSummary appends the result, the next lesson, and as many explanations as fit into the given rows.
func (p *textBuilder) addSummary(rows int) {
	score := p.l.Score()
	if p.l.Passed() || p.l.Watched && len(p.l.WrongActions) == 0 {
		p.addItem(rankRequired, p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "Lesson complete. All checks passed.")
	} else {
		p.addItem(rankRequired, p.t.Paint(style.Bad, p.t.Glyphs.Down), style.Warn, "Lesson complete, but not passed. To pass, name the cause and take no wrong action.")
	}
	if n := len(p.l.WrongActions); n > 0 {
		p.addLines(rankRequired, component.Cut(component.Clean(textfmt.Count(n, "wrong action")+": "+strings.Join(p.l.WrongActions, ", ")), p.w, p.t.Glyphs.Ellipsis))
	}
	if score.Asked > 0 {
		p.addParagraph(rankRequired, style.Strong, fmt.Sprintf("Your score: %d of %d.", score.Right, score.Asked))
	}
	p.addBlankLine()
	if e, ok := nextLesson(p.l); ok && !p.l.Watched {
		p.addParagraph(rankRequired, style.Strong, "Next lesson: "+e.Title)
		p.addEnterHint("start the next lesson")
		p.addBlankLine()
	}
	for _, s := range p.l.Steps[min(1, len(p.l.Steps)):] { // the first step names the leader before the lesson
		if text := component.Paragraph(p.t, style.Text, "", s.Explain, p.w); s.Explain != "" && len(p.lines)+len(text) <= rows {
			p.addLines(rankRequired, text...)
			p.addBlankLine()
		}
	}
}

// addQuestion appends the question and its choices, with the answers of the user and the audience.
func (p *textBuilder) addQuestion(s data.LessonStep) {
	if s.Ask == "" {
		return
	}
	p.addParagraph(rankRequired, style.Strong, s.Ask)
	all := 0
	for _, n := range s.Tally {
		all += n
	}
	for i, c := range s.Choices {
		mark, role := "  ", style.Text
		if i == s.Guess {
			mark, role = p.t.Glyphs.Cursor+" ", style.Focus
		}
		p.addItem(rankIf(s.Acted && i != s.Guess, rankRead), p.t.Paint(role, mark+string(rune('a'+i))+" "), role, c)
	}
	if all > 0 {
		line := p.t.Paint(style.Accent, "audience votes:")
		for i, n := range s.Tally {
			line += p.t.Paint(style.Strong, fmt.Sprintf("   %c %d", 'a'+i, n))
		}
		if s.Open {
			line += p.t.Paint(style.Dim, "   r reveal")
		}
		p.addLines(rankRequired, line)
	}
	switch {
	case s.Ready:
	case s.Guess < 0 && p.l.Watched && !s.Open:
		p.addParagraph(rankRequired, style.Dim, "Voting is closed.")
	case s.Guess < 0:
		p.addParagraph(rankRequired, style.Accent, "Press the letter of your answer.")
	case p.l.Watched && s.Open:
		const text = "Vote recorded. You can change it until the trainer reveals the votes."
		p.addItem(rankRequired, p.t.Paint(style.Dim, p.t.Glyphs.OK), style.Dim, text)
	default:
		p.addItem(rankFinished, p.t.Paint(style.Dim, p.t.Glyphs.OK), style.Dim, "Answer recorded.")
	}
	if s.Trainer != "" {
		p.addParagraph(rankRequired, style.Accent, "The trainer's answer: "+s.Trainer)
	}
	p.addBlankLine()
}

// addResult appends the correct answer and its explanation.
func (p *textBuilder) addResult(s data.LessonStep) {
	p.addBlankLine()
	switch {
	case s.Right < 0 || s.Right >= len(s.Choices):
	case s.Guess == s.Right:
		p.addItem(rankRequired, p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "Your answer is correct.")
	case s.Guess >= 0:
		p.addParagraph(rankRequired, style.Warn, fmt.Sprintf("Incorrect. The answer is %c: %s.", 'a'+s.Right, s.Choices[s.Right]))
	default:
		p.addParagraph(rankRequired, style.Text, fmt.Sprintf("The answer is %c: %s.", 'a'+s.Right, s.Choices[s.Right]))
	}
	p.addParagraph(rankRequired, style.Text, s.Explain)
	if !p.l.Watched {
		p.addBlankLine()
		p.addEnterHint("continue")
	}
}
