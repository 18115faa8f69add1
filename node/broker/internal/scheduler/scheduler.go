// Package scheduler delivers scheduled messages and finds expired ones. Package deliverytime computes the
// due times.
//
// The index orders the messages of all queues by deadline. Two independent scans follow that order, so
// that mass expiry does not delay scheduled messages. One passes expired messages to the [Expirer].
// The other sends the messages of the internal queue destination.Schedule. The send and the removal
// share one batch, so each happens once, even across a failover. Requests to remove scheduled messages
// run on the same goroutine, which continues only when the index reflects a change. No message is
// therefore sent twice or after its removal. Requests that wait at the same time share their commits.
//
// A destination may change after a message was scheduled, and then reject it. The message goes to
// the dead-letter queue with the cause, and its schedule continues. A bad message never ends the
// leadership, because the next leader would meet the same message.
//
// A message stays in the schedule while its destination or the store is full. Later messages for the same
// destination wait behind it, and all others proceed. A recurring message skips the occurrences that it
// misses meanwhile.
//
// The package owns the scans. It needs a [Router], [Queues], an [Expirer], and a [Session] per
// connection. Its locks guard wakeups, reports and the catalog, and it calls nothing under them.
package scheduler

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/term"
	"baton/node/broker/policy"
	"baton/node/pkg/sleep"
	"baton/store/index"
	"baton/store/record"
)

// A Router sends messages on behalf of the broker.
type Router interface {
	// CheckSend returns an error if a destination would reject m because of its name or size.
	CheckSend(to destination.Destination, m *record.Message) error
	// NewBatch returns an empty batch.
	NewBatch() Batch
	// NewWaiter returns a waiter that signals wake when there may be space.
	NewWaiter(wake chan struct{}) Waiter
}

// A Batch collects sends in one proposal.
type Batch interface {
	Proposal() *proposal.Proposal
	// Send routes m and adds it to the proposal. recurs is true if the schedule keeps a copy of m. If a
	// destination or the store has no space, Send registers the waiter and returns ErrFull.
	Send(to []destination.Destination, m *record.Message, recurs bool, w Waiter) error
	// Store is like Send for one queue, but ignores the routes and the limits of that queue.
	Store(queue string, m *record.Message, recurs bool, w Waiter) error
	// Publish delivers the messages for in-memory queues. Call it after the commit.
	Publish()
}

// A Waiter is the place of a refused send among the senders that wait for space.
type Waiter interface {
	// ShouldRetry reports whether there may be space for the blocked send.
	ShouldRetry() bool
	// StopWaiting leaves the wait list.
	StopWaiting()
}

// Queues gives access to the dead-letter queues of undeliverable messages.
type Queues interface {
	// Policy returns the read-only policy of a destination.
	Policy(d destination.Destination) *policy.Policy
	// MarkIfRouted marks m as unrouted if its original queue has a route.
	MarkIfRouted(m *record.Message)
	// IsMissingTemporary reports whether d is a temporary destination that does not exist.
	IsMissingTemporary(d destination.Destination) bool
}

// An Expirer removes expired messages; see deadletter.Mover.
type Expirer interface {
	// Expire skips messages that are in use. It returns false if the leadership has ended.
	Expire(list []index.Due, now time.Time) (leading bool)
}

// Config determines the times of new schedules. It does not affect stored schedules.
type Config struct {
	CronZone     string // see deliverytime.LoadZone
	LikeActiveMQ bool   // see deliverytime.Plan.ImitateActiveMQ
}

// A Scheduler acts on message deadlines. It is safe for concurrent use.
type Scheduler struct {
	term    *term.Term
	router  Router
	queues  Queues
	expirer Expirer
	cfg     Config

	expiries, deliveries *deadlineScan
	postponed            *postponements
	polled               time.Time     // last search for ready postponements during a scan
	stopped              chan struct{} // closed when runDeliveries returns
	removals             chan *removal // unbuffered; lets a removal join one that is starting
	catalog              liveCatalog

	overdue struct {
		sync.Mutex
		list []messageKey // messages that had already expired when they were indexed
	}
}

// New returns a scheduler. The caller must call Start.
func New(t *term.Term, router Router, queues Queues, expirer Expirer, cfg Config) *Scheduler {
	sc := &Scheduler{
		term:       t,
		router:     router,
		queues:     queues,
		expirer:    expirer,
		cfg:        cfg,
		postponed:  newPostponements(),
		stopped:    make(chan struct{}),
		removals:   make(chan *removal),
		expiries:   newDeadlineScan(t, func(queue string) bool { return !isSchedule(queue) }),
		deliveries: newDeadlineScan(t, isSchedule),
	}
	sc.deliveries.tasks = make(chan func())
	return sc
}

// Start starts the two scans.
func (sc *Scheduler) Start() {
	sc.startCatalog()
	sc.term.Go(sc.runExpiries)
	sc.term.Go(sc.runDeliveries)
}

// NoteScheduled reports the due time of a newly indexed scheduled message, in Unix milliseconds.
func (sc *Scheduler) NoteScheduled(due int64) { sc.deliveries.noteDeadline(due) }

