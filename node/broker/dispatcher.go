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

// A dispatcher drives one queue.Queue. It provides the lock, the goroutine and the timer, reads the
// index and the log, and passes deliveries to clients. What the queue is used for is up to its role.
type dispatcher struct {
	b      *Broker
	name   string
	policy policy.Policy
	role   role

	mu      sync.Mutex // guards the fields below, and those of the role
	queue   *queue.Queue
	state   lifecycle
	running bool // runDispatch is running, or Broker.Applied will start it
	timer   *time.Timer
	due     time.Time // time at which the timer fires
	idle    []func()  // callbacks to run under mu when the queue becomes idle
}

// A role is the type that embeds a dispatcher: a storedQueue, a backlog, a temporaryQueue or an
// advisoryFeed. Only the messages of a storedQueue are in the log.
type role interface {
	// refill adds the messages that the role produces on demand. The caller holds the lock.
	refill()
	// forwardEvents passes on what has happened in the queue. The caller holds the lock.
	forwardEvents()
	// onDelivery counts a delivery and returns the value of Delivery.Advisory.
	onDelivery(x *queue.Delivery) (isAdvisory bool)
}

// lifecycle is the state of a dispatcher. It only advances.
type lifecycle uint8

const (
	active  lifecycle = iota
	stopped           // delivery has stopped after a read error
	closed            // the queue was removed from the queue table, or discarded
)

// newDispatcher returns an active dispatcher. memory is nil for a persistent queue.
func newDispatcher(b *Broker, name string, p policy.Policy, memory *queue.Memory, r role) *dispatcher {
	d := &dispatcher{b: b, name: name, policy: p, role: r}
	d.queue = queue.New(queue.Config{Name: name, IndexBudget: &b.indexed, SkipBudget: &b.skipped, Policy: &d.policy, DeadLetters: name == p.DeadLetter.Queue,
		GroupBudget: &b.groups, Window: b.cfg.Window, CloneBody: b.cloner.Clone, Cache: &b.cached, CacheMax: b.cfg.CacheQueue, Memory: memory})
	return d
}

func (d *dispatcher) isStored() bool {
	_, is := d.role.(*storedQueue)
	return is
}

// Name returns the name of the queue.
func (d *dispatcher) Name() string { return d.name }

// Policy returns the read-only policy of the queue.
func (d *dispatcher) Policy() *policy.Policy { return &d.policy }

// View calls f under the lock. f must not change the queue.
func (d *dispatcher) View(f func(q *queue.Queue)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f(d.queue)
}

// Update calls f under the lock and then starts any resulting work.
func (d *dispatcher) Update(f func(q *queue.Queue)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f(d.queue)
	d.afterChange()
}

// afterChange starts the work that a change to the queue requires. The caller holds d.mu.
func (d *dispatcher) afterChange() {
	d.role.refill()
	d.reportChanges()
	if !d.running && d.state == active && d.queue.Ready() {
		d.running = d.b.term.Go(d.runDispatch)
	}
}

// reportChanges passes the queue's events to its role, and updates the timer. The caller holds d.mu.
func (d *dispatcher) reportChanges() {
	d.role.forwardEvents()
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
	d.Update(func(q *queue.Queue) {
		d.due = time.Time{} // force reportChanges to reset the timer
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
		d.role.refill()
		if d.queue.Next(d.b.cfg.Now().UnixMilli(), &w); w.Idle() || d.state != active {
			d.running = false
			d.reportChanges() // calling afterChange here would spin while a message group blocks the queue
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
				d.Update(func(q *queue.Queue) { q.Scanned(w.Scan, found) })
			}
		}
		if err != nil {
			d.Stop(err)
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

// Stop stops delivery from the queue after a read error, so that no message is skipped.
func (d *dispatcher) Stop(err error) {
	d.mu.Lock()
	d.state = max(d.state, stopped)
	d.mu.Unlock()
	d.b.term.Fail(fmt.Errorf("cannot deliver from queue %q: %w", destination.Label(d.name), err))
}

// Withdraw excludes a message from delivery by calling the callback under the queue's lock.
// It returns the message, or nil if the message is in use or no longer exists.
func (d *dispatcher) Withdraw(take func(q *queue.Queue) *queue.Message) *queue.Message {
	var m *queue.Message
	unsure := false
	d.Update(func(q *queue.Queue) {
		m = take(q)
		unsure = m != nil && q.NeedsIndexCheck(m)
	})
	if !unsure {
		return m
	}
	found, err := d.scanIndex(queue.Scan{Priority: m.Priority, From: m.Sequence, Limit: 1})
	if err != nil {
		d.Stop(err)
	} else if len(found) > 0 && found[0].Sequence == m.Sequence {
		return m
	}
	d.Update(func(q *queue.Queue) { q.Acked(m.Priority, []record.Sequence{m.Sequence}) })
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
		d.Update(func(q *queue.Queue) {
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
	d.Update(func(q *queue.Queue) { q.DeliverMatches(k, d.b.cfg.Now().UnixMilli(), &w) })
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

// newMemoryQueue returns the dispatcher of an in-memory queue. See queue.Memory for releaseDelivered.
func (b *Broker) newMemoryQueue(name string, p policy.Policy, releaseDelivered bool, r role) *dispatcher {
	return newDispatcher(b, name, p, &queue.Memory{Budget: &b.inMemory, ReleaseDelivered: releaseDelivered}, r)
}

// countDrops counts, logs and returns the messages that an in-memory queue has dropped. The caller
// holds d.mu.
func (d *dispatcher) countDrops() []queue.Drop {
	drops := d.queue.TakeDrops()
	for _, drop := range drops {
		d.b.dropped.Add(1)
		d.b.dropLog.Add(d.name, drop.Reason)
	}
	return drops
}

func (d *dispatcher) putMessage(p *queue.Payload, limit queue.Limit) (disconnect bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.state != closed {
		disconnect = d.queue.Put(p, limit)
		d.afterChange()
	}
	return disconnect
}

func (d *dispatcher) discardQueue() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.state == closed {
		return
	}
	d.state = closed
	if d.queue.Discard(); d.timer != nil {
		d.timer.Stop()
	}
}
