package broker

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
)

// composite is a consumer of several queues: of a composite destination, or of
// all queues that a pattern stands for, those that come later included. It has a
// part in each of them; what is common is how many messages may be in flight, and
// which one an ack means.
//
// The tags that the client sees are numbers of its own, in the order of the
// connection: that is what an ack of all before it goes by.
type composite struct {
	sub  *Subscription
	from []compositeSource

	inFlight atomic.Int64 // of all parts
	asked    atomic.Bool  // one message may come beyond the prefetch

	mu      sync.Mutex
	started bool // parts that come need not be held
	closed  bool
	parts   map[*dispatcher]*part
	waiting []*part    // found the prefetch used up
	stalled []*part    // found no room with the client
	waking  bool       // runWake is on its way
	again   bool       // and has to look again
	last    uint64     // number of the newest delivery
	order   []sighting // what was delivered and may be pending, by number
	tidyAt  int        // length of order at which it is looked through
	// near is where the next reference probably points: in mode Cumulative nothing
	// with a lower number awaits an ack.
	near uint64
}

// compositeSource is one destination of the subscription.
type compositeSource struct {
	destination.Destination
	place
}

// sighting is one delivery.
type sighting struct {
	number uint64
	part   *part
	tag    uint64 // of the part
	id     string // of the message
}

func newComposite(sub *Subscription, from []compositeSource) *composite {
	return &composite{sub: sub, from: from, parts: map[*dispatcher]*part{}}
}

// start adds a part to each queue, all of them held.
func (n *composite) start() {
	b := n.sub.b
	b.queues.Lock()
	defer b.queues.Unlock()
	for _, x := range n.from {
		switch {
		case x.Kind == destination.Queue && x.Pattern:
			b.queues.patterns.Add(x.Name, n)
			for d := range b.queues.names.Matching(x.Name) {
				n.add(d, compositeSource{x.Destination, place{filters: true}})
			}
		case x.Kind == destination.Queue:
			n.add(b.queues.addLocked(x.Name), compositeSource{x.Destination, place{filters: true}})
		default:
			n.add(x.open(), x)
		}
	}
}

// add adds a part to a queue, once. The caller holds Broker.queues, so the queue
// is not dropped.
func (n *composite) add(d *dispatcher, x compositeSource) {
	n.mu.Lock()
	if n.parts[d] != nil || n.closed {
		n.mu.Unlock()
		return
	}
	p := newPart(n.sub, n, x.place)
	p.d, p.wild, p.origin = d, x.Pattern && x.Kind == destination.Queue, originOf(x.Destination, d)
	n.parts[d] = p
	started := n.started
	n.mu.Unlock()
	if p.attach(); started {
		if n.asked.Load() {
			p.ask()
		}
		p.unblock()
	}
}

// removed forgets the part of a queue that is no more.
func (n *composite) removed(d *dispatcher) {
	defer n.wake() // in its place, if it was woken
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.parts, d)
}

func (n *composite) stop(why queue.Reason, upTo uint64) {
	b := n.sub.b
	b.queues.Lock()
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		b.queues.Unlock()
		return
	}
	n.closed = true
	n.inFlight.Add(math.MaxInt32) // parts that are still there get nothing more
	parts := n.parts
	seen, _ := n.index(min(upTo, math.MaxUint64-1) + 1)
	last := lastOf(n.order[:seen])
	n.parts, n.waiting, n.stalled, n.order = nil, nil, nil, nil
	for _, x := range n.from {
		if x.Kind == destination.Queue && x.Pattern {
			b.queues.patterns.Remove(x.Name, n)
		}
	}
	n.mu.Unlock()
	b.queues.Unlock()
	for _, p := range parts {
		if upTo == queue.All {
			last[p] = queue.All // order may have forgotten what a transaction gave back
		}
		p.stop(why, last[p])
	}
}

// lastOf are the newest deliveries of each part.
func lastOf(order []sighting) map[*part]uint64 {
	last := map[*part]uint64{}
	for _, s := range order {
		last[s.part] = s.tag
	}
	return last
}

