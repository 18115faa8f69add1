package lesson

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"baton/demo/fault"
)

// This file decides what a session does with the actions that the learner performs outside the lesson
// screen. The first rule that applies decides:
//
//  1. An action is ignored if it has no effect, if the learner is repairing a hidden fault, or if the last
//     step has passed.
//  2. The action of the current step, or of the next step after a passed one, counts as that step's action. If that
//     step is a task, any action counts. In an open task, this rule precedes rule 1.
//  3. A reversible action is an experiment, if the next action needs only a healthy cluster. The lesson waits
//     until the cluster has recovered.
//  4. Any other action interrupts the lesson, because its explanations would no longer be true.
//
// The caller of each method must hold s.mu.

// handleLearner applies the rules to what has happened since the previous state.
func (s *Session) handleLearner(previous State) {
	m := &s.mu
	now := m.observation.Now
	_, hadDefect := s.unexpectedDefect(&previous)
	m.disturbed = m.disturbed && (hadDefect || !now.AllInSync)
	for _, action := range now.Actions {
		if action.Seq > lastActionSeq(previous) && !m.finished {
			s.handleAction(action, previous)
		}
	}
	if m.finished || m.view.Incident {
		return
	}
	i, pending := s.pendingStep()
	if !pending {
		return
	}
	_, hasDefect := s.unexpectedDefect(&now)
	m.disturbed = m.disturbed || hasDefect
	performed := m.steps[i].Performed
	changes := Observation{Now: now, AtStart: previous, AtAction: previous, Notes: m.observation.Notes}
	command := fault.Action{Verb: "a baton command"}
	switch {
	case performed == nil || m.disturbed || !performed(&changes):
	case m.view.Steps[i].Task != nil:
		s.acceptTaskAction(i, previous, command)
	default:
		s.acceptAction(i, previous, command)
	}
}

// lastActionSeq returns the sequence number of the newest action in a state, or 0 if it has none.
func lastActionSeq(s State) uint64 {
	if len(s.Actions) == 0 {
		return 0
	}
	return s.Actions[len(s.Actions)-1].Seq
}

// handleAction applies the rules to one action. previous is the last state without that action.
func (s *Session) handleAction(action fault.Action, previous State) {
	m := &s.mu
	if m.view.OpenTask() != nil {
		s.acceptTaskAction(m.view.Step, previous, action)
		return
	}
	lastStepPassed := m.view.Steps[len(m.steps)-1].Ready
	if !action.HasEffect() || m.view.Incident || lastStepPassed || s.repeatsAction(action) {
		return
	}
	i, pending := s.pendingStep()
	if pending && m.view.Steps[i].Task != nil {
		if s.admitsTask(i, previous) {
			s.acceptTaskAction(i, previous, action)
		} else {
			m.disturbed = true
		}
		return
	}
	if pending && !m.disturbed {
		switch s.compareAction(m.steps[i], action, previous) {
		case wholeAction:
			s.acceptAction(i, previous, action)
			return
		case partOfAction:
			s.enterStep(i, previous)
			return
		}
	}
	begun := slices.ContainsFunc(m.view.Steps, func(v StepView) bool { return v.Acted })
	needsOnlyHealth := !begun || (pending && m.steps[i].Independent)
	if needsOnlyHealth && action.Reversible() {
		m.disturbed = true
		return
	}
	m.view.Interrupted = true
	s.failLesson(fmt.Sprintf("the action %q was not part of step %d", action, m.view.Step+1))
}

// pendingStep returns the index of the step whose action can come next. That is the current step, or the
// next one if the current step has passed. It reports false if that step has no action left to perform.
func (s *Session) pendingStep() (index int, pending bool) {
	m := &s.mu
	i := m.view.Step
	if m.view.Steps[i].Ready {
		i++
	}
	return i, i < len(m.steps) && m.steps[i].Verb != "" && !m.view.Steps[i].Acted && !m.acting
}

// repeatsAction reports whether an action repeats the performed action of the current step without harm.
// A fault that is already in effect does not change, and neither does a repair that is in progress.
func (s *Session) repeatsAction(action fault.Action) bool {
	m := &s.mu
	verb, _ := fault.FindVerb(action.Verb)
	isTask := m.view.Steps[m.view.Step].Task != nil // the learner may have chosen another action than the step's
	idempotent := (verb.Undo != "" && !isTask) || action.IsRepair()
	return m.observation.Acted && idempotent && matchAction(m.steps[m.view.Step].Verb, m.target, action) != otherAction
}

// match is the relation between an action of the learner and the action of a step.
type match uint8

const (
	otherAction  match = iota
	partOfAction       // the action repairs some of the defects that the step repairs
	wholeAction
)

// compareAction compares an action with that of a step, as the step would have performed it in the
// previous state.
func (s *Session) compareAction(step Step, action fault.Action, previous State) match {
	if previous.Leader == "" && !action.IsRepair() { // the roles of the nodes were unknown
		return otherAction
	}
	target := ""
	if step.Target != nil {
		notes := maps.Clone(s.mu.observation.Notes) // Target stores notes
		target = step.Target(&Observation{Now: previous, AtStart: previous, AtAction: previous, Chosen: action.Target, Notes: notes})
	}
	return matchAction(step.Verb, target, action)
}

