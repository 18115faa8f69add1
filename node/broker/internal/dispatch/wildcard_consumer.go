package dispatch

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/worklist"
	"baton/node/broker/limit"
)

// wildcards matches queues with wildcard subscriptions. That work grows with the number of queues and
// subscriptions. It therefore never runs on the applier's goroutine, or under the lock of the queue table.
type wildcards struct {
	hub   *Hub
	tasks *worklist.List[func()] // work that the applier has passed to runTasks
	count atomic.Int64           // number of subscriptions in patterns
	// surcharge is what the wildcard consumers count against Config.Consumers beyond one each.
	surcharge atomic.Int64

	evicting sync.Mutex // held by makeRoom; acquired before all other locks of the table

	searching sync.Mutex               // guards names; acquired before the lock of the queue table
	names     destination.Tree[string] // the queues at the last search, without internal queues

	mu       sync.RWMutex // guards the fields below
	patterns destination.Tree[*composite]
	byPeer   map[*Peer]map[*composite]struct{}
}

func newWildcards(h *Hub) *wildcards {
	return &wildcards{
		hub:    h,
		tasks:  worklist.New[func()](),
		byPeer: map[*Peer]map[*composite]struct{}{},
	}
}

// runTasks attaches wildcard consumers to the queues that messages have created, until the term ends.
func (w *wildcards) runTasks() {
	w.tasks.Run(w.hub.Term.Context(), proposal.BackgroundRecords, func(tasks []func()) bool {
		for _, task := range tasks {
			task()
		}
		return !w.hub.Term.Ended()
	})
}

// whenAttached returns a channel that is closed when the existing queues have their wildcard consumers.
func (w *wildcards) whenAttached() <-chan struct{} {
	done := make(chan struct{})
	w.tasks.Add(func() { close(done) }) // tasks run in order, so this one follows the pending attachments
	return done
}

// selectQueues returns the names of the loaded queues that a pattern selects, in any order. It first
// applies the changes of the queue table to w.names.
func (w *wildcards) selectQueues(p queuePattern) (names []string) {
	w.searching.Lock()
	defer w.searching.Unlock()
	for name, exists := range w.hub.queues.takeChanges() {
		if exists {
			w.names.Add(name, name)
		} else {
			w.names.Remove(name, name)
		}
	}
	for name := range w.names.Matching(p.name) {
		if p.selects(name) {
			names = append(names, name)
		}
	}
	return names
}

// subscribe attaches a subscription to the existing and future queues that its patterns select.
func (w *wildcards) subscribe(consumer *composite) {
	if len(consumer.patterns) == 0 {
		return
	}
	peer := consumer.sub.peer
	w.mu.Lock()
	for _, p := range consumer.patterns {
		w.patterns.Add(p.name, consumer)
	}
	if w.byPeer[peer] == nil {
		w.byPeer[peer] = map[*composite]struct{}{}
	}
	w.byPeer[peer][consumer] = struct{}{}
	w.count.Add(1)
	w.mu.Unlock()

	for _, p := range consumer.patterns {
		for _, name := range w.selectQueues(p) {
			if d := w.hub.queues.find(name); d != nil {
				d.attachWildcards() // the older subscriptions come first
				w.attach(consumer, d)
			}
		}
	}
}

// unsubscribe ends the attachment of a subscription to new queues. It is idempotent.
func (w *wildcards) unsubscribe(consumer *composite) {
	if len(consumer.patterns) == 0 {
		return
	}
	peer := consumer.sub.peer
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, subscribed := w.byPeer[peer][consumer]; !subscribed {
		return
	}
	for _, p := range consumer.patterns {
		w.patterns.Remove(p.name, consumer)
	}
	delete(w.byPeer[peer], consumer)
	if len(w.byPeer[peer]) == 0 {
		delete(w.byPeer, peer)
	}
	w.count.Add(-1)
}

// hasConsumer reports whether the pattern of a subscription matches a queue, which need not exist.
func (w *wildcards) hasConsumer(name string) bool {
	w.mu.RLock()
	defer w.mu.RUnlock()
	for range w.patterns.PatternsMatching(name) {
		return true
	}
	return false
}

// attachWildcards attaches the wildcard subscriptions that are older than the queue, or waits until another
// goroutine has done so. The queue delivers nothing before, so that consumer priorities and exclusive
// consumers apply to its first message. The caller holds no lock.
func (d *storedQueue) attachWildcards() {
	d.wildcardsOnce.Do(func() {
		w := d.hub.wildcards
		held := false
		d.View(func(*queue.Queue) { held = d.held })
		if !held {
			return
		}
		w.mu.RLock()
		matching := slices.Collect(w.patterns.PatternsMatching(d.name))
		w.mu.RUnlock()
		for _, consumer := range matching {
			selectsQueue := slices.ContainsFunc(consumer.patterns, func(p queuePattern) bool { return p.selects(d.name) })
			if selectsQueue {
				w.attach(consumer, d)
			}
		}
		d.Update(func(*queue.Queue) { d.held = false })
	})
}

// attach adds a wildcard consumer to a queue, unless its connection is closed for lack of room.
func (w *wildcards) attach(consumer *composite, d *storedQueue) {
	if consumer.Has(d.queue) {
		return
	}
	hasRoom := w.makeRoom(consumer.sub.peer, wildcardWeight(consumer.sub.options))
	if !hasRoom {
		return
	}
	pattern := destination.Destination{Kind: destination.Queue, Pattern: true}
	consumer.addPart(d.dispatcher, compositeSource{pattern, queueBinding{filters: true}})
}

