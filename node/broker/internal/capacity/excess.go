package capacity

// This file holds the rules for batches with MayExceed.

const (
	excessBytes        = 8 << 20 // holds the sends that one connection can have waiting
	excessMessageBytes = 1 << 10 // the least size of a message in a producer window
)

// hasExcessLeft reports whether a queue with the given usage exceeds its limit by less than its excess.
func (t *Target) hasExcessLeft(used Usage) bool {
	averageBytes := used.Bytes / max(used.Messages, 1)
	messages := max(excessBytes/max(averageBytes, excessMessageBytes), 1)
	return t.isBelowLimit(used.Minus(t.Held).Minus(Usage{Messages: messages, Bytes: excessBytes}))
}

// admitsToExcess reports whether a batch may use the excess of the store, and some of that is left. The second
// condition also covers the excess of earlier leaders.
func (s store) admitsToExcess(b *Batch) bool {
	size := max(s.limit/20, excessBytes)
	return b.MayExceed && s.excess < size && s.total() < s.limit+s.reserve()+size
}

// excessQueues records which queues hold the excess of the store. Space that such a queue frees returns to the excess,
// and any other space returns to the reserve. Neither can therefore use up the other.
type excessQueues map[string]excessQueue

type excessQueue struct {
	before int64 // indexed size of the queue before its first bytes of excess
	bytes  int64
}

// excessQueuesMax bounds the time for an update. The excess in further queues counts against the reserve.
const excessQueuesMax = 256

// add records a batch that is being admitted. It ignores the claims of other batches, which can count twice or be canceled.
func (e excessQueues) add(b *Batch, indexed func(queue string) Usage) {
	left := b.growth() // several targets can share a body
	for i := 0; i < len(b.Targets) && left > 0; i++ {
		t := &b.Targets[i]
		q, isKnown := e[t.Queue]
		if !isKnown && len(e) >= excessQueuesMax {
			continue
		}
		if !isKnown {
			q.before = indexed(t.Queue).Bytes
		}
		bytes := min(t.Added.Bytes, left)
		left -= bytes
		q.bytes += bytes
		e[t.Queue] = q
	}
}

// update subtracts what the queues have freed, and returns the bytes that remain.
func (e excessQueues) update(sizeOf func(queue string) int64) (bytes int64) {
	for name, q := range e {
		q.bytes = min(q.bytes, sizeOf(name)-q.before)
		if q.bytes <= 0 {
			delete(e, name)
			continue
		}
		e[name] = q
		bytes += q.bytes
	}
	return bytes
}
