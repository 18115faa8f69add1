package lessonfile

import (
	"cmp"
	"fmt"

	"baton/node/pkg/textfmt"
)

// This file counts the lines that the console cannot omit from a step. A test in tui/page/lesson compares the
// result with the real screen.

// Size of the text of a step on a terminal of 80x24, in cells.
const (
	paneWidth = 76
	paneRows  = 19

	audienceRow = 1 // the votes on a question
)

func (p *parser) checkRows(line int, what string, rows int) {
	if rows > paneRows {
		p.failf(line, "%s does not fit a terminal of 80x24: it needs %d rows, and the screen has %d; shorten it, or split it",
			what, rows, paneRows)
	}
}

// pictureWarnings says if the console omits the picture of a step at 80x24.
func (p *parser) pictureWarnings(s Step) []string {
	picture := cmp.Or(s.Show, ShowTimeline)
	pictureRows := p.nodes + 2 // with the border, or the scales of the diagram
	switch picture {
	case ShowElection:
		pictureRows = max(p.nodes, 2) + 3 // with the border and the column titles
	case ShowReplay: // until the replay begins
		picture = ShowTimeline
	}
	textRows := stepRows(s)
	if s.Question != "" {
		textRows -= audienceRow
	}
	if textRows+pictureRows <= paneRows {
		return nil
	}
	return []string{fmt.Sprintf("line %d: a terminal of 80x24 omits the picture %q, because the step needs %d rows, "+
		"and the picture leaves %d: shorten the step, or split it", s.Line, picture, textRows, paneRows-pictureRows)}
}

// rows returns the number of lines of texts that are indented by the given number of cells.
func rows(indent int, texts ...string) (count int) {
	for _, text := range texts {
		count += len(textfmt.WrapLines(text, paneWidth-indent))
	}
	return count
}

// sample replaces the placeholders of a text with values of their usual length.
func sample(text string) string {
	const sentence = "A sentence of the length that the longest of these placeholders usually expands to on the screen."
	return Expand(text, func(word string) string {
		switch word {
		case "winner", "aside", "problem":
			return sentence
		case "flags":
			return "--zk 127.0.0.1:12345 --zk-path /baton/lesson"
		case "outage", "elapsed", "oldest", "confirmed", "received", "rejected", "lost", "depth":
			return "123456"
		}
		return "n1"
	})
}

// ruleRows returns the rows of the screen that ends a lesson.
func ruleRows(rule string) int {
	const otherRows = 5 // the outcome, the score, and the next lesson with its key
	return rows(0, "The rule: "+rule) + otherRows
}

// stepRows returns the rows of the longest stage of a step.
func stepRows(s Step) int {
	const itemIndent, markIndent, keyRow = 4, 2, 1
	title, story := rows(0, s.Title), rows(0, sample(s.Text))
	question, checks, waiting := rows(0, sample(s.Question)), 0, 0
	for _, c := range s.Expect {
		checks += rows(itemIndent, sample(c.Text))
		waiting = max(waiting, rows(0, "Waiting until "+sample(c.Text)+"."))
	}
	checks, waiting = max(checks, 1), max(waiting, 1)
	hint := 0
	if s.Hint != "" {
		hint = rows(0, "Hint: "+sample(s.Hint))
	}
	explanation := rows(0, sample(s.Explain)) + keyRow

	if s.Task != "" {
		verdict := 1
		for _, c := range s.Never {
			verdict = max(verdict, rows(markIndent, "No point, because this has happened: "+sample(c.Text)+". The task stays open."))
		}
		task := rows(0, "Task: "+sample(s.Task)) + verdict
		return title + max(max(story, hint+waiting)+task+checks, verdict+explanation)
	}
	if s.Question == "" {
		if s.Do.Verb == "" && s.Show != ShowReplay { // the text stays on the screen
			return title + max(story+checks+waiting, hint+checks+waiting, story+explanation)
		}
		return title + max(max(story, hint)+keyRow+checks, hint+checks+waiting, explanation)
	}
	choices, longestChoice, verdict, answer := 0, 0, 0, ""
	for _, c := range s.Choices {
		choices += rows(itemIndent, sample(c.Text))
		longestChoice = max(longestChoice, rows(itemIndent, sample(c.Text)))
		if c.Right {
			answer = " The answer is a: " + sample(c.Text) + "."
		}
	}
	for _, c := range s.Choices {
		verdict = max(verdict, rows(markIndent, "Incorrect. "+sample(c.Why)+answer))
	}
	asking := max(story, hint) + question + choices + keyRow
	watching := hint + question + longestChoice + checks + waiting
	return title + audienceRow + max(asking, watching, verdict+explanation)
}
