package broker

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/store/record"
)

// flow is how a queue with limits slows down those who send to it. What it
// holds is in the index; what was admitted and is not there yet comes on top: it
// is counted until the applier has told of it, or its proposal has failed, so
// that the limit holds at every moment. Its lock comes before the queue's.
//
// The limit is for those who send. Dead letters, what the schedule sends, and
// what an operator moves go into a full queue too, and count there.
type flow struct {
	sync.Mutex
	messages, bytes int64               // admitted
	admitted        map[string]admitted // by the id of the message
	some            atomic.Int64        // how many those are, and who is about to add one
	waiting         map[*Session]struct{}
	why             string // of the last that had to wait
}

// admitted are the messages of one id that were let into a queue: clients may give
// several the same.
type admitted struct{ copies, bytes int64 }

// room is what a message, or a transaction, needs in a queue with limits.
type room struct {
	d               *dispatcher
	messages, bytes int64
	each            []sized
}

// sized is one message of a room.
type sized struct {
	id    string
	bytes int64
}

// merge adds rooms to others.
func merge(all, more []room) []room {
	for _, d := range more {
		i := slices.IndexFunc(all, func(x room) bool { return x.d.name == d.d.name })
		if i < 0 {
			all = append(all, d)
			continue
		}
		all[i].messages += d.messages
		all[i].bytes += d.bytes
		all[i].each = append(all[i].each, d.each...)
	}
	return all
}

// reserve lets into the queue what is about to be proposed. If there is no room
// for it the session, unless it is nil, is poked when there may be: until it
// reserves or stops waiting. Error: ErrFull.
func (x *room) reserve(p *proposal, s *Session) error {
	d := x.open()
	defer d.flow.Unlock()
	most := &d.policy.Limits
	messages, bytes := d.stored()
	messages, bytes = messages+d.flow.messages, bytes+d.flow.bytes
	why := ""
	switch {
	case messages == 0: // what does not fit into an empty queue never will
	case most.Messages > 0 && messages+x.messages > most.Messages:
		why = fmt.Sprintf("queue %q has %d messages, at most %d", d.name, messages, most.Messages)
	case most.Bytes > 0 && bytes+x.bytes > most.Bytes:
		why = fmt.Sprintf("queue %q has %d bytes, at most %d", d.name, bytes, most.Bytes)
	}
	if why != "" {
		d.flow.some.Add(-x.messages)
		if s != nil {
			if d.flow.waiting == nil {
				d.flow.waiting = map[*Session]struct{}{}
			}
			d.flow.waiting[s], d.flow.why = struct{}{}, why
		}
		return fmt.Errorf("%w: %s", ErrFull, why)
	}
	delete(d.flow.waiting, s)
	d.admit(p, x)
	return nil
}

// force is reserve for what is let in though there is no room.
func (x *room) force(p *proposal) {
	d := x.open()
	defer d.flow.Unlock()
	d.admit(p, x)
}

// open locks the flow of the queue, which is made if it is not in the table.
// From then on it is not dropped.
func (x *room) open() *dispatcher {
	for {
		d := x.d
		d.flow.Lock()
		d.flow.some.Add(x.messages)
		d.mu.Lock()
		dropped := d.dropped
		d.mu.Unlock()
		if !dropped {
			return d
		}
		d.flow.some.Add(-x.messages)
		d.flow.Unlock()
		x.d = d.b.queues.findOrAdd(d.name)
	}
}

// admit notes what is on its way. The caller holds the lock of the flow.
func (d *dispatcher) admit(p *proposal, x *room) {
	p.hold(*x)
	if d.flow.admitted == nil {
		d.flow.admitted = map[string]admitted{}
	}
	for _, m := range x.each {
		a := d.flow.admitted[m.id]
		d.flow.admitted[m.id] = admitted{a.copies + 1, a.bytes + m.bytes}
	}
	d.flow.messages += x.messages
	d.flow.bytes += x.bytes
}

