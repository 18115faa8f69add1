package workshop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"baton/demo/lesson"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// View implements tea.Model.
func (m *Model) View() string {
	t := m.cfg.Theme
	seats := m.cfg.Room.Seats()
	dialogLines := m.dialogs.View()
	footer := m.footerLines()
	available := m.h - len(dialogLines) - len(footer) // the rows above the dialog and the footer

	lines := m.headerLines(countTaken(seats), len(seats))
	lines = lines[:max(0, min(len(lines), available))]
	height := available - len(lines)

	details := m.detailLines(seats[m.cursor.At])
	details = details[:min(len(details), max(2, height/2))]
	table := component.Table{Columns: columns, Cursor: m.cursor.At, Focus: true}
	for _, s := range seats {
		table.Rows = append(table.Rows, m.seatCells(s))
	}
	tableLines := table.Render(t, min(m.w-2, maxTableWidth), max(2, height-2-len(details)))
	totals := classTotals(t, seats, m.cfg.Room.currentAssignment())
	box := component.Box{Title: t.Paint(style.Strong, "seats"), Right: totals, Focus: dialogLines == nil}

	lines = append(lines, box.Render(t, append(tableLines, details...), m.w, height)...)
	lines = append(lines, dialogLines...)
	lines = append(lines, footer...)
	return component.Finalize(t, lines, m.w, m.h)
}

// headerLines draws the title, the resources, and the SSH command and the code that participants use to join.
func (m *Model) headerLines(taken, seats int) []string {
	t := m.cfg.Theme
	title := " " + t.Paint(style.Strong, "baton workshop") + fmt.Sprintf("  %d of %d seats taken", taken, seats)
	budget := m.cfg.Budget(seats)
	lines := []string{title, " " + budget}
	if component.Width(title)+component.Width(budget)+2 < m.w {
		lines = []string{component.Spread(title, budget+" ", m.w)}
	}
	info := m.sshInfo
	lines = append(lines, " "+t.Paint(style.Accent, info.Command))
	add := func(part string) {
		last := &lines[len(lines)-1]
		if component.Width(*last)+component.Width(part) < m.w {
			*last += " " + part
		} else {
			lines = append(lines, part)
		}
	}
	if m.cfg.JoinCode != "" {
		add(" join code " + t.Paint(style.Strong, m.cfg.JoinCode))
	}
	add(t.Paint(style.Dim, " host key "+info.Fingerprint))
	if err := m.cfg.Room.scoreError(); err != nil {
		text := component.Clean(err.Error()) + "; Baton keeps trying"
		lines = append(lines, component.Paragraph(t, style.Bad, " ", text, m.w-1)...)
	}
	return lines
}

// footerLines returns the status message, or else the keys. A dialog lists its own keys. A message takes up to a third
// of the screen.
func (m *Model) footerLines() []string {
	t := m.cfg.Theme
	if m.status.Text != "" {
		role := style.Accent
		if m.status.IsError {
			role = style.Bad
		}
		lines := textfmt.WrapAll(m.status.Text, m.w-1)
		if last := max(0, m.h/3-1); last < len(lines) {
			lines = append(lines[:last], component.Cut(strings.Join(lines[last:], " "), m.w-1, t.Glyphs.Ellipsis))
		}
		for i, line := range lines {
			lines[i] = " " + t.Paint(role, line)
		}
		return lines
	}
	if m.dialogs.Top() != nil {
		return []string{""}
	}
	line := ""
	for _, b := range m.keyMap() {
		line += " " + b.Key() + " " + t.Paint(style.Dim, b.Label) + " "
	}
	return []string{line}
}

// columns are the columns of the seat table. A narrow terminal omits the last ones. At 80 cells, the
// table ends with LOST.
var columns = []component.Column{
	{Title: "#", Width: 2},
	{Title: "LOGIN", Distinct: component.Cut},
	{Title: "HEALTH", Width: 9},
	{Title: "LESSON", Width: lessonWidth},
	{Title: "ANSWERS", Width: answersWidth},
	{Title: "SCORE", Width: 5},
	{Title: "LOST", Width: 6},
	{Title: "OUTAGES", Width: 7},
	{Title: "LAST", Width: 12},
	{Title: "LEADER", Width: 6},
	{Title: "EPOCH", Width: 5},
	{Title: "PORTS", Width: 5},
}

// Widths of the columns LESSON and ANSWERS.
const lessonWidth, answersWidth = 17, 11

