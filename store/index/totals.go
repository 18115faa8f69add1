package index

// Counters holds the message counters of one queue, or their sums over several queues.
type Counters struct {
	Enqueued uint64
	Acked    uint64
}

func (c Counters) plus(d Counters) Counters {
	return Counters{c.Enqueued + d.Enqueued, c.Acked + d.Acked}
}

func (c Counters) minus(d Counters) Counters {
	return Counters{c.Enqueued - d.Enqueued, c.Acked - d.Acked}
}

// queueTotals maintains the sums over all queues and the list of changed queues, so that periodic
// readers do not visit idle queues. It is guarded by Index.mu.
type queueTotals struct {
	sum      Counters
	tracking bool     // TakeQueueChanges has been called
	changed  []*queue // queues that changed since the last call of TakeQueueChanges
}

// queueTally is the part of a queue's state that belongs to queueTotals.
type queueTally struct {
	summed   Counters // the queue's share of queueTotals.sum
	reported Counters // the counters as of the last call of TakeQueueChanges
	listed   bool     // the queue is in queueTotals.changed
}

// update accounts for a queue that was created, changed or deleted.
func (t *queueTotals) update(q *queue) {
	var current Counters
	if q.exists() {
		current = Counters{q.Enqueued, q.Acked}
	}
	t.sum = t.sum.plus(current).minus(q.tally.summed)
	q.tally.summed = current
	if t.tracking && !q.tally.listed {
		q.tally.listed = true
		t.changed = append(t.changed, q)
	}
}

// Totals returns the sums over all existing queues. It takes constant time.
func (ix *Index) Totals() Counters {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.totals.sum
}

// A QueueChange is the difference between two readings of a queue's counters. The arithmetic is
// modulo 2^64, so adding the difference to the earlier reading also gives the correct result after
// a decrease. The counters of a queue that does not exist are zero.
type QueueChange struct {
	Name string
	Counters
}

// TakeQueueChanges returns the changes since the previous call, in any order. Its cost depends only
// on the number of changed queues. A name may occur several times if its queue was deleted and
// created again. The first call reports all queues as changes from zero, and returns true.
func (ix *Index) TakeQueueChanges() (changes []QueueChange, first bool) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	t := &ix.mu.totals
	first = !t.tracking
	if first {
		t.tracking = true
		for _, q := range ix.mu.queues {
			t.update(q)
		}
	}
	changes = make([]QueueChange, len(t.changed))
	for i, q := range t.changed {
		changes[i] = QueueChange{q.Name, q.tally.summed.minus(q.tally.reported)}
		q.tally.reported = q.tally.summed
		q.tally.listed = false
	}
	t.changed = nil
	return changes, first
}