// resume begins the deliveries, and later lets those parts go on that found no
// room with the client.
func (n *composite) resume() {
	n.mu.Lock()
	list := n.stalled
	if !n.started {
		n.started, list = true, slices.Collect(maps.Values(n.parts))
	}
	if n.stalled = nil; n.sub.prefetch.Load() > 0 { // who pulls asks all queues at once
		list, n.waiting = nil, append(n.waiting, list...)
	}
	n.mu.Unlock()
	for _, p := range list {
		p.unblock()
	}
	n.wake()
}

// settled tells that n messages of a part are not in flight any more, or are
// again. It is called under the lock of a queue, so others are woken elsewhere.
func (n *composite) settled(less int) {
	if n.inFlight.Add(int64(-less)); less > 0 {
		n.wake()
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.near = 0
}

// room is how many more messages may be in flight.
func (n *composite) room() int {
	room := max(int(n.sub.prefetch.Load()-n.inFlight.Load()), 0)
	if room == 0 && n.asked.Load() {
		return 1
	}
	return room
}

func (n *composite) all() []*part {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Values(n.parts))
}

func (n *composite) setPrefetch(most int) {
	for _, p := range n.all() {
		p.setPrefetch(most)
	}
	n.wake()
}

func (n *composite) ask() {
	n.asked.Store(true)
	for _, p := range n.all() {
		p.ask()
	}
	n.wake()
}

func (n *composite) unask() bool { return n.asked.Swap(false) }

func (n *composite) queues() []*dispatcher {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.parts))
}

// wake lets parts that wait go on, if there is room for more messages.
func (n *composite) wake() {
	if n.room() == 0 {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.waking:
		n.again = true
	case len(n.waiting) > 0:
		n.waking = n.sub.b.run(n.runWake)
	}
}

// wakeMax is how many parts are woken at a time. Each reads ahead for all the room that it
// sees, and of a thousand most would do so in vain.
const wakeMax = 2

// runWake unblocks a few parts with messages, no more than there is room for. Each
// calls wake again when its queue has nothing more to deliver.
func (n *composite) runWake() {
	for room := min(n.room(), wakeMax); ; {
		n.mu.Lock()
		if n.again {
			n.again, room = false, min(n.room(), wakeMax)
		}
		if room <= 0 || len(n.waiting) == 0 || len(n.stalled) > 0 { // then resume is to come
			n.waking = false
			n.mu.Unlock()
			return
		}
		p := n.waiting[0]
		n.waiting = n.waiting[1:]
		n.mu.Unlock()
		if p.unblock() {
			room--
		}
	}
}

// reserve is queue.Credit.Reserve for the parts.
func (n *composite) reserve(p *part, size int) bool {
	beyond := n.inFlight.Add(1) > n.sub.prefetch.Load()
	if beyond && !n.asked.Swap(false) {
		n.mu.Lock()
		n.waiting = append(n.waiting, p)
		n.mu.Unlock()
		n.settled(1) // after the part waits, or its wake could be missed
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
			n.asked.Store(true)
		}
		n.settled(1)
	}
	return has
}

func (n *composite) deliver(p *part, d Delivery) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last++
	n.order = append(n.order, sighting{n.last, p, d.Tag, d.Message.ID})
	d.Tag = n.last
	n.sub.client.Deliver(d)
}

func (n *composite) written(tag uint64) {
	n.mu.Lock()
	to, _ := n.index(tag + 1)
	last := lastOf(n.order[:to])
	clear(n.order[:to])
	n.order = n.order[to:]
	n.mu.Unlock()
	for p, tag := range last {
		p.written(tag)
	}
}

