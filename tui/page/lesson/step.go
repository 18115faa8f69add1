package lesson

import (
	"fmt"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// renderStep draws the pane with the current step or the end of the lesson.
func (v view) step(w, h int) []string {
	n := len(v.l.Steps)
	box := component.Box{Title: v.t.Paint(style.Strong, v.l.Title), Focus: true, Pad: true, Right: v.t.Paint(style.Dim, fmt.Sprintf("step %d of %d", min(v.l.Step+1, n), n)),
		Footer: v.t.Paint(style.Dim, "t all lessons")}
	return box.Render(v.t, v.text(box.Inner(w), h), w, h)
}

// textBuilder collects lines that are wrapped to w cells.
type paper struct {
	view
	w     int
	lines []string
}

// addParagraph appends wrapped text.
func (p *paper) para(role style.Role, text string) {
	for _, l := range component.Wrap(text, p.w) {
		p.lines = append(p.lines, p.t.Paint(role, l))
	}
}

// addItem appends wrapped text with a leading mark and a hanging indent.
func (p *paper) item(mark string, role style.Role, text string) {
	in := component.Width(mark) + 1
	for i, l := range component.Wrap(text, p.w-in) {
		if i > 0 {
			mark = component.Fill("", in-1)
		}
		p.lines = append(p.lines, mark+" "+p.t.Paint(role, l))
	}
}

func (p *paper) gap() { p.lines = append(p.lines, "") }

// stepLines returns the text of the current step or of the end of the lesson. It omits optional
// parts that do not fit into h rows.
func (v view) text(w, h int) []string {
	p := &paper{view: v, w: w}
	if v.l.Failed != "" {
		p.item(v.t.Paint(style.Bad, v.t.Glyphs.Down), style.Bad, "The lesson did not hold: "+v.l.Failed)
		p.gap()
		if !v.l.Watched {
			p.prompt("takes it again")
		}
		return p.lines
	}
	if v.l.Step >= len(v.l.Steps) {
		p.over(h)
		return p.lines
	}
	s := v.l.Steps[v.l.Step]
	p.para(style.Accent, s.Title)
	p.gap()
	if !s.Ready || s.Ask == "" { // hide the introduction once the answer is shown
		p.para(style.Text, s.Story)
		p.gap()
	}
	p.ask(s)
	switch {
	case s.Do != "" && v.l.Watched:
		p.item(v.t.Paint(style.Dim, v.t.Glyphs.Cursor), style.Text, "the trainer will "+s.Do)
	case s.Do != "" && (s.Ask == "" || s.Guess >= 0):
		p.prompt("does it: " + s.Do)
	}
	for _, c := range s.Checks {
		mark := v.t.Paint(style.Dim, v.t.Glyphs.Pending)
		if c.OK {
			mark = v.t.Paint(style.Good, v.t.Glyphs.OK)
		}
		p.item("  "+mark, style.Text, c.Text)
	}
	if s.Ready {
		p.result(s)
	}
	if v.l.Step > 0 && !s.Ready && len(p.lines)+6 < h {
		if last := v.l.Steps[v.l.Step-1]; last.Explain != "" {
			p.gap()
			p.para(style.Dim, "Before: "+last.Explain)
		}
	}
	if v.hint && s.Hint != "" {
		p.gap()
		p.para(style.Warn, "Hint: "+s.Hint)
	}
	return p.lines
}

func (p *paper) prompt(what string) {
	p.item(p.t.Paint(style.Focus, p.t.Glyphs.Cursor)+" "+p.t.Paint(style.Strong, "enter"), style.Text, what)
}

// addSummary appends the end of a lesson, with the next lesson and the explanations of all steps.
func (p *paper) over(h int) {
	p.item(p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "The lesson is done: the cluster showed all of it.")
	p.gap()
	if e, ok := next(p.l); ok && !p.l.Watched {
		p.para(style.Strong, "next: "+e.Title)
		p.prompt("starts it")
		p.gap()
	}
	for _, s := range p.l.Steps {
		if s.Explain != "" && len(p.lines) < h-4 {
			p.para(style.Text, s.Explain)
			p.gap()
		}
	}
}

// addQuestion appends the question and its choices, with the answers of the user and the audience.
func (p *paper) ask(s data.LessonStep) {
	if s.Ask == "" {
		return
	}
	p.para(style.Strong, s.Ask)
	all := 0
	for _, n := range s.Tally {
		all += n
	}
	for i, c := range s.Choices {
		mark, role := "  ", style.Text
		if i == s.Guess {
			mark, role = p.t.Glyphs.Cursor+" ", style.Focus
		}
		p.item(p.t.Paint(role, mark+string(rune('a'+i))+" "), role, c)
	}
	if all > 0 {
		line := p.t.Paint(style.Accent, "the audience says")
		for i, n := range s.Tally {
			line += p.t.Paint(style.Strong, fmt.Sprintf("   %c %d", 'a'+i, n))
		}
		if s.Open {
			line += p.t.Paint(style.Dim, "   r reveals it")
		}
		p.lines = append(p.lines, line)
	}
	switch {
	case s.Ready:
	case s.Guess < 0 && p.l.Watched && !s.Open:
		p.para(style.Dim, "too late to answer: it was revealed")
	case s.Guess < 0:
		p.para(style.Warn, "guess first: press its letter")
	case p.l.Watched && s.Open:
		p.item(p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "noted; another letter changes it until the trainer reveals what all have said")
	default:
		p.item(p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "noted; now see for yourself")
	}
	if s.Trainer != "" {
		p.para(style.Accent, "the trainer says "+s.Trainer)
	}
	p.gap()
}

// addResult appends the correct answer and its explanation.
func (p *paper) result(s data.LessonStep) {
	p.gap()
	switch {
	case s.Right < 0 || s.Right >= len(s.Choices):
	case s.Guess == s.Right:
		p.item(p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, "your prediction was right")
	case s.Guess >= 0:
		p.para(style.Warn, "It went otherwise than you said: "+s.Choices[s.Right]+".")
	default:
		p.para(style.Text, "It went so: "+s.Choices[s.Right]+".")
	}
	p.para(style.Text, s.Explain)
	if !p.l.Watched {
		p.prompt("goes on")
	}
}
