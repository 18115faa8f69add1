package applier

import (
	"baton/node/pkg/sleep"
	"baton/store/record"
)

// A backlog holds the work of appended batches in log order, until they are applied.
type backlog struct {
	ranges []workRange
	total  record.Work
}

// A workRange is the work of the batches between the previous range and a position.
type workRange struct {
	end  record.Position
	work record.Work
}

// rangeWork is the work up to which consecutive batches share a range, which keeps a backlog short.
const rangeWork = 256

// add records the work of batches that end at a log position. It extends the last range if their combined
// work is at most rangeWork.
func (b *backlog) add(end record.Position, work record.Work) {
	b.total += work
	if len(b.ranges) > 0 {
		last := &b.ranges[len(b.ranges)-1]
		if last.work+work <= rangeWork {
			last.end = max(last.end, end)
			last.work += work
			return
		}
	}
	b.ranges = append(b.ranges, workRange{end: end, work: work})
}

func (b *backlog) removeApplied(applied record.Position) {
	for len(b.ranges) > 0 && b.ranges[0].end <= applied {
		b.total -= b.ranges[0].work
		b.ranges = b.ranges[1:]
	}
}

// followerWork is the committed work that a follower may have to apply after its current batch. It
// exceeds the leader's limit, so a follower that is as fast as the leader never pauses.
const followerWork = 8 * laneWork

// Received records that a follower has appended batches with the given work, up to a position.
func (a *Applier) Received(end record.Position, work record.Work) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.received.add(end, work)
}

// Backlogged reports whether a follower must stop appending until it has applied more records. Only
// committed records count, because the follower must receive more frames to learn of a commit. A halted
// or failed applier is never backlogged, because it needs a skip record or a new log.
// If much work is pending, Backlogged also ends the applier's batching delay.
func (a *Applier) Backlogged() bool {
	applied, _ := a.store.Applied()
	a.mu.Lock()
	defer a.mu.Unlock()
	b := &a.mu.received
	b.removeApplied(applied)
	if b.total < followerWork || a.mu.halt != nil || a.mu.err != nil {
		return false
	}
	sleep.Wake(a.hurry)
	// Sum the committed work after the first range, which the applier is working on.
	var work record.Work
	for i := 1; i < len(b.ranges) && b.ranges[i].end <= a.mu.commit; i++ {
		work += b.ranges[i].work
	}
	return work >= followerWork
}