// maxTableWidth limits the width of the flexible column LOGIN.
const maxTableWidth = 120

// seatCells returns the table row of a seat.
func (m *Model) seatCells(s Seat) []string {
	t := m.cfg.Theme
	number := fmt.Sprint(s.Number)
	login := s.Login
	switch {
	case login == "":
		return []string{number, t.Paint(style.Dim, "free")}
	case !s.Connected:
		login += " (left)"
	}
	if s.Problem != "" {
		login = t.Paint(style.Bad, "! "+login)
	}
	snap := s.Snapshot
	if snap == nil {
		return []string{number, login, t.Paint(style.Accent, "starting")}
	}
	_, role := page.HealthStyle(t, snap.Health)
	progress, answers, score := lessonCells(t, snap.Lesson)
	return []string{
		number,
		login,
		t.Paint(role, strings.ToLower(snap.Health.Label())),
		progress,
		answers,
		score,
		lostCell(t, snap),
		fmt.Sprint(len(snap.Outages)),
		describeLastOutage(snap),
		snap.Leader,
		fmt.Sprint(snap.Epoch),
		fmt.Sprint(s.BasePort),
	}
}

// lostCell returns the number of lost messages in the cluster that a seat shows. If the current run has lost none, it
// returns the result of the lesson's first run.
func lostCell(t style.Theme, snap *data.Snapshot) string {
	switch {
	case snap.LossUnknown():
		return "?"
	case snap.Ledger.Lost > 0:
		return t.Paint(style.Bad, snap.Ledger.LostText())
	}
	return cmp.Or(firstRunLoss(t, snap.Lesson), "0")
}

// firstRunLoss returns the number of messages that a lesson has lost under its weak sync mode. It returns "" if
// the lesson is nil, compares no sync modes, or has not counted yet.
func firstRunLoss(t style.Theme, l *data.Lesson) string {
	if l == nil {
		return ""
	}
	i := slices.IndexFunc(l.Steps, func(s data.LessonStep) bool { return len(s.Results) > 0 })
	if i < 0 {
		return ""
	}
	switch result := l.Steps[i].Results[0]; {
	case result.LossUnknown:
		return "?"
	case result.Lost > 0:
		return t.Paint(style.Bad, component.Grouped(result.Lost))
	}
	return "0"
}

// describeLastOutage formats the duration of the newest outage. It returns "" if there was none.
func describeLastOutage(s *data.Snapshot) string {
	o := s.LastOutage()
	switch {
	case o == nil:
		return ""
	case o.Ongoing:
		return "ongoing"
	}
	return o.ElapsedText(s.At)
}

// lessonCells returns the progress and the answers in the current lesson, and the score over all lessons.
// Between lessons, the progress is the loss that the last lesson has counted, if any.
func lessonCells(t style.Theme, l *data.Lesson) (progress, answers, score string) {
	if l == nil || len(l.Totals) == 0 {
		return "", "", ""
	}
	right, asked := scoreOf(l)
	score = fmt.Sprintf("%d/%d", right, asked)
	switch {
	case l.Name == "" && len(l.Earlier) == 0: // the seat has a new cluster
		return "", "", score
	case l.Name == "":
		if lost := firstRunLoss(t, &l.Earlier[len(l.Earlier)-1]); lost != "" {
			progress = "last: " + lost + " lost"
		}
		return progress, "", score
	case l.Passed(): // a check mark would look like a grade
		progress = "done"
	case l.Failed != "" || l.Step >= len(l.Steps):
		progress = "failed"
	case l.Message != nil: // this lesson creates its steps one by one
		progress = stageProgress(l.Message)
	default:
		progress = fmt.Sprintf("%d/%d", l.Step+1, len(l.Steps))
	}
	progress = component.Cut(l.Name, lessonWidth-len(progress)-1, t.Glyphs.Ellipsis) + " " + progress
	var marks []string
	for _, a := range answersOf(t, l) {
		marks = append(marks, a.mark)
	}
	for component.Width(strings.Join(marks, " ")) > answersWidth { // keep the latest answers
		marks = marks[1:]
	}
	return progress, strings.Join(marks, " "), score
}

// stageProgress returns the reached and the known stages of the lesson that follows one message, such as "2/6".
func stageProgress(m *lesson.MessageView) string {
	reached := 0
	for _, s := range m.Stages {
		if s.State != lesson.StagePlanned {
			reached++
		}
	}
	return fmt.Sprintf("%d/%d", reached, len(m.Stages))
}

