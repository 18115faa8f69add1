package broker

import "cmp"

// postponements tracks scheduled messages that are due but blocked by a slow
// subscriber. The messages stay in the log, so they use no memory. The key is
// schedule.Plan.To.
type postponements map[string]*postponement

type postponement struct {
	*waiter
	// since is the earliest deadline of the postponed messages in Unix milliseconds.
	// It is 0 while they are retried.
	since int64
}

// reserveOrPostpone reserves backlog room for a scheduled message. Without room, or
// behind a postponed message to the same destination, it postpones the message.
// Error: ErrFull.
func (sc *scheduler) reserveOrPostpone(f *dueMessage, published []publication) error {
	x := sc.postponed[f.plan.To]
	if x != nil && x.since != 0 {
		x.since = min(x.since, f.Deadline)
		return ErrFull
	}
	if !mayBlock(published) {
		return nil
	}
	if x == nil {
		x = &postponement{waiter: sc.b.newWaiter(sc.deadlines.wake)}
		sc.postponed[f.plan.To] = x
	}
	err := sc.b.reserveBacklogs(published, x.waiter)
	if err != nil {
		x.since = f.Deadline
	}
	return err
}

// resumeReady starts a retry for each destination that has room again. It returns the earliest
// deadline to revisit, or 0.
func (all postponements) resumeReady() (earliest int64) {
	for _, x := range all {
		if x.since != 0 && x.shouldRetry() {
			earliest, x.since = min(cmp.Or(earliest, x.since), x.since), 0
		}
	}
	return earliest
}

// pruneEmpty removes the destinations that have no postponed messages.
func (all postponements) pruneEmpty() {
	for to, x := range all {
		if x.since == 0 {
			x.stopWaiting()
			delete(all, to)
		}
	}
}
