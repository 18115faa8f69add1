package broker

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/node/broker/schedule"
	"baton/node/sleep"
	"baton/store/record"
)

const (
	dueBatch = 256
	// expiryBatch replaces dueBatch for messages that expire at the same time. The index lists them
	// by queue, so only a long list has many references to each shared body.
	expiryBatch = 1 << 14
	// dueWaitMax limits the scheduler's sleep, because the system clock may be changed.
	dueWaitMax = time.Minute
)

// A scheduler acts on message deadlines. It delivers scheduled messages and removes expired ones.
// Scheduled messages are stored in the internal queue destination.Schedule.
type scheduler struct {
	b         *Broker
	deadlines deadlines
	postponed postponements // messages that wait for a slow subscriber; used only by scheduler.run
	// token is a semaphore that serializes the delivery and removal of scheduled messages. It is
	// held until the index reflects the change, so that no message is sent twice or after its
	// removal.
	token chan struct{}
}

func newScheduler(b *Broker) *scheduler {
	sc := &scheduler{b: b, postponed: postponements{}, token: make(chan struct{}, 1)}
	sc.deadlines.wake, sc.deadlines.until = make(chan struct{}, 1), math.MaxInt64
	sc.token <- struct{}{}
	return sc
}

// deadlines tracks the deadlines that were added since the scheduler last scanned the index.
type deadlines struct {
	mu       sync.Mutex
	earliest int64 // earliest new deadline that needs a scan; 0 if none
	until    int64 // end of the scheduler's sleep in Unix milliseconds
	done     int64 // the scheduler has processed deadlines up to this time
	wake     chan struct{}
}

// noteDeadline wakes the scheduler if it would otherwise miss a new deadline, given in Unix
// milliseconds.
func (sc *scheduler) noteDeadline(deadline int64) {
	d := &sc.deadlines
	d.mu.Lock()
	defer d.mu.Unlock()
	if deadline >= d.until && deadline > d.done || d.earliest != 0 && deadline >= d.earliest {
		return
	}
	d.earliest = deadline
	sleep.Wake(d.wake)
}

// takeEarliest returns and clears the earliest new deadline. Until the next call to setSleep, every
// added deadline is recorded.
func (d *deadlines) takeEarliest() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	t := d.earliest
	d.earliest, d.until = 0, math.MaxInt64
	return t
}

// setSleep records the scheduler's next wakeup time and the last deadline that it processed. No
// wakeup is lost, because any deadline added since takeEarliest has already signaled the scheduler.
func (d *deadlines) setSleep(until, done int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.until, d.done = until, done
}

// run expires messages and sends scheduled messages at their deadlines, until the leadership ends.
func (sc *scheduler) run() {
	var after Due // scan position; a skipped message triggers a new scan when it is requeued
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-sc.b.ctx.Done():
			return
		case <-timer.C:
		case <-sc.deadlines.wake:
		}
		for _, t := range [...]int64{sc.deadlines.takeEarliest(), sc.postponed.resumeReady()} {
			if t != 0 && t <= after.Deadline {
				// Rewind the scan to the new deadline.
				after = Due{QueueID: math.MaxUint64, Entry: Entry{Deadline: t - 1}}
			}
		}
		wait, leading := sc.processAllDue(&after)
		if !leading {
			return
		}
		if sc.postponed.pruneEmpty(); len(sc.postponed) > 0 {
			wait = min(wait, backlogPollInterval)
		}
		sc.deadlines.setSleep(sc.b.cfg.Now().Add(wait).UnixMilli(), after.Deadline)
		timer.Reset(wait)
	}
}

// processAllDue processes all due messages beyond the given scan position, and advances that
// position. It returns the time until the next deadline, and whether this node is still the leader.
func (sc *scheduler) processAllDue(after *Due) (next time.Duration, leading bool) {
	var err error
	for more := true; more; {
		if more, leading, err = sc.processNextDue(after); !leading {
			return 0, false
		}
	}
	var list []Due
	if err == nil {
		list, err = sc.b.cfg.Index.DueBefore(math.MaxInt64, *after, 1)
	}
	if err != nil {
		sc.b.reportFailure(fmt.Errorf("cannot read the messages that are due for expiry or scheduled delivery: %w", err))
		return dueWaitMax, true
	}
	if len(list) == 0 {
		return dueWaitMax, true
	}
	return min(max(time.UnixMilli(list[0].Deadline).Sub(sc.b.cfg.Now()), time.Millisecond), dueWaitMax), true
}