// NoteRequeued reports the deadline of a requeued message, in Unix milliseconds. The expiry scan may
// have skipped the message while it was in use.
func (sc *Scheduler) NoteRequeued(deadline int64) { sc.expiries.noteDeadline(deadline) }

// A messageKey identifies a message in the index.
type messageKey struct {
	queue string // name of the priority level
	seq   record.Sequence
}

func isSchedule(queue string) bool { return queue == destination.Schedule }

// runExpiries removes messages when they expire, until the leadership ends.
func (sc *Scheduler) runExpiries() {
	scan := sc.expiries
	expireBatch := func() (more, leading bool, err error) { return scan.processBatch(sc.expireMessages) }
	scan.run(func() (wait time.Duration, leading bool) {
		if !sc.expireOverdue() {
			return 0, false
		}
		return scan.processAllDue(expireBatch)
	})
}

// OverdueMax limits the length of Scheduler.overdue. Further messages rewind the scan.
const OverdueMax = 4096

// NoteExpiry reports the deadline of a newly indexed message, in Unix milliseconds. A message that
// has already expired bypasses the scan, which would have to skip the keys of all messages that
// have expired since its deadline.
func (sc *Scheduler) NoteExpiry(level string, seq record.Sequence, deadline int64) {
	hasExpired := deadline <= sc.term.Now().UnixMilli()
	if hasExpired {
		added := sc.addOverdue(messageKey{level, seq})
		if added {
			sleep.Wake(sc.expiries.wake)
			return
		}
	}
	sc.expiries.noteDeadline(deadline)
}

// addOverdue appends an expired message to sc.overdue. It returns false if that list is full.
func (sc *Scheduler) addOverdue(key messageKey) bool {
	sc.overdue.Lock()
	defer sc.overdue.Unlock()
	if len(sc.overdue.list) >= OverdueMax {
		return false
	}
	sc.overdue.list = append(sc.overdue.list, key)
	return true
}

// expireOverdue removes the messages in Scheduler.overdue. It looks them up again, because they may
// have been removed meanwhile. It returns false if the leadership has ended.
func (sc *Scheduler) expireOverdue() (leading bool) {
	sc.overdue.Lock()
	keys := sc.overdue.list
	sc.overdue.list = nil
	sc.overdue.Unlock()
	list, err := sc.lookupOverdue(keys)
	if err != nil {
		sc.term.Fail(fmt.Errorf("cannot read the expired messages: %w", err))
		const earliestDeadline = 1
		sc.expiries.rewindTo(earliestDeadline) // the scan finds the remaining messages
	}
	return sc.expirer.Expire(list, sc.term.Now())
}

// lookupOverdue returns the messages that are still stored and have a deadline. For a reference, it
// returns all copies that expire with it, so that their dead letters share a body. After an index error,
// it returns the messages found so far.
func (sc *Scheduler) lookupOverdue(keys []messageKey) (list []index.Due, err error) {
	ix := sc.term.Store().Index()
	listed := map[index.Due]bool{}
	for _, key := range keys {
		found, err := ix.Scan(key.queue, key.seq, 1)
		if err != nil {
			return list, err
		}
		isStored := len(found) > 0 && found[0].Sequence == key.seq
		if !isStored || found[0].Deadline == 0 {
			continue
		}

		// List all copies of a shared body, once for each body and deadline.
		e := found[0]
		beforeCopies := index.Due{Body: e.BodyPosition(), Entry: index.Entry{Deadline: e.Deadline}}
		isReference := beforeCopies.Body != 0
		if isReference && !listed[beforeCopies] {
			listed[beforeCopies] = true
			const limit = 1 // DueBefore exceeds the limit to return all copies with the same body and deadline
			copies, err := ix.DueBefore(e.Deadline, beforeCopies, limit, sc.expiries.match)
			list = append(list, copies...)
			if err != nil {
				return list, err
			}
		}
		list = append(list, index.Due{Queue: key.queue, Entry: e}) // Expire ignores a repetition
	}
	return list, nil
}

// runDeliveries sends scheduled messages when they are due, until the leadership ends.
func (sc *Scheduler) runDeliveries() {
	defer close(sc.stopped)
	scan := sc.deliveries
	scan.run(func() (wait time.Duration, leading bool) {
		postponed := sc.postponed
		overflowDeadline := postponed.takeOverflow(sc.term.Now())
		scan.rewindTo(overflowDeadline)
		wait, leading = scan.processAllDue(sc.deliverNext)
		postponed.poll()
		hasWaiting := len(postponed.byKey) > 0 || postponed.overflow != 0
		switch {
		case len(postponed.ready) > 0:
			sleep.Wake(scan.wake)
		case hasWaiting: // poll for space
			wait = min(wait, capacity.PollInterval)
		}
		return wait, leading
	})
}

// Scheduled describes a scheduled message.
type Scheduled struct {
	Message *record.Message // the stored message; its ID and timestamps may change at delivery
	Next    int64           // next delivery time in Unix milliseconds
	Plan    deliverytime.Plan
}

