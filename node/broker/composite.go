package broker

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
)

// A composite is a subscription to several queues, given as a list or a wildcard. A wildcard also
// matches queues that are created later. The composite has one queueConsumer per queue, called a
// part. The parts share one prefetch limit. The composite assigns its own delivery tags in the
// order in which messages are sent to the client. Cumulative acks follow that order.
type composite struct {
	sub      *Subscription
	from     []compositeSource
	patterns []queuePattern // the queue patterns in from

	inFlight atomic.Int64 // unacknowledged messages of all parts
	pulling  atomic.Bool  // a pull request allows one message beyond the prefetch

	// acking serializes ackWritten, so that a call cannot return while an earlier call is still
	// settling its messages. It is acquired before dispatcher.mu.
	acking sync.Mutex

	mu      sync.Mutex
	started bool // delivery has begun, so a queue that is added later delivers immediately
	closed  bool
	parts   map[*dispatcher]*queueConsumer
	waiting []*queueConsumer // per-queue consumers blocked by the prefetch limit
	stalled []*queueConsumer // per-queue consumers blocked by the client's full output buffer
	pulled  bool             // the client has made a pull request
	// served lists the per-queue consumers that may have used up their pull request. All others
	// still have theirs, so the next request does not have to visit idle queues.
	served []*queueConsumer
	waking chan struct{}       // closed when runWake returns; nil unless it is running
	again  bool                // runWake must recompute the free prefetch
	last   uint64              // most recently assigned delivery tag
	order  []compositeDelivery // possibly unacknowledged deliveries, sorted by tag
	tidyAt int                 // list length at which settled deliveries are pruned
	// settledBelow is a delivery tag. In Cumulative mode, all lower tags are already acknowledged.
	settledBelow uint64
}

type compositeSource struct {
	destination.Destination
	queueBinding
}

// A compositeDelivery maps a composite subscription's delivery tag to the per-queue consumer that
// made the delivery.
type compositeDelivery struct {
	number uint64
	part   *queueConsumer
	tag    uint64 // delivery tag that the per-queue consumer assigned
	id     string // message ID
}

func newComposite(sub *Subscription, from []compositeSource) *composite {
	n := &composite{sub: sub, from: from, parts: map[*dispatcher]*queueConsumer{}}
	for _, x := range from {
		if x.Kind == destination.Queue && x.Pattern {
			n.patterns = append(n.patterns, sub.session.newQueuePattern(x.Destination))
		}
	}
	return n
}

// attachQueues adds a consumer to each queue. Delivery starts when resumeDelivery is called.
func (n *composite) attachQueues() {
	b := n.sub.b
	b.queues.Lock()
	defer b.queues.Unlock()
	for _, x := range n.from {
		switch {
		case x.Kind != destination.Queue:
			n.addPart(x.open(), x)
		case !x.Pattern || slices.Contains(n.patterns, queuePattern{name: x.Name, isGroup: true}):
			n.addPart(b.queues.addLocked(x.Name).dispatcher, compositeSource{destination.Destination{Kind: destination.Queue}, queueBinding{filters: true}})
		}
	}
	for _, p := range n.patterns {
		b.queues.patterns.Add(p.name, n)
		for d := range b.queues.names.Matching(p.name) {
			n.addPartIfSelected(d.dispatcher)
		}
	}
}

// addPartIfSelected adds a wildcard consumer for a queue that one of the patterns selects. The caller
// holds the queueTable lock.
func (n *composite) addPartIfSelected(d *dispatcher) {
	if slices.ContainsFunc(n.patterns, func(p queuePattern) bool { return p.selects(d.name) }) {
		n.addPart(d, compositeSource{destination.Destination{Kind: destination.Queue, Pattern: true}, queueBinding{filters: true}})
	}
}

// addPart adds a consumer for a queue unless one exists. The caller holds the queueTable lock, so
// the queue cannot be dropped.
func (n *composite) addPart(d *dispatcher, x compositeSource) {
	n.mu.Lock()
	if n.parts[d] != nil || n.closed {
		n.mu.Unlock()
		return
	}
	p := newQueueConsumer(n.sub, n, x.queueBinding)
	p.d, p.wildcard, p.origin = d, x.Pattern && x.Kind == destination.Queue, originOf(x.Destination, d)
	n.parts[d] = p
	started, pulled := n.started, n.pulled
	n.mu.Unlock()
	if p.tryAttach(); pulled {
		p.requestPull()
	}
	if started {
		p.unblockConsumer()
	}
}

func (n *composite) removePart(d *dispatcher) {
	defer n.wakeParts() // a wakeup sent to the removed consumer would otherwise be lost
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.parts, d)
}

