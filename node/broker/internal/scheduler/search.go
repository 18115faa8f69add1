package scheduler

import (
	"context"
	"errors"
	"fmt"

	"baton/node/broker/destination"
	"baton/store/index"
	"baton/store/record"
)

// Totals counts the selected scheduled messages by their destinations, in no particular order. The counts are lower
// bounds if complete is false. That happens if ctx ends while a new leader reads the messages, or if there are too many.
// Errors: ErrClosed, and errors from the index and the log.
func (sc *Scheduler) Totals(ctx context.Context, r Reach) (list []Total, complete bool, err error) {
	if err := sc.awaitCatalog(ctx); err != nil && !errors.Is(err, ctx.Err()) {
		return nil, false, err
	}
	sc.catalog.mu.Lock()
	defer sc.catalog.mu.Unlock()
	return sc.catalog.totals(r), sc.catalog.isComplete(), nil
}

// ForEachIn is like [Scheduler.ForEach] for the selected messages. It reads other messages only if there are too many for
// the catalog, or if it continues a list that has most of all messages. ctx limits only the wait while a new leader reads
// the messages. Errors: ErrClosed, and errors from ctx, the index and the log.
func (sc *Scheduler) ForEachIn(ctx context.Context, r Reach, after index.Due, f func(index.Due, Scheduled) bool) error {
	if r.Queue == "" {
		return sc.ForEach(after, f)
	}
	const batch = 1024 // each batch needs one pass over the catalog
	for {
		if err := sc.awaitCatalog(ctx); err != nil {
			return err
		}
		keys, ok := sc.earliestKeys(r, dueKey{after.Deadline, after.Sequence}, batch)
		if !ok {
			return sc.ForEach(after, func(d index.Due, s Scheduled) bool { return !r.selects(s.Plan.To) || f(d, s) })
		}
		if len(keys) == 0 {
			return nil
		}
		info, _ := sc.term.Store().Index().Queue(destination.Schedule)
		for _, key := range keys {
			after = index.Due{Queue: info.Name, QueueID: info.ID, Entry: index.Entry{Sequence: key.seq, Deadline: key.due}}
			m, err := sc.readScheduled(key.seq)
			if err != nil {
				return err
			}
			if m != nil && !f(after, sc.newScheduled(m)) {
				return nil
			}
		}
	}
}

// earliestKeys calls catalog.earliest. ok is false if the caller must scan the index instead: the catalog is incomplete, or
// a pass over it for each further batch would cost more than reading the other messages once.
func (sc *Scheduler) earliestKeys(r Reach, after dueKey, n int) (keys []dueKey, ok bool) {
	sc.catalog.mu.Lock()
	defer sc.catalog.mu.Unlock()
	t, found := sc.catalog.byName[destination.QueueNamed(r.Queue).String()]
	hasMost := found && r.Alone && 2*sc.catalog.targets[t].count > sc.catalog.count
	if !sc.catalog.isComplete() || (hasMost && after != dueKey{}) {
		return nil, false
	}
	return sc.catalog.earliest(r, after, n), true
}

// readScheduled returns a scheduled message, or nil if it is gone.
func (sc *Scheduler) readScheduled(seq record.Sequence) (*record.Message, error) {
	found, err := sc.term.Store().Lookup(destination.Schedule, []record.Sequence{seq})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	e, gone, err := sc.term.Store().Read(destination.Schedule, seq, found[0].Position)
	if err != nil || gone {
		return nil, err
	}
	return &e.Message, nil
}

// findAll is like findScheduled from the first message. For a filter with an ID or a queue, it reads only the messages
// that the catalog selects or lacks. Other filters need no catalog.
func (sc *Scheduler) findAll(ctx context.Context, filter scheduleFilter) (found []record.Sequence, next record.Sequence, err error) {
	if !filter.hasID() && filter.Queue == "" {
		return sc.findScheduled(filter, 0)
	}
	return sc.findInCatalog(ctx, filter)
}

// findInCatalog implements findAll with the catalog. Unlike a scan of the index, it does not miss the recurring messages
// that fire during the search.
func (sc *Scheduler) findInCatalog(ctx context.Context, filter scheduleFilter) (found []record.Sequence, next record.Sequence, err error) {
	if err := sc.awaitCatalog(ctx); err != nil {
		return nil, 0, fmt.Errorf("cannot search the scheduled messages: %w", err)
	}
	sc.catalog.mu.Lock()
	if filter.ids != nil {
		found = sc.catalog.findIDs(filter.ids.wanted)
	} else {
		found = sc.catalog.find(filter.Filter)
	}
	next = sc.catalog.next
	complete := sc.catalog.isComplete()
	sc.catalog.mu.Unlock()
	if filter.hasID() || filter.by != nil {
		if found, err = sc.keepMatches(filter, found); err != nil {
			return nil, 0, err
		}
	}
	if complete {
		return found, next, nil
	}
	rest, next, err := sc.findScheduled(filter, next)
	return append(found, rest...), next, err
}

// keepMatches returns those of the candidates that are stored and match the filter. It reuses their memory.
func (sc *Scheduler) keepMatches(filter scheduleFilter, candidates []record.Sequence) ([]record.Sequence, error) {
	stored, err := sc.term.Store().Lookup(destination.Schedule, candidates)
	if err != nil {
		return nil, err
	}
	found := candidates[:0]
	for _, e := range stored {
		matches, err := sc.matchesFilter(filter, e)
		if err != nil {
			return nil, err
		}
		if matches {
			found = append(found, e.Sequence)
		}
	}
	return found, nil
}

func (f Filter) reach() Reach { return Reach{Queue: f.Queue, Alone: true} }

func (f Filter) includesDue(due int64) bool { return due >= f.From && (f.Until == 0 || due <= f.Until) }