// processNextDue processes up to dueBatch due messages and advances the scan position. It reports
// whether more messages may be due and whether this node is still the leader. Errors come from the
// index.
func (sc *scheduler) processNextDue(after *Due) (more, leading bool, err error) {
	select {
	case <-sc.token:
		defer func() { sc.token <- struct{}{} }()
	case <-sc.b.ctx.Done():
		return false, false, nil
	}
	now := sc.b.cfg.Now()
	list, err := sc.b.cfg.Index.DueBefore(now.UnixMilli(), *after, dueBatch)
	if last := dueBatch - 1; len(list) == dueBatch && list[0].Deadline == list[last].Deadline && list[last].Queue != destination.Schedule {
		list, err = sc.b.cfg.Index.DueBefore(list[last].Deadline, *after, expiryBatch)
	}
	if err != nil || len(list) == 0 {
		return false, true, err
	}
	stored, leading := sc.expireOrDeliver(list, now)
	if stored {
		*after = list[len(list)-1]
	}
	return true, leading, nil
}

// expireOrDeliver expires or sends the due messages. If the changes were not stored, the caller
// must retry.
func (sc *scheduler) expireOrDeliver(list []Due, now time.Time) (stored, leading bool) {
	var dead []deadMessage
	var scheduled []Due
	for _, d := range list {
		if d.Queue == destination.Schedule {
			scheduled = append(scheduled, d)
			continue
		}
		name, priority := destination.SplitLevel(d.Queue)
		if at := sc.b.queues.find(name); at != nil {
			var x queue.Dead
			if at.withdrawMessage(func(q *queue.Queue) (m *queue.Message) {
				if found, is := q.Expire(priority, d.Entry, now.UnixMilli()); is {
					x, m = found, found.Message
				}
				return m
			}) != nil {
				dead = append(dead, deadMessage{d: at, Dead: x})
			}
		}
	}
	if !sc.b.maintenance.removeDead(dead) {
		return false, false
	}
	for len(scheduled) > 0 {
		n, stored, leading := sc.deliverDue(scheduled, now)
		if !stored || !leading {
			return stored, leading
		}
		scheduled = scheduled[n:]
	}
	return true, true
}

// Scheduled describes a scheduled message.
type Scheduled struct {
	Message *record.Message // the stored message; its ID and timestamps may change at delivery
	Next    int64           // next delivery time in Unix milliseconds
	Plan    schedule.Plan
}

// newScheduled decodes a stored scheduled message and strips the plan from m's headers. An
// unreadable plan yields the zero Plan.
func (sc *scheduler) newScheduled(m *record.Message) Scheduled {
	s := Scheduled{Message: m, Next: m.Deadline}
	s.Plan, m.Headers, _ = sc.splitPlan(m)
	return s
}

// sendsTo reports whether the message goes to the queue, and whether it has only one destination.
func (s *Scheduled) sendsTo(queue string) (is, alone bool) {
	to, err := destination.Append(nil, s.Plan.To)
	return err == nil && slices.Contains(to, queueOf(queue)), len(to) == 1
}

// forEach calls f for each scheduled message beyond the given scan position, in due order, until f
// returns false. It returns errors from the index and the log.
func (sc *scheduler) forEach(after Due, f func(Due, Scheduled) bool) error {
	sc.b.cfg.CatchUp()
	for {
		list, err := sc.b.cfg.Index.DueBefore(math.MaxInt64, after, dueBatch)
		if err != nil {
			return fmt.Errorf("cannot read the scheduled messages: %w", err)
		}
		if len(list) == 0 {
			return nil
		}
		for _, d := range list {
			after = d
			if d.Queue != destination.Schedule {
				continue
			}
			e, gone, err := sc.b.store.readMessage(d.Queue, d.Sequence, d.Position)
			if err != nil {
				return err
			}
			if !gone && !f(d, sc.newScheduled(&e.Message)) {
				return nil
			}
		}
	}
}
