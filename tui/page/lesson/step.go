package lesson

import (
	"fmt"
	"slices"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// renderStep draws the pane with the current step or the end of the lesson.
func (v view) renderStep(w, h int) []string {
	n := len(v.l.Steps)
	box := component.Box{Title: v.t.Paint(style.Strong, v.l.Title), Focus: true, Pad: true, Right: v.t.Paint(style.Dim, fmt.Sprintf("step %d of %d", min(v.l.Step+1, n), n)),
		Footer: v.t.Paint(style.Dim, "t all lessons")}
	lines := v.stepLines(box.Inner(w), h)
	if len(lines) > h-2 { // give up the blank lines before any text
		lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	}
	return box.Render(v.t, lines, w, h)
}

// textBuilder collects lines that are wrapped to w cells.
type textBuilder struct {
	view
	w     int
	lines []string
}

// addParagraph appends wrapped text.
func (p *textBuilder) addParagraph(role style.Role, text string) {
	p.lines = append(p.lines, component.Paragraph(p.t, role, "", text, p.w)...)
}

// addItem appends a list item with a bullet symbol and a hanging indent.
func (p *textBuilder) addItem(mark string, role style.Role, text string) {
	p.lines = append(p.lines, component.WrapHangingStyled(p.t, role, mark+" ", text, p.w)...)
}

func (p *textBuilder) addBlankLine() { p.lines = append(p.lines, "") }

// stepLines returns the text of the current step, or the summary of a finished lesson. It omits
// optional parts that do not fit into h rows.
func (v view) stepLines(w, h int) []string {
	p := &textBuilder{view: v, w: w}
	if v.l.Failed != "" {
		p.addItem(v.t.Paint(style.Bad, v.t.Glyphs.Down), style.Bad, "The lesson failed: "+v.l.Failed)
		p.addBlankLine()
		if !v.l.Watched {
			p.addEnterHint("restart the lesson")
		}
		return p.lines
	}
	if v.l.Step >= len(v.l.Steps) {
		p.addSummary(h)
		return p.lines
	}
	s := v.l.Steps[v.l.Step]
	p.addParagraph(style.Accent, s.Title)
	p.addBlankLine()
	if !s.Ready || s.Ask == "" { // hide the introduction once the answer is shown
		p.addParagraph(style.Text, s.Story)
		p.addBlankLine()
	}
	p.addQuestion(s)
	switch {
	case s.Do != "" && v.l.Watched:
		p.addItem(v.t.Paint(style.Dim, v.t.Glyphs.Cursor), style.Text, "the trainer will "+s.Do)
	case s.Do != "" && (s.Ask == "" || s.Guess >= 0):
		p.addEnterHint(s.Do)
	}
	for _, c := range s.Checks {
		mark := v.t.Paint(style.Dim, v.t.Glyphs.Pending)
		if c.OK {
			mark = v.t.Paint(style.Good, v.t.Glyphs.OK)
		}
		p.addItem("  "+mark, style.Text, c.Text)
	}
	if s.Ready {
		p.addResult(s)
	}
	if v.l.Step > 0 && !s.Ready && len(p.lines)+6 < h {
		if last := v.l.Steps[v.l.Step-1]; last.Explain != "" {
			p.addBlankLine()
			p.addParagraph(style.Dim, "Previous step: "+last.Explain)
		}
	}
	if v.showHint && s.Hint != "" {
		p.addBlankLine()
		p.addParagraph(style.Warn, "Hint: "+s.Hint)
	}
	return p.lines
}

func (p *textBuilder) addEnterHint(what string) {
	p.addItem(p.t.Paint(style.Focus, p.t.Glyphs.Cursor)+" "+p.t.Paint(style.Strong, "enter"), style.Text, what)
}

// addSummary appends the lesson summary: the next lesson and the explanation of each step.
func (p *textBuilder) addSummary(h int) {
	p.addItem(p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "Lesson complete. All checks passed.")
	p.addBlankLine()
	if e, ok := nextLesson(p.l); ok && !p.l.Watched {
		p.addParagraph(style.Strong, "Next lesson: "+e.Title)
		p.addEnterHint("start the next lesson")
		p.addBlankLine()
	}
	for _, s := range p.l.Steps {
		if s.Explain != "" && len(p.lines) < h-4 {
			p.addParagraph(style.Text, s.Explain)
			p.addBlankLine()
		}
	}
}

// addQuestion appends the question and its choices, with the answers of the user and the audience.
func (p *textBuilder) addQuestion(s data.LessonStep) {
	if s.Ask == "" {
		return
	}
	p.addParagraph(style.Strong, s.Ask)
	all := 0
	for _, n := range s.Tally {
		all += n
	}
	for i, c := range s.Choices {
		mark, role := "  ", style.Text
		if i == s.Guess {
			mark, role = p.t.Glyphs.Cursor+" ", style.Focus
		}
		p.addItem(p.t.Paint(role, mark+string(rune('a'+i))+" "), role, c)
	}
	if all > 0 {
		line := p.t.Paint(style.Accent, "audience votes:")
		for i, n := range s.Tally {
			line += p.t.Paint(style.Strong, fmt.Sprintf("   %c %d", 'a'+i, n))
		}
		if s.Open {
			line += p.t.Paint(style.Dim, "   r reveal")
		}
		p.lines = append(p.lines, line)
	}
	switch {
	case s.Ready:
	case s.Guess < 0 && p.l.Watched && !s.Open:
		p.addParagraph(style.Dim, "Voting is closed.")
	case s.Guess < 0:
		p.addParagraph(style.Warn, "Press the letter of your answer.")
	case p.l.Watched && s.Open:
		p.addItem(p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "Vote recorded. You can change it until the trainer reveals the votes.")
	default:
		p.addItem(p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "Answer recorded.")
	}
	if s.Trainer != "" {
		p.addParagraph(style.Accent, "The trainer's answer: "+s.Trainer)
	}
	p.addBlankLine()
}

// addResult appends the correct answer and its explanation.
func (p *textBuilder) addResult(s data.LessonStep) {
	p.addBlankLine()
	switch {
	case s.Right < 0 || s.Right >= len(s.Choices):
	case s.Guess == s.Right:
		p.addItem(p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "Your answer is correct.")
	case s.Guess >= 0:
		p.addParagraph(style.Warn, fmt.Sprintf("Incorrect. The answer is %c: %s.", 'a'+s.Right, s.Choices[s.Right]))
	default:
		p.addParagraph(style.Text, fmt.Sprintf("The answer is %c: %s.", 'a'+s.Right, s.Choices[s.Right]))
	}
	p.addParagraph(style.Text, s.Explain)
	if !p.l.Watched {
		p.addEnterHint("continue")
	}
}