// scoreOf returns the points that a participant has won, and those with a result, over all lessons.
func scoreOf(l *data.Lesson) (right, asked int) {
	for _, total := range l.Totals {
		right += total.Right
		asked += total.Asked
	}
	return right, asked
}

// classTotals counts the participants who have completed the assignment, and the points of all
// participants. It returns "" if there is nothing to count.
func classTotals(t style.Theme, seats []Seat, a assignment) string {
	var done, right, asked int
	hasBegun := a.lesson != ""
	for _, s := range seats {
		if s.Snapshot == nil || s.Snapshot.Lesson == nil {
			continue
		}
		l := s.Snapshot.Lesson
		seatRight, seatAsked := scoreOf(l)
		right += seatRight
		asked += seatAsked
		hasBegun = hasBegun || len(l.Totals) > 0
		if a.isCompletedBy(*l) || slices.ContainsFunc(l.Earlier, a.isCompletedBy) {
			done++
		}
	}
	if !hasBegun {
		return ""
	}
	name := component.Cut(cmp.Or(a.lesson, "any lesson"), lessonWidth, t.Glyphs.Ellipsis)
	return fmt.Sprintf("class: %d of %d done (%s), %d of %d points", done, countTaken(seats), name, right, asked)
}

// answer is a participant's answer to one question, attempt at one task, or repair of a hidden fault.
type answer struct {
	mark string // short form for the table, such as "b✓"; "?" if there is no answer yet
	text string // the question and the answer
}

// answersOf returns the answers up to the current step of a lesson.
func answersOf(t style.Theme, l *data.Lesson) (out []answer) {
	for i, s := range l.Steps[:min(l.Step+1, len(l.Steps))] {
		if !s.Repair && s.Ask == "" && s.Task == nil {
			continue
		}
		a := ungradedAnswer(s, l.WrongActions)
		graded, right := l.Grade(i)
		switch {
		case right:
			a.mark = t.Paint(style.Good, a.mark+t.Glyphs.OK)
		case graded || s.IsAnswerShown():
			a.mark = t.Paint(style.Bad, a.mark+t.Glyphs.Down)
		}
		out = append(out, a)
	}
	return out
}

// ungradedAnswer returns the participant's answer in a step that has a question, a task or a repair.
func ungradedAnswer(s data.LessonStep, wrongActions []string) answer {
	switch {
	case s.Task != nil:
		text := strings.ReplaceAll(s.Task.Text, "\n", " ") + " Actions: " + cmp.Or(s.Action, "none") + "."
		if s.Task.Lost != "" {
			text += " No point, because " + s.Task.Lost + "."
		}
		return answer{mark: "t", text: component.Clean(text)}
	case s.Repair && len(wrongActions) > 0:
		list := component.Clean(strings.Join(wrongActions, ", "))
		return answer{
			mark: fmt.Sprintf("fix+%d", len(wrongActions)),
			text: textfmt.Count(len(wrongActions), "wrong action") + ": " + list,
		}
	case s.Repair:
		return answer{mark: "fix", text: "no wrong action"}
	case s.Guess >= 0: // the participant has answered
		letter := string(rune('a' + s.Guess))
		return answer{mark: letter, text: s.Ask + " " + s.Choices[s.Guess]}
	}
	return answer{mark: "?", text: s.Ask}
}

// detailLines returns the failure and the answers of the selected seat, after a blank line.
func (m *Model) detailLines(s Seat) (lines []string) {
	t := m.cfg.Theme
	if s.Problem != "" {
		oneLine := strings.Join(strings.Fields(s.Problem), " ")
		text := fmt.Sprintf("seat %d: %s", s.Number, component.Clean(oneLine))
		lines = component.Paragraph(t, style.Bad, "  ", text, m.w-4)
	}
	if s.Snapshot != nil && s.Snapshot.Lesson != nil {
		answers := answersOf(t, s.Snapshot.Lesson)
		if len(answers) > 0 {
			lines = append(lines, "  "+t.Paint(style.Strong, "answers of "+s.Title())+t.Paint(style.Dim, " (only first results count)"))
		}
		for _, a := range answers {
			lines = append(lines, component.WrapHanging("  "+a.mark+" ", a.text, m.w-4)...)
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return append([]string{""}, lines...)
}
