package broker

import (
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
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
// The queue of a virtual topic's consumer group is kept, because the group still collects messages.
func (d *dispatcher) addRemovalIfIdle(p *proposal) {
	b := d.b
	exempt := b.store.isPaused(d.name) || b.durables.findByID(durableID{name: d.name}) != nil
	d.mu.Lock()
	levels, _ := b.store.indexLevels(d.name) // the only error is ErrNoQueue
	if exempt || d.producers > 0 || len(d.queue.Consumers()) > 0 || slices.ContainsFunc(levels, func(l indexLevel) bool { return l.Depth > 0 }) {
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
			p.addRecord(record.TypeDeleteQueue, record.DeleteQueue{Queue: l.Name}.AppendTo, 1024)
		}
		p.attachResource(resourceFunc(func(o Outcome) {
			if o.End == Committed {
				b.removalLog.addEvent(d.logName(), "no messages and no consumers for "+d.policy.IdleTimeout.String())
			}
		}))
	}
}
