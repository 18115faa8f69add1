// Package multiplex combines the consumers of several queues into one subscription.
//
// The consumers, called parts, share one prefetch limit. The [Mux] assigns its own delivery tags in the
// order in which messages are sent to the client. Cumulative acks follow that order.
//
// The package is part of dispatch. A queue calls it under the queue's lock, so the Mux releases its own
// lock before it calls a [Part]. It calls the client's output buffer under that lock.
package multiplex

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/term"
)

// A Part consumes from one queue. Its methods take the lock of that queue. S is the type that collects
// acknowledged messages.
type Part[S any] interface {
	// Unblock resumes delivery and reports whether a message may be available.
	Unblock() (served bool)
	RequestPull()
	AckWritten(tag uint64)
	// Settle acks or nacks messages and adds them to sets.
	Settle(sets S, ref queue.Ref, how queue.Settlement) (S, error)
	// DeliveryState reports whether a delivery is unacknowledged, and whether no transaction holds it.
	DeliveryState(tag uint64) (unacked, awaitingAck bool)
}

// New returns a multiplexer without parts. It reads the subscription's limit from prefetch. cumulative is
// true if an ack covers all earlier deliveries. reserve reserves bytes of the client's output buffer.
func New[S any](t *term.Term, prefetch *atomic.Int64, cumulative bool, reserve func(size int) bool) *Mux[S] {
	return &Mux[S]{
		term:       t,
		prefetch:   prefetch,
		cumulative: cumulative,
		reserve:    reserve,
		parts:      map[*queue.Queue]Part[S]{},
	}
}

// A Mux combines the parts of one subscription. It is safe for concurrent use.
type Mux[S any] struct {
	term       *term.Term
	prefetch   *atomic.Int64
	cumulative bool
	reserve    func(size int) bool

	awaitingAck atomic.Int64 // unacknowledged messages of all parts that no transaction holds
	pulling     atomic.Bool  // a pull request allows one message beyond the prefetch

	// acking serializes AckWritten, so that a call cannot return while an earlier call is still
	// settling its messages. It is acquired before a queue's lock.
	acking sync.Mutex

	mu      sync.Mutex
	started bool // delivery has begun, so a queue that is added later delivers immediately
	closed  bool
	parts   map[*queue.Queue]Part[S]
	waiting []Part[S] // parts blocked by the prefetch limit
	stalled []Part[S] // parts blocked by the client's full output buffer
	pulled  bool      // the client has made a pull request
	// served lists the parts that may have used up their pull request. All others
	// still have theirs, so the next request does not have to visit idle queues.
	served []Part[S]
	waking chan struct{} // closed when runWake returns; nil unless it is running
	again  bool          // runWake must recompute the free prefetch
	last   uint64        // most recently assigned delivery tag
	order  []delivery[S] // possibly unacknowledged deliveries, sorted by tag
	tidyAt int           // list length at which settled deliveries are pruned
	// settledBelow is a delivery tag. In Cumulative mode, all lower tags are already acknowledged.
	settledBelow uint64
}

// A delivery maps a composite subscription's delivery tag to the part that
// made the delivery.
type delivery[S any] struct {
	number uint64
	part   Part[S]
	tag    uint64 // delivery tag that the part assigned
	id     string // message ID
}

// Remove removes the part of a queue that was dropped.
func (n *Mux[S]) Remove(q *queue.Queue) {
	defer n.Wake() // a wakeup sent to the removed consumer would otherwise be lost
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.parts, q)
}

// lastTags returns the latest delivery tag of each part in the list.
func lastTags[S any](order []delivery[S]) map[Part[S]]uint64 {
	last := map[Part[S]]uint64{}
	for _, s := range order {
		last[s.part] = s.tag
	}
	return last
}

// Resume starts delivery, or resumes the parts that were blocked by a full
// output buffer.
func (n *Mux[S]) Resume() {
	n.mu.Lock()
	list := n.stalled
	if !n.started {
		n.started = true
		list = slices.Collect(maps.Values(n.parts))
	}
	n.stalled = nil
	if n.prefetch.Load() > 0 { // with a prefetch of 0, all queues resume at once
		n.waiting = append(n.waiting, list...)
		list = nil
	}
	n.mu.Unlock()
	for _, p := range list {
		p.Unblock()
	}
	n.Wake()
}

// ReduceAwaitingAck lowers the number of messages that await an ack by the given amount, which is
// negative after a rollback. The caller holds a queue's lock, so the consumers of other queues are
// woken asynchronously.
func (n *Mux[S]) ReduceAwaitingAck(less int) {
	n.awaitingAck.Add(int64(-less))
	if less > 0 {
		n.Wake()
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.settledBelow = 0
}

func (n *Mux[S]) freePrefetch() int {
	free := max(int(n.prefetch.Load()-n.awaitingAck.Load()), 0)
	if free == 0 && n.pulling.Load() {
		return 1
	}
	return free
}

// Has reports whether a queue has a part.
func (n *Mux[S]) Has(q *queue.Queue) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.parts[q] != nil
}

