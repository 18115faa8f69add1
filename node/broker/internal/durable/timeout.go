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
	ds *Table
	d  *subscription
}

// newOfflineTimer returns the timer of a durable subscription, or nil if it has no offline timeout.
// For the consumer group of a virtual topic, the policy of its queue applies instead.
func (ds *Table) newOfflineTimer(d *subscription) *idle.Timer {
	if d.ClientID == "" {
		return ds.newGroupTimer(d)
	}
	return ds.timers.NewTimer(durableRemover{ds, d}, ds.cfg.Policies.Lookup(destination.Topic, d.topics[0].Name).IdleTimeout)
}

// AddRemovalIfIdle implements idle.Removable.
func (r durableRemover) AddRemovalIfIdle(p *proposal.Proposal) {
	ds := r.ds
	id := key{client: r.d.ClientID, name: r.d.Name}
	unsettled := ds.queues.HasUnsettled(r.d.queue)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.inUse[id] {
		r.d.idleTimer.Restart()
	}
	if unsettled || !ds.hasTimedOutLocked(id, r.d) {
		return
	}
	p.Add(record.TypeUnsubscribe, record.Unsubscribe{ClientID: id.client, Name: id.name}.AppendTo, 1024)
	ds.beginChangeLocked(p, id, byTimeout)
}

// hasTimedOutLocked reports whether the idle timer of d has expired, and d is neither replaced nor being
// changed. The caller holds ds.mu.
func (ds *Table) hasTimedOutLocked(id key, d *subscription) bool {
	isCurrent := ds.byID[id] == d && ds.changes[id] == nil
	return isCurrent && d.idleTimer.HasExpired()
}

// reportExpiry reports a removed subscription with its backlog. It must run before the purge.
func (ds *Table) reportExpiry(d *subscription) {
	if d.ClientID == "" { // a consumer group has no backlog when it is removed
		ds.timers.LogRemoval(d.Name, "the consumer group had no messages and no consumers for "+d.idleTimer.Timeout().String())
		return
	}
	x := Expired{ClientID: d.ClientID, Name: d.Name, Topic: destination.Join(d.topics), Timeout: d.idleTimer.Timeout()}
	levels, _ := ds.term.Store().Levels(d.queue) // the queue does not exist before its first message
	x.Messages = storage.CountMessages(levels)
	ds.cfg.OnExpired(x)
}

// A groupRemover removes an inactive consumer group. The group needs its own timer, because its queue
// does not exist before the first message.
type groupRemover struct {
	ds *Table
	d  *subscription
}

// newGroupTimer returns the timer of a consumer group, or nil if the policy keeps the group.
func (ds *Table) newGroupTimer(d *subscription) *idle.Timer {
	p := ds.cfg.Policies.Lookup(destination.Queue, d.Name)
	if !p.RemoveIdleGroups {
		return nil
	}
	return ds.timers.NewTimer(groupRemover{ds, d}, p.IdleTimeout)
}

// AddRemovalIfIdle implements idle.Removable. It waits until the group's queue has been removed. A message
// that arrives during the removal of the group stays in the queue.
func (r groupRemover) AddRemovalIfIdle(p *proposal.Proposal) {
	ds := r.ds
	id := key{name: r.d.Name}
	exists, active := ds.queues.Activity(id.name)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if active || ds.members[id.name] > 0 {
		r.d.idleTimer.Restart()
	}
	if exists || !ds.hasTimedOutLocked(id, r.d) {
		return
	}
	p.Add(record.TypeUnsubscribe, record.Unsubscribe{Name: id.name}.AppendTo, 1024)
	ds.beginChangeLocked(p, id, byTimeout)
}
