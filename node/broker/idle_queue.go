package broker

import (
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/proposal"
	"baton/node/broker/storage"
	"baton/store/record"
)

// loadQueuesWithTimeout loads the stored queues that have an inactive timeout, which starts their
// timers. It does nothing if no rule has such a timeout.
func (b *Broker) loadQueuesWithTimeout() {
	rules := b.cfg.Policies
	if slices.ContainsFunc(rules, func(r policy.Rule) bool { return r.Match.Kind == destination.Queue && r.Policy.IdleTimeout > 0 }) {
		b.queues.loadQueues(func(name string) bool {
			return !destination.Internal(name) && rules.Lookup(destination.Queue, name).IdleTimeout > 0
		})
	}
}

// addRemovalIfIdle implements removable.
//
// The checks only avoid needless removals. Safety comes from the index, which ignores the deletion
// of a queue that has a message, and recreates a queue for a later message. A send, transaction,
// scheduled message or dead letter that is in progress therefore needs no check.
//
// The queue of a virtual topic's consumer group is kept, because the group still collects messages,
// unless the policy removes idle groups.
func (d *dispatcher) addRemovalIfIdle(p *proposal.Proposal) {
	b := d.b
	exempt := !d.policy.RemoveIdleGroups && b.durables.findByID(durableID{name: d.name}) != nil
	d.mu.Lock()
	levels, _ := b.store.Levels(d.name) // the only error is ErrNoQueue
	if exempt || d.isActive(levels) {
		d.idleTimer.restart()
	}
	idle := d.idleTimer.hasExpired() && !d.running && d.flow.pending.Load() == 0
	if idle {
		d.deleting = false
	}
	if idle && len(levels) == 0 { // QueueDeleted keeps a level that is still in use
		for _, l := range d.queue.Levels() {
			d.queue.DropLevel(l.Priority)
		}
	}
	d.mu.Unlock()
	switch {
	case !idle:
	case len(levels) == 0:
		b.queues.dropIfUnused(d)
	default:
		for _, l := range levels {
			p.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: l.Name}.AppendTo, 1024)
		}
		p.Attach(proposal.ResourceFunc(func(o Outcome) {
			if o.End == Committed {
				b.removalLog.Add(destination.LogName(d.name), "no messages and no consumers for "+d.policy.IdleTimeout.String())
			}
		}))
	}
}

// isActive reports whether the queue is paused or declared, or has messages, consumers or producers.
// The caller holds d.mu.
func (d *dispatcher) isActive(levels []storage.Level) bool {
	return d.b.store.IsPaused(d.name) || d.b.queues.declared[d.name] || d.producers > 0 || len(d.queue.Consumers()) > 0 || storage.CountMessages(levels) > 0
}

// A groupRemover removes an inactive consumer group. The group needs its own timer, because its queue
// does not exist before the first message.
type groupRemover struct {
	ds *durables
	d  *durable
}

// newGroupTimer returns the timer of a consumer group, or nil if the policy keeps the group.
func (ds *durables) newGroupTimer(d *durable) *idleTimer {
	p := ds.b.cfg.Policies.Lookup(destination.Queue, d.Name)
	if !p.RemoveIdleGroups {
		return nil
	}
	return ds.b.newIdleTimer(groupRemover{ds, d}, p.IdleTimeout)
}

// addRemovalIfIdle implements removable. It waits until the group's queue has been removed. A message
// that arrives during the removal of the group stays in the queue.
func (r groupRemover) addRemovalIfIdle(p *proposal.Proposal) {
	ds, id := r.ds, durableID{name: r.d.Name}
	d := ds.b.queues.find(id.name)
	active := ds.b.queues.hasWildcardConsumer(id.name)
	if d != nil {
		levels, _ := ds.b.store.Levels(id.name) // the only error is ErrNoQueue
		d.mu.Lock()
		active = active || d.isActive(levels)
		d.mu.Unlock()
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if active || ds.members[id.name] > 0 {
		r.d.idleTimer.restart()
	}
	if d != nil || ds.byID[id] != r.d || ds.changes[id] != nil || !r.d.idleTimer.hasExpired() {
		return
	}
	p.Add(record.TypeUnsubscribe, record.Unsubscribe{Name: id.name}.AppendTo, 1024)
	ds.beginChangeLocked(p, id, byTimeout)
}
