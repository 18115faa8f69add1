package scheduler

import (
	"context"
	"fmt"
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/storage"
	"baton/node/pkg/sleep"
	"baton/store/index"
	"baton/store/record"
)

// A Filter selects scheduled messages. The zero value selects all.
type Filter struct {
	ID          string
	Queue       string // matches messages whose only destination is this queue
	From, Until int64  // range of the next delivery, in Unix milliseconds; 0 means unbounded
}

type scheduleFilter struct {
	Filter
	by  *access.Identity // client whose permissions apply; nil allows all
	ids *idSet           // if not nil, a message must have one of these IDs
}

// An idSet selects scheduled messages by their IDs, and remembers the ID of each match.
type idSet struct {
	wanted  map[string]bool
	matches map[record.Sequence]string
}

// hasID reports whether the filter selects messages by their IDs.
func (f scheduleFilter) hasID() bool { return f.ID != "" || f.ids != nil }

// RemoveIDs is like [Scheduler.Remove] for the messages that have one of the IDs. It returns the number of removed messages
// for each ID that had any, also after an error.
func (sc *Scheduler) RemoveIDs(ctx context.Context, ids []string) (removed map[string]int, err error) {
	set := &idSet{wanted: map[string]bool{}, matches: map[record.Sequence]string{}}
	for _, id := range ids {
		set.wanted[id] = true
	}
	seqs, err := sc.removeScheduled(ctx, scheduleFilter{ids: set})
	removed = map[string]int{}
	for _, seq := range seqs {
		removed[set.matches[seq]]++
	}
	return removed, err
}

// Remove removes the selected scheduled messages, waits until the removal is applied, and returns their
// count. Errors: ErrClosed, and errors from the Proposer, ctx, the index and the log.
func (sc *Scheduler) Remove(ctx context.Context, filter Filter) (removed int, err error) {
	seqs, err := sc.removeScheduled(ctx, scheduleFilter{Filter: filter})
	return len(seqs), err
}

// Count returns the number of scheduled messages that Remove would remove. Errors come from the index and
// the log.
func (sc *Scheduler) Count(filter Filter) (int, error) {
	found, _, err := sc.findInCatalog(sc.term.Context(), scheduleFilter{Filter: filter})
	return len(found), err
}

// removeScheduled implements Remove. It searches on the caller's goroutine, and then removes the messages
// on the goroutine of runDeliveries. It returns their sequence numbers, also after an error.
func (sc *Scheduler) removeScheduled(ctx context.Context, filter scheduleFilter) (removed []record.Sequence, err error) {
	sc.term.Store().CatchUp()
	// The first search runs on the caller's goroutine, so that it does not delay deliveries. Its result is
	// incomplete even if it is empty: a recurring message gets a new sequence number when it fires.
	r := &removal{filter: filter, done: make(chan struct{})}
	r.found, r.next, err = sc.findAll(ctx, filter)
	if err != nil {
		return nil, err
	}

	select {
	case sc.deliveries.tasks <- func() { sc.removeTogether(r) }:
	case sc.removals <- r:
	case <-ctx.Done():
		return nil, fmt.Errorf("the request ended while scheduled messages were being delivered: %w", ctx.Err())
	case <-sc.stopped:
		return nil, brokererr.ErrClosed
	}
	select {
	case <-r.done:
		return r.removed, r.err
	case <-ctx.Done(): // the removal continues
		return nil, fmt.Errorf("the outcome is in doubt: %w", ctx.Err())
	}
}

// A removal is a call of removeScheduled that has finished its first search.
type removal struct {
	filter scheduleFilter
	found  []record.Sequence
	next   record.Sequence // start of the second search

	done    chan struct{} // closed when removed and err are valid
	removed []record.Sequence
	err     error
}

// removeTogether carries out a removal and all that wait, so that they share their commits. It runs on the goroutine
// of runDeliveries.
func (sc *Scheduler) removeTogether(first *removal) {
	group := sc.appendWaiting([]*removal{first})
	var selected []record.Sequence
	for _, r := range group {
		added, _, err := sc.findScheduled(r.filter, r.next)
		r.found = append(r.found, added...)
		if err != nil {
			r.found, r.err = nil, err
		}
		selected = append(selected, r.found...)
	}
	slices.Sort(selected)
	selected = slices.Compact(selected)

	var n int
	var inDoubt record.Sequence
	stored, err := sc.keepStored(selected)
	if err == nil {
		n, inDoubt, err = sc.removeSequences(stored)
	}
	assignResults(group, stored[:n], stored[n:], err)
	for _, r := range group {
		close(r.done)
	}

	if inDoubt != 0 {
		sc.awaitRemoval(inDoubt)
	}
	if n > 0 || inDoubt != 0 { // a removed message may have blocked others
		sc.postponed.retryAll()
		sleep.Wake(sc.deliveries.wake)
	}
}

