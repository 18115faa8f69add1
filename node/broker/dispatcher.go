package broker

import (
	"fmt"
	"sync"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
	"baton/store/record"
)

// dispatcher drives one queue: it has the lock and the clock, reads index and
// log, and hands messages to clients. What is delivered to whom says the queue.
type dispatcher struct {
	b        *Broker
	name     string
	policy   policy.Policy
	inMemory bool // its messages are not in the log
	flow     flow

	mu        sync.Mutex // guards all below
	queue     *queue.Queue
	dropped   bool // from the table of queues
	broken    bool // index or log cannot be read
	abandoned bool // of a durable subscription that is no more
	running   bool // runDispatch is
	listed    bool // among the chores
	timer     *time.Timer
	due       time.Time // when it ends
	idle      []func()  // to be called, with the lock, when there is nothing to deliver for now
	counters  counters
	waiters   []waiting // senders that this topic subscriber blocks, by ticket
	warned    time.Time // when blocked senders were last logged
}

// newDispatcher returns one that is in no table. memory is nil for a queue of the
// log.
func newDispatcher(b *Broker, name string, p policy.Policy, memory *queue.Memory) *dispatcher {
	d := &dispatcher{b: b, name: name, policy: p, inMemory: memory != nil}
	d.queue = queue.New(queue.Config{Policy: &d.policy, DeadLetters: name == p.DeadLetter.Queue,
		Window: b.cfg.Window, Cache: &b.cached, CacheMax: b.cfg.CacheQueue, Memory: memory})
	d.queue.Pause(memory == nil && b.store.isPaused(name))
	return d
}

// change changes the queue, and sees to what follows from that.
func (d *dispatcher) change(f func(q *queue.Queue)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f(d.queue)
	d.follow()
}

// follow is called with the lock after each change of the queue.
func (d *dispatcher) follow() {
	d.note()
	if !d.running && !d.broken && d.queue.Ready() {
		d.running = d.b.run(d.runDispatch)
	}
}

// note passes on what the queue wants done besides deliveries.
func (d *dispatcher) note() {
	if d.inMemory {
		for _, why := range d.queue.TakeLost() {
			d.b.losses.add(d.b, d.name, why)
		}
		d.wakeWaiter()
	}
	if !d.listed && d.queue.HasChores() {
		d.listed = true
		d.b.maintenance.chores.add(d)
	}
	if t := d.queue.TakeDeadline(); t != 0 {
		d.b.scheduler.noteDeadline(t)
	}
	if due := d.queue.Due(); !due.Equal(d.due) {
		d.due = due
		d.setTimer()
	}
}

// setTimer sets the timer for the next deferred message.
func (d *dispatcher) setTimer() {
	switch {
	case d.due.IsZero():
		d.timer.Stop()
	case d.timer == nil:
		d.timer = time.AfterFunc(max(d.due.Sub(d.b.cfg.Now()), 0), d.tick)
	default:
		d.timer.Reset(max(d.due.Sub(d.b.cfg.Now()), 0))
	}
}

func (d *dispatcher) tick() {
	if d.b.closed() {
		return
	}
	d.change(func(q *queue.Queue) {
		d.due = time.Time{} // the timer has to be set anew
		q.Tick(d.b.cfg.Now())
	})
}

// stopTimer is for the end of the broker.
func (d *dispatcher) stopTimer() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer != nil {
		d.timer.Stop()
	}
}