// selectorBytesEach is the length of a selector that takes as much memory in each queue as a consumer.
const selectorBytesEach = 64

// wildcardWeight returns how often a wildcard consumer counts against Config.Consumers for each queue.
func wildcardWeight(o *SubscribeOptions) int64 {
	if o.Selector == nil {
		return 1
	}
	return 1 + int64(len(o.Selector.String())/selectorBytesEach)
}

// countConsumer counts a consumer that was added to a queue (delta is 1) or removed from it (delta is -1).
func (p *queueConsumer) countConsumer(delta int64) {
	h := p.sub.hub
	h.Subscriptions.Add(delta)
	if p.wildcard {
		weight := wildcardWeight(p.sub.options)
		surcharge := weight - 1 // h.Subscriptions has counted the consumer once
		h.wildcards.surcharge.Add(delta * surcharge)
		p.sub.peer.wildcardUsage.Add(delta * weight)
	}
}

// usage returns what all consumers count against Config.Consumers.
func (w *wildcards) usage() int64 { return w.hub.Subscriptions.Load() + w.surcharge.Load() }

// usageMax returns the usage up to which wildcards get consumers. The last tenth of Config.Consumers is
// reserved for consumers that name their destination.
func (w *wildcards) usageMax() int64 {
	all := int64(w.hub.Config.Consumers)
	reservedForNamed := all / 10
	return all - reservedForNamed
}

// checkConsumerLimit returns ErrDestination if a new subscription would exceed Config.Consumers. A queue
// pattern counts wildcardWeight for each queue that it matches, and every other destination counts once. A
// subscription with a queue pattern has the lower limit usageMax.
func (p *Peer) checkConsumerLimit(o *SubscribeOptions) error {
	w := p.hub.wildcards
	usage := w.usage()
	maximum := int64(p.hub.Config.Consumers)
	scope := "" // explains the lower limit in the error
	for _, d := range o.From {
		isQueuePattern := d.Kind == destination.Queue && d.Pattern
		if !isQueuePattern {
			usage++
			continue
		}
		maximum = w.usageMax()
		scope = " for wildcard consumers, which count once per queue"
		if p.joinsGroup(d) && p.hub.queues.find(d.Name) == nil {
			usage++ // the subscription creates a wildcard queue
		}
		if usage <= maximum { // skip the search if the limit is already exceeded
			matchingQueues := int64(len(w.selectQueues(p.newQueuePattern(d))))
			usagePerQueue := wildcardWeight(o)
			usage += matchingQueues * usagePerQueue
		}
	}
	if usage > maximum {
		return limit.WithRemedy("--max-consumers", `find the client that leaks consumers with "baton client list"`,
			"%w: too many consumers (%d, limit %d)%s", brokererr.ErrDestination, usage, maximum, scope)
	}
	return nil
}

// makeRoom reports whether a peer may have another wildcard consumer of this weight. At the limit, it
// closes the connections with the most wildcard consumers. A subscription that stayed open without the new
// queue would silently miss its messages. The closed connection may be that of peer, in which case the result is
// false.
func (w *wildcards) makeRoom(peer *Peer, weight int64) bool {
	fits := func() bool { return w.usage()+weight <= w.usageMax() }
	mustEvict := func() bool { return !peer.overLimit.Load() && !fits() }
	if mustEvict() { // the loop repeats this check under the lock
		w.evicting.Lock()
		defer w.evicting.Unlock()
		for mustEvict() {
			w.evict(w.findLargest(peer))
		}
	}
	return !peer.overLimit.Load()
}

// findLargest returns the open peer with the most wildcard consumers. It prefers the given peer in a tie.
func (w *wildcards) findLargest(peer *Peer) *Peer {
	w.mu.RLock()
	defer w.mu.RUnlock()
	largest := peer
	for other := range w.byPeer {
		isOpen := !other.overLimit.Load()
		if isOpen && other.wildcardUsage.Load() > largest.wildcardUsage.Load() {
			largest = other
		}
	}
	return largest
}

// evict closes the connection of a peer. It removes the wildcard consumers without deliveries at once.
// The others return their messages when the connection ends.
func (w *wildcards) evict(peer *Peer) {
	peer.overLimit.Store(true)
	err := limit.Errorf("--max-consumers",
		"too many consumers (limit %d for wildcard consumers, which count once per queue); "+
			"this connection has the most (%d); use fewer or narrower wildcards",
		w.usageMax(), peer.wildcardUsage.Load())
	w.hub.LogLimit(fmt.Sprintf("%.64s", peer.Address), err)
	peer.Evict(err.Error())

	var subscriptions []*composite
	w.mu.RLock()
	for consumer := range w.byPeer[peer] {
		subscriptions = append(subscriptions, consumer)
	}
	w.mu.RUnlock()
	for _, consumer := range subscriptions {
		w.unsubscribe(consumer)
		for _, part := range consumer.Parts() {
			p := part.(*queueConsumer)
			if p.wildcard {
				p.removeIf(func() bool { return p.consumer.Delivered() == 0 })
			}
		}
	}
}

// removeIf removes a wildcard consumer from its queue and from its subscription if a condition holds under
// the queue's lock.
func (p *queueConsumer) removeIf(condition func() bool) {
	removed := false
	p.dispatcher.Update(func(q *queue.Queue) {
		removed = condition() && q.Remove(&p.consumer, queue.Left, queue.All, p.sub.hub.Config.Now())
	})
	if removed {
		p.countConsumer(-1)
		p.composite.Remove(p.dispatcher.queue)
	}
}
