package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrNotInExercise is returned for an action that an [Exercise] does not allow.
var ErrNotInExercise = errors.New("not allowed during the exercise")

// wrongMax is the maximum length of Exercise.Wrong.
const wrongMax = 99

// Exercise grades the actions of a learner who must repair a hidden fault. The only remedy is the
// action that undoes the fault, on the same target. The zero value is an inactive exercise. It is not
// safe for concurrent use, but a copy does not change when the original does.
type Exercise struct {
	Repaired bool     // the learner has applied the remedy
	Wrong    []string // actions that did not repair the fault, such as "restart n2", oldest first

	remedy   string
	cleanups []string // actions that undo one of the wrong actions
}

// NewExercise returns the exercise for a hidden fault. The target is empty for a cluster-wide fault.
func NewExercise(hidden Verb, target string) Exercise {
	return Exercise{remedy: describeAction(hidden.Undo, target)}
}

func describeAction(verb, target string) string { return strings.TrimSpace(verb + " " + target) }

// Active reports whether the hidden fault is still in effect.
func (e *Exercise) Active() bool { return e.remedy != "" && !e.Repaired }

// Admit refuses the actions that could remove a fault without a diagnosis: those that apply to all
// nodes, and those that destroy data. A refused action counts as wrong, and the error wraps
// [ErrNotInExercise]. The result does not depend on the hidden fault.
func (e *Exercise) Admit(v Verb, target string) error {
	why := ""
	switch {
	case !e.Active(), v.Name == CatchUpLimit, v.Group == GroupLoad && v.Repairs():
		return nil
	case v.LosesSynced:
		why = "it destroys data"
	case v.Group == GroupLoad:
		why = "only normal-load may change the load"
	case target == "":
		why = "choose one node"
	default:
		return nil
	}
	e.AddWrong(describeAction(v.Name, target))
	return fmt.Errorf("%w: %s", ErrNotInExercise, why)
}

// Record grades an action that has run. An action that undoes an earlier wrong action is not wrong.
func (e *Exercise) Record(v Verb, target string) {
	action := describeAction(v.Name, target)
	switch i := slices.Index(e.cleanups, action); {
	case !e.Active(), v.Name == CatchUpLimit:
	case action == e.remedy:
		e.Repaired = true
	case i >= 0:
		e.cleanups = slices.Delete(slices.Clone(e.cleanups), i, i+1)
	default:
		e.AddWrong(action)
		if undo := describeAction(v.Undo, target); v.Undo != "" && !slices.Contains(e.cleanups, undo) {
			e.cleanups = append(slices.Clip(e.cleanups), undo)
		}
	}
}

// AddWrong counts an action that cannot repair a fault, such as purging a queue.
func (e *Exercise) AddWrong(action string) {
	if e.Active() && len(e.Wrong) < wrongMax {
		e.Wrong = append(slices.Clip(e.Wrong), action)
	}
}
