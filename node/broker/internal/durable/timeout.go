package durable

import (
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/idle"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/storage"
	"baton/store/record"
)

// Expired describes a durable subscription that was removed after its offline timeout.
type Expired struct {
	ClientID, Name string
	Topic          string // in STOMP notation
	Timeout        time.Duration
	Messages       uint64 // size of the discarded backlog
}

// A durableRemover removes one durable subscription after its offline timeout.
type durableRemover struct {
	table *Table
	sub   *subscription
}

// newOfflineTimer returns the timer of a durable subscription, or nil if it has no offline timeout.
// For the consumer group of a virtual topic, the policy of its queue applies instead.
func (ds *Table) newOfflineTimer(sub *subscription) *idle.Timer {
	if sub.isGroup() {
		return ds.newGroupTimer(sub)
	}
	topicPolicy := ds.cfg.Policies.Lookup(destination.Topic, sub.topics[0].Name)
	return ds.timers.NewTimer(durableRemover{ds, sub}, topicPolicy.IdleTimeout)
}

// AddRemovalIfIdle implements idle.Removable. It adds the Unsubscribe record if the offline timeout has
// expired and no message of the queue is being settled. It restarts the timer of a subscription that is in
// use.
func (r durableRemover) AddRemovalIfIdle(p *proposal.Proposal) {
	ds := r.table
	id := key{client: r.sub.ClientID, name: r.sub.Name}
	unsettled := ds.queues.HasUnsettled(r.sub.queue)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.inUse[id] {
		r.sub.idleTimer.Restart()
	}
	if unsettled || !ds.hasTimedOutLocked(id, r.sub) {
		return
	}
	removal := record.Unsubscribe{ClientID: id.client, Name: id.name}
	const sizeHint = 1024
	p.Add(record.TypeUnsubscribe, removal.AppendTo, sizeHint)
	ds.beginChangeLocked(p, id, byTimeout)
}

// hasTimedOutLocked reports whether the idle timer of d has expired, and d is neither replaced nor being
// changed. The caller holds ds.mu.
func (ds *Table) hasTimedOutLocked(id key, d *subscription) bool {
	isCurrent := ds.byID[id] == d && ds.changes[id] == nil
	return isCurrent && d.idleTimer.HasExpired()
}

// reportExpiry reports a removed subscription with its backlog. It must run before the purge.
func (ds *Table) reportExpiry(sub *subscription) {
	if sub.isGroup() { // a consumer group has no backlog when it is removed
		ds.timers.LogRemoval(sub.Name, "the consumer group had no messages and no consumers for "+sub.idleTimer.Timeout().String())
		return
	}
	expired := Expired{
		ClientID: sub.ClientID,
		Name:     sub.Name,
		Topic:    destination.Join(sub.topics),
		Timeout:  sub.idleTimer.Timeout(),
	}
	levels, _ := ds.term.Store().Levels(sub.queue) // the queue does not exist before its first message
	expired.Messages = storage.CountMessages(levels)
	ds.cfg.OnExpired(expired)
}

// A groupRemover removes an inactive consumer group. The group needs its own timer, because its queue
// does not exist before the first message.
type groupRemover struct {
	table *Table
	sub   *subscription
}

// newGroupTimer returns the timer of a consumer group, or nil if the policy keeps the group.
func (ds *Table) newGroupTimer(d *subscription) *idle.Timer {
	p := ds.cfg.Policies.Lookup(destination.Queue, d.Name)
	if !p.RemoveIdleGroups {
		return nil
	}
	return ds.timers.NewTimer(groupRemover{ds, d}, p.IdleTimeout)
}

// AddRemovalIfIdle implements idle.Removable. It adds the Unsubscribe record only after the group's queue has
// been removed. It restarts the timer of a group that is in use. A message that arrives during the removal of
// the group stays in the queue.
func (r groupRemover) AddRemovalIfIdle(p *proposal.Proposal) {
	ds := r.table
	id := key{name: r.sub.Name}
	exists, active := ds.queues.Activity(id.name)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if active || ds.members[id.name] > 0 {
		r.sub.idleTimer.Restart()
	}
	if exists || !ds.hasTimedOutLocked(id, r.sub) {
		return
	}
	removal := record.Unsubscribe{Name: id.name}
	const sizeHint = 1024
	p.Add(record.TypeUnsubscribe, removal.AppendTo, sizeHint)
	ds.beginChangeLocked(p, id, byTimeout)
}