func (n *composite) detachQueues(why queue.Reason, upTo uint64) {
	b := n.sub.b
	b.queues.Lock()
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		b.queues.Unlock()
		return
	}
	n.closed = true
	n.inFlight.Add(math.MaxInt32) // stop deliveries from the remaining queues
	parts := n.parts
	seen, _ := n.searchTag(min(upTo, math.MaxUint64-1) + 1)
	last := lastTags(n.order[:seen])
	n.parts, n.waiting, n.stalled, n.served, n.order = nil, nil, nil, nil, nil
	for _, p := range n.patterns {
		b.queues.patterns.Remove(p.name, n)
	}
	n.mu.Unlock()
	b.queues.Unlock()
	for _, p := range parts {
		if upTo == queue.All {
			last[p] = queue.All // n.order may lack messages that a rollback restored
		}
		p.detachQueues(why, last[p])
	}
}

// lastTags returns the latest delivery tag of each per-queue consumer in the list.
func lastTags(order []compositeDelivery) map[*queueConsumer]uint64 {
	last := map[*queueConsumer]uint64{}
	for _, s := range order {
		last[s.part] = s.tag
	}
	return last
}

// resumeDelivery starts delivery, or resumes the per-queue consumers that were blocked by a full
// output buffer.
func (n *composite) resumeDelivery() {
	n.mu.Lock()
	list := n.stalled
	if !n.started {
		n.started, list = true, slices.Collect(maps.Values(n.parts))
	}
	if n.stalled = nil; n.sub.prefetch.Load() > 0 { // with a prefetch of 0, all queues resume at once
		list, n.waiting = nil, append(n.waiting, list...)
	}
	n.mu.Unlock()
	for _, p := range list {
		p.unblockConsumer()
	}
	n.wakeParts()
}

// reduceInFlight lowers the in-flight count by the given amount, which is negative after a
// rollback. The caller holds a queue's lock, so the consumers of other queues are woken
// asynchronously.
func (n *composite) reduceInFlight(less int) {
	if n.inFlight.Add(int64(-less)); less > 0 {
		n.wakeParts()
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.settledBelow = 0
}

func (n *composite) freePrefetch() int {
	free := max(int(n.sub.prefetch.Load()-n.inFlight.Load()), 0)
	if free == 0 && n.pulling.Load() {
		return 1
	}
	return free
}

func (n *composite) allParts() []*queueConsumer {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Values(n.parts))
}

func (n *composite) setPrefetch(prefetch int) {
	for _, p := range n.allParts() {
		p.setPrefetch(prefetch)
	}
	n.wakeParts()
}

func (n *composite) requestPull() {
	n.pulling.Store(true)
	n.mu.Lock()
	list := n.served
	if n.served = nil; !n.pulled {
		n.pulled, list = true, slices.Collect(maps.Values(n.parts))
	}
	n.mu.Unlock()
	for _, p := range list {
		p.requestPull()
	}
	n.wakeParts()
}

func (n *composite) cancelPull() bool { return n.pulling.Swap(false) }

func (n *composite) currentQueues() []*dispatcher {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.parts))
}

// wakeParts resumes the blocked per-queue consumers if the prefetch limit allows more messages.
func (n *composite) wakeParts() {
	if n.freePrefetch() == 0 {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.waking != nil:
		n.again = true
	case len(n.waiting) > 0 && n.sub.b.term.Go(n.runWake):
		n.waking = make(chan struct{})
	}
}

// awaitWake waits for a running call of runWake. Until it returns, a queue with messages can appear idle.
func (n *composite) awaitWake() {
	n.mu.Lock()
	waking := n.waking
	n.mu.Unlock()
	if waking != nil {
		<-waking
	}
}

// wakeMax is the maximum number of per-queue consumers to wake at once. Each one reads enough
// messages to fill the free prefetch, so waking many would waste reads.
const wakeMax = 2

// runWake resumes delivery from up to wakeMax of the composite subscription's non-empty queues.
// Each of these queues calls wakeParts again when it becomes idle.
func (n *composite) runWake() {
	for free := min(n.freePrefetch(), wakeMax); ; {
		n.mu.Lock()
		if n.again {
			n.again, free = false, min(n.freePrefetch(), wakeMax)
		}
		if free <= 0 || len(n.waiting) == 0 || len(n.stalled) > 0 { // resumeDelivery wakes consumers that are blocked by the output buffer
			close(n.waking)
			n.waking = nil
			n.mu.Unlock()
			return
		}
		p := n.waiting[0]
		n.waiting = n.waiting[1:]
		n.mu.Unlock()
		if p.unblockConsumer() {
			free--
		}
	}
}

// reserveCredit implements queue.Credit.Reserve for one queue of the subscription.
func (n *composite) reserveCredit(p *queueConsumer, size int) bool {
	if p.pullRequested { // must precede the use of n.pulling, or the next request could miss p
		p.pullRequested = false
		n.mu.Lock()
		n.served = append(n.served, p)
		n.mu.Unlock()
	}
	beyond := n.inFlight.Add(1) > n.sub.prefetch.Load()
	if beyond && !n.pulling.Swap(false) {
		n.mu.Lock()
		n.waiting = append(n.waiting, p)
		n.mu.Unlock()
		n.reduceInFlight(1) // must follow the append to n.waiting, or a wakeup could be lost
		return false
	}
	n.mu.Lock()
	has := n.sub.client.Reserve(n.sub, size)
	if !has {
		n.stalled = append(n.stalled, p)
	}
	n.mu.Unlock()
	if !has {
		if beyond {
			n.pulling.Store(true)
		}
		n.reduceInFlight(1)
	}
	return has
}

