package broker

import (
	"fmt"
	"math"
	"sync"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/store/record"
)

const (
	dueBatch = 256
	// dueWaitMax bounds how long the clock is trusted: it may be set.
	dueWaitMax = time.Minute
)

// deadlines is what runDue knows of messages with deadlines that came since it
// looked.
type deadlines struct {
	mu       sync.Mutex
	earliest int64 // of those that came and matter, 0 for none
	until    int64 // it sleeps until then, Unix milliseconds
	done     int64 // it does not look at deadlines up to this again by itself
	wake     chan struct{}
}

func (d *deadlines) init() { d.wake, d.until = make(chan struct{}, 1), math.MaxInt64 }

// note takes note of a message with a deadline. One that is due later than runDue
// sleeps is found then, if the clock was not set back since.
func (d *deadlines) note(deadline int64) {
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

// runDue does what is to be done at the deadlines of messages: it expires those
// of queues, and sends those of the schedule.
func (b *Broker) runDue() {
	var after Due // all up to it is done, or will be when a consumer gives it back
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-b.ctx.Done():
			return
		case <-timer.C:
		case <-b.deadlines.wake:
		}
		for _, t := range [...]int64{b.deadlines.awake(), b.postponed.resume()} {
			if t != 0 && t <= after.Deadline {
				after = Due{QueueID: math.MaxUint64, Entry: Entry{Deadline: t - 1}} // it is behind us
			}
		}
		wait, leading := b.doDue(&after)
		if !leading {
			return
		}
		if b.postponed.prune(); len(b.postponed) > 0 {
			wait = min(wait, backlogPollInterval)
		}
		b.deadlines.sleep(b.cfg.Now().Add(wait).UnixMilli(), after.Deadline)
		timer.Reset(wait)
	}
}

// doDue does what is due behind after, moves after up, and says how long there
// is nothing to do. It is false when this leadership is over.
func (b *Broker) doDue(after *Due) (next time.Duration, leading bool) {
	var err error
	for more := true; more; {
		if more, leading, err = b.doSome(after); !leading {
			return 0, false
		}
	}
	var list []Due
	if err == nil {
		list, err = b.cfg.Index.DueBefore(math.MaxInt64, *after, 1)
	}
	if err != nil {
		b.fail(fmt.Errorf("read what is due: %w", err))
		return dueWaitMax, true
	}
	if len(list) == 0 {
		return dueWaitMax, true
	}
	return min(max(time.UnixMilli(list[0].Deadline).Sub(b.cfg.Now()), time.Millisecond), dueWaitMax), true
}

// doSome does the first of what is due behind after, and moves after up. There
// may be more. An error is one of the index.
func (b *Broker) doSome(after *Due) (more, leading bool, err error) {
	select {
	case <-b.schedule:
		defer func() { b.schedule <- struct{}{} }()
	case <-b.ctx.Done():
		return false, false, nil
	}
	now := b.cfg.Now()
	list, err := b.cfg.Index.DueBefore(now.UnixMilli(), *after, dueBatch)
	if err != nil || len(list) == 0 {
		return false, true, err
	}
	stored, leading := b.do(list, now)
	if stored {
		*after = list[len(list)-1]
	}
	return true, leading, nil
}

// do expires or sends messages. It is not stored if it is to be tried again.
func (b *Broker) do(list []Due, now time.Time) (stored, leading bool) {
	var dead []deadMessage
	var scheduled []Due
	for _, d := range list {
		if d.Queue == destination.Schedule {
			scheduled = append(scheduled, d)
			continue
		}
		name, priority := destination.SplitLevel(d.Queue)
		if at := b.find(name); at != nil {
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
	if !b.removeDead(dead) {
		return false, false
	}
	for len(scheduled) > 0 {
		n, stored, leading := b.fire(scheduled, now)
		if !stored || !leading {
			return stored, leading
		}
		scheduled = scheduled[n:]
	}
	return true, true
}

// noteDeadline takes note of a message that came, if it has a deadline.
func (b *Broker) noteDeadline(e *record.Enqueue) {
	if e != nil && e.Message.Deadline != 0 {
		b.deadlines.note(e.Message.Deadline)
	}
}