// Parts returns the parts in any order.
func (n *Mux[S]) Parts() []Part[S] {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Values(n.parts))
}

// RequestPull allows one message beyond the prefetch limit.
func (n *Mux[S]) RequestPull() {
	n.pulling.Store(true)
	n.mu.Lock()
	list := n.served
	n.served = nil
	if !n.pulled {
		n.pulled = true
		list = slices.Collect(maps.Values(n.parts))
	}
	n.mu.Unlock()
	for _, p := range list {
		p.RequestPull()
	}
	n.Wake()
}

// CancelPull cancels RequestPull, and reports whether the request was still open.
func (n *Mux[S]) CancelPull() bool { return n.pulling.Swap(false) }

// Wake resumes the blocked parts if the prefetch limit allows more messages.
func (n *Mux[S]) Wake() {
	if n.freePrefetch() == 0 {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.waking != nil:
		n.again = true
	case len(n.waiting) > 0 && n.term.Go(n.runWake):
		n.waking = make(chan struct{})
	}
}

// AwaitWake waits for a running call of runWake. Until it returns, a queue with messages can appear idle.
func (n *Mux[S]) AwaitWake() {
	n.mu.Lock()
	waking := n.waking
	n.mu.Unlock()
	if waking != nil {
		<-waking
	}
}

// wakeMax is the maximum number of parts to wake at once. Each one reads enough
// messages to fill the free prefetch, so waking many would waste reads.
const wakeMax = 2

// runWake resumes delivery from up to wakeMax of the composite subscription's non-empty queues.
// Each of these queues calls Wake again when it becomes idle.
func (n *Mux[S]) runWake() {
	free := min(n.freePrefetch(), wakeMax)
	for {
		n.mu.Lock()
		if n.again {
			n.again = false
			free = min(n.freePrefetch(), wakeMax)
		}
		outputFull := len(n.stalled) > 0 // Resume wakes consumers that are blocked by the output buffer
		if free <= 0 || len(n.waiting) == 0 || outputFull {
			close(n.waking)
			n.waking = nil
			n.mu.Unlock()
			return
		}
		p := n.waiting[0]
		n.waiting = n.waiting[1:]
		n.mu.Unlock()

		if p.Unblock() {
			free--
		}
	}
}

// Reserve implements queue.Credit.Reserve for one part. pulled is true for the first call
// after a call of p.RequestPull.
func (n *Mux[S]) Reserve(p Part[S], size int, pulled bool) bool {
	if pulled { // must precede the use of n.pulling, or the next request could miss p
		n.mu.Lock()
		n.served = append(n.served, p)
		n.mu.Unlock()
	}

	beyond := n.awaitingAck.Add(1) > n.prefetch.Load()
	if beyond && !n.pulling.Swap(false) {
		n.mu.Lock()
		n.waiting = append(n.waiting, p)
		n.mu.Unlock()
		n.ReduceAwaitingAck(1) // must follow the append to n.waiting, or a wakeup could be lost
		return false
	}

	n.mu.Lock()
	reserved := n.reserve(size)
	if !reserved {
		n.stalled = append(n.stalled, p)
	}
	n.mu.Unlock()
	if !reserved {
		if beyond {
			n.pulling.Store(true)
		}
		n.ReduceAwaitingAck(1)
	}
	return reserved
}

// AckWritten acknowledges all deliveries up to a tag in automatic mode.
func (n *Mux[S]) AckWritten(tag uint64) {
	n.acking.Lock()
	defer n.acking.Unlock()
	n.mu.Lock()
	to, _ := n.searchTag(tag + 1)
	last := lastTags(n.order[:to])
	clear(n.order[:to])
	n.order = n.order[to:]
	n.mu.Unlock()
	for p, tag := range last {
		p.AckWritten(tag)
	}
}

// Settle acks or nacks the referenced messages across the subscription's queues. In a
// cumulative ack, only the last message must still be unacknowledged.
func (n *Mux[S]) Settle(sets S, ref queue.Ref, how queue.Settlement) (S, error) {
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
	sets, err = named.part.Settle(sets, queue.Ref{Tag: named.tag}, how)
	if err != nil {
		return sets, err
	}
	if n.cumulative {
		for p, tag := range n.tagsBefore(named, how) {
			sets, _ = p.Settle(sets, queue.Ref{Tag: tag, UpTo: true}, how)
		}
	}
	n.pruneDeliveries(named, how)
	return sets, nil
}

