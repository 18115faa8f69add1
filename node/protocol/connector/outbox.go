package connector

import (
	"sync"

	"baton/node/broker"
	"baton/store/record/reuse"
)

// outbox is what waits to be written to one client. Everybody appends; only
// the connection's writer takes.
type outbox struct {
	high   int           // no more messages above this many bytes
	budget *budget       // that it shares with all others
	wants  int64         // more than 0: it is in the budget's line; guarded by the budget
	wake   chan struct{} // one token: there is something for the writer

	mu       sync.Mutex
	room     *sync.Cond // output shrank, or the outbox closed
	buf      stretch    // what came since the writer took out
	out      stretch
	at       int   // what is before this in out is written
	part     int   // what is before this in out is written or being written
	told     int   // so many of out's messages are written, and settled if that does it
	reserved int   // bytes of messages that are on their way here
	counted  int64 // of the budget
	stalled  []*broker.Subscription
	finish   bool   // the writer ends when all is written
	closed   bool   // nothing more is taken
	messages uint64 // that came, ever
}

// Consumer is a subscription as its connection knows it: the Data of a
// broker.Subscription.
type Consumer struct {
	ID string // for people; it may be ""
	// Append appends the frame of a delivery. It is called in the order of the
	// deliveries of the connection and must not block.
	Append func([]byte, *broker.Delivery) []byte
	ended  bool // guarded by the outbox
}

// stretch is output, and where the messages in it are.
type stretch struct {
	bytes    []byte
	messages []span
}

// span is a message's frame from one offset to another.
type span struct {
	sub      *broker.Subscription
	tag      uint64
	from, to int
}

const spareMax = 256 << 10 // a larger buffer is not kept by its connection

func newOutbox(high int, shared *budget) *outbox {
	o := &outbox{high: high, budget: shared, wake: make(chan struct{}, 1)}
	o.room = sync.NewCond(&o.mu)
	return o
}

// unwritten is how many bytes the client has yet to take.
func (o *outbox) unwritten() int { return len(o.buf.bytes) + len(o.out.bytes) - o.at }

func (o *outbox) size() int { return o.unwritten() + o.reserved }

// account tells the budget what there is now. The caller holds the lock.
func (o *outbox) account() {
	now := counted(o.size())
	if o.closed {
		now = 0
	}
	o.budget.change(o.counted, now)
	o.counted = now
}

func (o *outbox) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// Write lets encode append something for the client. Anybody may call it; encode must
// not block.
func (o *outbox) Write(encode func([]byte) []byte) {
	o.mu.Lock()
	if !o.closed && !o.finish {
		o.buf.bytes = encode(o.buf.bytes)
		o.account()
	}
	o.mu.Unlock()
	o.signal()
}

// Reserve implements broker.Client: if there is no room the subscription is resumed
// when there is.
func (o *outbox) Reserve(sub *broker.Subscription, n int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed || o.finish {
		return false
	}
	need := counted(o.size() + n)
	if o.size() >= o.high || !o.budget.reserve(o, o.counted, need) {
		o.stalled = append(o.stalled, sub)
		return false
	}
	o.reserved += n
	o.counted = need
	return true
}

// Deliver implements broker.Client: it encodes a message, unless its subscription
// has ended.
func (o *outbox) Deliver(d broker.Delivery) {
	c := d.Subscription.Data.(*Consumer)
	o.mu.Lock()
	o.reserved -= d.Reserved
	if o.closed || o.finish || c.ended {
		o.account()
		o.mu.Unlock()
		o.signal() // somebody may be stalled because of the reservation
		return
	}
	if cap(o.buf.bytes) == 0 {
		o.buf.bytes = o.budget.takeSpare()
	}
	from := len(o.buf.bytes)
	if old := o.buf.bytes; from+2*d.Reserved > cap(old) && from > spareMax/8 { // append would copy a backlog a dozen times
		o.buf.bytes = append(reuse.Get(2*from+d.Reserved), old...)
		reuse.Put(old)
	}
	o.buf.bytes = c.Append(o.buf.bytes, &d)
	o.messages++
	o.buf.messages = append(o.buf.messages, span{d.Subscription, d.Tag, from, len(o.buf.bytes)})
	o.account()
	o.mu.Unlock()
	o.signal()
}

// End makes deliveries to a consumer stop: a message that is not on its way yet
// will not be written. What is on its way the client may read, so that is settled
// in mode Auto.
func (o *outbox) End(c *Consumer) {
	o.mu.Lock()
	c.ended = true
	var begun []span
	for _, x := range o.out.messages[o.told:] {
		if x.from < o.part && x.sub.Data == c {
			begun = x.after(begun)
		}
	}
	o.out.remove(c, o.part)
	o.buf.remove(c, 0)
	o.account()
	o.mu.Unlock()
	o.signal()
	tellWritten(begun)
}

