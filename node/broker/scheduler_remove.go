package broker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/schedule"
	"baton/store/record"
)

// ErrPage means that a text is not where a page of the schedule begins.
var ErrPage = errors.New("no place in the schedule: use next of the page before")

// Scheduled is a message of the schedule.
type Scheduled struct {
	Message *record.Message // as it is sent, but for its id and its times
	Next    int64           // when it is sent, Unix milliseconds
	Plan    schedule.Plan
}

// newScheduled takes a message as it is in the schedule. One whose plan cannot be
// read has none, and all of its headers.
func (b *Broker) newScheduled(m *record.Message) Scheduled {
	s := Scheduled{Message: m, Next: m.Deadline}
	s.Plan, m.Headers, _ = b.splitPlan(m)
	return s
}

// sendsTo says whether a message goes to a queue, and whether it goes nowhere
// else.
func (s *Scheduled) sendsTo(queue string) (is, alone bool) {
	to, err := destination.Append(nil, s.Plan.To)
	return err == nil && slices.Contains(to, queueOf(queue)), len(to) == 1
}

// EachScheduled calls f with the messages of the schedule behind after, the next
// one first, until f returns false. Errors: those of index and log.
func (b *Broker) EachScheduled(after Due, f func(Due, Scheduled) bool) error {
	b.cfg.CatchUp()
	for {
		list, err := b.cfg.Index.DueBefore(math.MaxInt64, after, dueBatch)
		if err != nil {
			return fmt.Errorf("read the schedule: %w", err)
		}
		if len(list) == 0 {
			return nil
		}
		for _, d := range list {
			after = d
			if d.Queue != destination.Schedule {
				continue
			}
			e, gone, err := b.read(d.Queue, d.Sequence, d.Position)
			if err != nil {
				return err
			}
			if !gone && !f(d, b.newScheduled(&e.Message)) {
				return nil
			}
		}
	}
}

// Schedules returns a page of the schedule, the next one first. Errors: ErrPage,
// those of index and log.
func (b *Broker) Schedules(o adminapi.ListSchedules) (page adminapi.SchedulePage, err error) {
	after, err := parsePlace(o.After)
	if err != nil {
		return page, err
	}
	last, bytes := after, 0
	err = b.EachScheduled(after, func(d Due, s Scheduled) bool {
		if is, _ := s.sendsTo(o.Queue); o.Queue != "" && !is {
			return true
		}
		if len(page.Schedules) == o.Limit || bytes > browseBytes {
			page.Next = fmt.Sprintf("%d-%d-%d", last.Deadline, last.QueueID, last.Sequence)
			return false
		}
		var body adminapi.Message
		show(&body, s.Message.Body, o.Body)
		page.Schedules = append(page.Schedules, adminapi.Schedule{
			ID: s.Message.ID, Destination: s.Plan.To, Next: s.Next, Timestamp: s.Message.Timestamp, Period: s.Plan.Period, Repeat: s.Plan.Repeat, Cron: s.Plan.Cron, Zone: s.Plan.Zone,
			BodySize: len(s.Message.Body), Text: body.Text, Body: body.Body, Cut: body.Cut,
		})
		last, bytes = d, bytes+len(body.Text)+len(body.Body)
		return true
	})
	return page, err
}

// parsePlace reads Next of a page.
func parsePlace(text string) (d Due, err error) {
	if text == "" {
		return d, nil
	}
	var n [3]uint64
	parts := strings.Split(text, "-")
	for i := range n {
		if len(parts) != len(n) {
			return d, fmt.Errorf("%q is %w", text, ErrPage)
		}
		if n[i], err = strconv.ParseUint(parts[i], 10, 63); err != nil {
			return d, fmt.Errorf("%q is %w", text, ErrPage)
		}
	}
	return Due{QueueID: n[1], Entry: Entry{Deadline: int64(n[0]), Sequence: record.Sequence(n[2])}}, nil
}

