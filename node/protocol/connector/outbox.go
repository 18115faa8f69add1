package connector

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker"
	"baton/node/pkg/sleep"
	"baton/node/protocol/stompws"
	"baton/store/record/reuse"
)

// outbox buffers the output for one client. Any goroutine may append to it. Only the connection's
// writer removes data.
type outbox struct {
	highWater int           // buffered bytes at which deliveries pause
	budget    *outputBudget // output memory limit that all connections share
	needed    int64         // bytes that this outbox is waiting to reserve, or 0; guarded by budget.mu
	wake      chan struct{} // wakes the writer; capacity 1
	inherited atomic.Uint64 // number of deliveries that an earlier leader may also have made
	idle      idleClock
	// disconnect must close the outbox and end its connection, without blocking; see outputBudget.endOverdraft.
	disconnect func()
	// webSocket is nil unless the client uses WebSocket. The reader sets it under mu before the login.
	webSocket *stompws.Conn

	mu              sync.Mutex
	drained         *sync.Cond  // signalled after each attempt to write, and when the outbox is closed
	queued          frameBuffer // output appended since the last swapBuffers
	writing         frameBuffer
	writeOffset     int                    // number of bytes already written from the current write buffer
	partEnd         int                    // end offset of the write in progress
	writingBody     bool                   // the write in progress is part of a detached body; only the writer changes it
	writtenMessages int                    // number of messages completely written from the current write buffer
	reserved        int                    // bytes reserved for deliveries in progress
	charged         int64                  // bytes charged to the shared budget
	backlog         responseBacklog        // the part of charged that is not deliveries
	stalled         []*broker.Subscription // subscriptions that wait for space; each is listed once
	draining        bool                   // the writer exits after it has written the buffered output
	closed          bool                   // further output is discarded
	messages        uint64                 // total number of deliveries
}

// Consumer is the connection's state for one subscription. It is stored as the Data of a
// [broker.Subscription].
type Consumer struct {
	ID string // subscription ID for display; may be empty
	// Append appends the frame for a delivery. It is called in delivery order and must not block.
	// It may detach a body of at least DetachMin bytes instead of appending it.
	Append  func([]byte, *broker.Delivery) ([]byte, DetachedBody)
	ended   bool // the subscription has ended; guarded by outbox.mu
	stalled bool // the subscription is in outbox.stalled; guarded by outbox.mu
	window  byteWindow
}

// A DetachedBody is a message body that is written to the socket without being copied into the
// output buffer. All connections that receive the message then share one body in memory. The zero
// value means that the frame is complete.
type DetachedBody struct {
	At    int    // offset in the output buffer at which the body belongs; strictly inside its frame
	Bytes []byte // must never be modified
}

// DetachMin is the size in bytes of the smallest body to detach. A smaller body is cheaper to copy
// than to write with a separate system call.
const DetachMin = broker.LargeBody

// frameBuffer holds encoded frames and the positions of the messages among them.
type frameBuffer struct {
	bytes    []byte
	messages []messageSpan
	detached int // unwritten bytes of the messages' detached bodies
	// responses is the number of appended bytes that are not deliveries, such as receipts and errors.
	responses int
}

// messageSpan locates a message frame at the offsets [from, to) of a frameBuffer.
type messageSpan struct {
	sub      *broker.Subscription
	tag      uint64
	from, to int
	body     DetachedBody // the part of the detached body that is in memory and not written yet
	retained bodyKey      // the detached body, until it is written, unloaded or discarded
	stored   *storedBody  // nil if the detached body cannot be unloaded
}

// unwrittenBody returns the number of unwritten bytes of the detached body.
func (span *messageSpan) unwrittenBody() int {
	if span.stored == nil {
		return len(span.body.Bytes)
	}
	return len(span.body.Bytes) + span.stored.unloaded
}

const spareMax = 256 << 10 // a connection discards buffers larger than this many bytes instead of reusing them

func newOutbox(highWater int, budget *outputBudget) *outbox {
	o := &outbox{highWater: highWater, budget: budget, wake: make(chan struct{}, 1)}
	o.drained = sync.NewCond(&o.mu)
	return o
}

func (o *outbox) unwrittenBytes() int {
	return len(o.queued.bytes) + len(o.writing.bytes) - o.writeOffset + o.detachedBytes()
}