// remove takes out the messages of a consumer that begin at an offset or behind.
func (s *stretch) remove(c *Consumer, offset int) {
	kept, to, removed := s.messages[:0], 0, 0 // bytes before to are where they belong
	for _, x := range s.messages {
		if x.from >= offset && x.sub.Data == c {
			if removed == 0 {
				to = x.from
			} else {
				to += copy(s.bytes[to:], s.bytes[to+removed:x.from])
			}
			removed += x.to - x.from
			continue
		}
		x.from, x.to = x.from-removed, x.to-removed
		kept = append(kept, x)
	}
	if removed > 0 {
		to += copy(s.bytes[to:], s.bytes[to+removed:])
		clear(s.messages[len(kept):])
		s.bytes, s.messages = s.bytes[:to], kept
	}
}

// after adds a message to those that the client has, if that settles it. The last
// of each subscription stands for those before.
func (x span) after(list []span) []span {
	switch n := len(list); {
	case x.sub.Mode() != broker.Auto:
		return list
	case n > 0 && list[n-1].sub == x.sub:
		list[n-1] = x
		return list
	}
	return append(list, x)
}

// tellWritten tells subscriptions what their client has. No lock of the outbox may
// be held.
func tellWritten(list []span) {
	for _, x := range list {
		x.sub.Written(x.tag)
	}
}

// unsentMax is how many bytes the kernel is to hold for a client that does not
// read. They count as taken, so in mode Auto they are lost with it.
const unsentMax = 64 << 10

// partMax is how many bytes are written at a time, and how many a client must
// take within Config.WriteTimeout.
const partMax = 256 << 10

// next gives the writer what it is to write now, nothing if there is nothing.
// begins says that all from before is written; last, that nothing will follow.
func (o *outbox) next() (part []byte, begins, last bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return nil, false, true
	}
	if o.at == len(o.out.bytes) {
		begins = true
		o.turn()
	}
	for o.told < len(o.out.messages) && o.out.messages[o.told].to <= o.at {
		o.told++
	}
	o.part = min(o.at+partMax, len(o.out.bytes))
	return o.out.bytes[o.at:o.part], begins, o.finish && o.part == 0
}

// turn makes what has come the writer's, whose old buffers take what comes.
func (o *outbox) turn() {
	clear(o.out.messages) // they hold subscriptions
	spare := stretch{o.out.bytes[:0], o.out.messages[:0]}
	if cap(spare.bytes) > spareMax {
		reuse.Put(spare.bytes)
		spare = stretch{}
	}
	o.out, o.buf, o.at, o.told = o.buf, spare, 0, 0
	if len(o.out.bytes) == 0 {
		o.out.bytes, o.buf.bytes = o.budget.leaveSpare(o.out.bytes), o.budget.leaveSpare(o.buf.bytes)
		o.out.messages, o.buf.messages = nil, nil
	}
}

// written tells how much the client has taken of what next returned. It settles
// the messages of mode Auto in that.
func (o *outbox) written(n int) {
	o.mu.Lock()
	o.at += n
	o.account()
	o.room.Broadcast()
	var done []span
	for _, x := range o.out.messages[o.told:] {
		if x.to > o.at {
			break
		}
		done = x.after(done)
	}
	o.mu.Unlock()
	tellWritten(done)
}

// resumable returns the subscriptions that found no room, if there may be some
// again: with nothing to write there is, or messages are on their way here,
// which make the writer come round again, or the budget is used up, which will
// wake it.
func (o *outbox) resumable() []*broker.Subscription {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.size() > o.high/2 && o.unwritten() > 0 {
		return nil
	}
	subs := o.stalled
	o.stalled = nil
	return subs
}

// hoards says that it holds a part of what all share.
func (o *outbox) hoards() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.counted > 0
}

// waitRoom blocks while a client that does not read has too much waiting.
func (o *outbox) waitRoom() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.unwritten() >= 2*o.high && !o.closed {
		o.room.Wait()
	}
}

// finishUp lets the writer write what there is and end.
func (o *outbox) finishUp() {
	o.mu.Lock()
	o.finish = true
	o.mu.Unlock()
	o.signal()
}

// close drops what there is; the writer ends.
func (o *outbox) close() {
	o.mu.Lock()
	o.closed = true
	o.buf, o.stalled = stretch{}, nil
	o.account()
	o.budget.leave(o)
	o.room.Broadcast()
	o.mu.Unlock()
	o.signal()
}

// figures are how many messages came, ever, and how many bytes the client has yet
// to take.
func (o *outbox) figures() (messages uint64, unread int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.messages, o.unwritten()
}

// Behind says that the client has more to read than it can be given messages: what is not
// held back must end.
func (o *outbox) Behind() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.unwritten() >= 2*o.high
}
