package dispatch

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/queue"
	"baton/node/broker/policy"
	"baton/node/pkg/sleep"
	"baton/store/record"
)

// A dispatcher drives one queue.Queue. It provides the lock, the goroutine and the timer, reads the
// index and the log, and passes deliveries to clients. What the queue is used for is up to its role.
type dispatcher struct {
	hub    *Hub
	name   string
	policy policy.Policy
	role   role

	awaitedMark atomic.Pointer[uint8] // the priority whose delivery mark runDispatch waits for, or nil

	mu      sync.Mutex // guards the fields below, and those of the role
	queue   *queue.Queue
	state   lifecycle
	running bool // runDispatch is running, or Hub.Applied will start it
	held    bool // no dispatch may start yet; see storedQueue.attachWildcards
	listed  bool // the queue is in Hub.elasticQueues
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
func newDispatcher(h *Hub, name string, p policy.Policy, memory *queue.Memory, r role) *dispatcher {
	d := &dispatcher{hub: h, name: name, policy: p, role: r}
	var marks queue.Marks
	if memory == nil {
		marks = h.marksOf(name)
	}
	d.queue = queue.New(queue.Config{
		Name:           name,
		IndexBudget:    h.selectorMemory,
		BookmarkBudget: h.bookmarks,
		SkipBudget:     h.skipped,
		Policy:         &d.policy,
		DeadLetters:    name == p.DeadLetter.Queue,
		GroupBudget:    &h.groups,
		Window:         h.Config.Window,
		CloneBody:      h.cloner.Clone,
		Cache:          h.cached,
		CacheMax:       h.Config.CacheQueue,
		Memory:         memory,
		Marks:          marks,
	})
	return d
}

func (d *dispatcher) isStored() bool {
	_, ok := d.role.(*storedQueue)
	return ok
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
	if d.needsDispatch() {
		d.running = d.hub.Term.Go(d.runDispatch)
	}
}

// needsDispatch reports whether runDispatch must be started. The caller holds d.mu.
func (d *dispatcher) needsDispatch() bool {
	if d.running || d.held {
		return false
	}
	return d.state == active && d.queue.Ready()
}

// reportChanges passes the queue's events to its role, and updates the timer. The caller holds d.mu.
func (d *dispatcher) reportChanges() {
	d.role.forwardEvents()
	if due := d.queue.Due(); !due.Equal(d.due) {
		d.due = due
		d.setTimer()
	}
}

// setTimer sets the timer to call Queue.Tick at d.due, or stops it if d.due is zero. The caller holds d.mu,
// and calls setTimer only after d.due has changed, so a timer to stop always exists.
func (d *dispatcher) setTimer() {
	switch {
	case d.due.IsZero():
		d.timer.Stop()
	case d.timer == nil:
		delay := max(d.due.Sub(d.hub.Config.Now()), 0)
		d.timer = time.AfterFunc(delay, d.onTimer)
	default:
		delay := max(d.due.Sub(d.hub.Config.Now()), 0)
		d.timer.Reset(delay)
	}
}

// onTimer runs the queue's timed work, unless the leadership has ended.
func (d *dispatcher) onTimer() {
	if d.hub.Term.Ended() {
		return
	}
	d.Update(func(q *queue.Queue) {
		d.due = time.Time{} // force reportChanges to reset the timer
		q.Tick(d.hub.Config.Now())
	})
}

func (d *dispatcher) stopTimer() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer != nil {
		d.timer.Stop()
	}
}

// runDispatch performs the queue's work until it is idle. It releases the lock during reads and deliveries. A
// read error stops the queue. If the leadership ends, d.running stays set, and no dispatch starts again.
func (d *dispatcher) runDispatch() {
	var work queue.Work
	for {
		d.mu.Lock()
		d.role.refill()
		now := d.hub.Config.Now()
		d.queue.Next(now.UnixMilli(), &work)
		d.queue.RecordDeliveries(len(work.Deliveries), now)
		chargeDeliveries(work.Deliveries)
		if work.Idle() || d.state != active {
			d.running = false
			d.reportChanges() // calling afterChange here would spin while a message group blocks the queue
			d.wakeComposites()
			d.runIdleCallbacks()
			d.mu.Unlock()
			return
		}
		d.mu.Unlock()

		if d.hub.Term.Ended() {
			return
		}
		sleep.Wake(d.hub.dispatched) // lock-free in the common case, because the channel is already full
		if err := d.doWork(&work); err != nil {
			d.Stop(err)
		}
	}
}

