package lesson

import (
	"fmt"
	"time"

	"github.com/charmbracelet/x/ansi"
)

// This file has the parts of a session that apply to the steps of a file. The caller of each method of Session
// must hold s.mu.

// updateScript passes the latest state to the current step. A step without an action begins its checks as soon as
// the cluster is ready.
func (s *Session) updateScript(step *Step, v *StepView) {
	o := &s.mu.observation
	for i, earlier := range s.mu.steps {
		if earlier.script != nil && earlier.script.revise != nil {
			s.mu.view.Steps[i].Explain = earlier.script.revise(&o.Now)
		}
	}
	if step.script == nil || v.Ready {
		return
	}
	step.script.run.observe(&o.Now)
	switch {
	case o.Acted:
		step.script.followTransfer(o)
		if o.duringAction || (step.script.byLearner && o.Now.UserIsActing) {
			step.script.extendAction(o.Now.At)
		}
	case step.awaited(o) != "":
		if o.Now.Leader != "" { // a moment without a leader must not change the texts
			s.expandTexts()
		}
	case step.Verb == "":
		s.startObserving(*step, o.Now.At)
	default:
		step.Target(o) // the texts of the checks can contain the step's own names
		s.expandTexts()
	}
}

// expandTexts replaces the placeholders in the texts that the current step shows before its action.
func (s *Session) expandTexts() {
	m := &s.mu
	if m.view.Step >= len(m.steps) {
		return
	}
	step, v := &m.steps[m.view.Step], &m.view.Steps[m.view.Step]
	o := m.observation
	o.AtAction = o.Now
	o.Acted = false
	v.Story = step.expand(&o, step.Story)
	if step.script != nil && step.script.run.last.node == "" && v.Story != step.Story { // its placeholders have no values yet
		v.Story = ""
	}
	if v.Task != nil {
		v.Task.Text = step.expand(&o, step.Task)
	}
	v.Hint = step.expand(&o, step.Hint)
	v.Ask = step.expand(&o, step.Question)
	v.Choices = step.expandAll(&o, step.Choices)
	for i, c := range step.Checks {
		v.Checks[i].Text = step.expand(&o, c.Text)
	}
}

// expand replaces the placeholders of a text, if a file describes the step.
func (step *Step) expand(o *Observation, text string) string {
	if step.script == nil {
		return text
	}
	return step.script.expand(o, text)
}

// expandAll returns a new slice with the expanded texts.
func (step *Step) expandAll(o *Observation, texts []string) (expanded []string) {
	for _, text := range texts {
		expanded = append(expanded, step.expand(o, text))
	}
	return expanded
}

// patience is how long a step waits for a condition before it shows what is true instead.
const patience = 5 * time.Second

// seenMax is the greatest width of StepView.Seen, in cells.
const seenMax = 120

// openCondition returns the expectation for which the current step waits, or nil.
func (s *Session) openCondition(step *Step, v *StepView) *condition {
	i := firstOpenCheck(v)
	if i < 0 || !s.mu.observation.Acted {
		return nil
	}
	return step.Checks[i].source
}

// describeDelay returns the value of StepView.Seen.
func (s *Session) describeDelay(step *Step, v *StepView) string {
	o := &s.mu.observation
	waited := o.Now.At.Sub(s.mu.progressAt)
	seen := ""
	switch c := s.openCondition(step, v); {
	case step.script == nil || v.Waiting == "" || o.duringAction || (c != nil && c.deferred):
	case c == nil && waited > patience:
		seen = describeNodes(o) + "; " + describeSends(o)
	case c != nil && waited > patience+c.For:
		seen = c.describe(o)
	}
	return ansi.Truncate(seen, seenMax, "...")
}

// describeWait returns the end of the message for a step that has timed out. It is empty unless a file describes the step,
// or the step is part of the final check.
func (s *Session) describeWait(step *Step, v *StepView) string {
	o := &s.mu.observation
	switch c := s.openCondition(step, v); {
	case step.final:
		return " (seen: " + describeNodes(o) + "; " + describeProblems(o) + ")"
	case step.script == nil:
		return ""
	case c != nil:
		return c.details(o)
	}
	return fmt.Sprintf(" (line %d; seen: %s)", step.script.Line, describeCluster(o))
}

// details returns the line of a check and what was seen, in parentheses after a space. It is empty unless a file
// describes the check.
func (c Check) details(o *Observation) string {
	if c.source == nil {
		return ""
	}
	return c.source.details(o)
}

// locateAction returns the prefix of the message for a failed action of the step with the given number. It is
// empty unless a file describes the step, or the step is part of the final check.
func (step *Step) locateAction(number int) string {
	if step.final {
		return step.name(number) + ": "
	}
	if step.script == nil {
		return ""
	}
	return fmt.Sprintf("step %d: line %d: ", number, step.script.Do.Line)
}
