package idle

import (
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/storage"
	"baton/node/broker/policy"
	"baton/store/record"
)

// Queues is the set of persistent queues.
type Queues interface {
	// Load loads the stored queues that satisfy a condition, which creates their timers.
	Load(wanted func(name string) bool)
	// HasGroup reports whether a queue belongs to a consumer group of a virtual topic.
	HasGroup(name string) bool
}

// A Queue is a persistent queue that has an inactive timeout.
type Queue interface {
	// ConfirmIdle reports whether the queue is unused and its timer has expired. It also returns the
	// stored priority levels. If keep is true or the queue is in use, it restarts the timer.
	ConfirmIdle(keep bool) (levels []storage.Level, idle bool)
	// DropIfUnused forgets a queue that has no stored level.
	DropIfUnused()
}

type queueRemover struct {
	*Remover
	queue  Queue
	name   string
	policy *policy.Policy
}

// NewQueueTimer returns the running timer of a queue, or nil if its policy has no inactive timeout.
func (r *Remover) NewQueueTimer(q Queue, name string, p *policy.Policy) *Timer {
	if p.IdleTimeout == 0 {
		return nil
	}
	return r.NewTimer(queueRemover{r, q, name, p}, p.IdleTimeout)
}

// loadQueuesWithTimeout loads the stored queues that have an inactive timeout, which starts their
// timers. It does nothing if no rule has such a timeout.
func (r *Remover) loadQueuesWithTimeout() {
	rules := r.policies
	hasQueueTimeout := func(x policy.Rule) bool { return x.Match.Kind == destination.Queue && x.Policy.IdleTimeout > 0 }
	if slices.ContainsFunc(rules, hasQueueTimeout) {
		r.queues.Load(func(name string) bool {
			return !destination.Internal(name) && rules.Lookup(destination.Queue, name).IdleTimeout > 0
		})
	}
}

// AddRemovalIfIdle implements Removable.
//
// The checks only avoid needless removals. Safety comes from the index, which ignores the deletion
// of a queue that has a message, and recreates a queue for a later message. A send, transaction,
// scheduled message or dead letter that is in progress therefore needs no check.
//
// The queue of a virtual topic's consumer group is kept, because the group still collects messages,
// unless the policy removes idle groups.
func (r queueRemover) AddRemovalIfIdle(p *proposal.Proposal) {
	keep := !r.policy.RemoveIdleGroups && r.queues.HasGroup(r.name)
	levels, idle := r.queue.ConfirmIdle(keep)
	if !idle {
		return
	}
	if len(levels) == 0 {
		r.queue.DropIfUnused()
		return
	}

	for _, l := range levels {
		const sizeHint = 1024
		p.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: l.Name}.AppendTo, sizeHint)
	}
	p.Attach(proposal.ResourceFunc(func(o proposal.Outcome) {
		if o.End == proposal.Committed {
			r.LogRemoval(r.name, "no messages and no consumers for "+r.policy.IdleTimeout.String())
		}
	}))
}