// doWork carries out one result of Queue.Next. The caller does not hold d.mu. Errors come from the index
// and the log.
func (d *dispatcher) doWork(w *queue.Work) error {
	switch {
	case len(w.Deliveries) > 0:
		for i := range w.Deliveries {
			delivery := &w.Deliveries[i]
			delivery.Consumer.Data.(*queueConsumer).deliverMessage(delivery)
		}
		return nil
	case len(w.Reads) > 0:
		return d.hub.Store.Load(d.name, w.Reads, d.onLoaded)
	case w.SelectorScan != nil:
		return d.runSelectorScan(w.SelectorScan)
	case w.Filtering != nil:
		d.runFiltering(w.Filtering)
		return nil
	case w.AwaitMark:
		d.awaitMark(w.Priority)
		return nil
	case w.Yield:
		runtime.Gosched()
		return nil
	}

	// The only remaining kind of work is an index scan.
	found, err := d.hub.Store.ScanQueue(d.name, w.Scan)
	if err != nil {
		return err
	}
	d.Update(func(q *queue.Queue) { q.Scanned(w.Scan, found) })
	return nil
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
		c.Data.(*queueConsumer).composite.Wake()
	}
}

// Stop stops delivery from the queue after a read error, so that no message is skipped. It reports the error
// to Config.OnFailure.
func (d *dispatcher) Stop(err error) {
	d.mu.Lock()
	d.state = max(d.state, stopped) // a closed queue stays closed
	d.mu.Unlock()
	d.hub.Term.Fail(fmt.Errorf("cannot deliver from queue %q: %w", destination.Label(d.name), err))
}

// newMemoryQueue returns the dispatcher of an in-memory queue. See queue.Memory for releaseDelivered.
func (h *Hub) newMemoryQueue(name string, p policy.Policy, releaseDelivered bool, r role) *dispatcher {
	_, isSubscriber := r.(*backlog)
	_, isTemporary := r.(*temporaryQueue)
	memory := &queue.Memory{
		Budget:              h.inMemory,
		Elastic:             h.elastic,
		Epoch:               h.elasticQueues.started,
		Temporary:           isTemporary,
		ReleaseDelivered:    releaseDelivered,
		MayReleaseDelivered: isSubscriber,
	}
	return newDispatcher(h, name, p, memory, r)
}

// reportDrops counts, logs and returns the messages that an in-memory queue has dropped since the last call.
// The caller holds d.mu.
func (d *dispatcher) reportDrops() []queue.Drop {
	drops := d.queue.TakeDrops()
	for _, drop := range drops {
		d.countDrop(drop)
	}
	return drops
}

func (d *dispatcher) countDrop(drop queue.Drop) {
	d.hub.dropped.Add(1)
	d.hub.DropLog.Add(d.name, drop.Text)
}

// putMessage adds a message to an in-memory queue, unless the queue is closed. It reports whether the
// consumer must be disconnected because the queue is full.
func (d *dispatcher) putMessage(p *queue.Payload, limit queue.Limit) (disconnect bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state != closed && d.putLocked(p, limit)
}

// putLocked is like putMessage, for a queue that is not closed. The caller holds d.mu.
func (d *dispatcher) putLocked(p *queue.Payload, limit queue.Limit) (disconnect bool) {
	disconnect = d.queue.Put(p, limit)
	d.hub.elasticQueues.setListed(d, true)
	d.afterChange()
	return disconnect
}

// dropExpiredLocked is like [queue.Queue.DropExpired]. It drops nothing from a temporary queue that has dead letters,
// because such letters would stay in memory while the store is full. The caller holds d.mu.
func (d *dispatcher) dropExpiredLocked() bool {
	_, isTemporary := d.role.(*temporaryQueue)
	if isTemporary && d.policy.DeadLetterTemporary {
		return false
	}
	dropped := d.queue.DropExpired(d.hub.Config.Now().UnixMilli())
	if dropped {
		d.afterChange()
	}
	return dropped
}

// discardQueue closes an in-memory queue, drops its messages and stops its timer. Later calls do nothing.
func (d *dispatcher) discardQueue() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.discardLocked()
}

// discardLocked is discardQueue for a caller that holds d.mu.
func (d *dispatcher) discardLocked() {
	if d.state == closed {
		return
	}
	d.state = closed
	d.queue.Discard()
	d.hub.elasticQueues.setListed(d, false)
	if d.timer != nil {
		d.timer.Stop()
	}
}

// onLoaded passes the result of a read to the queue, and reports whether the queue wants the remaining reads.
// m is nil if the message no longer exists. See storage.Reader.Load.
func (d *dispatcher) onLoaded(r queue.Read, m *record.Message) (more bool) {
	more = true
	d.Update(func(q *queue.Queue) {
		if m == nil {
			q.MarkMissing(r)
		} else {
			more = q.Loaded(r, m)
		}
	})
	return more
}
