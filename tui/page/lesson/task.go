package lesson

import (
	"context"
	"fmt"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/lesson"
	"baton/node/pkg/textfmt"
	"baton/tui/data"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/style"
)

// This file holds the key, the text and the notices of a task, which is a step whose action the learner chooses.

// taskKeys returns the binding that runs the solution. A nonempty disabled is the reason why it is unavailable.
func (p *Page) taskKeys(disabled string) keymap.Map {
	if p.ctx.Live.Lesson.OpenTask() == nil {
		return nil
	}
	lessons := p.ctx.Lessons
	solve := func(ctx context.Context) tea.Msg { return doneMsg{err: lessons.Solve(ctx)} }
	return keymap.Map{{
		Keys:     []string{"H"},
		Label:    "solution",
		Help:     "run the solution, and lose the task's point",
		InFooter: true,
		Mutates:  true,
		Disabled: disabled,
		Run:      func() tea.Cmd { return p.ctx.Async(lesson.StepTimeout, solve) },
	}}
}

// reportTask tells a learner on another screen that a task has lost its point, or is done.
func (p *Page) reportTask() tea.Cmd {
	l := p.ctx.Live.Lesson
	before := p.task
	p.task = l.OpenTask()
	if before == nil && p.task != nil {
		p.showHint = false // the hint of an earlier step must not reveal this solution
	}
	if before == nil || !l.InProgress() || l.Watched || p.ctx.Screen == page.LessonScreen {
		return nil
	}
	switch step := l.Steps[l.Step]; {
	case step.Task == nil:
	case step.Ready:
		return p.ctx.Status.Info("the task is done; press 7 to continue the lesson")
	case step.Task.Lost != before.Lost && step.Task.Lost != "":
		return p.ctx.Status.Error("no point, because " + step.Task.Lost)
	}
	return nil
}

// addTask appends what the learner must achieve, and the keys and the number of actions while the task is open.
func (p *textBuilder) addTask(s data.LessonStep) {
	task := s.Task
	if task == nil {
		return
	}
	p.addParagraph(rankIf(s.Ready, rankAnswered), style.Accent, "Task: "+task.Text)
	switch {
	case s.Ready || !task.Open:
	case p.l.Watched:
		p.addParagraph(rankRequired, style.Dim, "The trainer solves this task.")
	case task.Lost != "":
		p.addWarning("No point, because " + task.Lost + ". The task stays open.")
	default:
		text := "choose an action"
		if task.ActionsMax > 0 {
			text += fmt.Sprintf(" (%d of %d used)", len(task.Actions), task.ActionsMax)
		}
		if !s.Acted {
			text += "; the checks begin with the first one"
		}
		p.addKeyHint("x", text)
	}
}

// addTaskResult appends whether a task that has passed has earned its point.
func (p *textBuilder) addTaskResult(task *lesson.TaskView) {
	switch {
	case task == nil || p.l.Watched:
	case task.Lost != "":
		p.addWarning("Done, but no point, because " + task.Lost + ".")
	default:
		text := "Done with " + textfmt.Count(len(task.Actions), "action") + ". You get the point."
		p.addItem(rankRequired, p.t.Paint(style.Good, p.t.Glyphs.OK), style.Good, text)
	}
}
