package runreport

import (
	"fmt"
	"strings"

	"baton/node/pkg/textfmt"
)

// Lesson is the handout for a lesson: the questions, predictions, observed results and
// explanations.
type Lesson struct {
	Name   string       `json:"lesson"`
	Title  string       `json:"title"`
	Failed string       `json:"failed,omitempty"` // reason why the lesson ended before its last step
	Rule   string       `json:"rule,omitempty"`   // what the lesson teaches; set if the lesson is complete
	Steps  []LessonStep `json:"steps"`            // steps that the lesson reached
	Scores []Score      `json:"scores,omitempty"` // audience scores, cumulative over all lessons
}

// LessonStep is one step of a lesson handout.
type LessonStep struct {
	Title       string   `json:"title"`
	Story       string   `json:"story"`
	Task        string   `json:"task,omitempty"`
	TaskResult  string   `json:"task_result,omitempty"` // sentence that says whether the task has earned its point
	Question    string   `json:"question,omitempty"`
	Choices     []string `json:"choices,omitempty"`
	WhyWrong    []string `json:"why_wrong,omitempty"` // reason against each choice; empty for the correct one
	Guess       string   `json:"guess,omitempty"`     // answer that the learner or trainer predicted
	Answer      string   `json:"answer,omitempty"`    // text of the correct choice
	Audience    []int    `json:"audience,omitempty"`  // number of audience votes for each choice
	Action      string   `json:"action,omitempty"`
	Wrong       []string `json:"wrong_actions,omitempty"` // actions that did not repair the hidden fault
	Observed    []string `json:"observed"`
	Explanation string   `json:"explanation,omitempty"`

	Results SyncResults `json:"results,omitempty"` // results of the sync modes that have run so far
}

// Score counts the correct predictions of one audience member.
type Score struct {
	Name  string `json:"name"`
	Right int    `json:"right"`
	Asked int    `json:"asked"`
}

// choiceLines formats each choice with its letter and its number of audience votes.
func (s LessonStep) choiceLines() []string {
	var out []string
	for i, c := range s.Choices {
		line := fmt.Sprintf("%c  %s", 'a'+i, c)
		if i < len(s.Audience) {
			line += fmt.Sprintf(" (audience: %d)", s.Audience[i])
		}
		out = append(out, line)
	}
	return out
}

// closingParagraphs returns the result, the reasons against the wrong choices, and the explanation. Some may be empty.
func (s LessonStep) closingParagraphs() []string {
	paragraphs := []string{s.resultText()}
	for i, reason := range s.WhyWrong {
		if reason != "" {
			paragraphs = append(paragraphs, fmt.Sprintf("Why not %c: %s", 'a'+i, reason))
		}
	}
	return append(paragraphs, s.Explanation)
}

// resultText returns a sentence that compares the prediction with the correct answer. For a repair, it
// lists the wrong actions instead.
func (s LessonStep) resultText() string {
	switch {
	case s.Task != "":
		return s.TaskResult
	case len(s.Wrong) > 0:
		return "Actions that did not repair the fault: " + strings.Join(s.Wrong, ", ") + "."
	case s.Answer == "": // the step has no question, or has not passed
		return ""
	case s.Guess == "":
		return "Result: " + textfmt.Sentence(s.Answer)
	case s.Guess == s.Answer:
		return "Predicted correctly: " + textfmt.Sentence(s.Answer)
	}
	return "Predicted: " + textfmt.Sentence(s.Guess) + " Result: " + textfmt.Sentence(s.Answer)
}

// Text renders the handout as plain text.
func (l Lesson) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Lesson: %s\n", l.Title)
	for i, s := range l.Steps {
		fmt.Fprintf(&b, "\n  %d  %s\n", i+1, s.Title)
		s.writeText(&b)
	}
	if l.Failed != "" {
		b.WriteString("\n")
		writeWrapped(&b, "  ! ", "not completed: "+l.Failed)
	}
	if l.Rule != "" {
		b.WriteString("\n")
		writeWrapped(&b, "  ", "The rule: "+l.Rule)
	}
	for _, s := range l.Scores {
		fmt.Fprintf(&b, "  %s: %d of %d predictions were correct\n", s.Name, s.Right, s.Asked)
	}
	return b.String()
}

// writeText writes the body of a step as plain text.
func (s LessonStep) writeText(b *strings.Builder) {
	writeLines(b, "     ", s.Story)
	if s.Task != "" {
		writeLines(b, "     ", "Task: "+s.Task)
	}
	if s.Question != "" {
		writeWrapped(b, "     ? ", s.Question)
	}
	for _, c := range s.choiceLines() {
		letter, text, _ := strings.Cut(c, "  ")
		writeWrapped(b, "       "+letter+"  ", text)
	}
	if s.Action != "" {
		fmt.Fprintf(b, "     > %s\n", s.Action)
	}
	for _, c := range s.Observed {
		writeWrapped(b, "     + ", c)
	}
	b.WriteString(s.Results.Text("     "))
	for _, t := range s.closingParagraphs() {
		writeLines(b, "     ", t)
	}
}

// writeLines writes wrapped and indented text, and keeps its line breaks.
func writeLines(b *strings.Builder, indent, text string) {
	for line := range strings.Lines(text) {
		if line == "\n" {
			b.WriteString(line)
		}
		writeWrapped(b, indent, line)
	}
}

// Markdown renders the handout as Markdown.
func (l Lesson) Markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "## Lesson: %s\n", escapeMarkdown(l.Title))
	for i, s := range l.Steps {
		fmt.Fprintf(&b, "\n### %d. %s\n", i+1, escapeMarkdown(s.Title))
		s.writeMarkdown(&b)
	}
	if l.Failed != "" {
		fmt.Fprintf(&b, "\n**Not completed: %s**\n", escapeMarkdown(l.Failed))
	}
	if l.Rule != "" {
		fmt.Fprintf(&b, "\n**The rule:** %s\n", escapeMarkdown(l.Rule))
	}
	if len(l.Scores) > 0 {
		b.WriteString("\n| participant | correct | questions |\n|---|--:|--:|\n")
	}
	for _, s := range l.Scores {
		fmt.Fprintf(&b, "| %s | %d | %d |\n", escapeMarkdown(s.Name), s.Right, s.Asked)
	}
	return b.String()
}

// writeMarkdown writes the body of a step as Markdown.
func (s LessonStep) writeMarkdown(b *strings.Builder) {
	if s.Story != "" {
		fmt.Fprintf(b, "\n%s\n", escapeMarkdownLines(s.Story))
	}
	if s.Task != "" {
		fmt.Fprintf(b, "\n**Task:** %s\n", escapeMarkdownLines(s.Task))
	}
	if s.Question != "" {
		fmt.Fprintf(b, "\n**%s**\n\n", escapeMarkdown(s.Question))
	}
	for _, c := range s.choiceLines() {
		fmt.Fprintf(b, "- %s\n", escapeMarkdown(c))
	}
	if s.Action != "" {
		fmt.Fprintf(b, "\nAction: %s. Observed:\n", escapeMarkdown(s.Action))
	} else if len(s.Observed) > 0 {
		b.WriteString("\nObserved:\n")
	}
	b.WriteString("\n")
	for _, c := range s.Observed {
		fmt.Fprintf(b, "- %s\n", escapeMarkdown(c))
	}
	s.Results.writeMarkdown(b)
	for _, t := range s.closingParagraphs() {
		if t != "" {
			fmt.Fprintf(b, "\n%s\n", escapeMarkdownLines(t))
		}
	}
}