func (n *Mux[S]) settleRange(sets S, ref queue.Ref, how queue.Settlement) S {
	n.mu.Lock()
	to, _ := n.searchTag(ref.Tag + 1)
	from, _ := n.searchTag(ref.From)
	if from >= to {
		n.mu.Unlock()
		return sets
	}
	parts := map[Part[S]]queue.Ref{}
	for _, s := range n.order[from:to] {
		r, seen := parts[s.part]
		r.Tag = s.tag
		r.UpTo = true
		if !seen {
			r.From = s.tag
		}
		parts[s.part] = r
	}
	last := n.order[to-1]
	n.mu.Unlock()

	for p, r := range parts {
		sets, _ = p.Settle(sets, r, how)
	}
	n.pruneDeliveries(last, how)
	return sets
}

func (n *Mux[S]) searchTag(number uint64) (int, bool) {
	return slices.BinarySearchFunc(n.order, number, func(s delivery[S], x uint64) int {
		return cmp.Compare(s.number, x)
	})
}

func (n *Mux[S]) findDelivery(ref queue.Ref) (delivery[S], error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i, found := n.searchTag(ref.Tag)
	if !found {
		return delivery[S]{}, queue.ErrUnknown
	}
	if ref.ID != "" && n.order[i].id != ref.ID {
		return delivery[S]{}, queue.ErrUnknown
	}
	return n.order[i], nil
}

// DeliveryState returns [Part.DeliveryState] for a tag of the subscription.
func (n *Mux[S]) DeliveryState(tag uint64) (unacked, awaitingAck bool) {
	d, err := n.findDelivery(queue.Ref{Tag: tag})
	if err != nil {
		return false, false
	}
	return d.part.DeliveryState(d.tag)
}

// tagsBefore returns the last tag that each other queue delivered before the given delivery.
func (n *Mux[S]) tagsBefore(named delivery[S], how queue.Settlement) map[Part[S]]uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	from := 0
	if how.Tx != 0 { // skip settled messages, so that many acks in a transaction stay cheap
		from, _ = n.searchTag(n.settledBelow)
	}
	last := map[Part[S]]uint64{}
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
func (n *Mux[S]) pruneDeliveries(named delivery[S], how queue.Settlement) {
	n.mu.Lock()
	defer n.mu.Unlock()
	to := 0
	if n.cumulative && how.Tx == 0 {
		to, _ = n.searchTag(named.number + 1)
	} else if len(n.order) >= n.tidyAt {
		to = len(n.order)
	}
	list := n.order[:to]
	var rest []delivery[S]
	n.mu.Unlock() // a queue's lock precedes n.mu

	for _, s := range list {
		if unacked, _ := s.part.DeliveryState(s.tag); unacked {
			rest = append(rest, s)
		}
	}

	n.mu.Lock()
	from := to - len(rest)
	copy(n.order[from:], rest)
	clear(n.order[:from])
	n.order = n.order[from:]
	if to > 0 {
		n.tidyAt = 2*len(n.order) + 64
	}
	if !how.Requeue { // a nack of a range leaves earlier deliveries unacknowledged
		n.settledBelow = max(n.settledBelow, named.number+1)
	}
}

// Add adds the part for a queue and calls attach, unless the queue has a part or n is closed.
func (n *Mux[S]) Add(q *queue.Queue, p Part[S], attach func()) {
	n.mu.Lock()
	if n.parts[q] != nil || n.closed {
		n.mu.Unlock()
		return
	}
	n.parts[q] = p
	started := n.started
	pulled := n.pulled
	n.mu.Unlock()
	attach()
	if pulled {
		p.RequestPull()
	}
	if started {
		p.Unblock()
	}
}

// Close stops all deliveries and removes the parts. For each part it returns the last of its tags among
// the deliveries up to the given tag, which may be queue.All. Later calls return nothing.
func (n *Mux[S]) Close(upTo uint64) map[Part[S]]uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil
	}
	n.closed = true
	n.awaitingAck.Add(math.MaxInt32) // stop deliveries from the remaining queues
	seen, _ := n.searchTag(min(upTo, math.MaxUint64-1) + 1)
	tags := lastTags(n.order[:seen])
	last := map[Part[S]]uint64{}
	for _, p := range n.parts {
		last[p] = tags[p]
		if upTo == queue.All {
			last[p] = queue.All // n.order may lack messages that a rollback restored
		}
	}
	n.parts = nil
	n.waiting = nil
	n.stalled = nil
	n.served = nil
	n.order = nil
	return last
}

// Deliver assigns the subscription's next tag to a delivery of a part, and passes it to send. send runs
// under the lock, so that the client gets the messages in the order of their tags.
func (n *Mux[S]) Deliver(p Part[S], tag uint64, messageID string, send func(tag uint64)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last++
	n.order = append(n.order, delivery[S]{n.last, p, tag, messageID})
	send(n.last)
}
