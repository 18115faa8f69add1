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
	served  []Part[S]
	waking  chan struct{} // closed when runWake returns; nil unless it is running
	recount bool          // runWake must recompute the free prefetch
	lastTag uint64        // most recently assigned delivery tag
	order   []delivery[S] // possibly unacknowledged deliveries, sorted by tag
	pruneAt int           // list length at which settled deliveries are pruned
	// settledBelow is a delivery tag. In Cumulative mode, all lower tags are already acknowledged.
	settledBelow uint64
}

// A delivery maps a composite subscription's delivery tag to the part that
// made the delivery.
type delivery[S any] struct {
	number uint64 // delivery tag that the Mux assigned
	part   Part[S]
	tag    uint64 // delivery tag that the part assigned
	id     string // message ID
}

// Remove removes the part of a queue that was dropped.
func (mux *Mux[S]) Remove(q *queue.Queue) {
	defer mux.Wake() // a wakeup sent to the removed consumer would otherwise be lost
	mux.mu.Lock()
	defer mux.mu.Unlock()
	delete(mux.parts, q)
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
func (mux *Mux[S]) Resume() {
	mux.mu.Lock()
	list := mux.stalled
	if !mux.started {
		mux.started = true
		list = slices.Collect(maps.Values(mux.parts))
	}
	mux.stalled = nil
	// With a prefetch, Wake resumes only a few parts at a time. With a prefetch of 0, all parts resume at once.
	if mux.prefetch.Load() > 0 {
		mux.waiting = append(mux.waiting, list...)
		list = nil
	}
	mux.mu.Unlock()
	for _, p := range list {
		p.Unblock()
	}
	mux.Wake()
}

// ReduceAwaitingAck lowers the number of messages that await an ack by the given amount, which is
// negative after a rollback. The caller holds a queue's lock, so the consumers of other queues are
// woken asynchronously.
func (mux *Mux[S]) ReduceAwaitingAck(amount int) {
	mux.awaitingAck.Add(int64(-amount))
	if amount > 0 {
		mux.Wake()
		return
	}
	mux.mu.Lock()
	defer mux.mu.Unlock()
	mux.settledBelow = 0 // a rollback can make any earlier delivery unacknowledged again
}

// freePrefetch returns how many more messages the client may receive, including one for an open pull
// request.
func (mux *Mux[S]) freePrefetch() int {
	free := max(int(mux.prefetch.Load()-mux.awaitingAck.Load()), 0)
	if free == 0 && mux.pulling.Load() {
		return 1
	}
	return free
}

// Has reports whether a queue has a part.
func (mux *Mux[S]) Has(q *queue.Queue) bool {
	mux.mu.Lock()
	defer mux.mu.Unlock()
	return mux.parts[q] != nil
}

// Parts returns the parts in any order.
func (mux *Mux[S]) Parts() []Part[S] {
	mux.mu.Lock()
	defer mux.mu.Unlock()
	return slices.Collect(maps.Values(mux.parts))
}

// RequestPull allows one message beyond the prefetch limit. It repeats the request only for the parts that may
// have used up the previous one.
func (mux *Mux[S]) RequestPull() {
	mux.pulling.Store(true)
	mux.mu.Lock()
	list := mux.served
	mux.served = nil
	if !mux.pulled { // the first request goes to all parts
		mux.pulled = true
		list = slices.Collect(maps.Values(mux.parts))
	}
	mux.mu.Unlock()
	for _, p := range list {
		p.RequestPull()
	}
	mux.Wake()
}

// CancelPull cancels RequestPull, and reports whether the request was still open.
func (mux *Mux[S]) CancelPull() bool { return mux.pulling.Swap(false) }

// Wake resumes the blocked parts if the prefetch limit allows more messages. It does not block, because
// runWake resumes them in another goroutine.
func (mux *Mux[S]) Wake() {
	if mux.freePrefetch() == 0 {
		return
	}
	mux.mu.Lock()
	defer mux.mu.Unlock()
	switch {
	case mux.waking != nil: // runWake is already running
		mux.recount = true
	case len(mux.waiting) > 0:
		started := mux.term.Go(mux.runWake)
		if started {
			mux.waking = make(chan struct{})
		}
	}
}

// AwaitWake waits for a running call of runWake. Until it returns, a queue with messages can appear idle.
func (mux *Mux[S]) AwaitWake() {
	mux.mu.Lock()
	waking := mux.waking
	mux.mu.Unlock()
	if waking != nil {
		<-waking
	}
}

// wakeMax is the maximum number of parts to wake at once. Each one reads enough
// messages to fill the free prefetch, so waking many would waste reads.
const wakeMax = 2

// runWake resumes delivery from up to wakeMax of the composite subscription's non-empty queues.
// Each of these queues calls Wake again when it becomes idle.
func (mux *Mux[S]) runWake() {
	free := min(mux.freePrefetch(), wakeMax)
	for {
		mux.mu.Lock()
		if mux.recount {
			mux.recount = false
			free = min(mux.freePrefetch(), wakeMax)
		}
		outputFull := len(mux.stalled) > 0 // Resume wakes consumers that are blocked by the output buffer
		if free <= 0 || len(mux.waiting) == 0 || outputFull {
			close(mux.waking)
			mux.waking = nil
			mux.mu.Unlock()
			return
		}
		p := mux.waiting[0]
		mux.waiting = mux.waiting[1:]
		mux.mu.Unlock()

		if p.Unblock() {
			free--
		}
	}
}

// Reserve implements queue.Credit.Reserve for one part. It takes one message of the shared prefetch and size
// bytes of the output buffer. If either is unavailable, it lists the part for a later wakeup and returns
// false. pulled is true for the first call after a call of p.RequestPull.
func (mux *Mux[S]) Reserve(p Part[S], size int, pulled bool) bool {
	if pulled { // must precede the use of mux.pulling, or the next request could miss p
		mux.mu.Lock()
		mux.served = append(mux.served, p)
		mux.mu.Unlock()
	}

	// A delivery beyond the prefetch uses up the open pull request, if there is one.
	exceedsPrefetch := mux.awaitingAck.Add(1) > mux.prefetch.Load()
	tookPullRequest := exceedsPrefetch && mux.pulling.Swap(false)
	if exceedsPrefetch && !tookPullRequest {
		mux.mu.Lock()
		mux.waiting = append(mux.waiting, p)
		mux.mu.Unlock()
		mux.ReduceAwaitingAck(1) // must follow the append to mux.waiting, or a wakeup could be lost
		return false
	}

	// Reserve the output buffer. If it is full, return the prefetch that was just taken.
	mux.mu.Lock()
	reserved := mux.reserve(size)
	if !reserved {
		mux.stalled = append(mux.stalled, p)
	}
	mux.mu.Unlock()
	if !reserved {
		if tookPullRequest {
			mux.pulling.Store(true) // restore the pull request
		}
		mux.ReduceAwaitingAck(1)
	}
	return reserved
}

// AckWritten acknowledges all deliveries up to a tag in automatic mode.
func (mux *Mux[S]) AckWritten(tag uint64) {
	mux.acking.Lock()
	defer mux.acking.Unlock()
	mux.mu.Lock()
	to, _ := mux.searchTag(tag + 1) // the first delivery after tag
	last := lastTags(mux.order[:to])
	clear(mux.order[:to])
	mux.order = mux.order[to:]
	mux.mu.Unlock()
	for p, partTag := range last {
		p.AckWritten(partTag)
	}
}

// Settle acks or nacks the referenced messages across the subscription's queues. In a
// cumulative ack, only the last message must still be unacknowledged.
func (mux *Mux[S]) Settle(sets S, ref queue.Ref, how queue.Settlement) (S, error) {
	if ref.UpTo {
		if ref.ID != "" {
			if _, err := mux.findDelivery(ref); err != nil {
				return sets, err
			}
		}
		return mux.settleRange(sets, ref, how), nil
	}

	named, err := mux.findDelivery(ref)
	if err != nil {
		return sets, err
	}
	sets, err = named.part.Settle(sets, queue.Ref{Tag: named.tag}, how)
	if err != nil {
		return sets, err
	}
	if mux.cumulative {
		for p, tag := range mux.tagsBefore(named, how) {
			sets, _ = p.Settle(sets, queue.Ref{Tag: tag, UpTo: true}, how) // a range without a message ID cannot fail
		}
	}
	mux.pruneDeliveries(named, how)
	return sets, nil
}

// settleRange settles the deliveries with tags from ref.From to ref.Tag, with one call for each part.
func (mux *Mux[S]) settleRange(sets S, ref queue.Ref, how queue.Settlement) S {
	mux.mu.Lock()
	to, _ := mux.searchTag(ref.Tag + 1) // the range includes ref.Tag
	from, _ := mux.searchTag(ref.From)
	if from >= to {
		mux.mu.Unlock()
		return sets
	}
	refs := rangesByPart(mux.order[from:to])
	last := mux.order[to-1]
	mux.mu.Unlock()

	for p, partRef := range refs {
		sets, _ = p.Settle(sets, partRef, how)
	}
	mux.pruneDeliveries(last, how)
	return sets
}

// rangesByPart returns, for each part, the range of the part's own tags that covers its deliveries in the list.
func rangesByPart[S any](list []delivery[S]) map[Part[S]]queue.Ref {
	refs := map[Part[S]]queue.Ref{}
	for _, d := range list {
		partRef, seen := refs[d.part]
		if !seen {
			partRef = queue.Ref{UpTo: true, From: d.tag}
		}
		partRef.Tag = d.tag // the part's last delivery ends the range
		refs[d.part] = partRef
	}
	return refs
}

// searchTag returns the index of the first delivery in mux.order with at least this tag, and whether the tag
// is equal. The caller holds mux.mu.
func (mux *Mux[S]) searchTag(number uint64) (int, bool) {
	return slices.BinarySearchFunc(mux.order, number, func(s delivery[S], x uint64) int {
		return cmp.Compare(s.number, x)
	})
}

// findDelivery returns the delivery with ref.Tag, which must also have ref.ID if that is set. Error:
// queue.ErrUnknown.
func (mux *Mux[S]) findDelivery(ref queue.Ref) (delivery[S], error) {
	mux.mu.Lock()
	defer mux.mu.Unlock()
	i, found := mux.searchTag(ref.Tag)
	if !found {
		return delivery[S]{}, queue.ErrUnknown
	}
	if ref.ID != "" && mux.order[i].id != ref.ID {
		return delivery[S]{}, queue.ErrUnknown
	}
	return mux.order[i], nil
}

// DeliveryState returns [Part.DeliveryState] for a tag of the subscription.
func (mux *Mux[S]) DeliveryState(tag uint64) (unacked, awaitingAck bool) {
	d, err := mux.findDelivery(queue.Ref{Tag: tag})
	if err != nil {
		return false, false
	}
	return d.part.DeliveryState(d.tag)
}

// tagsBefore returns the last tag that each other queue delivered before the given delivery.
func (mux *Mux[S]) tagsBefore(named delivery[S], how queue.Settlement) map[Part[S]]uint64 {
	mux.mu.Lock()
	defer mux.mu.Unlock()
	from := 0
	inTransaction := how.Tx != 0
	if inTransaction { // skip settled messages, so that many acks in a transaction stay cheap
		from, _ = mux.searchTag(mux.settledBelow)
	}
	last := map[Part[S]]uint64{}
	to, _ := mux.searchTag(named.number)
	for _, s := range mux.order[min(from, to):to] {
		if s.part != named.part {
			last[s.part] = s.tag
		}
	}
	return last
}

// pruneDeliveries removes settled deliveries from mux.order. It does so after each cumulative ack, and
// otherwise when the list reaches pruneAt. named is the last delivery that the ack or nack has covered.
// pruneDeliveries releases mux.mu while it queries the parts.
func (mux *Mux[S]) pruneDeliveries(named delivery[S], how queue.Settlement) {
	mux.mu.Lock()
	defer mux.mu.Unlock()
	to := 0 // number of deliveries to examine
	inTransaction := how.Tx != 0
	if mux.cumulative && !inTransaction {
		to, _ = mux.searchTag(named.number + 1)
	} else if len(mux.order) >= mux.pruneAt {
		to = len(mux.order)
	}
	candidates := mux.order[:to]
	var kept []delivery[S]
	mux.mu.Unlock() // a queue's lock precedes mux.mu

	for _, d := range candidates {
		if unacked, _ := d.part.DeliveryState(d.tag); unacked {
			kept = append(kept, d)
		}
	}

	mux.mu.Lock()
	mux.replacePrefix(to, kept)
	if !how.Requeue { // a nack of a range leaves earlier deliveries unacknowledged
		mux.settledBelow = max(mux.settledBelow, named.number+1)
	}
}

// replacePrefix replaces the first n deliveries of mux.order with kept, which must not be longer. It moves no
// later delivery. If n is positive, it also sets the length for the next pruning. The caller holds mux.mu.
func (mux *Mux[S]) replacePrefix(n int, kept []delivery[S]) {
	from := n - len(kept)
	copy(mux.order[from:], kept)
	clear(mux.order[:from])
	mux.order = mux.order[from:]
	if n > 0 {
		const pruneMin = 64
		mux.pruneAt = 2*len(mux.order) + pruneMin
	}
}

// Add adds the part for a queue and calls attach, unless the queue has a part or mux is closed. The new part
// inherits an earlier pull request, and starts at once if delivery has begun.
func (mux *Mux[S]) Add(q *queue.Queue, p Part[S], attach func()) {
	mux.mu.Lock()
	if mux.parts[q] != nil || mux.closed {
		mux.mu.Unlock()
		return
	}
	mux.parts[q] = p
	started := mux.started
	pulled := mux.pulled
	mux.mu.Unlock()
	attach()
	if pulled {
		p.RequestPull()
	}
	if started {
		p.Unblock()
	}
}

// Close stops all deliveries and removes the parts. upTo is a delivery tag of the Mux, or queue.All. The result
// translates it for each part: it holds the part's own tag for its last delivery up to upTo. Later calls
// return nil.
func (mux *Mux[S]) Close(upTo uint64) map[Part[S]]uint64 {
	mux.mu.Lock()
	defer mux.mu.Unlock()
	if mux.closed {
		return nil
	}
	mux.closed = true
	mux.awaitingAck.Add(math.MaxInt32)         // stop deliveries from the remaining queues
	nextTag := min(upTo, math.MaxUint64-1) + 1 // upTo+1 without overflow
	seen, _ := mux.searchTag(nextTag)
	tags := lastTags(mux.order[:seen])
	last := map[Part[S]]uint64{}
	for _, p := range mux.parts {
		last[p] = tags[p]
		if upTo == queue.All {
			last[p] = queue.All // mux.order may lack messages that a rollback restored
		}
	}
	mux.parts = nil
	mux.waiting = nil
	mux.stalled = nil
	mux.served = nil
	mux.order = nil
	return last
}

// Deliver assigns the subscription's next tag to a delivery of a part, and passes it to send. send runs
// under the lock, so that the client gets the messages in the order of their tags.
func (mux *Mux[S]) Deliver(p Part[S], tag uint64, messageID string, send func(tag uint64)) {
	mux.mu.Lock()
	defer mux.mu.Unlock()
	mux.lastTag++
	mux.order = append(mux.order, delivery[S]{
		number: mux.lastTag,
		part:   p,
		tag:    tag,
		id:     messageID,
	})
	send(mux.lastTag)
}