// settle settles what a reference covers, part by part. Only what the reference
// names has to be pending.
func (n *composite) settle(sets []*acked, ref Ref, how queue.Settlement) ([]*acked, error) {
	if ref.UpTo {
		if ref.ID != "" {
			last, err := n.find(Ref{Tag: ref.Tag, ID: ref.ID})
			if err != nil {
				return sets, err
			}
			ref.Tag = last.number
		}
		return n.settleRange(sets, ref, how), nil
	}
	named, err := n.find(ref)
	if err != nil {
		return sets, err
	}
	if sets, err = named.part.settle(sets, Ref{Tag: named.tag}, how); err != nil {
		return sets, err
	}
	if n.sub.mode == Cumulative {
		for p, tag := range n.before(named, how) {
			sets, _ = p.settle(sets, Ref{Tag: tag, UpTo: true}, how)
		}
	}
	n.tidy(named, how)
	return sets, nil
}

// settleRange settles what is in flight of a range, part by part.
func (n *composite) settleRange(sets []*acked, ref Ref, how queue.Settlement) []*acked {
	n.mu.Lock()
	to, _ := n.index(ref.Tag + 1)
	from, _ := n.index(ref.From)
	if from >= to {
		n.mu.Unlock()
		return sets
	}
	parts := map[*part]Ref{}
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
		sets, _ = p.settle(sets, r, how)
	}
	n.tidy(last, how)
	return sets
}

// index returns where the sighting with a number is, or would be.
func (n *composite) index(number uint64) (int, bool) {
	return slices.BinarySearchFunc(n.order, number, func(s sighting, x uint64) int { return cmp.Compare(s.number, x) })
}

// find returns what a reference names.
func (n *composite) find(ref Ref) (sighting, error) {
	if ref.Tag != 0 {
		n.mu.Lock()
		defer n.mu.Unlock()
		if i, found := n.index(ref.Tag); found && (ref.ID == "" || n.order[i].id == ref.ID) {
			return n.order[i], nil
		}
		return sighting{}, fmt.Errorf("%w", ErrUnknownMessage)
	}
	n.mu.Lock()
	near := n.near
	n.mu.Unlock()
	var held sighting // by an open transaction
	for _, span := range [][2]uint64{{near, math.MaxUint64}, {0, near}} {
		s, found := n.named(ref.ID, span[0], span[1])
		for ; found; s, found = n.named(ref.ID, s.number+1, span[1]) {
			switch is, isNew := s.part.pending(s.tag); { // or it came back and was delivered again
			case isNew:
				return s, nil
			case is && held.part == nil:
				held = s
			}
		}
	}
	if held.part != nil && !ref.New {
		return held, nil
	}
	return sighting{}, fmt.Errorf("%w", ErrUnknownMessage)
}

// named returns the first sighting of a message from a number on and before
// another.
func (n *composite) named(id string, from, to uint64) (sighting, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, _ := n.index(from); i < len(n.order) && n.order[i].number < to; i++ {
		if n.order[i].id == id {
			return n.order[i], true
		}
	}
	return sighting{}, false
}

// before returns up to which tag each other part had delivered when a message
// was delivered.
func (n *composite) before(named sighting, how queue.Settlement) map[*part]uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	from := 0
	if how.Tx != 0 { // so that to settle many in one transaction does not take long
		from, _ = n.index(n.near)
	}
	last := map[*part]uint64{}
	to, _ := n.index(named.number)
	for _, s := range n.order[min(from, to):to] {
		if s.part != named.part {
			last[s.part] = s.tag
		}
	}
	return last
}

// tidy forgets sightings of what is settled for good: of all before an ack that
// covers them, else now and then.
func (n *composite) tidy(named sighting, how queue.Settlement) {
	n.mu.Lock()
	defer n.mu.Unlock()
	to := 0
	if n.sub.mode == Cumulative && how.Tx == 0 {
		to, _ = n.index(named.number + 1)
	} else if len(n.order) >= n.tidyAt {
		to = len(n.order)
	}
	list := n.order[:to]
	var rest []sighting
	n.mu.Unlock() // a queue's lock comes before the composite's
	for _, s := range list {
		if is, _ := s.part.pending(s.tag); is {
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
	if n.near = max(n.near, named.number+1); n.sub.mode != Cumulative {
		n.near = named.number + 1
	}
}