// runDispatch does what the queue wants done until it wants nothing. It holds the
// lock while the queue thinks, not while it reads or delivers.
func (d *dispatcher) runDispatch() {
	var w queue.Work
	for {
		d.mu.Lock()
		if d.queue.Next(d.b.cfg.Now().UnixMilli(), &w); w.Idle() || d.broken {
			d.running = false
			d.note() // a queue may be Ready and idle: what waits for the busy consumer of its group needs a change
			d.wakeComposites()
			for _, f := range d.idle {
				f()
			}
			d.idle = nil
			d.mu.Unlock()
			return
		}
		d.mu.Unlock()
		if d.b.closed() {
			return
		}
		var err error
		switch {
		case len(w.Deliveries) > 0:
			for i := range w.Deliveries {
				w.Deliveries[i].Consumer.Data.(*part).deliver(&w.Deliveries[i])
			}
		case len(w.Reads) > 0:
			err = d.load(w.Reads)
		case w.Look != nil:
			err = d.look(w.Look)
		default:
			var found []queue.Entry
			if found, err = d.scan(w.Scan); err == nil {
				d.change(func(q *queue.Queue) { q.Scanned(w.Scan, found) })
			}
		}
		if err != nil {
			d.fail(err)
		}
	}
}

// wakeComposites lets other parts of composite subscriptions have what those of
// this queue did not take.
func (d *dispatcher) wakeComposites() {
	for _, c := range d.queue.Consumers() {
		if n := c.Data.(*part).of; n != nil {
			n.wake()
		}
	}
}

// fail ends the deliveries of the queue: a message is never skipped.
func (d *dispatcher) fail(err error) {
	d.mu.Lock()
	d.broken = true
	d.mu.Unlock()
	d.b.fail(fmt.Errorf("dispatch queue %q: %w", d.name, err))
}

// withdraw lets take withdraw a message of an entry that was read from the index
// before. It returns that, nil if there is none, or not any more.
func (d *dispatcher) withdraw(take func(q *queue.Queue) *queue.Message) *queue.Message {
	var m *queue.Message
	unsure := false
	d.change(func(q *queue.Queue) {
		m = take(q)
		unsure = m != nil && q.Unsure(m)
	})
	if !unsure {
		return m
	}
	found, err := d.scan(queue.Scan{Priority: m.Priority, From: m.Sequence, Limit: 1})
	if err != nil {
		d.fail(err)
	} else if len(found) > 0 && found[0].Sequence == m.Sequence {
		return m
	}
	d.change(func(q *queue.Queue) { q.Acked(m.Priority, []record.Sequence{m.Sequence}) })
	return nil
}

// load reads messages that are about to be delivered: who gets one may depend on
// what it says.
func (d *dispatcher) load(reads []queue.Read) (err error) {
	at := make([]record.Position, len(reads))
	for i, r := range reads {
		at[i] = r.Position
	}
	var ahead []record.Enqueue // of the next reads
	for i, r := range reads {
		if len(ahead) == 0 {
			ahead = d.b.cfg.Messages.ReadAhead(at[i:])
		}
		var e record.Enqueue
		if len(ahead) > 0 {
			e, ahead = ahead[0], ahead[1:]
		}
		gone := false
		if e.Queue != destination.Level(d.name, r.Priority) { // it is not where it was
			if e, gone, err = d.read(&r); err != nil {
				return err
			}
		}
		more := true
		d.change(func(q *queue.Queue) {
			if gone {
				q.Gone(r)
			} else {
				more = q.Loaded(r, &e.Message)
			}
		})
		if !more {
			break
		}
	}
	return nil
}

// look lets a consumer with a selector look at messages, and gives it those that
// it wants.
func (d *dispatcher) look(k *queue.Look) error {
	if k.Scan.Limit > 0 {
		found, err := d.scan(k.Scan)
		if err != nil {
			return err
		}
		k.Found(found)
	}
	selector, wanted := k.Consumer.Data.(*part).sub.options.Selector, 0
	for i := range k.List {
		x := &k.List[i]
		if k.Enough(wanted) {
			break
		}
		x.Seen = true
		if x.Content == nil {
			e, gone, err := d.read(&x.Read)
			if err != nil {
				return err
			}
			if gone {
				continue
			}
			x.Content = &e.Message
		}
		if x.Wanted = selector.Matches(&jms.Properties{Message: x.Content, Redeliveries: x.Redeliveries, Queue: d.name}); x.Wanted {
			wanted += x.Size
		}
	}
	var w queue.Work
	d.change(func(q *queue.Queue) { q.Claim(k, d.b.cfg.Now().UnixMilli(), &w) })
	for i := range w.Deliveries {
		k.Consumer.Data.(*part).deliver(&w.Deliveries[i])
	}
	return nil
}

