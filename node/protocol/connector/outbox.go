package connector

import (
	"sync"

	"baton/node/broker"
	"baton/store/record/reuse"
)

// outbox buffers the output for one client. Any goroutine may append to it. Only the connection's
// writer removes data.
type outbox struct {
	high   int           // buffered bytes at which deliveries pause
	budget *budget       // shared by all connections
	wants  int64         // bytes requested while waiting for the budget, otherwise 0; guarded by budget.mu
	wake   chan struct{} // wakes the writer; capacity 1

	mu       sync.Mutex
	room     *sync.Cond // signalled when output was written or the outbox was closed
	buf      stretch    // output appended since the last swapBuffers
	out      stretch
	at       int   // number of bytes of the writing buffer that are written
	part     int   // end offset of the write in progress
	told     int   // number of messages of the writing buffer that are completely written
	reserved int   // bytes reserved for deliveries in progress
	counted  int64 // bytes charged to the shared budget
	stalled  []*broker.Subscription
	finish   bool   // the writer exits after it has written the buffered output
	closed   bool   // further output is discarded
	messages uint64 // total number of deliveries
}

// Consumer is the connection's state for one subscription. It is stored as the Data of a
// [broker.Subscription].
type Consumer struct {
	ID string // subscription ID for display; may be empty
	// Append appends the frame for a delivery. It is called in delivery order and must not block.
	Append func([]byte, *broker.Delivery) []byte
	ended  bool // guarded by outbox.mu
}

// frameBuffer holds encoded frames and the positions of the messages among them.
type stretch struct {
	bytes    []byte
	messages []span
}

// messageSpan locates a message frame at the offsets [from, to) of a frameBuffer.
type span struct {
	sub      *broker.Subscription
	tag      uint64
	from, to int
}

const spareMax = 256 << 10 // capacity in bytes above which a connection does not reuse a buffer

func newOutbox(high int, shared *budget) *outbox {
	o := &outbox{high: high, budget: shared, wake: make(chan struct{}, 1)}
	o.room = sync.NewCond(&o.mu)
	return o
}

func (o *outbox) unwritten() int { return len(o.buf.bytes) + len(o.out.bytes) - o.at }

func (o *outbox) size() int { return o.unwritten() + o.reserved }

// updateBudget charges the current size of the outbox to the shared budget. The caller holds o.mu.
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

// Write calls encode to append output for the client. encode must not block. Write is safe for
// concurrent use.
func (o *outbox) Write(encode func([]byte) []byte) {
	o.mu.Lock()
	if !o.closed && !o.finish {
		o.buf.bytes = encode(o.buf.bytes)
		o.account()
	}
	o.mu.Unlock()
	o.signal()
}

// Reserve implements [broker.Client]. If it returns false because the outbox is full, the
// subscription is resumed when space is available.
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

// Deliver implements [broker.Client]. It encodes a message unless its subscription has ended.
func (o *outbox) Deliver(d broker.Delivery) {
	c := d.Subscription.Data.(*Consumer)
	o.mu.Lock()
	o.reserved -= d.Reserved
	if o.closed || o.finish || c.ended {
		o.account()
		o.mu.Unlock()
		o.signal() // the released reservation may unblock a stalled subscription
		return
	}
	if cap(o.buf.bytes) == 0 {
		o.buf.bytes = o.budget.takeSpare()
	}
	from := len(o.buf.bytes)
	if old := o.buf.bytes; from+2*d.Reserved > cap(old) && from > spareMax/8 { // double the buffer; append would copy a large backlog many times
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

// StopDelivery discards a consumer's buffered messages and ignores later deliveries. A message that
// is already being written stays, because the client may read it. In auto mode that message counts
// as acknowledged.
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

// removeMessages removes the consumer's messages that start at or after offset.
func (s *stretch) remove(c *Consumer, offset int) {
	kept, to, removed := s.messages[:0], 0, 0 // bytes before the offset to are already compacted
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

// appendIfAutoAck appends x to list if its subscription is in auto mode. It keeps only the last of
// consecutive messages of one subscription, because the notification is cumulative.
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

// notifyWritten reports written messages to their subscriptions. The caller must not hold
// outbox.mu.
func tellWritten(list []span) {
	for _, x := range list {
		x.sub.Written(x.tag)
	}
}

// unsentMax limits the unsent bytes that the kernel buffers for a client. Messages in that buffer
// count as delivered, so in auto mode they are lost if the client fails.
const unsentMax = 64 << 10

// partMax is the maximum size of one write, in bytes. A client must read this much within
// Limits.WriteTimeout.
const partMax = 256 << 10

// nextPart returns the bytes to write next, which may be none. begins is true if all earlier output
// has been written. last is true if the writer must exit.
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

// swapBuffers passes the queued output to the writer, and reuses the written buffer for new output.
func (o *outbox) turn() {
	clear(o.out.messages) // release the references to subscriptions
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

// markWritten records that n bytes of the current part were written. It acknowledges the auto-mode
// messages that are now complete.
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

// takeStalled returns the stalled subscriptions and clears the list, unless the outbox is still
// more than half full with data to write. A subscription that stalls again is not forgotten: a
// delivery in progress or freed budget wakes the writer.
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

// usesBudget reports whether the outbox is charged to the shared budget.
func (o *outbox) hoards() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.counted > 0
}

// waitForDrain blocks while the unwritten output is at least twice the high-water mark.
func (o *outbox) waitRoom() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.unwritten() >= 2*o.high && !o.closed {
		o.room.Wait()
	}
}

// closeAfterFlush makes the writer exit after it has written the buffered output.
func (o *outbox) finishUp() {
	o.mu.Lock()
	o.finish = true
	o.mu.Unlock()
	o.signal()
}

// close discards the buffered output and makes the writer exit.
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

// outputStats returns the total number of deliveries and the number of unwritten bytes.
func (o *outbox) figures() (messages uint64, unread int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.messages, o.unwritten()
}

// Backlogged reports whether the unwritten output is at least twice the high-water mark. A source
// of output without flow control must then disconnect the client.
func (o *outbox) Behind() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.unwritten() >= 2*o.high
}
