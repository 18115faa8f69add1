package runreport

import (
	"fmt"
	"strings"
)

// LessonScore is the score of a workshop's participant in all runs of one lesson.
type LessonScore struct {
	Lesson    string `json:"lesson"`
	Right     int    `json:"right"`
	Asked     int    `json:"asked"`
	Completed bool   `json:"completed"`
}

// LessonScores holds one score for each lesson that a participant has begun.
type LessonScores []LessonScore

// summary returns the sum of the scores as a paragraph.
func (scores LessonScores) summary() string {
	var right, asked int
	for _, s := range scores {
		right += s.Right
		asked += s.Asked
	}
	return fmt.Sprintf("Score: %d of %d. Only the first result of each question or task counts.", right, asked)
}

// text returns the score in one line.
func (s LessonScore) text() string {
	state := "not completed"
	if s.Completed {
		state = "completed"
	}
	return fmt.Sprintf("%s: %d of %d, %s", s.Lesson, s.Right, s.Asked, state)
}

func (scores LessonScores) writeText(b *strings.Builder) {
	if len(scores) > 0 {
		b.WriteString("\n" + scores.summary() + "\n")
	}
	for _, s := range scores {
		writeWrapped(b, "  ", s.text())
	}
}

func (scores LessonScores) writeMarkdown(b *strings.Builder) {
	if len(scores) > 0 {
		b.WriteString("\n## Score\n\n" + scores.summary() + "\n\n")
	}
	for _, s := range scores {
		b.WriteString("- " + escapeMarkdown(s.text()) + "\n")
	}
}
