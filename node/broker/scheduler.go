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
	"baton/store/index"
	"baton/store/record"
)

// A scheduler acts on message deadlines. It delivers scheduled messages and removes expired ones.
// Each task has its own scan and goroutine, so that mass expiry does not delay scheduled messages.
// Scheduled messages are stored in the internal queue destination.Schedule.
type scheduler struct {
	b                    *Broker
	expiries, deliveries *deadlineScan
	postponed            postponements // messages that wait for a slow subscriber; used only by runDeliveries
	// token is a semaphore that serializes the delivery and removal of scheduled messages. It is
	// held until the index reflects the change, so that no message is sent twice or after its
	// removal.
	token chan struct{}

	overdue struct {
		sync.Mutex
		list []messageKey // messages that had already expired when they were indexed
	}
}

// A messageKey identifies a message in the index.
type messageKey struct {
	queue string // name of the priority level
	seq   record.Sequence
}

func newScheduler(b *Broker) *scheduler {
	sc := &scheduler{b: b, postponed: postponements{}, token: make(chan struct{}, 1),
		expiries:   newDeadlineScan(b, func(queue string) bool { return !isSchedule(queue) }),
		deliveries: newDeadlineScan(b, isSchedule)}
	sc.token <- struct{}{}
	return sc
}

func isSchedule(queue string) bool { return queue == destination.Schedule }

// runExpiries removes messages when they expire, until the leadership ends.
func (sc *scheduler) runExpiries() {
	s := sc.expiries
	s.run(func() (time.Duration, bool) {
		if !sc.expireOverdue() {
			return 0, false
		}
		return s.processAllDue(func() (more, leading bool, err error) { return s.processBatch(sc.expireMessages) })
	})
}

// skippedBytes limits the memory for expired messages that consumers have passed before the expiry scan.
// At the limit, each queue dead-letters its own copies, so that delivery never waits for the scan.
const skippedBytes = 48 << 20

// overdueMax limits the length of scheduler.overdue. Further messages rewind the scan.
const overdueMax = 4096

// noteExpiry reports the deadline of a newly indexed message, in Unix milliseconds. A message that
// has already expired bypasses the scan, which would have to skip the keys of all messages that
// have expired since its deadline.
func (sc *scheduler) noteExpiry(key messageKey, deadline int64) {
	listed := false
	if deadline <= sc.b.cfg.Now().UnixMilli() {
		sc.overdue.Lock()
		if listed = len(sc.overdue.list) < overdueMax; listed {
			sc.overdue.list = append(sc.overdue.list, key)
		}
		sc.overdue.Unlock()
	}
	if listed {
		sleep.Wake(sc.expiries.wake)
	} else {
		sc.expiries.noteDeadline(deadline)
	}
}

// expireOverdue removes the messages in scheduler.overdue. It looks them up again, because they may
// have been removed meanwhile. It returns false if the leadership has ended.
func (sc *scheduler) expireOverdue() (leading bool) {
	sc.overdue.Lock()
	keys := sc.overdue.list
	sc.overdue.list = nil
	sc.overdue.Unlock()
	list, err := sc.lookupOverdue(keys)
	if err != nil {
		sc.b.term.Fail(fmt.Errorf("cannot read the expired messages: %w", err))
		sc.expiries.rewindTo(1) // the scan finds the remaining messages
	}
	_, leading = sc.expireMessages(list, sc.b.cfg.Now())
	return leading
}

// lookupOverdue returns the messages that are still stored and have a deadline. For a reference, it
// returns all copies that expire with it, so that their dead letters share a body.
func (sc *scheduler) lookupOverdue(keys []messageKey) (list []index.Due, err error) {
	ix := sc.b.store.Index()
	listed := map[index.Due]bool{}
	for _, key := range keys {
		found, err := ix.Scan(key.queue, key.seq, 1)
		if err != nil {
			return list, err
		}
		if len(found) == 0 || found[0].Sequence != key.seq || found[0].Deadline == 0 {
			continue
		}
		e := found[0]
		if before := (index.Due{Body: e.BodyPosition(), Entry: Entry{Deadline: e.Deadline}}); before.Body != 0 && !listed[before] {
			listed[before] = true
			copies, err := ix.DueBefore(e.Deadline, before, 1, sc.expiries.match)
			if list = append(list, copies...); err != nil {
				return list, err
			}
		}
		list = append(list, index.Due{Queue: key.queue, Entry: e}) // expireMessages ignores a repetition
	}
	return list, nil
}

// expireMessages removes expired messages. It skips a message that is in use. Such a message
// rewinds the scan when it is requeued.
func (sc *scheduler) expireMessages(list []index.Due, now time.Time) (stored, leading bool) {
	var dead []deadMessage
	for _, d := range list {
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
	leading = sc.b.maintenance.removeDead(dead)
	return leading, leading
}

// runDeliveries sends scheduled messages when they are due, until the leadership ends.
func (sc *scheduler) runDeliveries() {
	s := sc.deliveries
	s.run(func() (wait time.Duration, leading bool) {
		s.rewindTo(sc.postponed.resumeReady())
		wait, leading = s.processAllDue(sc.deliverNext)
		if sc.postponed.pruneEmpty(); len(sc.postponed) > 0 {
			wait = min(wait, backlogPollInterval)
		}
		return wait, leading
	})
}

// deliverNext sends one batch of due messages while it holds the token. The results are those of
// deadlineScan.processBatch.
func (sc *scheduler) deliverNext() (more, leading bool, err error) {
	select {
	case <-sc.token:
		defer func() { sc.token <- struct{}{} }()
	case <-sc.b.term.Context().Done():
		return false, false, nil
	}
	return sc.deliveries.processBatch(func(list []index.Due, now time.Time) (stored, leading bool) {
		for len(list) > 0 {
			n, stored, leading := sc.deliverDue(list, now)
			if !stored || !leading {
				return stored, leading
			}
			list = list[n:]
		}
		return true, true
	})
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
	s.Plan, m.Headers, _ = splitPlan(m)
	return s
}

// sendsTo reports whether the message goes to the queue, and whether it has only one destination.
func (s *Scheduled) sendsTo(queue string) (is, alone bool) {
	to, err := destination.Append(nil, s.Plan.To)
	return err == nil && slices.Contains(to, destination.QueueNamed(queue)), len(to) == 1
}

// forEach calls f for each scheduled message beyond the given scan position, in due order, until f
// returns false. It returns errors from the index and the log.
func (sc *scheduler) forEach(after index.Due, f func(index.Due, Scheduled) bool) error {
	sc.b.store.CatchUp()
	for {
		list, err := sc.b.store.Index().DueBefore(math.MaxInt64, after, dueBatch, isSchedule)
		if err != nil {
			return fmt.Errorf("cannot read the scheduled messages: %w", err)
		}
		if len(list) == 0 {
			return nil
		}
		for _, d := range list {
			after = d
			e, gone, err := sc.b.store.Read(d.Queue, d.Sequence, d.Position)
			if err != nil {
				return err
			}
			if !gone && !f(d, sc.newScheduled(&e.Message)) {
				return nil
			}
		}
	}
}
