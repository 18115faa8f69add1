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
	"baton/store/record"
)

const (
	dueBatch = 256
	// dueWaitMax bounds how long the clock is trusted: it may be set.
	dueWaitMax = time.Minute
)

// A scheduler acts on message deadlines. It delivers scheduled messages and removes expired ones.
// Scheduled messages are stored in the internal queue destination.Schedule.
type scheduler struct {
	b         *Broker
	deadlines deadlines
	postponed postponements // used only by the run goroutine
	// token serializes delivery and removal of scheduled messages. Its holder keeps it until
	// the index reflects the change, so that no message is sent twice or after its removal.
	token chan struct{}
}

func newScheduler(b *Broker) *scheduler {
	sc := &scheduler{b: b, postponed: postponements{}, token: make(chan struct{}, 1)}
	sc.deadlines.wake, sc.deadlines.until = make(chan struct{}, 1), math.MaxInt64
	sc.token <- struct{}{}
	return sc
}

// deadlines is what runDue knows of messages with deadlines that came since it
// looked.
type deadlines struct {
	mu       sync.Mutex
	earliest int64 // of those that came and matter, 0 for none
	until    int64 // it sleeps until then, Unix milliseconds
	done     int64 // it does not look at deadlines up to this again by itself
	wake     chan struct{}
}

// noteDeadline takes note of a message with a deadline. One that is due later than runDue
// sleeps is found then, if the clock was not set back since.
func (sc *scheduler) noteDeadline(deadline int64) {
	d := &sc.deadlines
	d.mu.Lock()
	defer d.mu.Unlock()
	if deadline >= d.until && deadline > d.done || d.earliest != 0 && deadline >= d.earliest {
		return
	}
	d.earliest = deadline
	poke(d.wake)
}

// awake returns the earliest of those that came. From now on all are noted.
func (d *deadlines) awake() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	t := d.earliest
	d.earliest, d.until = 0, math.MaxInt64
	return t
}

// sleep is until when runDue has nothing to do if nothing comes, and up to which
// deadline it is done. What came since awake has left a token in wake.
func (d *deadlines) sleep(until, done int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.until, d.done = until, done
}

// run does what is to be done at the deadlines of messages: it expires those
// of queues, and sends those of the schedule.
func (sc *scheduler) run() {
	var after Due // all up to it is done, or will be when a consumer gives it back
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-sc.b.ctx.Done():
			return
		case <-timer.C:
		case <-sc.deadlines.wake:
		}
		for _, t := range [...]int64{sc.deadlines.awake(), sc.postponed.resume()} {
			if t != 0 && t <= after.Deadline {
				after = Due{QueueID: math.MaxUint64, Entry: Entry{Deadline: t - 1}} // it is behind us
			}
		}
		wait, leading := sc.doDue(&after)
		if !leading {
			return
		}
		if sc.postponed.prune(); len(sc.postponed) > 0 {
			wait = min(wait, backlogPollInterval)
		}
		sc.deadlines.sleep(sc.b.cfg.Now().Add(wait).UnixMilli(), after.Deadline)
		timer.Reset(wait)
	}
}

// doDue does what is due behind after, moves after up, and says how long there
// is nothing to do. It is false when this leadership is over.
func (sc *scheduler) doDue(after *Due) (next time.Duration, leading bool) {
	var err error
	for more := true; more; {
		if more, leading, err = sc.doSome(after); !leading {
			return 0, false
		}
	}
	var list []Due
	if err == nil {
		list, err = sc.b.cfg.Index.DueBefore(math.MaxInt64, *after, 1)
	}
	if err != nil {
		sc.b.fail(fmt.Errorf("read what is due: %w", err))
		return dueWaitMax, true
	}
	if len(list) == 0 {
		return dueWaitMax, true
	}
	return min(max(time.UnixMilli(list[0].Deadline).Sub(sc.b.cfg.Now()), time.Millisecond), dueWaitMax), true
}

// doSome does the first of what is due behind after, and moves after up. There
// may be more. An error is one of the index.
func (sc *scheduler) doSome(after *Due) (more, leading bool, err error) {
	select {
	case <-sc.token:
		defer func() { sc.token <- struct{}{} }()
	case <-sc.b.ctx.Done():
		return false, false, nil
	}
	now := sc.b.cfg.Now()
	list, err := sc.b.cfg.Index.DueBefore(now.UnixMilli(), *after, dueBatch)
	if err != nil || len(list) == 0 {
		return false, true, err
	}
	stored, leading := sc.do(list, now)
	if stored {
		*after = list[len(list)-1]
	}
	return true, leading, nil
}

// do expires or sends messages. It is not stored if it is to be tried again.
func (sc *scheduler) do(list []Due, now time.Time) (stored, leading bool) {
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
			if at.withdraw(func(q *queue.Queue) (m *queue.Message) {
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
		n, stored, leading := sc.fire(scheduled, now)
		if !stored || !leading {
			return stored, leading
		}
		scheduled = scheduled[n:]
	}
	return true, true
}

// Scheduled is a message of the schedule.
type Scheduled struct {
	Message *record.Message // as it is sent, but for its id and its times
	Next    int64           // when it is sent, Unix milliseconds
	Plan    schedule.Plan
}

// newScheduled takes a message as it is in the schedule. One whose plan cannot be
// read has none, and all of its headers.
func (sc *scheduler) newScheduled(m *record.Message) Scheduled {
	s := Scheduled{Message: m, Next: m.Deadline}
	s.Plan, m.Headers, _ = sc.splitPlan(m)
	return s
}

// sendsTo says whether a message goes to a queue, and whether it goes nowhere
// else.
func (s *Scheduled) sendsTo(queue string) (is, alone bool) {
	to, err := destination.Append(nil, s.Plan.To)
	return err == nil && slices.Contains(to, queueOf(queue)), len(to) == 1
}

// forEach calls f with the messages of the schedule behind after, the next
// one first, until f returns false. Errors: those of index and log.
func (sc *scheduler) forEach(after Due, f func(Due, Scheduled) bool) error {
	sc.b.cfg.CatchUp()
	for {
		list, err := sc.b.cfg.Index.DueBefore(math.MaxInt64, after, dueBatch)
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
			e, gone, err := sc.b.store.read(d.Queue, d.Sequence, d.Position)
			if err != nil {
				return err
			}
			if !gone && !f(d, sc.newScheduled(&e.Message)) {
				return nil
			}
		}
	}
}
