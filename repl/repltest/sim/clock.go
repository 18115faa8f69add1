package sim

import "time"

// event is a scheduled action. Events with the same time run in scheduling order.
type event struct {
	at  time.Duration
	seq uint64
	do  func()
}

// events is a min-heap ordered by time. It does not use container/heap, which allocates per event.
type events []event

func (q events) less(i, j int) bool {
	if q[i].at != q[j].at {
		return q[i].at < q[j].at
	}
	return q[i].seq < q[j].seq
}

func (q *events) push(e event) {
	heap := append(*q, e)
	for i := len(heap) - 1; i > 0; {
		parent := (i - 1) / 2
		if !heap.less(i, parent) {
			break
		}
		heap[i], heap[parent] = heap[parent], heap[i]
		i = parent
	}
	*q = heap
}

// pop removes and returns the earliest event. The heap must not be empty.
func (q *events) pop() event {
	heap := *q
	first := heap[0]
	last := len(heap) - 1
	heap[0] = heap[last]
	heap[last] = event{}
	heap = heap[:last]
	heap.siftDown()
	*q = heap
	return first
}

// siftDown restores the heap order after the root was replaced.
func (q events) siftDown() {
	parent := 0
	for {
		left := 2*parent + 1
		right := left + 1
		if left >= len(q) {
			return
		}
		earlier := left
		if right < len(q) && q.less(right, left) {
			earlier = right
		}
		if !q.less(earlier, parent) {
			return
		}
		q[parent], q[earlier] = q[earlier], q[parent]
		parent = earlier
	}
}

// epochZero is the wall clock at virtual time 0.
var epochZero = time.Unix(1_000_000, 0)

// clockAt returns the node's wall clock at virtual time t. Each node has its own offset and speed.
func (n *node) clockAt(t time.Duration) time.Time {
	return epochZero.Add(n.offset + time.Duration(float64(t)*n.speed))
}

func (n *node) clock() time.Time { return n.clockAt(n.sim.now) }

// after schedules f to run after d, independently of any process.
func (s *Sim) after(d time.Duration, f func()) {
	s.seq++
	s.queue.push(event{at: s.now + max(d, 0), seq: s.seq, do: f})
}

// runUntil executes events until the given time or the first violation.
func (s *Sim) runUntil(until time.Duration) {
	for len(s.queue) > 0 && s.violation == "" && s.queue[0].at <= until {
		e := s.queue.pop()
		s.now = e.at
		s.events++
		e.do()
	}
	if s.violation == "" {
		s.now = max(s.now, until)
	}
}

// chance returns true with probability n/m.
func (s *Sim) chance(n, m int) bool { return s.rng.IntN(m) < n }

// randomDelay returns a random duration around mean, and occasionally a much longer one.
func (s *Sim) randomDelay(mean time.Duration) time.Duration {
	d := time.Duration(s.rng.Float64() * 2 * float64(mean))
	if s.chance(1, 32) {
		d *= 8
	}
	return d + time.Nanosecond // never zero
}

// upTo returns a random duration in [0, d).
func (s *Sim) upTo(d time.Duration) time.Duration { return time.Duration(s.rng.Int64N(int64(d))) }
