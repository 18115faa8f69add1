package lesson

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/node/pkg/textfmt"
)

// This file has the parts of a session that apply to a task, which is a step whose action the learner chooses. The
// caller of each unexported method must hold s.mu.

// adaptStep returns a step in the form that suits the session. Without a learner, the solution of a task is an
// ordinary action. Without a console, there is no replay.
func (s *Session) adaptStep(step Step) Step {
	if s.auto || s.lesson.Pace > 0 {
		step.Story = strings.TrimSpace(step.Story + "\n" + step.Task)
		step.Task = ""
	}
	if step.Task != "" {
		step.script.byLearner = true
	}
	if s.auto && step.Verb == VerbReplay {
		step.Label = "skip the replay"
		step.Checks = nil
	}
	return step
}

// admitsTask reports whether step i is a task that can take an action in the given state. A task that needs a healthy
// cluster waits for one, but it stays open once it has opened.
func (s *Session) admitsTask(i int, state State) bool {
	m := &s.mu
	task := m.view.Steps[i].Task
	if task == nil || task.Open {
		return task != nil
	}
	return !(m.disturbed && m.steps[i].Independent) && (i > 0 || isUnderLoad(&Observation{Now: state}))
}

// updateTask opens the task of the current step when it can, and holds back its checks until the first action has ended.
func (s *Session) updateTask(v *StepView) {
	m := &s.mu
	if v.Task == nil {
		return
	}
	v.Task.Open = s.admitsTask(m.view.Step, m.observation.Now)
	m.disturbed = m.disturbed && !v.Task.Open
	isFirstState := m.observation.Now.At.Equal(m.firstActionSeen)
	if !isFirstState && !m.observation.Now.UserIsActing {
		m.firstActionSeen = time.Time{}
	}
	m.observation.duringAction = m.observation.duringAction || !m.firstActionSeen.IsZero()
}

// acceptTaskAction counts an action of the learner for the task of step i. The first action begins the checks.
func (s *Session) acceptTaskAction(i int, previous State, action fault.Action) {
	m := &s.mu
	v := &m.view.Steps[i]
	earlier := v.Action
	if !v.Acted {
		s.acceptAction(i, previous, action)
		m.firstActionSeen = m.observation.Now.At
	}
	v.Action = joinActions(earlier, action.String())
	v.Task.Open = true
	v.Task.Actions = append(slices.Clip(v.Task.Actions), action.String())
	if limit := v.Task.ActionsMax; limit > 0 && len(v.Task.Actions) > limit {
		v.Task.lose("it took more than " + textfmt.Count(limit, "action"))
	}
}

func joinActions(earlier, next string) string { return strings.TrimPrefix(earlier+", "+next, ", ") }

// lose records why the point is lost, unless it is lost already.
func (t *TaskView) lose(reason string) {
	if t.Lost == "" {
		t.Lost = reason
	}
}

// Solve performs the solution of the open task, which loses its point. It returns [ErrNoAction] if no task is open, or
// if the solution is running. After any other error, the task stays open. Solve may block for up to [StepTimeout].
func (s *Session) Solve(ctx context.Context) error {
	s.refresh(ctx) // the solution's target can depend on the learner's last action
	s.mu.Lock()
	defer s.mu.Unlock()
	m := &s.mu
	task := m.view.OpenTask()
	if task == nil || m.acting {
		return ErrNoAction
	}
	task.lose("the solution was used")
	step, v := m.steps[m.view.Step], &m.view.Steps[m.view.Step]
	if awaited := step.awaited(&m.observation); awaited != "" {
		return fmt.Errorf("cannot run the solution until %s", awaited)
	}
	isFirst := !v.Acted
	if isFirst {
		s.startObserving(step, time.Now())
		v.Acted = true
	}
	target := step.Target(&m.observation)
	step.script.run.noteAction(step.script.Do.Verb, target, &m.observation.Now)
	err := s.runAction(ctx, step.Verb, target)
	if err == nil {
		v.Action = joinActions(v.Action, step.describeAction(target)+" (the solution)")
		return nil
	}
	if isFirst && len(task.Actions) == 0 && !v.Ready { // the checks still wait for an action
		m.observation.Acted = false
		v.Acted = false
	}
	return fmt.Errorf("the solution (%s) failed: %w", step.describeAction(target), err)
}

// leaveTask takes the point of a task that the learner leaves after an action.
func (s *Session) leaveTask() {
	if task := s.mu.view.OpenTask(); task != nil && len(task.Actions) > 0 {
		task.lose("the task was left after an action")
	}
}

// EndReplay reports that the console has ended the replay for which the current step waits. Otherwise it does nothing.
func (s *Session) EndReplay() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.view.AwaitsReplay() {
		s.mu.steps[s.mu.view.Step].script.replayed = true
	}
}