func (o *outbox) detachedBytes() int { return o.queued.detached + o.writing.detached }

func (o *outbox) totalBytes() int { return o.unwrittenBytes() + o.reserved }

// bufferedBytes returns the size of the buffers and the reservations, without detached bodies. It includes the
// written part of the write buffer, which stays in memory until the rest is written.
func (o *outbox) bufferedBytes() int { return len(o.queued.bytes) + len(o.writing.bytes) + o.reserved }

// currentSpan returns the message whose body is being written. The caller holds o.mu, and o.writingBody is true.
func (o *outbox) currentSpan() *messageSpan { return &o.writing.messages[o.writtenMessages] }

// retainingSpans yields the messages whose detached bodies use the budget. The caller holds o.mu.
func (o *outbox) retainingSpans(yield func(*messageSpan) bool) {
	for _, list := range [][]messageSpan{o.writing.messages, o.queued.messages} {
		for i := range list {
			if list[i].retained.first != nil && !yield(&list[i]) {
				return
			}
		}
	}
}

// updateBudget charges the current size of the outbox to the shared budget, except for detached
// bodies; see outputBudget.retainBody. The caller holds o.mu.
func (o *outbox) updateBudget() {
	charge := chargedBytes(o.bufferedBytes())
	if o.closed {
		charge = 0
	}
	o.budget.adjustUsage(o.charged, charge)
	o.charged = charge

	responses := min(chargedBytes(o.queued.responses+o.writing.responses), charge)
	if responses == o.backlog.size {
		return
	}
	if o.backlog.size == 0 {
		o.backlog.since = time.Now()
	}
	o.backlog.size = responses
	o.budget.setBacklog(o, o.backlog)
}

// backlogAge returns for how long the client's unread responses have used the budget, or 0 if they do not use it.
func (o *outbox) backlogAge() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.backlog.size == 0 {
		return 0
	}
	return time.Since(o.backlog.since)
}

func (o *outbox) wakeWriter() { sleep.Wake(o.wake) }

// Write appends complete frames or a heartbeat by calling the encode function, which must not block.
// The frames must not contain binary data if the listener accepts WebSocket. Write never waits for
// memory. If the output budget is overdrawn, it disconnects clients with unread responses.
// Write is safe for concurrent use.
func (o *outbox) Write(encode func([]byte) []byte) {
	o.appendOutput(encode, true)
}

// writeRaw appends bytes that are not part of the handler's protocol, such as an HTTP response.
func (o *outbox) writeRaw(raw []byte) {
	o.appendOutput(func(b []byte) []byte { return append(b, raw...) }, false)
}

// appendOutput queues the bytes that encode appends and wakes the writer. If isFrames is true, it wraps
// them for a WebSocket client. It discards them if the outbox is closed or draining.
func (o *outbox) appendOutput(encode func([]byte) []byte, isFrames bool) {
	o.mu.Lock()
	if !o.closed && !o.draining {
		from := len(o.queued.bytes)
		o.queued.bytes = encode(o.queued.bytes)
		if o.webSocket != nil && isFrames {
			o.queued.bytes = stompws.WrapFrames(o.queued.bytes, from)
		}
		o.queued.responses += len(o.queued.bytes) - from
		o.updateBudget()
	}
	usesBudget := o.backlog.size > 0
	o.mu.Unlock()
	o.wakeWriter()
	if usesBudget {
		o.budget.endOverdraft()
	}
}

// Reserve implements [broker.Client]. If it returns false because the outbox is full, the
// subscription is resumed when space is available.
func (o *outbox) Reserve(sub *broker.Subscription, n int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := sub.Data.(*Consumer)
	if o.closed || o.draining || c.window.refuses() {
		return false
	}
	newCharge := chargedBytes(o.bufferedBytes() + n) // detached bodies are charged separately
	isFull := o.totalBytes() >= o.highWater
	if isFull || !o.budget.tryReserve(o, o.charged, newCharge) {
		if !c.stalled && !c.ended {
			c.stalled = true
			o.stalled = append(o.stalled, sub)
		}
		return false
	}
	o.reserved += n
	o.charged = newCharge
	return true
}

// Release implements [broker.Client].
func (o *outbox) Release(n int) {
	o.mu.Lock()
	o.reserved -= n
	o.updateBudget()
	o.mu.Unlock()
	o.wakeWriter() // the released reservation may unblock a stalled subscription
}

