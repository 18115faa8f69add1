package broker

import (
	"sync"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/queue"
	"baton/node/pkg/sleep"
)

// The memory that is charged to Session.Memory, in bytes.
const (
	subscriptionBytes = 1536     // a subscription, including the state of its protocol
	backlogBytes      = 1536     // the in-memory queue of a topic subscriber
	browserBytes      = 24 << 10 // the goroutine of a browser, a page of the index, and one small message
	sourceBytes       = 512      // each destination of a subscription or a producer
	deliveryBytes     = 256      // an unacknowledged delivery, without its message ID
)

// memorySize returns the memory that a subscription with these options keeps, without its selector.
func (o *SubscribeOptions) memorySize() int {
	size := subscriptionBytes + o.DataBytes + len(o.Durable)
	if o.Browse {
		size += browserBytes
	}
	hasBacklog := false
	for _, d := range o.From {
		const nameCopies = 3 // the name is also encoded for deliveries and for logs
		size += sourceBytes + nameCopies*len(d.Name)
		if d.IsTopic() || d.Pattern {
			size += destination.TreeBytes(d.Name)
		}
		hasBacklog = hasBacklog || d.IsTopic()
	}
	if hasBacklog {
		size += backlogBytes
	}
	return size
}

// unackedMemory is the memory of one queueConsumer's unacknowledged deliveries. The lock of the consumer's
// queue guards it.
type unackedMemory struct {
	count     int
	bytes     int
	throttled bool // the consumer waits for an acknowledgement or for memory
}

// admitOrThrottle reports whether the memory allows another delivery. A consumer without unacknowledged messages
// always gets one. A consumer that is refused is marked as throttled, and retries later. The caller holds
// p.dispatcher.mu.
func (p *queueConsumer) admitOrThrottle() bool {
	if p.unacked.count == 0 || p.sub.session.Memory.MayPrefetch() {
		return true
	}
	p.unacked.throttled = true
	p.sub.broker.throttled.add(p)
	return false
}

// chargeDeliveries charges new deliveries to their consumers. The caller still holds the lock under which
// the queue assigned them, so that no delivery is released before it is charged.
func chargeDeliveries(deliveries []queue.Delivery) {
	for i := range deliveries {
		x := &deliveries[i]
		p := x.Consumer.Data.(*queueConsumer)
		size := deliveryBytes + len(x.Content.ID)
		p.unacked.count++
		p.unacked.bytes += size
		p.sub.session.Memory.Add(size)
	}
}

// releaseDeliveries releases the average memory of n deliveries, and resumes a throttled consumer. n is
// negative if a rollback has restored deliveries. The caller holds p.dispatcher.mu.
func (p *queueConsumer) releaseDeliveries(n int) {
	unacked := &p.unacked
	size := n * deliveryBytes // the message IDs of restored deliveries are not charged again
	if n > 0 {
		charged := max(unacked.count, n) // never release more than unacked.bytes
		size = unacked.bytes * n / charged
	}
	unacked.count -= n
	unacked.bytes -= size
	p.sub.session.Memory.Add(-size)
	if unacked.throttled {
		unacked.throttled = false
		p.sub.broker.term.Go(func() { p.Unblock() })
	}
}

// throttleInterval is how often a throttled consumer checks whether other connections have freed memory.
const throttleInterval = time.Second

// throttledConsumers holds the consumers that wait for Config.ConnectionBytes. The zero value is empty.
type throttledConsumers struct {
	mu  sync.Mutex
	set map[*queueConsumer]struct{} // nil unless a retry is scheduled
}

// add makes p retry its delivery within throttleInterval.
func (t *throttledConsumers) add(p *queueConsumer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	retryScheduled := t.set != nil
	if !retryScheduled {
		t.set = map[*queueConsumer]struct{}{}
		term := p.sub.broker.term
		term.Go(func() {
			if sleep.For(term.Context(), throttleInterval) {
				t.retryAll()
			}
		})
	}
	t.set[p] = struct{}{}
}

// retryAll empties the set and unblocks its consumers.
func (t *throttledConsumers) retryAll() {
	t.mu.Lock()
	set := t.set
	t.set = nil
	t.mu.Unlock()
	for p := range set {
		p.Unblock()
	}
}