func (d *dispatcher) scan(s queue.Scan) ([]queue.Entry, error) {
	found, err := d.b.cfg.Index.Scan(destination.Level(d.name, s.Priority), s.From, s.Limit)
	if err != nil {
		return nil, fmt.Errorf("scan index from sequence %d: %w", s.From, err)
	}
	return found, nil
}

func (d *dispatcher) read(r *queue.Read) (e record.Enqueue, gone bool, err error) {
	return d.b.store.read(destination.Level(d.name, r.Priority), r.Sequence, r.Position)
}

// enqueued tells the queue of a message. It is false if the queue was dropped.
func (d *dispatcher) enqueued(priority uint8, seq record.Sequence, at record.Position, size int, e *record.Enqueue) bool {
	if d.policy.Limits.Bounded() {
		defer d.arrival(at, e)()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dropped {
		return false
	}
	entry := queue.Entry{Sequence: seq, Position: at, Size: size}
	if e == nil {
		d.queue.Enqueued(priority, entry, nil)
	} else {
		m := &e.Message
		entry.Timestamp, entry.Deadline, entry.Redeliveries = m.Timestamp, m.Deadline, m.Redeliveries
		d.queue.Enqueued(priority, entry, m)
	}
	if d.abandoned {
		d.b.durables.purge(d.name)
	}
	d.follow()
	return true
}

// arrival locks the flow while a message comes into the queue, and returns what is
// to be done then: it stops being one that was admitted when it begins to be one of
// the queue.
func (d *dispatcher) arrival(at record.Position, e *record.Enqueue) func() {
	d.flow.Lock()
	return func() {
		defer d.flow.Unlock()
		if d.flow.some.Load() == 0 {
			return
		}
		if e == nil {
			found, err := d.b.cfg.Messages.Enqueued(at)
			if err != nil {
				d.fail(err)
				return
			}
			e = &found
		}
		d.arrived(e.Message.ID)
		if d.policy.Limits.Bytes > 0 {
			d.roomier()
		}
	}
}

// acked tells that messages are gone for good.
func (d *dispatcher) acked(priority uint8, seqs []record.Sequence) {
	d.change(func(q *queue.Queue) { q.Acked(priority, seqs) })
	if d.policy.Limits.Bounded() {
		d.flow.Lock()
		defer d.flow.Unlock()
		d.roomier()
	}
}

// unused says that the queue never had a message, none is on its way to it, and
// nobody is there for it: parts for patterns are for queues that exist. The
// caller holds the lock.
func (d *dispatcher) unused() bool {
	if d.flow.some.Load() != 0 || d.running || !d.queue.Empty() {
		return false
	}
	for _, c := range d.queue.Consumers() {
		if !c.Data.(*part).wild {
			return false
		}
	}
	return true
}

// newMemoryQueue returns a queue in memory, which is in no table.
func (b *Broker) newMemoryQueue(name string, p policy.Policy, m *queue.Memory) *dispatcher {
	m.Budget = &b.inMemory
	return newDispatcher(b, name, p, m)
}

// put adds a message to a queue in memory. See queue.Queue.Put.
func (d *dispatcher) put(p *queue.Payload, limit queue.Limit) (disconnect bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.dropped {
		disconnect = d.queue.Put(p, limit)
		d.follow()
	}
	return disconnect
}

// discard ends a queue in memory.
func (d *dispatcher) discard() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dropped {
		return
	}
	d.dropped, d.broken = true, true
	if d.queue.Discard(); d.timer != nil {
		d.timer.Stop()
	}
	for _, w := range d.waiters {
		poke(w.wake)
	}
}