// Deliver implements [broker.Client]. It encodes a message unless its subscription has ended. In either
// case, it releases the memory that was reserved for the delivery and wakes the writer.
func (o *outbox) Deliver(d broker.Delivery) {
	c := d.Subscription.Data.(*Consumer)
	o.mu.Lock()
	o.reserved -= d.Reserved
	discard := o.closed || o.draining || c.ended
	if !discard {
		o.queueDelivery(c, &d)
		c.window.add(d.Tag, d.Reserved)
	}
	o.updateBudget()
	o.mu.Unlock()
	o.wakeWriter() // also for a discarded message, whose reservation may unblock a stalled subscription
}

// queueDelivery appends the frame of a delivery to the queued output and records its span. The caller
// holds o.mu.
func (o *outbox) queueDelivery(c *Consumer, d *broker.Delivery) {
	// Encode the frame.
	o.growQueued(d.Reserved)
	from := len(o.queued.bytes)
	var body DetachedBody
	o.queued.bytes, body = c.Append(o.queued.bytes, d)
	if o.webSocket != nil {
		var headerSize int
		o.queued.bytes, headerSize = stompws.WrapFrame(o.queued.bytes, from, body.Bytes)
		body.At += headerSize
	}
	to := len(o.queued.bytes)

	// Count the frame and record its position.
	o.queued.detached += len(body.Bytes)
	isPullResponse := d.End && d.Reserved == 0
	if isPullResponse {
		o.queued.responses += to - from
	}
	o.messages++
	if !d.End { // a client that polls an empty queue is idle
		o.idle.operations.Add(1)
	}
	if d.Inherited {
		o.inherited.Add(1)
	}
	stored := newStoredBody(d, body.Bytes)
	o.queued.messages = append(o.queued.messages, messageSpan{
		sub:      d.Subscription,
		tag:      d.Tag,
		from:     from,
		to:       to,
		body:     body,
		retained: o.budget.retainBody(body.Bytes, o.unwrittenBytes(), stored),
		stored:   stored,
	})
}

// growQueued prepares the queued buffer for a message of about `size` bytes. It doubles a large
// buffer that is nearly full, because append would copy a large backlog many times. The caller
// holds o.mu.
func (o *outbox) growQueued(size int) {
	if cap(o.queued.bytes) == 0 {
		o.queued.bytes = o.budget.takeBuffer()
	}
	old := o.queued.bytes
	inline := size < DetachMin
	nearlyFull := len(old)+2*size > cap(old)
	large := len(old) > spareMax/8
	if inline && nearlyFull && large {
		o.queued.bytes = append(reuse.Get(2*len(old)+size), old...)
		reuse.Put(old)
	}
}

// StopDelivery discards a consumer's buffered messages and ignores later deliveries. A message that
// is already being written stays, because the client may read it. In auto mode that message counts
// as acknowledged.
func (o *outbox) StopDelivery(c *Consumer) {
	o.mu.Lock()
	c.ended = true
	if c.stalled {
		o.stalled = slices.DeleteFunc(o.stalled, func(sub *broker.Subscription) bool { return sub.Data == c })
	}
	var started []messageSpan
	for _, span := range o.writing.messages[o.writtenMessages:] {
		if span.from < o.partEnd && span.sub.Data == c {
			started = span.appendIfAutoAck(started)
		}
	}
	o.writing.removeMessages(c, o.partEnd, o.budget)
	o.queued.removeMessages(c, 0, o.budget)
	o.updateBudget()
	o.mu.Unlock()
	o.wakeWriter()
	notifyWritten(started)
}