func (n *composite) deliverMessage(p *queueConsumer, d Delivery) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last++
	n.order = append(n.order, compositeDelivery{n.last, p, d.Tag, d.Message.ID})
	d.Tag = n.last
	n.sub.client.Deliver(d)
}

func (n *composite) ackWritten(tag uint64) {
	n.acking.Lock()
	defer n.acking.Unlock()
	n.mu.Lock()
	to, _ := n.searchTag(tag + 1)
	last := lastTags(n.order[:to])
	clear(n.order[:to])
	n.order = n.order[to:]
	n.mu.Unlock()
	for p, tag := range last {
		p.ackWritten(tag)
	}
}

// settleMessages acks or nacks the referenced messages across the subscription's queues. In a
// cumulative ack, only the last message must still be unacknowledged.
func (n *composite) settleMessages(sets []*ackSet, ref Ref, how queue.Settlement) ([]*ackSet, error) {
	if ref.UpTo {
		if ref.ID != "" {
			if _, err := n.findDelivery(ref); err != nil {
				return sets, err
			}
		}
		return n.settleRange(sets, ref, how), nil
	}
	named, err := n.findDelivery(ref)
	if err != nil {
		return sets, err
	}
	if sets, err = named.part.settleMessages(sets, Ref{Tag: named.tag}, how); err != nil {
		return sets, err
	}
	if n.sub.mode == Cumulative {
		for p, tag := range n.tagsBefore(named, how) {
			sets, _ = p.settleMessages(sets, Ref{Tag: tag, UpTo: true}, how)
		}
	}
	n.pruneDeliveries(named, how)
	return sets, nil
}

func (n *composite) settleRange(sets []*ackSet, ref Ref, how queue.Settlement) []*ackSet {
	n.mu.Lock()
	to, _ := n.searchTag(ref.Tag + 1)
	from, _ := n.searchTag(ref.From)
	if from >= to {
		n.mu.Unlock()
		return sets
	}
	parts := map[*queueConsumer]Ref{}
	for _, s := range n.order[from:to] {
		r, is := parts[s.part]
		if r.Tag, r.UpTo = s.tag, true; !is {
			r.From = s.tag
		}
		parts[s.part] = r
	}
	last := n.order[to-1]
	n.mu.Unlock()
	for p, r := range parts {
		sets, _ = p.settleMessages(sets, r, how)
	}
	n.pruneDeliveries(last, how)
	return sets
}

func (n *composite) searchTag(number uint64) (int, bool) {
	return slices.BinarySearchFunc(n.order, number, func(s compositeDelivery, x uint64) int { return cmp.Compare(s.number, x) })
}

func (n *composite) findDelivery(ref Ref) (compositeDelivery, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if i, found := n.searchTag(ref.Tag); found && (ref.ID == "" || n.order[i].id == ref.ID) {
		return n.order[i], nil
	}
	return compositeDelivery{}, ErrUnknownMessage
}

func (n *composite) deliveryState(tag uint64) (is, isNew bool) {
	d, err := n.findDelivery(Ref{Tag: tag})
	if err != nil {
		return false, false
	}
	return d.part.deliveryState(d.tag)
}

// tagsBefore returns the last tag that each other queue delivered before the given delivery.
func (n *composite) tagsBefore(named compositeDelivery, how queue.Settlement) map[*queueConsumer]uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	from := 0
	if how.Tx != 0 { // skip settled messages, so that many acks in a transaction stay cheap
		from, _ = n.searchTag(n.settledBelow)
	}
	last := map[*queueConsumer]uint64{}
	to, _ := n.searchTag(named.number)
	for _, s := range n.order[min(from, to):to] {
		if s.part != named.part {
			last[s.part] = s.tag
		}
	}
	return last
}

// pruneDeliveries removes settled deliveries from n.order. It does so after each cumulative ack,
// and otherwise when the list reaches tidyAt.
func (n *composite) pruneDeliveries(named compositeDelivery, how queue.Settlement) {
	n.mu.Lock()
	defer n.mu.Unlock()
	to := 0
	if n.sub.mode == Cumulative && how.Tx == 0 {
		to, _ = n.searchTag(named.number + 1)
	} else if len(n.order) >= n.tidyAt {
		to = len(n.order)
	}
	list := n.order[:to]
	var rest []compositeDelivery
	n.mu.Unlock() // dispatcher.mu must be locked before composite.mu
	for _, s := range list {
		if is, _ := s.part.deliveryState(s.tag); is {
			rest = append(rest, s)
		}
	}
	n.mu.Lock()
	from := to - len(rest)
	copy(n.order[from:], rest)
	clear(n.order[:from])
	if n.order = n.order[from:]; to > 0 {
		n.tidyAt = 2*len(n.order) + 64
	}
	if !how.Requeue { // a nack of a range leaves earlier deliveries unacknowledged
		n.settledBelow = max(n.settledBelow, named.number+1)
	}
}