// matchAction compares an action with the verb and the target of a step.
func matchAction(verb, target string, action fault.Action) match {
	verbs, target := consoleForm(verb, target)
	if !slices.Contains(verbs, action.Verb) {
		return otherAction
	}
	if action.IsRepair() {
		return matchRepair(verbs, target, action)
	}
	v, _ := fault.FindVerb(action.Verb)
	if action.Target == target || (action.Target == "" && v.TargetOptional) {
		return wholeAction
	}
	return otherAction
}

// matchRepair compares two repairs by the defects that they remove. The step's repair applies all verbs to
// the target.
func matchRepair(verbs []string, target string, action fault.Action) match {
	result := wholeAction
	for _, d := range action.Before {
		stepRepairs := slices.ContainsFunc(verbs, func(verb string) bool {
			return fault.Action{Verb: verb, Target: target}.Repairs(d)
		})
		if action.Repairs(d) && !stepRepairs {
			return otherAction
		}
		if stepRepairs && !action.Repairs(d) {
			result = partOfAction
		}
	}
	return result
}

// consoleForm returns the verbs and the target with which a learner performs the action of a step.
func consoleForm(verb, target string) ([]string, string) {
	switch verb {
	case "start", "start-all":
		return []string{"start", "start-all"}, target
	case VerbPowerOn:
		return []string{"start", "start-all", "heal"}, target
	case "stop-zookeeper":
		return []string{"stop", "kill"}, "zookeeper"
	case "kill-zookeeper", "pause-zookeeper":
		return []string{strings.TrimSuffix(verb, "-zookeeper")}, "zookeeper"
	case "start-zookeeper", "resume-zookeeper":
		return []string{strings.TrimSuffix(verb, "-zookeeper")}, target
	case "flip-tail":
		return []string{"flip-tail", "flip-log"}, target
	case VerbIsolateAndSend:
		return []string{"cut"}, target
	case VerbBlackoutDuringSync:
		return []string{blackout}, target
	}
	return []string{verb}, target
}

// enterStep begins step i, which is the current or the next step, in the given state.
func (s *Session) enterStep(i int, state State) {
	if i != s.mu.view.Step {
		s.advanceStep()
	}
	s.beginStep(state)
}

// acceptAction records that the learner has performed the action of step i after the previous state.
func (s *Session) acceptAction(i int, previous State, action fault.Action) {
	s.enterStep(i, previous)
	o := &s.mu.observation
	now := o.Now
	o.Now = previous // the step selects its target, and takes its notes, before the action
	o.Chosen = action.Target
	s.beginAction(s.mu.steps[i], previous.At.Add(-PollInterval)) // a node's event can arrive one poll late
	o.Now = now
	o.Chosen = ""
	o.LearnerActed = true
	s.mu.view.Steps[i].Action = action.String()
}

// unexpectedDefect returns a defect that the lesson has not caused, and reports whether there is one.
func (s *Session) unexpectedDefect(state *State) (fault.Defect, bool) {
	for _, d := range state.Defects {
		if !slices.Contains(s.mu.expected, d) {
			return d, true
		}
	}
	return fault.Defect{}, false
}

// updateWaiting sets what the current step waits for, unless it waits for the learner.
func (s *Session) updateWaiting(step *Step, v *StepView) {
	v.Waiting = ""
	v.NeedsUndo = false
	v.Seen = ""
	awaitsLearner := v.Do != "" || step.Repair || (v.Task != nil && v.Task.Open && !v.Acted)
	if v.Ready || awaitsLearner {
		return
	}
	defect, found := s.unexpectedDefect(&s.mu.observation.Now)
	open := firstOpenCheck(v)
	switch {
	case !v.Acted && found && !s.mu.view.Incident:
		v.Waiting = describeRepair(defect)
		v.NeedsUndo = true
		return
	case open >= 0 && (s.mu.observation.Acted || (step.Verb == "" && step.script == nil)):
		v.Waiting = step.Checks[open].source.awaited(v.Checks[open].Text)
	case s.mu.disturbed:
		v.Waiting = "all nodes are in sync again"
	case !v.Acted:
		v.Waiting = step.awaited(&s.mu.observation)
	}
	v.Seen = s.describeDelay(step, v)
}

// describeRepair returns the condition that holds when a defect is gone.
func describeRepair(d fault.Defect) string {
	switch d.Part {
	case fault.PartProcess:
		return d.Node + " is running again"
	case fault.PartNetwork:
		return "the network of " + d.Node + " is healed"
	case fault.PartDisk:
		return "the disk of " + d.Node + " is healed"
	case fault.PartOutput:
		return "the log output of " + d.Node + " is healed"
	}
	return "the producers and consumers run at their normal speed"
}
