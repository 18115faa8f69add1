package broker

import (
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/proposal"
	"baton/node/broker/queue"
	"baton/node/broker/storage"
	"baton/store/record"
)

// An ExpiredSubscription is a durable subscription that was removed after its offline timeout.
type ExpiredSubscription struct {
	ClientID, Name string
	Topic          string // in STOMP notation
	Timeout        time.Duration
	Messages       uint64 // size of the discarded backlog
}

// A durableRemover removes one durable subscription after its offline timeout.
type durableRemover struct {
	ds *durables
	d  *durable
}

// newOfflineTimer returns the timer of a durable subscription, or nil if it has no offline timeout.
// For the consumer group of a virtual topic, the policy of its queue applies instead.
func (ds *durables) newOfflineTimer(d *durable) *idleTimer {
	if d.ClientID == "" {
		return ds.newGroupTimer(d)
	}
	return ds.b.newIdleTimer(durableRemover{ds, d}, ds.b.cfg.Policies.Lookup(destination.Topic, d.topics[0].Name).IdleTimeout)
}

// addRemovalIfIdle implements removable.
func (r durableRemover) addRemovalIfIdle(p *proposal.Proposal) {
	ds, id := r.ds, durableID{r.d.ClientID, r.d.Name}
	unsettled := false // a prepared transaction, an ack or a dead letter is in progress
	if d := ds.b.queues.find(r.d.queue); d != nil {
		d.updateQueue(func(q *queue.Queue) { unsettled = q.HasUnsettled() })
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.inUse[id] {
		r.d.idleTimer.restart()
	}
	if unsettled || ds.byID[id] != r.d || ds.changes[id] != nil || !r.d.idleTimer.hasExpired() {
		return
	}
	p.Add(record.TypeUnsubscribe, record.Unsubscribe{ClientID: id.client, Name: id.name}.AppendTo, 1024)
	ds.beginChangeLocked(p, id, byTimeout)
}

// reportExpiry reports a removed subscription with its backlog. It must run before the purge.
func (ds *durables) reportExpiry(d *durable) {
	if d.ClientID == "" { // a consumer group has no backlog when it is removed
		ds.b.removalLog.Add(destination.QueueNamed(d.Name).String(), "the consumer group had no messages and no consumers for "+d.idleTimer.timeout.String())
		return
	}
	x := ExpiredSubscription{ClientID: d.ClientID, Name: d.Name, Topic: destination.Join(d.topics), Timeout: d.idleTimer.timeout}
	levels, _ := ds.b.store.Levels(d.queue) // the queue does not exist before its first message
	x.Messages = storage.CountMessages(levels)
	ds.b.cfg.OnSubscriptionExpired(x)
}
