package broker

import (
	"context"
	"fmt"
	"slices"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/store/record"
)

// unscheduleBatch is how many messages one batch removes from the schedule.
const unscheduleBatch = 16 << 10

// RemoveSchedules is that of the broker, for what the client may take out.
func (s *Session) RemoveSchedules(ctx context.Context, pick adminapi.PickSchedules) (removed int, err error) {
	by := s
	if s.rights == nil {
		by = nil
	}
	if removed, err = s.b.scheduler.remove(ctx, picked{pick, by}); removed > 0 {
		n := uint64(removed)
		s.changed("unschedule", pick.ID, &n)
	}
	return removed, err
}

// picked says which messages of the schedule are to be removed.
type picked struct {
	adminapi.PickSchedules
	by *Session // whose client wants it; nil: somebody who may remove all
}

func (sc *scheduler) remove(ctx context.Context, pick picked) (removed int, err error) {
	sc.b.cfg.CatchUp()
	found, next, err := sc.findScheduled(pick, 0)
	if err != nil || len(found) == 0 {
		return 0, err
	}
	select {
	case <-sc.token:
	case <-ctx.Done():
		return 0, fmt.Errorf("wait for what is being sent: %w", ctx.Err())
	case <-sc.b.ctx.Done():
		return 0, ErrClosed
	}
	type outcome struct {
		removed int
		err     error
	}
	done := make(chan outcome, 1)
	if !sc.b.run(func() { // which goes on if the caller does not wait
		defer func() { sc.token <- struct{}{} }()
		n, doubtful, err := sc.unschedule(pick, found, next)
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

// findScheduled returns the messages of the schedule that are picked, from a
// sequence on, and where those begin that come from now on.
func (sc *scheduler) findScheduled(pick picked, from record.Sequence) (found []record.Sequence, next record.Sequence, err error) {
	info, _ := sc.b.cfg.Index.Queue(destination.Schedule)
	for next = info.NextSequence; from < next; {
		list, err := sc.b.cfg.Index.Scan(destination.Schedule, from, operateRecords)
		if err != nil {
			return nil, next, fmt.Errorf("read the schedule: %w", err)
		}
		if len(list) == 0 {
			break
		}
		for _, e := range list {
			if from = e.Sequence + 1; from > next {
				break
			}
			is, err := sc.isPicked(pick, e)
			if err != nil {
				return nil, next, err
			}
			if is {
				found = append(found, e.Sequence)
			}
		}
	}
	return found, next, nil
}

// isPicked says whether a message is picked. It reads it only if it must.
func (sc *scheduler) isPicked(pick picked, e Entry) (bool, error) {
	if e.Deadline < pick.From || pick.Until != 0 && e.Deadline > pick.Until {
		return false, nil
	}
	if pick.ID == "" && pick.Queue == "" && pick.by == nil {
		return true, nil
	}
	m, gone, err := sc.b.store.read(destination.Schedule, e.Sequence, e.Position)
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

// unschedule removes messages that were found, and what is picked of those that came
// since. The caller sees to it that nothing is sent meanwhile. doubtful is one whose
// removal is in doubt, 0 if there is none.
func (sc *scheduler) unschedule(pick picked, found []record.Sequence, next record.Sequence) (removed int, doubtful record.Sequence, err error) {
	still, err := sc.b.store.alive(destination.Schedule, found)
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
		p := &proposal{}
		p.add(record.TypeAck, ack.AppendTo, 64+10*len(part))
		switch o := sc.b.proposeAndWait(context.Background(), p); {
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
