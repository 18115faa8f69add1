package fault

import (
	"slices"
	"strings"
)

// wrongMax is the maximum length of Exercise.Wrong.
const wrongMax = 99

// Defect is a part of a cluster that does not work, such as the disk of n2.
type Defect struct {
	Part Part
	Node string // name of the process; empty for a part of the load
}

// Part is a component that a fault can impair.
type Part uint8

// Parts of a process and of the load.
const (
	PartProcess   Part = iota + 1 // the process is down or paused
	PartNetwork                   // a link is partitioned, delayed or throttled
	PartDisk                      // the disk is full, slow or hung
	PartOutput                    // nobody reads the log output
	PartConsumers                 // the consumers are paused
	PartRate                      // the producers or the consumers do not run at their normal speed
)

// Exercise grades the actions of a learner who must repair a hidden fault. It grades an action by its
// effect, so every action that removes the fault is a remedy. The zero value is an inactive exercise.
// It is not safe for concurrent use, but a copy does not change when the original does.
type Exercise struct {
	Repaired bool     // an action has removed the hidden fault
	Wrong    []string // actions that repaired nothing, such as "restart n2", oldest first

	hidden Defect
}

// NewExercise returns the exercise for a hidden fault. The fault must stop a process, impair the
// network or the disk of the target, or pause the consumers.
func NewExercise(hidden Verb, target string) Exercise {
	parts := map[Group]Part{
		GroupProcess: PartProcess,
		GroupNetwork: PartNetwork,
		GroupDisk:    PartDisk,
		GroupLoad:    PartConsumers,
	}
	return Exercise{hidden: Defect{Part: parts[hidden.Group], Node: target}}
}

// Active reports whether the hidden fault is still in effect.
func (e *Exercise) Active() bool { return e.hidden != Defect{} && !e.Repaired }

// Record grades an action, given the defects of the cluster before and after it. Removing the hidden defect
// sets Repaired, and removing no defect is wrong. An action that removes another defect is not wrong. It
// may undo an earlier mistake, or start a node that has exited.
func (e *Exercise) Record(v Verb, target string, before, after []Defect) {
	if !e.Active() || v.Name == CatchUpLimit {
		return
	}
	removed := slices.DeleteFunc(slices.Clone(before), func(d Defect) bool { return slices.Contains(after, d) })
	e.Repaired = slices.Contains(removed, e.hidden)
	if len(removed) == 0 {
		e.AddWrong(strings.TrimSpace(v.Name + " " + target))
	}
}

// AddWrong counts an action that cannot repair a fault, such as purging a queue. It does nothing
// unless the exercise is active, and keeps only the first wrongMax actions.
func (e *Exercise) AddWrong(action string) {
	if e.Active() && len(e.Wrong) < wrongMax {
		e.Wrong = append(slices.Clip(e.Wrong), action) // Clip keeps copies of the exercise independent
	}
}