// unscheduleBatch is how many messages one batch removes from the schedule.
const unscheduleBatch = 16 << 10

// RemoveSchedules removes those messages from the schedule that are picked, and
// returns how many when that is committed and applied. None of them is sent
// afterwards, by this leader or another. Errors: those of a Proposer, of ctx,
// ErrClosed, those of index and log; then some may be gone and others not.
//
// A message that repeats is another one after each time, so it is looked for
// twice: slowly, while the schedule goes on, and then among those that came since,
// while nothing is sent.
func (b *Broker) RemoveSchedules(ctx context.Context, pick adminapi.PickSchedules) (removed int, err error) {
	return b.removeSchedules(ctx, picked{pick, nil})
}

// RemoveSchedules is that of the broker, for what the client may take out.
func (s *Session) RemoveSchedules(ctx context.Context, pick adminapi.PickSchedules) (removed int, err error) {
	by := s
	if s.rights == nil {
		by = nil
	}
	if removed, err = s.b.removeSchedules(ctx, picked{pick, by}); removed > 0 {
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

func (b *Broker) removeSchedules(ctx context.Context, pick picked) (removed int, err error) {
	b.cfg.CatchUp()
	found, next, err := b.findScheduled(pick, 0)
	if err != nil || len(found) == 0 {
		return 0, err
	}
	select {
	case <-b.schedule:
	case <-ctx.Done():
		return 0, fmt.Errorf("wait for what is being sent: %w", ctx.Err())
	case <-b.ctx.Done():
		return 0, ErrClosed
	}
	type outcome struct {
		removed int
		err     error
	}
	done := make(chan outcome, 1)
	if !b.run(func() { // which goes on if the caller does not wait
		defer func() { b.schedule <- struct{}{} }()
		n, doubtful, err := b.unschedule(pick, found, next)
		if done <- (outcome{n, err}); doubtful != 0 {
			b.awaitRemoval(doubtful)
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
func (b *Broker) findScheduled(pick picked, from record.Sequence) (found []record.Sequence, next record.Sequence, err error) {
	info, _ := b.cfg.Index.Queue(destination.Schedule)
	for next = info.NextSequence; from < next; {
		list, err := b.cfg.Index.Scan(destination.Schedule, from, operateRecords)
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
			is, err := b.isPicked(pick, e)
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
func (b *Broker) isPicked(pick picked, e Entry) (bool, error) {
	if e.Deadline < pick.From || pick.Until != 0 && e.Deadline > pick.Until {
		return false, nil
	}
	if pick.ID == "" && pick.Queue == "" && pick.by == nil {
		return true, nil
	}
	m, gone, err := b.read(destination.Schedule, e.Sequence, e.Position)
	if err != nil || gone || pick.ID != "" && m.Message.ID != pick.ID {
		return false, err
	}
	s := b.newScheduled(&m.Message)
	if pick.by != nil && !pick.by.mayUnschedule(&s) {
		return false, nil
	}
	is, alone := s.sendsTo(pick.Queue)
	return pick.Queue == "" || is && alone, nil
}

// unschedule removes messages that were found, and what is picked of those that came
// since. The caller sees to it that nothing is sent meanwhile. doubtful is one whose
// removal is in doubt, 0 if there is none.
func (b *Broker) unschedule(pick picked, found []record.Sequence, next record.Sequence) (removed int, doubtful record.Sequence, err error) {
	still, err := b.alive(destination.Schedule, found)
	if err != nil {
		return 0, 0, err
	}
	more, _, err := b.findScheduled(pick, next)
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
		switch o := b.proposeAndWait(context.Background(), p); {
		case o.End == InDoubt:
			return removed, part[0], o.Err()
		case o.End != Committed:
			return removed, 0, o.Err()
		case !b.awaitRemoval(part[0]):
			return removed, 0, ErrClosed
		}
		removed += len(part)
	}
	return removed, 0, nil
}
