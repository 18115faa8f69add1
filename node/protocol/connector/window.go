package connector

import "baton/node/broker"

// A byteWindow limits the total size of a consumer's unacknowledged messages. The zero value sets no limit.
// outbox.mu guards it.
type byteWindow struct {
	limit   int
	used    int
	sizes   map[uint64]int // by delivery tag
	blocked bool           // the window has refused a delivery
}

// LimitUnacked pauses the deliveries while the unacknowledged messages total at least the given number of bytes. Call it
// before the first delivery. The handler must then pass each delivery's acknowledgement to Settled.
func (c *Consumer) LimitUnacked(bytes int) {
	c.window = byteWindow{limit: bytes, sizes: map[uint64]int{}}
}

// refuses reports whether the window is full, and records the result.
func (w *byteWindow) refuses() bool {
	w.blocked = w.limit > 0 && w.used >= w.limit
	return w.blocked
}

func (w *byteWindow) add(tag uint64, size int) {
	if w.limit > 0 {
		w.sizes[tag] = size
		w.used += size
	}
}

// Settled frees the share of a delivery in the limit of [Consumer.LimitUnacked]. It ignores an unknown tag.
func (o *outbox) Settled(sub *broker.Subscription, tag uint64) {
	w := &sub.Data.(*Consumer).window
	if w.limit == 0 { // limit is constant
		return
	}
	o.mu.Lock()
	w.used -= w.sizes[tag]
	delete(w.sizes, tag)
	resume := w.blocked && !w.refuses()
	o.mu.Unlock()
	if resume {
		sub.Resume()
	}
}
