package cluster

import (
	"context"
	"fmt"

	"baton/demo/fault"
)

// InjectHidden is like [Cluster.Do], but leaves only the symptoms of the fault visible, and starts a
// [fault.Exercise] that grades all later actions. The fault appears in no event, failover cause or node
// log. [Cluster.Links] omits partitions until the fault is repaired or the exercise is ended.
func (c *Cluster) InjectHidden(ctx context.Context, verb, target string) error {
	v, ok := fault.FindVerb(verb)
	if !ok {
		return fmt.Errorf("%w: unknown action %q", fault.ErrInvalid, verb)
	}
	v.Hidden = true
	c.updateExercise(func(e *fault.Exercise) { *e = fault.NewExercise(v, target) })
	return actions()[v.Name](ctx, c, v, target)
}

// Exercise returns the state of the latest exercise.
func (c *Cluster) Exercise() (state *fault.Exercise) {
	c.updateExercise(func(e *fault.Exercise) { state = new(*e) })
	return state
}

// EndExercise stops hiding the fault and grading actions. It does not repair the fault.
func (c *Cluster) EndExercise() {
	c.updateExercise(func(e *fault.Exercise) { *e = fault.Exercise{} })
}

// RecordQueueAction grades a change to a queue or a client, which does not pass through [Cluster.Do].
func (c *Cluster) RecordQueueAction(action string) {
	c.updateExercise(func(e *fault.Exercise) { e.AddWrong(action) })
}

func (c *Cluster) updateExercise(update func(*fault.Exercise)) {
	c.exercise.Lock()
	defer c.exercise.Unlock()
	update(&c.exercise.state)
}
