package broker

import (
	"fmt"
	"sync"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
	"baton/node/sleep"
	"baton/store/record"
)

// A dispatcher drives one queue.Queue. It provides the lock and the timer, reads the index and the
// log, and passes deliveries to clients.
type dispatcher struct {
	b        *Broker
	name     string
	policy   policy.Policy
	inMemory bool // the queue's messages are not stored in the log
	// deadLetters is true if the policies send dead letters to the queue.
	deadLetters bool
	flow        flowControl
	// subscriber is nil unless the queue is the backlog of a non-durable topic subscriber.
	subscriber *topicSubscriber
	idleTimer  *idleTimer // nil unless the queue has an inactive timeout
	// advisories is nil unless the queue belongs to a subscription to advisory topics.
	advisories *advisoryFeed

	mu        sync.Mutex // guards the fields below
	queue     *queue.Queue
	dropped   bool // the queue was removed from the queue table or discarded
	broken    bool // delivery stopped after a read error or a discard
	abandoned bool // the queue's durable subscription was removed
	deleting  bool // an operator or a client is deleting the queue
	running   bool // runDispatch is running, or Broker.Applied will start it
	listed    bool // the queue is in the maintenance worklist
	producers int  // open JMS producers
	timer     *time.Timer
	due       time.Time // time at which the timer fires
	idle      []func()  // callbacks to run under mu when the queue becomes idle
	counters  deadCounters
	waiters   []queuedWaiter // senders blocked by this subscriber's full backlog, oldest first
	warned    time.Time      // time of the last warning about blocked senders
}

// newDispatcher returns a dispatcher without adding it to the queue table. memory is nil for a
// persistent queue.
func newDispatcher(b *Broker, name string, p policy.Policy, memory *queue.Memory) *dispatcher {
	d := &dispatcher{b: b, name: name, policy: p, inMemory: memory != nil}
	d.queue = queue.New(queue.Config{Name: name, IndexBudget: &b.indexed, SkipBudget: &b.skipped, Policy: &d.policy, DeadLetters: name == p.DeadLetter.Queue,
		GroupBudget: &b.groups, Window: b.cfg.Window, CloneBody: b.cloner.Clone, Cache: &b.cached, CacheMax: b.cfg.CacheQueue, Memory: memory})
	d.queue.Pause(memory == nil && b.store.IsPaused(name))
	return d
}

// updateQueue calls f under the lock and then starts any resulting work.
func (d *dispatcher) updateQueue(f func(q *queue.Queue)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f(d.queue)
	d.afterChange()
}

// afterChange starts the work that a change to the queue requires. The caller holds d.mu.
func (d *dispatcher) afterChange() {
	d.advisories.refillQueue()
	d.forwardEvents()
	if !d.running && !d.broken && d.queue.Ready() {
		d.running = d.b.term.Go(d.runDispatch)
	}
}

// forwardEvents notifies the broker of the queue's dropped messages, pending maintenance and new
// deadlines. The caller holds d.mu.
func (d *dispatcher) forwardEvents() {
	if d.inMemory {
		for _, drop := range d.queue.TakeDrops() {
			d.b.dropped.Add(1)
			d.b.dropLog.Add(d.name, drop.Reason)
			if d.subscriber != nil {
				d.subscriber.countDrop(drop)
			}
		}
		d.wakeWaiter()
	}
	if !d.listed && d.queue.NeedsMaintenance() {
		d.listed = true
		d.b.maintenance.upkeep.Add(d)
	}
	if t := d.queue.TakeDeadline(); t != 0 {
		d.b.scheduler.expiries.noteDeadline(t)
	}
	if due := d.queue.Due(); !due.Equal(d.due) {
		d.due = due
		d.setTimer()
	}
}

// setTimer sets the timer for the next call of Tick.
func (d *dispatcher) setTimer() {
	switch {
	case d.due.IsZero():
		d.timer.Stop()
	case d.timer == nil:
		d.timer = time.AfterFunc(max(d.due.Sub(d.b.cfg.Now()), 0), d.onTimer)
	default:
		d.timer.Reset(max(d.due.Sub(d.b.cfg.Now()), 0))
	}
}

func (d *dispatcher) onTimer() {
	if d.b.term.Ended() {
		return
	}
	d.updateQueue(func(q *queue.Queue) {
		d.due = time.Time{} // force forwardEvents to reset the timer
		q.Tick(d.b.cfg.Now())
	})
}

func (d *dispatcher) stopTimer() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer != nil {
		d.timer.Stop()
	}
}