// removeMessages removes the consumer's messages that start at or after offset.
// It compacts the buffer and releases the detached bodies of those messages from the budget.
func (f *frameBuffer) removeMessages(c *Consumer, offset int, budget *outputBudget) {
	kept := f.messages[:0]
	keptEnd := 0 // end offset of the bytes that are already in their final place
	removed := 0 // bytes removed so far
	for _, m := range f.messages {
		if m.from < offset || m.sub.Data != c {
			m.from -= removed
			m.to -= removed
			m.body.At -= removed
			kept = append(kept, m)
			continue
		}
		// Move the bytes between the previous removed message and this one to keptEnd.
		if removed == 0 {
			keptEnd = m.from
		} else {
			keptEnd += copy(f.bytes[keptEnd:], f.bytes[keptEnd+removed:m.from])
		}
		removed += m.to - m.from
		f.detached -= m.unwrittenBody()
		budget.releaseBody(&m.retained)
	}

	if removed > 0 {
		keptEnd += copy(f.bytes[keptEnd:], f.bytes[keptEnd+removed:])
		clear(f.messages[len(kept):])
		f.bytes = f.bytes[:keptEnd]
		f.messages = kept
		mostlyUnused := cap(f.bytes) > 2*len(f.bytes)+unchargedOutput
		if mostlyUnused { // the budget counts only the length
			f.bytes = append([]byte(nil), f.bytes...)
			f.messages = append([]messageSpan(nil), kept...)
		}
	}
}

// appendIfAutoAck appends the message to the list if its subscription is in auto mode. It replaces
// a preceding entry of the same subscription, because write notifications are cumulative.
func (span *messageSpan) appendIfAutoAck(list []messageSpan) []messageSpan {
	if span.sub.Mode() != broker.Auto {
		return list
	}
	if n := len(list); n > 0 && list[n-1].sub == span.sub {
		list[n-1] = *span
		return list
	}
	return append(list, *span)
}

// notifyWritten notifies subscriptions that their messages were written to the socket. The caller
// must not hold outbox.mu.
func notifyWritten(list []messageSpan) {
	for _, span := range list {
		span.sub.Written(span.tag)
	}
}

// unsentMax limits the unsent bytes that the kernel buffers for a client. Messages in that buffer
// count as delivered, so in auto mode they are lost if the client fails.
const unsentMax = 64 << 10

// partMax is the maximum size of one write, in bytes. A client that has read this much has made
// progress; see Conn.writeSome.
const partMax = 256 << 10

// nextPart returns the next bytes to write, which may be empty. They come from the write buffer or from
// one detached body. caughtUp is true if all earlier output has been written. exit is true if the writer
// must exit. An empty part of a body means that the writer must reload that body.
func (o *outbox) nextPart() (part []byte, caughtUp, exit bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return nil, false, true
	}
	if o.writeOffset == len(o.writing.bytes) {
		caughtUp = true
		o.swapBuffers()
	}
	// Skip the messages that are completely written.
	for o.writtenMessages < len(o.writing.messages) && o.writing.messages[o.writtenMessages].to <= o.writeOffset {
		o.writtenMessages++
	}
	o.partEnd = min(o.writeOffset+partMax, len(o.writing.bytes))
	if body := o.nextDetachedBody(); body != nil {
		// Write the buffer up to the position of the body, and then the body itself.
		o.partEnd = min(o.partEnd, body.At)
		o.writingBody = body.At == o.writeOffset
		if o.writingBody {
			return body.Bytes[:min(len(body.Bytes), partMax)], false, false
		}
	}
	isEmpty := o.partEnd == 0
	exit = o.draining && isEmpty
	return o.writing.bytes[o.writeOffset:o.partEnd], caughtUp, exit
}

// nextDetachedBody returns the first detached body that is not completely written, or nil.
func (o *outbox) nextDetachedBody() *DetachedBody {
	if o.writing.detached <= 0 {
		return nil
	}
	// The loop ends, because o.writing.detached counts the unwritten body bytes of these messages.
	for i := o.writtenMessages; ; i++ {
		span := &o.writing.messages[i]
		if span.unwrittenBody() > 0 {
			return &span.body
		}
	}
}

// swapBuffers passes the queued output to the writer, and reuses the written buffer for new output. If
// there is no queued output, it releases large buffers. The caller holds o.mu.
func (o *outbox) swapBuffers() {
	clear(o.writing.messages) // release the references to subscriptions
	spare := frameBuffer{bytes: o.writing.bytes[:0], messages: o.writing.messages[:0]}
	if cap(spare.bytes) > spareMax {
		reuse.Put(spare.bytes)
		spare = frameBuffer{}
	}
	o.writing = o.queued
	o.queued = spare
	o.writeOffset = 0
	o.writtenMessages = 0
	o.updateBudget()
	isIdle := len(o.writing.bytes) == 0
	if isIdle {
		o.writing.bytes = o.budget.recycleBuffer(o.writing.bytes)
		o.queued.bytes = o.budget.recycleBuffer(o.queued.bytes)
		o.writing.messages = nil
		o.queued.messages = nil
	}
}