// newScheduled decodes a stored scheduled message and strips the plan from m's headers. An
// unreadable plan yields the zero Plan.
func (sc *Scheduler) newScheduled(m *record.Message) Scheduled {
	plan, otherHeaders, _ := splitPlan(m) // after an error, plan is zero and otherHeaders is still valid
	m.Headers = otherHeaders
	return Scheduled{Message: m, Plan: plan, Next: m.Deadline}
}

// Skipped returns the number of occurrences that the message has missed so far.
func (s *Scheduled) Skipped(now time.Time) int64 {
	return s.Plan.Skipped + s.Plan.Missed(time.UnixMilli(s.Next), now)
}

// ForEach calls f for each scheduled message beyond the given scan position, in due order, until f
// returns false. It returns errors from the index and the log.
func (sc *Scheduler) ForEach(after index.Due, f func(index.Due, Scheduled) bool) error {
	sc.term.Store().CatchUp()
	for {
		list, err := sc.term.Store().Index().DueBefore(math.MaxInt64, after, dueBatch, isSchedule)
		if err != nil {
			return fmt.Errorf("cannot read the scheduled messages: %w", err)
		}
		if len(list) == 0 {
			return nil
		}
		messages := sc.prefetch(list)
		for i, d := range list {
			after = d
			e, gone, err := messages.Read(i, d.Queue, d.Sequence)
			if err != nil {
				return err
			}
			if gone {
				continue
			}
			more := f(d, sc.newScheduled(&e.Message))
			if !more {
				return nil
			}
		}
	}
}

// expireMessages adapts Expirer.Expire to deadlineScan.processBatch. The scan advances unless the
// leadership has ended.
func (sc *Scheduler) expireMessages(list []index.Due, now time.Time) (stored, leading bool) {
	leading = sc.expirer.Expire(list, now)
	return leading, leading
}

// deliverNext runs the waiting requests to remove scheduled messages. It then sends one batch of postponed
// messages, and one batch of messages that have become due. It reports whether more messages may be due and
// whether this node is still the leader. Errors come from the index.
func (sc *Scheduler) deliverNext() (more, leading bool, err error) {
	select {
	case task := <-sc.deliveries.tasks:
		task()
	default:
	}
	if sc.term.Ended() {
		return false, false, nil
	}
	leading, err = sc.deliverPostponed()
	if !leading || err != nil {
		return false, leading, err
	}
	return sc.deliveries.processBatch(sc.deliverAllDue)
}

// deliverAllDue sends the listed messages that are not postponed, in as many batches as necessary. It stops if
// a batch is not stored or this node is no longer the leader.
func (sc *Scheduler) deliverAllDue(list []index.Due, now time.Time) (stored, leading bool) {
	for len(list) > 0 {
		processed, stored, leading := sc.deliverDue(list, now, nil) // nil selects the messages that are not postponed
		if !stored || !leading {
			return stored, leading
		}
		list = list[processed:]
	}
	return true, true
}

// deliverPostponed sends one batch for the postponement whose turn it is. The postponement gets another turn
// unless its destination is full again, and ends when it has no messages left. It returns false if the
// leadership has ended. Errors come from the index.
func (sc *Scheduler) deliverPostponed() (leading bool, err error) {
	postponed := sc.postponed
	now := sc.term.Now()
	// runDeliveries polls only when the main scan is idle, which may never happen.
	isPollDue := now.Sub(sc.polled) >= capacity.PollInterval
	if len(postponed.ready) == 0 && isPollDue {
		sc.polled = now
		postponed.poll()
	}
	stream := postponed.takeReady()
	if stream == nil {
		return true, nil
	}
	before := stream.after
	list, err := sc.term.Store().Index().DueBefore(stream.latest, before, dueBatch, isSchedule)
	if err != nil {
		return true, err
	}
	if len(list) == 0 {
		postponed.end(stream)
		return true, nil
	}

	n, stored, leading := sc.deliverDue(list, now, stream)
	isBlocked := n < len(list) && stream.after == positionBefore(list[n]) // set by postponements.block
	switch {
	case !stored: // retry the same messages
		stream.after = before
		postponed.markReady(stream)
	case !isBlocked: // continue after the processed messages
		stream.after = list[n-1]
		postponed.markReady(stream)
	}
	return leading, nil
}

// VisibleTo reports whether the client may receive from all destinations of a scheduled message.
// A message for a temporary destination is visible only with full access.
func (s *Scheduled) VisibleTo(user *access.Identity) bool {
	if user.HasFullAccess() {
		return true
	}
	to, err := destination.Parse(s.Plan.To)
	if err != nil || slices.ContainsFunc(to, destination.Destination.Temporary) {
		return false
	}
	return user.MayReceive(to) == nil
}

// removableBy reports whether the client may remove a scheduled message. Receive permission is
// enough for a queue, because receiving also removes messages. A topic requires send permission as
// well.
func (s *Scheduled) removableBy(user *access.Identity) bool {
	if !s.VisibleTo(user) {
		return false
	}
	to, _ := destination.Parse(s.Plan.To)
	topics := slices.DeleteFunc(to, func(d destination.Destination) bool { return !d.IsTopic() })
	return user.MaySend(topics) == nil
}
