package broker

import (
	"sync"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/proposal"
	"baton/node/pkg/sleep"
)

// flowControl enforces the limits of a bounded queue. Usage is the index's total plus the reserved
// messages. A message stays reserved until the applier reports it or its proposal fails, so the
// limit holds at all times. Lock it before dispatcher.mu.
//
// Dead letters and moved messages may enter a full queue, and then count toward its usage.
type flowControl struct {
	sync.Mutex
	reserved  capacity.Ledger
	pending   atomic.Int64 // reserved messages, including reservations in progress
	waiting   map[*Session]struct{}
	why       string // the limit that blocked the most recent producer
	refusedAt int64  // number of messages at the last refusal; 0 if a later send succeeded
	// blocksSchedule is true if a scheduled message waits for space.
	blocksSchedule bool
}

// A reservation is the capacity that a message or transaction needs in one bounded queue.
type reservation struct {
	queue           *storedQueue
	messages, bytes int64
	each            []reservedMessage
}

type reservedMessage struct {
	id    string
	bytes int64
}

// mergeReservations adds reservations to t.reservations, keeping one entry per queue.
func (t *transaction) mergeReservations(more []reservation) {
	for _, added := range more {
		i, found := t.reservationIndex[added.queue.name]
		if !found {
			if t.reservationIndex == nil {
				t.reservationIndex = map[string]int{}
			}
			t.reservationIndex[added.queue.name] = len(t.reservations)
			t.reservations = append(t.reservations, added)
			continue
		}
		merged := &t.reservations[i]
		merged.messages += added.messages
		merged.bytes += added.bytes
		merged.each = append(merged.each, added.each...)
	}
}

// tryReserve reserves queue capacity and attaches the reservation to the proposal. It returns
// ErrFull if the queue is full. A non-nil session is then notified whenever space may be available,
// until a reservation succeeds or stopWaiting is called.
func (x *reservation) tryReserve(p *proposal.Proposal, s *Session) error {
	d := x.lockFlow()
	defer d.flow.Unlock()
	used := d.usage()
	why, err := capacity.Check(d.name, &d.policy.Limits, used, x.usage())
	if err != nil {
		d.flow.pending.Add(-x.messages) // lockFlow has added them
		d.flow.refusedAt = used.Messages
		if s != nil {
			if d.flow.waiting == nil {
				d.flow.waiting = map[*Session]struct{}{}
			}
			d.flow.waiting[s] = struct{}{}
			d.flow.why = why
		}
		return err
	}
	delete(d.flow.waiting, s)
	d.flow.refusedAt = 0
	d.addReservation(p, x)
	return nil
}

// fits reports whether tryReserve may succeed. If not, the queue wakes the scheduler when it has more space.
func (x reservation) fits() bool {
	d := x.queue.broker.queues.find(x.queue.name)
	if d == nil {
		return true // the queue was dropped, so it is empty
	}
	d.flow.Lock()
	defer d.flow.Unlock()
	_, err := capacity.Check(d.name, &d.policy.Limits, d.usage(), x.usage())
	if err != nil {
		d.flow.blocksSchedule = true
		return false
	}
	return true
}

func (x reservation) usage() capacity.Usage {
	return capacity.Usage{Messages: x.messages, Bytes: x.bytes}
}

// usage returns the indexed and the reserved messages of the queue. The caller holds d.flow.
func (d *storedQueue) usage() capacity.Usage {
	messages, bytes := d.indexedUsage()
	reserved, reservedBytes := d.flow.reserved.Reserved()
	return capacity.Usage{Messages: messages + reserved, Bytes: bytes + reservedBytes}
}

// reserveUnchecked is like tryReserve, but succeeds even if the queue is full.
func (x *reservation) reserveUnchecked(p *proposal.Proposal) {
	d := x.lockFlow()
	defer d.flow.Unlock()
	d.addReservation(p, x)
}

// lockFlow returns the reservation's queue with its flow control state locked. If x.queue was dropped, lockFlow
// replaces it with the current queue of that name, which it creates if necessary. It adds x.messages to
// flow.pending, which prevents the queue from being dropped. A caller that reserves nothing must subtract them.
func (x *reservation) lockFlow() *storedQueue {
	for {
		d := x.queue
		d.flow.Lock()
		d.flow.pending.Add(x.messages)
		d.mu.Lock()
		dropped := d.state == closed
		d.mu.Unlock()
		if !dropped {
			return d
		}
		d.flow.pending.Add(-x.messages)
		d.flow.Unlock()
		x.queue = d.broker.queues.findOrAdd(d.name)
	}
}

// addReservation records the reservation and attaches it to the proposal. The caller holds d.flow.
func (d *storedQueue) addReservation(p *proposal.Proposal, x *reservation) {
	p.Attach(*x)
	for _, m := range x.each {
		d.flow.reserved.Reserve(m.id, m.bytes)
	}
}

// releaseMessage releases the reservation of a message that is now indexed or will never be stored.
// The caller holds d.flow.
func (d *storedQueue) releaseMessage(id string) {
	if d.flow.reserved.Release(id) {
		d.flow.pending.Add(-1)
	}
}

// indexedUsage returns the queue's usage according to the index. It excludes messages that the
// applier has not reported yet, because they are still reserved. Their bytes are briefly counted
// twice. The caller holds d.flow.
func (d *storedQueue) indexedUsage() (messages, bytes int64) {
	d.mu.Lock()
	levels := d.queue.Levels()
	d.mu.Unlock()
	for _, level := range levels {
		info, ok := d.broker.store.Index().Queue(destination.Level(d.name, level.Priority))
		if !ok {
			continue
		}
		depth := int64(info.Depth)
		lastIndexed := int64(info.Next) - 1
		lastReported := int64(level.Last)
		unreported := max(lastIndexed-lastReported, 0)
		messages += max(depth-unreported, 0)
		bytes += int64(info.Bytes)
	}
	return messages, bytes
}

// End releases the reservation unless its messages are in the log. The applier releases the
// reservation of each stored message when that message reaches the index.
func (x reservation) End(o Outcome) {
	if o.Stored() {
		return
	}
	d := x.queue
	d.flow.Lock()
	for _, m := range x.each {
		d.releaseMessage(m.id)
	}
	d.wakeProducers()
	d.flow.Unlock()
	d.broker.queues.dropIfUnused(d)
}

// appendReservation appends the reservation for a message that is not routed, if its queue is bounded.
func (b *Broker) appendReservation(list []reservation, name, id string, size int) []reservation {
	if b.cfg.Policies == nil || !destination.Consumable(name) {
		return list
	}
	d := b.queues.findOrPlaceholder(name)
	if !d.policy.Limits.Bounded() {
		return list
	}
	return append(list, reservationFor(d, id, size))
}

func reservationFor(d *storedQueue, id string, size int) reservation {
	n := int64(size)
	return reservation{queue: d, messages: 1, bytes: n, each: []reservedMessage{{id, n}}}
}

// wakeProducers wakes the senders that wait for space in the queue. The caller holds d.flow.
func (d *storedQueue) wakeProducers() {
	for s := range d.flow.waiting {
		sleep.Wake(s.blocked.wake)
	}
	if d.flow.blocksSchedule {
		d.flow.blocksSchedule = false
		d.broker.scheduler.NoteSpace()
	}
}

// stopWaiting ends the notifications that a failed tryReserve has started for the session.
func (d *storedQueue) stopWaiting(s *Session) {
	d.flow.Lock()
	defer d.flow.Unlock()
	delete(d.flow.waiting, s)
}