// markWritten records that n more bytes were written to the socket. It acknowledges the auto-mode
// messages that are now completely written.
func (o *outbox) markWritten(n int) {
	o.mu.Lock()
	if o.writingBody {
		span := o.currentSpan()
		span.body.Bytes = span.body.Bytes[n:]
		if len(span.body.Bytes) == 0 {
			span.body.Bytes = nil // release the message
			o.budget.releaseBody(&span.retained)
		}
		o.writing.detached -= n
		o.writingBody = false
	} else {
		o.writeOffset += n
	}
	o.drained.Broadcast()

	// Collect the completed auto-mode messages, and acknowledge them outside the lock.
	var done []messageSpan
	for _, span := range o.writing.messages[o.writtenMessages:] {
		if span.to > o.writeOffset {
			break
		}
		done = span.appendIfAutoAck(done)
	}
	o.mu.Unlock()
	notifyWritten(done)
}

// takeStalled removes and returns the subscriptions that wait for outbox space. It returns nil
// while the outbox is more than half full and has unwritten data. If a subscription stalls again,
// the writer retries after the next delivery or when output memory is freed.
func (o *outbox) takeStalled() []*broker.Subscription {
	o.mu.Lock()
	defer o.mu.Unlock()
	overHalfFull := o.totalBytes() > o.highWater/2
	if overHalfFull && o.unwrittenBytes() > 0 {
		return nil
	}
	subs := o.stalled
	o.stalled = nil
	for _, sub := range subs {
		sub.Data.(*Consumer).stalled = false
	}
	return subs
}

// usesBudget reports whether the outbox holds shared output memory, including detached bodies.
func (o *outbox) usesBudget() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for range o.retainingSpans {
		return true
	}
	return o.charged > 0
}

// waitForDrain blocks while the client has too many unread responses, unless giveUp returns true.
// Unread messages do not count, so the acknowledgements and heartbeats of a busy consumer are read.
func (o *outbox) waitForDrain(giveUp func() bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.exceedsResponseLimit() && !o.closed && !giveUp() {
		o.drained.Wait()
	}
}

// hasTooManyResponses reports whether waitForDrain would block.
func (o *outbox) hasTooManyResponses() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.exceedsResponseLimit()
}

// exceedsResponseLimit reports whether the unwritten responses reach twice the high-water mark, or
// unchargedOutput while the shared budget is exhausted. The caller holds o.mu.
func (o *outbox) exceedsResponseLimit() bool {
	unwritten := len(o.writing.bytes) - o.writeOffset
	responses := o.queued.responses + min(o.writing.responses, unwritten) // an upper bound
	if responses >= 2*o.highWater {
		return true
	}
	return responses >= unchargedOutput && o.budget.Used() >= o.budget.Limit()
}

// closeAfterFlush makes the writer exit after it has written the buffered output. For a WebSocket
// client, it ends that output with a close frame.
func (o *outbox) closeAfterFlush() {
	o.mu.Lock()
	if o.webSocket != nil && !o.closed && !o.draining {
		o.queued.bytes = append(o.queued.bytes, o.webSocket.CloseFrame()...)
	}
	o.draining = true
	o.mu.Unlock()
	o.wakeWriter()
}

// close discards the buffered output and makes the writer exit.
func (o *outbox) close() {
	o.mu.Lock()
	o.closed = true
	for span := range o.retainingSpans {
		o.budget.releaseBody(&span.retained)
	}
	o.queued = frameBuffer{}
	o.stalled = nil
	o.updateBudget()
	o.budget.removeWaiter(o)
	o.drained.Broadcast()
	o.mu.Unlock()
	o.wakeWriter()
}

func (o *outbox) isClosed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closed
}

// freeWriteBuffer discards the write buffer when the writer exits. A closed outbox does not use the budget, and
// a send that waits for space can keep it in memory.
func (o *outbox) freeWriteBuffer() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.writing = frameBuffer{}
	o.writeOffset = 0
	o.partEnd = 0
	o.writtenMessages = 0
	o.writingBody = false
}

// outputStats returns the total number of deliveries and the number of unwritten bytes.
func (o *outbox) outputStats() (messages uint64, unread int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.messages, o.unwrittenBytes()
}
