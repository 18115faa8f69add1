package dispatch

import "slices"

// HeldDeliveries limits the deliveries on behalf of one transaction that has acked or nacked messages. The broker can
// then accept the acknowledgement of each delivered message, because it stops the deliveries instead.
//
// The zero value holds nothing. The caller serializes all calls, holds no lock of a queue, and must call Release.
type HeldDeliveries struct {
	hub      *Hub  // nil before the first call of Charge
	charged  int64 // bytes that count against Config.ConnectionBytes
	borrowed int64 // bytes that count against Config.BatchReserve
	paused   []Control
}

// Charge counts up to n bytes against the memory for unacknowledged deliveries, and returns how many it has counted. An
// acknowledgement has just released that memory, so the result is usually n. The result is 0 if n is not positive.
func (d *HeldDeliveries) Charge(h *Hub, n int) int {
	if n <= 0 {
		return 0
	}
	d.hub = h
	charged := h.connections.AcquirePart(int64(n), h.connections.DeliveryLimit())
	reserve := h.throttled.reserve
	borrowed := reserve.AcquirePart(int64(n)-charged, reserve.Limit())
	d.charged += charged
	d.borrowed += borrowed
	return int(charged + borrowed)
}

// Bytes returns the memory that Charge has counted.
func (d *HeldDeliveries) Bytes() int { return int(d.charged + d.borrowed) }

// Pause stops the deliveries from persistent queues to sub until Resume or Release. The first call for a
// subscription passes why to its OnFullTransaction.
func (d *HeldDeliveries) Pause(sub Control, why error) {
	if slices.Contains(d.paused, sub) {
		return
	}
	d.paused = append(d.paused, sub)
	sub.BeginPause()
	if sub.OnFullTransaction != nil {
		sub.OnFullTransaction(why)
	}
}

// Resume ends all pauses.
func (d *HeldDeliveries) Resume() {
	for _, sub := range d.paused {
		sub.EndPause()
		if sub.OnFullTransaction != nil {
			sub.OnFullTransaction(nil)
		}
	}
	d.paused = nil
}

// Release frees the memory and ends all pauses. d then holds nothing.
func (d *HeldDeliveries) Release() {
	if d.hub != nil {
		d.hub.connections.Release(d.charged)
		d.hub.throttled.reserve.Release(d.borrowed)
	}
	d.Resume()
	*d = HeldDeliveries{}
}