// runDispatch performs the queue's work until it is idle. It releases the lock during reads and
// deliveries.
func (d *dispatcher) runDispatch() {
	var w queue.Work
	for {
		d.mu.Lock()
		d.advisories.refillQueue()
		if d.queue.Next(d.b.cfg.Now().UnixMilli(), &w); w.Idle() || d.broken {
			d.running = false
			d.forwardEvents() // calling afterChange here would spin while a message group blocks the queue
			d.wakeComposites()
			d.runIdleCallbacks()
			d.mu.Unlock()
			return
		}
		d.mu.Unlock()
		if d.b.term.Ended() {
			return
		}
		sleep.Wake(d.b.dispatched) // lock-free in the common case, because the channel is already full
		var err error
		switch {
		case len(w.Deliveries) > 0:
			for i := range w.Deliveries {
				w.Deliveries[i].Consumer.Data.(*queueConsumer).deliverMessage(&w.Deliveries[i])
			}
		case len(w.Reads) > 0:
			err = d.loadMessages(w.Reads)
		case w.SelectorScan != nil:
			err = d.runSelectorScan(w.SelectorScan)
		default:
			var found []queue.Entry
			if found, err = d.scanIndex(w.Scan); err == nil {
				d.updateQueue(func(q *queue.Queue) { q.Scanned(w.Scan, found) })
			}
		}
		if err != nil {
			d.stopWithError(err)
		}
	}
}

// runIdleCallbacks runs and removes the callbacks in d.idle, unless a dispatch is running. The caller
// holds d.mu.
func (d *dispatcher) runIdleCallbacks() {
	if d.running {
		return
	}
	for _, f := range d.idle {
		f()
	}
	d.idle = nil
}

// wakeComposites wakes the composite subscriptions that consume from this queue, so that their
// other queues can use the remaining prefetch.
func (d *dispatcher) wakeComposites() {
	for _, c := range d.queue.SharingConsumers() {
		c.Data.(*queueConsumer).of.wakeParts()
	}
}

// stopWithError stops delivery from the queue after a read error, so that no message is skipped.
func (d *dispatcher) stopWithError(err error) {
	d.mu.Lock()
	d.broken = true
	d.mu.Unlock()
	d.b.term.Fail(fmt.Errorf("cannot deliver from queue %q: %w", destination.Label(d.name), err))
}

// withdrawMessage excludes a message from delivery by calling the callback under the queue's lock.
// It returns the message, or nil if the message is in use or no longer exists.
func (d *dispatcher) withdrawMessage(take func(q *queue.Queue) *queue.Message) *queue.Message {
	var m *queue.Message
	unsure := false
	d.updateQueue(func(q *queue.Queue) {
		m = take(q)
		unsure = m != nil && q.NeedsIndexCheck(m)
	})
	if !unsure {
		return m
	}
	found, err := d.scanIndex(queue.Scan{Priority: m.Priority, From: m.Sequence, Limit: 1})
	if err != nil {
		d.stopWithError(err)
	} else if len(found) > 0 && found[0].Sequence == m.Sequence {
		return m
	}
	d.updateQueue(func(q *queue.Queue) { q.Acked(m.Priority, []record.Sequence{m.Sequence}) })
	return nil
}

