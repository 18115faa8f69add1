package ledger

import (
	"cmp"
	"time"
)

// overdueAfter is the number of later messages that must overtake an outstanding message before it
// counts as lost. Queues are FIFO and prefetch is bounded, so normal reordering stays far below it.
const overdueAfter = 2000

// overdueMax limits the number of outstanding messages that Overdue tracks.
const overdueMax = 1000

// Overdue estimates the number of lost messages while the load is still running. It counts the
// confirmed messages that overdueAfter later messages have overtaken. An outage does not increase
// the count, because no messages are received during it. The set of outstanding messages is
// refreshed at most once per second of now.
func (l *Ledger) Overdue(now time.Time) (lost uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.dueUpdated) >= time.Second {
		due := map[Key]uint64{}
		for _, k := range l.missingLocked(overdueMax) {
			due[k] = cmp.Or(l.due[k], l.sum.Received+l.sum.Outstanding+overdueAfter)
		}
		l.due, l.dueUpdated = due, now
	}
	for _, limit := range l.due {
		if l.sum.Received > limit {
			lost++
		}
	}
	return lost
}
