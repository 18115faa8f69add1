package broker

import (
	"baton/node/broker/destination"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/storage"
	"baton/store/record"
)

// This file is the path by which messages enter queues. These limits apply:
//
//	                              queues and backlogs   store
//	send, publish, route          yes                   yes
//	recurring scheduled message   yes                   yes
//	delayed message               yes                   if it gets several copies
//	dead letter, move, retry      no                    if it stores a shared body again
//
// A message that only changes its queue needs no space in the store, so a full store can be drained.

// noSizeHint is the size hint for a batch whose final size is unknown.
const noSizeHint = 0

// A demand is the capacity that messages need to enter their queues.
type demand struct {
	store     capacity.Demand
	queues    []reservation
	overfill  bool // the messages count toward the limits of the queues, but may exceed them
	published []publication

	// If there is no space, the session and the waiter learn when there may be. Both may be nil.
	session *Session
	waiter  *waiter
}

// addToQueues reserves capacity for messages, and calls write to add their records to the proposal. On
// failure it leaves the proposal unchanged. Errors: ErrFull, and those of write.
//
// A transaction and a blocked send write their records first, and call reserveCapacity later.
func (b *Broker) addToQueues(p *proposal.Proposal, d demand, write func() error) error {
	before := p.Resources()
	err := b.reserveCapacity(p, d)
	if err != nil {
		return err
	}
	err = write()
	if err != nil {
		p.ReleaseSince(before)
	}
	return err
}

// reserveCapacity reserves all of a demand and attaches the reservations to the proposal, or reserves
// nothing and returns ErrFull. The publications hold their own reservations.
func (b *Broker) reserveCapacity(p *proposal.Proposal, d demand) error {
	before := p.Resources()
	if err := b.reserveStored(p, d); err != nil {
		d.waiter.StopWaiting() // a sender blocked by a full queue must not delay other topic senders
		p.ReleaseSince(before)
		return err
	}
	if !mayBlock(d.published) {
		d.waiter.StopWaiting()
		return nil
	}
	if err := b.reserveBacklogs(d.published, d.waiter); err != nil {
		p.ReleaseSince(before)
		return err
	}
	return nil
}

// reserveStored reserves capacity in the store and in the bounded queues. On failure, it tells the waiter
// how to test for space, and the caller releases the partial reservations.
func (b *Broker) reserveStored(p *proposal.Proposal, d demand) error {
	err := b.storeLimit.Reserve(p, d.store)
	if err != nil {
		store := d.store
		d.waiter.setRetryCondition(func() bool { return b.storeLimit.Fits(store) })
		return err
	}
	for i := range d.queues {
		inQueue := &d.queues[i]
		if d.overfill {
			inQueue.reserveUnchecked(p)
			continue
		}
		err = inQueue.tryReserve(p, d.session)
		if err != nil {
			d.waiter.setRetryCondition(inQueue.fits)
			return err
		}
	}
	return nil
}

// addMessage adds the routed message to a batch if it fits. It completes d with the message's queues and
// publications. The hint is the expected batch size in bytes. Errors: ErrFull, ErrMessageSize.
func (r *router) addMessage(p *messageBatch, m *record.Message, hint int, d demand) error {
	d.queues = r.reservations
	d.published = r.staged.published
	return r.broker.addToQueues(&p.Proposal, d, func() error { return r.addTo(p, *m, hint) })
}

// storeDemand returns what a producer's send of the routed message needs from the store.
func (r *router) storeDemand(m *record.Message) capacity.Demand {
	return capacity.Demand{Grows: len(r.targets) > 0, NonPersistent: m.NonPersistent}
}

// demand returns the capacity that a transaction needs for its commit.
func (t *transaction) demand() demand {
	return demand{
		store:     capacity.Demand{Grows: t.HasRecords(), NonPersistent: !t.hasPersistent},
		queues:    t.reservations,
		published: t.published,
	}
}

// addMoved adds copies of one message without routing them. The same proposal must remove the messages in
// `from`, which the copies replace. The store limit applies only if that removal does not free the body,
// because the body is then stored twice. addMoved empties the group, also on failure. Errors: ErrFull,
// ErrMessageSize.
func (b *Broker) addMoved(p *proposal.Proposal, copies *message.CopyGroup, from []storage.Key) error {
	var store capacity.Demand
	storeIsLimited := b.cfg.StoreBytes > 0
	if storeIsLimited && !b.store.FreesBody(from) {
		body := copies.Body()
		store = capacity.Demand{Grows: true, Bytes: int64(message.RecordSize(&body))}
	}
	return b.addUnrouted(p, copies, demand{store: store})
}

// addUnrouted adds copies of one message to their queues, even if these are full. It empties the group,
// also on failure. Errors: ErrFull if the store lacks space for d, and ErrMessageSize.
func (b *Broker) addUnrouted(p *proposal.Proposal, copies *message.CopyGroup, d demand) error {
	group := *copies
	*copies = message.CopyGroup{}
	d.overfill = true
	body := group.Body()
	size := message.RecordSize(&body)
	for level := range group.Queues {
		name, _ := destination.SplitLevel(level)
		d.queues = b.appendReservation(d.queues, name, body.ID, size)
	}
	return b.addToQueues(p, d, func() error {
		before := p.Savepoint()
		group.Flush(p, noSizeHint)
		return p.Check(before)
	})
}