// arrived forgets a message that is in the index now, or will never be. The
// caller holds the lock of the flow.
func (d *dispatcher) arrived(id string) {
	a, ok := d.flow.admitted[id]
	if !ok {
		return // it came from before this leadership, or as a second copy of what was forgotten
	}
	bytes := a.bytes / a.copies
	if a.copies > 1 {
		d.flow.admitted[id] = admitted{a.copies - 1, a.bytes - bytes}
	} else {
		delete(d.flow.admitted, id)
	}
	d.flow.messages--
	d.flow.bytes -= bytes
	d.flow.some.Add(-1)
}

// stored is what the index has of the queue, without the messages of which the
// applier has not told yet: they are among those admitted. Their bytes are in
// both for that moment. The caller holds the lock of the flow.
func (d *dispatcher) stored() (messages, bytes int64) {
	d.mu.Lock()
	known := d.queue.Levels()
	d.mu.Unlock()
	for _, l := range known {
		info, ok := d.b.cfg.Index.Queue(destination.Level(d.name, l.Priority))
		if !ok {
			continue
		}
		depth := int64(info.Depth)
		untold := max(int64(info.NextSequence)-1-int64(l.Last), 0)
		messages += max(depth-untold, 0)
		bytes += int64(info.Bytes)
	}
	return messages, bytes
}

// end releases the reservation unless its messages are in the log. The applier releases the
// reservation of each stored message when that message reaches the index.
func (x room) end(o Outcome) {
	if o.Stored() {
		return
	}
	d := x.d
	d.flow.Lock()
	for _, m := range x.each {
		d.arrived(m.id)
	}
	d.roomier()
	d.flow.Unlock()
	d.b.queues.forgetUnused(d)
}

// admitAnyway admits a message of the broker's own for a proposal, whatever the limits
// of its queue say.
func (b *Broker) admitAnyway(p *proposal, name string, m *record.Message) {
	if b.cfg.Policies == nil {
		return
	}
	d := b.queues.findOrAdd(name)
	if d.policy.Limits.Bounded() {
		x := roomOf(d, m)
		x.force(p)
	}
}

// roomOf is what one message needs.
func roomOf(d *dispatcher, m *record.Message) room {
	n := int64(recordSize(m))
	return room{d: d, messages: 1, bytes: n, each: []sized{{m.ID, n}}}
}

// roomier pokes those who wait. The caller holds the lock of the flow.
func (d *dispatcher) roomier() {
	for s := range d.flow.waiting {
		poke(s.blocked.wake)
	}
}

// stopWaiting ends a session's waiting.
func (d *dispatcher) stopWaiting(s *Session) {
	d.flow.Lock()
	defer d.flow.Unlock()
	delete(d.flow.waiting, s)
}

// blocked says how many sessions wait for room, and why.
func (d *dispatcher) blocked() (producers int, why string) {
	d.flow.Lock()
	defer d.flow.Unlock()
	if len(d.flow.waiting) == 0 {
		return 0, ""
	}
	return len(d.flow.waiting), d.flow.why
}

// reserve reserves room in queues and subscriber backlogs and attaches it to p. On failure it
// reserves nothing. stored is true if the send writes to the log. If w is not nil, a failure
// registers the session s to be woken when room may be available. Error: ErrFull.
func (b *Broker) reserve(p *proposal, rooms []room, stored bool, s *Session, w *waiter) (err error) {
	before := len(p.held)
	if stored {
		err = b.storage.check(b)
	}
	for i := 0; err == nil && i < len(rooms); i++ {
		err = rooms[i].reserve(p, s)
	}
	if err == nil {
		err = b.reserveBacklogs(p.published, w)
	} else {
		w.leave() // a sender that waits for a queue must not delay others at a backlog
	}
	if err != nil {
		p.releaseSince(before)
	}
	return err
}