// loadMessages reads messages from the log before they are assigned, because the choice of consumer
// may depend on their headers.
func (d *dispatcher) loadMessages(reads []queue.Read) (err error) {
	at := make([]record.Position, len(reads))
	for i, r := range reads {
		at[i] = r.Position
	}
	var ahead []record.Enqueue // records already read for the following entries
	for i, r := range reads {
		if len(ahead) == 0 {
			ahead = d.b.cfg.Messages.ReadAhead(at[i:])
		}
		var e record.Enqueue
		if len(ahead) > 0 {
			e, ahead = ahead[0], ahead[1:]
		}
		gone := false
		if e.Queue != destination.Level(d.name, r.Priority) { // the read-ahead failed or the record has moved
			if e, gone, err = d.readMessage(&r); err != nil {
				return err
			}
		}
		more := true
		d.updateQueue(func(q *queue.Queue) {
			if gone {
				q.MarkMissing(r)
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

// readCandidates reads the index entries that a selector scan needs.
func (d *dispatcher) readCandidates(k *queue.SelectorScan) (err error) {
	var found []queue.Entry
	switch {
	case k.Scan.Limit > 0:
		found, err = d.scanIndex(k.Scan)
	case len(k.Lookup) > 0:
		found, err = d.b.store.Lookup(destination.Level(d.name, k.Scan.Priority), k.Lookup)
	default:
		return nil
	}
	k.AddCandidates(found)
	return err
}

// runSelectorScan evaluates a consumer's selector on candidate messages and delivers the matches.
// For an index build, it computes their keys instead.
func (d *dispatcher) runSelectorScan(k *queue.SelectorScan) error {
	if err := d.readCandidates(k); err != nil {
		return err
	}
	selector, matches, bytes := k.Consumer.Data.(*queueConsumer).sub.options.Selector, 0, 0
	var p jms.Properties
	for i := 0; i < len(k.List) && !k.ShouldStop(matches, bytes); i++ {
		x := &k.List[i]
		x.Seen, bytes = true, bytes+x.Size
		if x.Content == nil {
			e, gone, err := d.readMessage(&x.Read)
			if err != nil {
				return err
			}
			if gone {
				continue
			}
			x.Content = &e.Message
		}
		p = jms.Properties{Message: x.Content, Redeliveries: x.Redeliveries, Queue: d.name}
		if k.Shape != nil {
			x.Key, x.HasKey = k.Shape.KeyOf(&p)
			continue
		}
		d.b.evaluations.Add(1)
		if x.Wanted = selector.Matches(&p); x.Wanted {
			matches++
		}
	}
	var w queue.Work
	d.updateQueue(func(q *queue.Queue) { q.DeliverMatches(k, d.b.cfg.Now().UnixMilli(), &w) })
	for i := range w.Deliveries {
		k.Consumer.Data.(*queueConsumer).deliverMessage(&w.Deliveries[i])
	}
	sleep.Wake(d.b.dispatched)
	return nil
}

func (d *dispatcher) scanIndex(s queue.Scan) ([]queue.Entry, error) {
	found, err := d.b.store.Index().Scan(destination.Level(d.name, s.Priority), s.From, s.Limit)
	if err != nil {
		return nil, fmt.Errorf("cannot scan the index from sequence %d: %w", s.From, err)
	}
	return found, nil
}

func (d *dispatcher) readMessage(r *queue.Read) (e record.Enqueue, gone bool, err error) {
	return d.b.store.Read(destination.Level(d.name, r.Priority), r.Sequence, r.Position)
}

// onEnqueued adds an indexed message to the queue. It returns false if the queue was dropped.
func (d *dispatcher) onEnqueued(priority uint8, seq record.Sequence, at record.Position, size int, e *record.Enqueue) bool {
	if d.policy.Limits.Bounded() {
		defer d.beginEnqueue(e.Message.ID)()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dropped {
		return false
	}
	m := &e.Message
	entry := queue.Entry{Sequence: seq, Position: at, Size: size, Timestamp: m.Timestamp, Deadline: m.Deadline, Redeliveries: m.Redeliveries}
	d.queue.Enqueued(priority, entry, m)
	if d.abandoned {
		d.b.durables.schedulePurge(d.name)
	}
	if !d.running && !d.broken && d.queue.Ready() {
		d.running, d.b.awakened = true, append(d.b.awakened, d)
	}
	d.afterChange()
	return true
}

// beginEnqueue locks d.flow while a message is added to the queue. The returned function releases
// the message's reservation and then the lock. The lock prevents the message from counting twice
// toward the queue's limit.
func (d *dispatcher) beginEnqueue(id string) func() {
	d.flow.Lock()
	return func() {
		defer d.flow.Unlock()
		if d.flow.pending.Load() == 0 {
			return
		}
		d.releaseMessage(id)
		if d.policy.Limits.Bytes > 0 {
			d.wakeProducers()
		}
	}
}

// onAcked removes messages whose acknowledgement is committed, and wakes blocked producers.
func (d *dispatcher) onAcked(priority uint8, seqs []record.Sequence) {
	d.idleTimer.restart()
	d.updateQueue(func(q *queue.Queue) { q.Acked(priority, seqs) })
	if d.policy.Limits.Bounded() {
		d.flow.Lock()
		defer d.flow.Unlock()
		d.wakeProducers()
	}
}

// isUnused reports whether the queue has no past or present messages, no reservations, no
// producers, and no consumers other than wildcard consumers. A declared queue is never unused. The
// caller holds d.mu.
func (d *dispatcher) isUnused() bool {
	if d.producers > 0 && !d.deleting { // a producer does not prevent a requested deletion
		return false
	}
	if d.flow.pending.Load() != 0 || d.running || !d.queue.Empty() || d.b.queues.declared[d.name] {
		return false
	}
	for _, c := range d.queue.Consumers() {
		if !c.Data.(*queueConsumer).wildcard {
			return false
		}
	}
	return true
}

// newMemoryQueue returns an in-memory queue. It is not added to the queue table.
func (b *Broker) newMemoryQueue(name string, p policy.Policy, m *queue.Memory) *dispatcher {
	m.Budget = &b.inMemory
	return newDispatcher(b, name, p, m)
}

func (d *dispatcher) putMessage(p *queue.Payload, limit queue.Limit) (disconnect bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.dropped {
		disconnect = d.queue.Put(p, limit)
		d.afterChange()
	}
	return disconnect
}

func (d *dispatcher) discardQueue() {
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
		sleep.Wake(w.wake)
	}
}
