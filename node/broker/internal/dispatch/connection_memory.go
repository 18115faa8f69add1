package dispatch

import (
	"baton/node/broker/destination"
	"baton/node/broker/internal/queue"
)

// The memory that is charged to Peer.Memory, in bytes.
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
	bytes     int // includes borrowed
	borrowed  int // bytes that count against Config.BatchReserve instead of Peer.Memory
	admission admission
	throttled bool // the consumer waits for an acknowledgement, for memory or for its turn
}

// An admission says how admitOrThrottle has admitted the latest delivery.
type admission uint8

const (
	admitCharged   admission = iota // Peer.Memory pays for the delivery
	admitCompacted                  // the delivery needs no memory; see queue.Consumer.Compact
	admitBorrowed                   // Config.BatchReserve pays for the delivery
)

// admitOrThrottle reports whether the memory allows another delivery. A consumer without unacknowledged messages
// always gets one. The caller holds p.dispatcher.mu.
func (p *queueConsumer) admitOrThrottle() bool {
	switch {
	case p.unacked.count == 0 || p.sub.peer.Memory.MayPrefetch():
		p.unacked.admission = admitCharged
	case p.consumer.MayCompact():
		p.unacked.admission = admitCompacted
	case p.sub.hub.throttled.mayBorrow(p.sub):
		p.unacked.admission = admitBorrowed
	default:
		p.unacked.throttled = true
		p.sub.hub.throttled.add(p)
		p.sub.hub.throttled.reportExhaustion(p)
		return false
	}
	return true
}

// chargeDeliveries charges new deliveries to their consumers. The caller still holds the lock under which
// the queue assigned them, so that no delivery is released before it is charged.
func chargeDeliveries(deliveries []queue.Delivery) {
	for i := range deliveries {
		x := &deliveries[i]
		x.Consumer.Data.(*queueConsumer).chargeDelivery(deliveryBytes + len(x.Content.ID))
	}
	for i := range deliveries {
		p := deliveries[i].Consumer.Data.(*queueConsumer)
		if p.unacked.admission == admitCompacted {
			p.unacked.admission = admitCharged
			p.consumer.Compact()
		}
	}
}

func (p *queueConsumer) chargeDelivery(size int) {
	p.unacked.count++
	p.unacked.bytes += size
	if p.unacked.admission != admitBorrowed {
		p.sub.peer.Memory.Add(size)
		return
	}
	p.unacked.borrowed += size
	p.sub.hub.throttled.borrow(size)
}

// releaseDeliveries releases the average memory of n deliveries, and resumes a throttled consumer. n is
// negative if a rollback has restored deliveries. The caller holds p.dispatcher.mu.
func (p *queueConsumer) releaseDeliveries(n int) {
	unacked := &p.unacked
	size := n * deliveryBytes // the message IDs of restored deliveries are not charged again
	if n > 0 {
		charged := max(unacked.count, n) // never release more than unacked.bytes
		size = unacked.bytes * n / charged
		p.sub.hub.throttled.endTurn(p.sub)
	}
	unacked.count -= n
	unacked.bytes -= size

	repaid := min(max(size, 0), unacked.borrowed)
	if repaid > 0 {
		unacked.borrowed -= repaid
		p.sub.hub.throttled.reserve.Release(int64(repaid))
	}
	p.sub.peer.Memory.Add(repaid - size)
	if unacked.throttled {
		unacked.throttled = false
		p.sub.hub.Term.Go(func() { p.Unblock() })
	}
}
