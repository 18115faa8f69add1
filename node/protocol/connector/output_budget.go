package connector

import (
	"slices"
	"sync"
	"sync/atomic"
)

// outputBudget bounds the total output that is buffered for all clients. The first unchargedOutput
// bytes of each client are not charged.
//
// A client that is already charged can reserve only within the first half of the budget. The second
// half is kept for clients that have read their output. Clients that do not read therefore hold at
// most half of the budget plus one message each. Conn.writeSome disconnects them while other
// clients wait for that memory.
//
// Only messages wait for the budget. Receipts, errors and heartbeats are charged but never delayed;
// outbox.waitForDrain bounds their number.
type outputBudget struct {
	max    int64
	spares sync.Pool // pool of *[]byte buffers from idle connections

	used    atomic.Int64 // charged bytes; written only with mu held
	mu      sync.Mutex
	waiters []*outbox // outboxes that wait for budget, oldest first
}

// OutputBodies is the number of maximum-size bodies that [Limits.OutputMemory] must hold.
const OutputBodies = 2

// unchargedOutput is the number of bytes that each client may buffer without using the shared
// budget.
const unchargedOutput = 16 << 10

// chargedBytes returns the budget used by a client that buffers size bytes.
func chargedBytes(size int) int64 { return max(int64(size)-unchargedOutput, 0) }

// tryReserve raises the charge of an outbox to the given number of bytes and reports whether the
// budget allowed it. After a failure, an uncharged outbox is woken when budget is freed.
func (b *outputBudget) tryReserve(o *outbox, from, to int64) bool {
	if from == to {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	most := b.max / 2
	if from == 0 {
		most = max(b.max, to) // an unused budget admits a message of any size
	}
	if b.used.Load()-from+to <= most {
		b.used.Add(to - from)
		return true
	}
	if from == 0 && o.needed == 0 {
		b.waiters = append(b.waiters, o)
		o.needed = to
	}
	return false
}

// adjustUsage changes the charge of an outbox, even if that exceeds the budget.
func (b *outputBudget) adjustUsage(from, to int64) {
	if from == to {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used.Add(to - from)
	if to < from {
		b.wakeWaiters()
	}
}

// wakeWaiters wakes, in order, the waiting outboxes that the free budget can satisfy. It reserves
// nothing, so an outbox may have to wait again. The caller holds b.mu.
func (b *outputBudget) wakeWaiters() {
	for used := b.used.Load(); len(b.waiters) > 0; b.waiters = b.waiters[1:] {
		o := b.waiters[0]
		if used += o.needed; used > max(b.max, o.needed) {
			return
		}
		o.needed = 0
		o.wakeWriter()
	}
	b.waiters = nil
}

func (b *outputBudget) removeWaiter(o *outbox) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if o.needed > 0 {
		o.needed = 0
		b.waiters = slices.DeleteFunc(b.waiters, func(x *outbox) bool { return x == o })
		b.wakeWaiters() // the next waiter may need less memory
	}
}

// recycleBuffer returns buf if it is small. Otherwise it releases buf and returns nil, so that idle
// connections do not keep large buffers.
func (b *outputBudget) recycleBuffer(buf []byte) []byte {
	if cap(buf) <= unchargedOutput {
		return buf
	}
	if buf = buf[:0]; cap(buf) <= spareMax {
		b.spares.Put(&buf)
	}
	return nil
}

// takeBuffer returns a recycled buffer, or nil if the pool is empty.
func (b *outputBudget) takeBuffer() []byte {
	if p, ok := b.spares.Get().(*[]byte); ok {
		return *p
	}
	return nil
}

func (b *outputBudget) waiterCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiters)
}
