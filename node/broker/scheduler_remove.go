package broker

import (
	"context"
	"fmt"
	"slices"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/proposal"
	"baton/store/record"
)

// unscheduleBatch is the maximum number of scheduled messages that one batch removes.
const unscheduleBatch = 16 << 10

// RemoveSchedules is like [Admin.RemoveSchedules], but skips messages that the client is not
// authorized to remove.
func (s *Session) RemoveSchedules(ctx context.Context, pick adminapi.ScheduleFilter) (removed int, err error) {
	by := s
	if s.user.Permissions == nil {
		by = nil
	}
	if removed, err = s.b.scheduler.removeScheduled(ctx, scheduleFilter{pick, by}); removed > 0 {
		n := uint64(removed)
		s.auditChange("unschedule", pick.ID, &n)
	}
	return removed, err
}

type scheduleFilter struct {
	adminapi.ScheduleFilter
	by *Session // session whose permissions apply; nil allows all
}

func (sc *scheduler) removeScheduled(ctx context.Context, pick scheduleFilter) (removed int, err error) {
	sc.b.store.CatchUp()
	// The first search runs without the token, so that it does not delay deliveries. Its result is
	// incomplete even if it is empty: a recurring message gets a new sequence number when it fires.
	found, next, err := sc.findScheduled(pick, 0)
	if err != nil {
		return 0, err
	}
	select {
	case <-sc.token:
	case <-ctx.Done():
		return 0, fmt.Errorf("the request ended while scheduled messages were being delivered: %w", ctx.Err())
	case <-sc.b.term.Context().Done():
		return 0, ErrClosed
	}
	type outcome struct {
		removed int
		err     error
	}
	done := make(chan outcome, 1)
	if !sc.b.term.Go(func() { // the removal continues even if the caller stops waiting
		defer func() { sc.token <- struct{}{} }()
		n, doubtful, err := sc.removeMatches(pick, found, next)
		if done <- (outcome{n, err}); doubtful != 0 {
			sc.awaitRemoval(doubtful)
		}
	}) {
		return 0, ErrClosed
	}
	select {
	case o := <-done:
		return o.removed, o.err
	case <-ctx.Done():
		return 0, fmt.Errorf("the outcome is in doubt: %w", ctx.Err())
	}
}

// findScheduled returns the scheduled messages that match the filter, starting at the given
// sequence number. It also returns the number at which a later search should continue.
func (sc *scheduler) findScheduled(pick scheduleFilter, from record.Sequence) (found []record.Sequence, next record.Sequence, err error) {
	info, _ := sc.b.store.Index().Queue(destination.Schedule)
	next = info.Next
	for e, err := range sc.b.store.Scan(destination.Schedule, from, next, bulkRecords) {
		if err != nil {
			return nil, next, fmt.Errorf("cannot read the scheduled messages: %w", err)
		}
		is, err := sc.matchesFilter(pick, e)
		if err != nil {
			return nil, next, err
		}
		if is {
			found = append(found, e.Sequence)
		}
	}
	return found, next, nil
}

// matchesFilter reports whether the filter selects a scheduled message. It reads the log only if
// necessary.
func (sc *scheduler) matchesFilter(pick scheduleFilter, e Entry) (bool, error) {
	if e.Deadline < pick.From || pick.Until != 0 && e.Deadline > pick.Until {
		return false, nil
	}
	if pick.ID == "" && pick.Queue == "" && pick.by == nil {
		return true, nil
	}
	m, gone, err := sc.b.store.Read(destination.Schedule, e.Sequence, e.Position)
	if err != nil || gone || pick.ID != "" && m.Message.ID != pick.ID {
		return false, err
	}
	s := sc.newScheduled(&m.Message)
	if pick.by != nil && !pick.by.mayUnschedule(&s) {
		return false, nil
	}
	is, alone := s.sendsTo(pick.Queue)
	return pick.Queue == "" || is && alone, nil
}

// removeMatches removes the scheduled messages that findScheduled returned, and any matches added
// since that search. It returns their count and the sequence number of a message whose removal is
// in doubt, or 0. The caller holds the scheduler's token.
func (sc *scheduler) removeMatches(pick scheduleFilter, found []record.Sequence, next record.Sequence) (removed int, doubtful record.Sequence, err error) {
	still, err := sc.b.store.Lookup(destination.Schedule, found)
	if err != nil {
		return 0, 0, err
	}
	more, _, err := sc.findScheduled(pick, next)
	if err != nil {
		return 0, 0, err
	}
	found = found[:0]
	for _, e := range still {
		found = append(found, e.Sequence)
	}
	for part := range slices.Chunk(append(found, more...), unscheduleBatch) {
		ack := record.Ack{Queue: destination.Schedule, Sequences: part}
		p := &proposal.Proposal{}
		p.Add(record.TypeAck, ack.AppendTo, 64+10*len(part))
		switch o := sc.b.term.Commit(context.Background(), p); {
		case o.End == InDoubt:
			return removed, part[0], o.Err()
		case o.End != Committed:
			return removed, 0, o.Err()
		case !sc.awaitRemoval(part[0]):
			return removed, 0, ErrClosed
		}
		removed += len(part)
	}
	return removed, 0, nil
}