// appendWaiting appends the removals that wait for the goroutine of runDeliveries.
func (sc *Scheduler) appendWaiting(group []*removal) []*removal {
	for {
		select {
		case r := <-sc.removals:
			group = append(group, r)
		default:
			return group
		}
	}
}

// assignResults divides the removed messages among the removals that have found them. A message counts for the first of
// them. A removal fails with err if it has found one of the remaining messages. Both lists are in ascending order.
func assignResults(group []*removal, removed, remaining []record.Sequence, err error) {
	counted := make([]bool, len(removed))
	for _, r := range group {
		for _, seq := range r.found {
			if i, ok := slices.BinarySearch(removed, seq); ok && !counted[i] {
				counted[i] = true
				r.removed = append(r.removed, seq)
			}
			if _, ok := slices.BinarySearch(remaining, seq); ok {
				r.err = err
			}
		}
	}
}

// unscheduleBatch is the maximum number of scheduled messages that one batch removes.
const unscheduleBatch = 16 << 10

// findScheduled returns the scheduled messages that match the filter, starting at the given
// sequence number. It also returns the number at which a later search should continue.
func (sc *Scheduler) findScheduled(filter scheduleFilter, from record.Sequence) (found []record.Sequence, next record.Sequence, err error) {
	info, _ := sc.term.Store().Index().Queue(destination.Schedule)
	next = info.Next
	for e, err := range sc.term.Store().Scan(destination.Schedule, from, next, storage.PageSize) {
		if err != nil {
			return nil, next, fmt.Errorf("cannot read the scheduled messages: %w", err)
		}
		matches, err := sc.matchesFilter(filter, e)
		if err != nil {
			return nil, next, err
		}
		if matches {
			found = append(found, e.Sequence)
		}
	}
	return found, next, nil
}

// matchesFilter reports whether the filter selects a scheduled message. It reads the log only if
// necessary.
func (sc *Scheduler) matchesFilter(filter scheduleFilter, e index.Entry) (bool, error) {
	if !filter.includesDue(e.Deadline) {
		return false, nil
	}
	needsContent := filter.hasID() || filter.Queue != "" || filter.by != nil
	if !needsContent {
		return true, nil
	}

	stored, gone, err := sc.term.Store().Read(destination.Schedule, e.Sequence, e.Position)
	if err != nil || gone {
		return false, err
	}
	if filter.ID != "" && stored.Message.ID != filter.ID {
		return false, nil
	}
	if filter.ids != nil {
		if !filter.ids.wanted[stored.Message.ID] {
			return false, nil
		}
		filter.ids.matches[e.Sequence] = stored.Message.ID
	}
	s := sc.newScheduled(&stored.Message)
	if filter.by != nil && !s.removableBy(filter.by) {
		return false, nil
	}
	return filter.reach().selects(s.Plan.To), nil
}

// keepStored returns those of the ascending sequence numbers that are in the index. It reuses their memory. After an error,
// it returns all of them.
func (sc *Scheduler) keepStored(seqs []record.Sequence) ([]record.Sequence, error) {
	entries, err := sc.term.Store().Lookup(destination.Schedule, seqs)
	if err != nil {
		return seqs, err
	}
	stored := seqs[:0]
	for _, e := range entries {
		stored = append(stored, e.Sequence)
	}
	return stored, nil
}

// removeSequences removes scheduled messages in batches, and waits until each batch is applied. It stops at the
// first failure. It returns their count, and the sequence number of a message whose removal is in doubt, or 0.
func (sc *Scheduler) removeSequences(list []record.Sequence) (removed int, inDoubt record.Sequence, err error) {
	for part := range slices.Chunk(list, unscheduleBatch) {
		ack := record.Ack{Queue: destination.Schedule, Sequences: part}
		p := &proposal.Proposal{}
		const recordBytes, sequenceBytes = 64, 10 // estimates
		sizeHint := recordBytes + sequenceBytes*len(part)
		p.Add(record.TypeAck, ack.AppendTo, sizeHint)
		o := sc.term.Commit(context.Background(), p)
		if o.End == proposal.InDoubt {
			return removed, part[0], o.Err()
		}
		if o.End != proposal.Committed {
			return removed, 0, o.Err()
		}
		leading := sc.awaitRemoval(part[0]) // one record removes the whole part, so one check suffices
		if !leading {
			return removed, 0, brokererr.ErrClosed
		}
		removed += len(part)
	}
	return removed, 0, nil
}
