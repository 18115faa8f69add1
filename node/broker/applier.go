package broker

import (
	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/store/record"
)

// Duplicate tells that a message was not put into a queue, which was given one
// with the same id before. Its producer is told what every producer is told.
func (b *Broker) Duplicate(name string, e *record.Enqueue) {
	name, _ = destination.SplitLevel(name)
	q := b.queues.find(name)
	if q == nil || q.flow.some.Load() == 0 {
		return
	}
	q.flow.Lock()
	defer q.flow.Unlock()
	q.arrived(e.Message.ID) // it never will, and so there is room
	q.roomier()
}

// Redelivered tells how often messages came back by now. This broker said so
// itself; one that begins reads it from the index.
func (b *Broker) Redelivered(name string, messages []record.Redelivered) {}

// Enqueued tells that a message is committed and in the index. The applier
// calls it in log order. e may be nil; its body is not kept.
func (b *Broker) Enqueued(name string, seq record.Sequence, at record.Position, size int, e *record.Enqueue) {
	switch name {
	case destination.Schedule:
	case destination.Prepared:
		b.xa.stored(Entry{Sequence: seq, Position: at, Size: size}, e)
	default:
		name, priority := destination.SplitLevel(name)
		for !b.queues.findOrAdd(name).enqueued(priority, seq, at, size, e) {
		}
	}
	if e != nil && e.Message.Deadline != 0 { // last, because the scheduler looks up the queue
		b.scheduler.noteDeadline(e.Message.Deadline)
	}
}

// Acked tells that the removal of messages is committed and in the index. The
// applier calls it in log order. Sequences that are gone already are ignored.
func (b *Broker) Acked(name string, seqs []record.Sequence) {
	if !destination.Consumable(name) {
		return
	}
	name, priority := destination.SplitLevel(name)
	if d := b.queues.find(name); d != nil {
		d.acked(priority, seqs)
	}
}

// Moved tells that the record of a message is at another position of the log
// now, and in the index. The old one may soon be gone.
func (b *Broker) Moved(name string, seq record.Sequence, at record.Position, size int) {
	name, priority := destination.SplitLevel(name)
	if d := b.queues.find(name); d != nil {
		d.change(func(q *queue.Queue) { q.Moved(priority, seq, at) })
	}
}

// Paused tells that deliveries from a queue are to stop, or to go on. That is
// committed, and in the index.
func (b *Broker) Paused(name string, paused bool) {
	if d := b.queues.find(name); d != nil {
		d.change(func(q *queue.Queue) { q.Pause(paused) })
	}
}

// QueueDeleted tells that a queue, which was empty, is not in the index any
// more.
func (b *Broker) QueueDeleted(name string) {
	name, priority := destination.SplitLevel(name)
	d := b.queues.find(name)
	if d == nil {
		return
	}
	d.mu.Lock()
	if !d.running {
		d.queue.Forget(priority)
	}
	unused := d.unused()
	d.mu.Unlock()
	if !unused {
		return
	}
	b.queues.forget(d)
	if b.durables.find(durableID{name: name}) != nil { // the queue consumed a virtual topic
		b.durables.purge(name)
	}
}

// Subscribed reports a committed durable subscription whose record is at position at. It replaces
// any subscription with the same client ID and name.
func (b *Broker) Subscribed(at record.Position, s *record.Subscribe) {
	b.durables.put(Durable{Subscribe: *s, Position: at})
}

// Unsubscribed reports that the deletion of a durable subscription is committed.
func (b *Broker) Unsubscribed(clientID, name string) { b.durables.remove(durableID{clientID, name}) }
