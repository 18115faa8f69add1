package scheduler

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/deadletter"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/storage"
	"baton/node/broker/internal/term"
	"baton/node/broker/limit"
	"baton/node/broker/policy"
	"baton/node/internal/panics"
	"baton/node/pkg/sleep"
	"baton/store/index"
	"baton/store/record"
)

const (
	// headerPlan is the first header of a scheduled message and holds its encoded plan. Clients
	// cannot send this header.
	headerPlan = "\x03plan"
	// planGrowth is the number of bytes by which an encoded plan may grow as it repeats.
	planGrowth = 64
)

// Prepare adds the plan and the first due time to the message. It rejects a message that
// is already known to be undeliverable. Errors: deliverytime.ErrPlan, ErrDestination, ErrMessageSize.
func (sc *Scheduler) Prepare(to []destination.Destination, m *record.Message, p deliverytime.Plan) error {
	if err := sc.checkDeliverable(to, m, p); err != nil {
		return err
	}

	if sc.cfg.LikeActiveMQ {
		p.ImitateActiveMQ(sc.term.Now())
	}
	p.LimitDurations()
	if p.Cron != "" {
		p.Zone = sc.cfg.CronZone
	}
	due, err := firstDue(p, sc.term.Now())
	if err != nil {
		return err
	}
	if m.Deadline != 0 { // the plan keeps the time to live, because m.Deadline becomes the due time
		sent := cmp.Or(m.Timestamp, sc.term.Now().UnixMilli()) // a producer can disable timestamps
		p.TTL = max(m.Deadline-sent, 1)
	}
	p.To = destination.Join(to)
	if len(p.Encode()) > record.MaxStringSize-planGrowth {
		return fmt.Errorf("%w: the destination name or the cron expression is too long", deliverytime.ErrPlan)
	}
	m.Headers = withPlan(p, m.Headers)
	m.Deadline = due.UnixMilli()
	return nil
}

// checkDeliverable returns an error if a destination rejects the message, or if the message repeats and two copies
// of it do not fit into one batch.
func (sc *Scheduler) checkDeliverable(to []destination.Destination, m *record.Message, p deliverytime.Plan) error {
	for _, d := range to {
		if err := sc.router.CheckSend(d, m); err != nil {
			return err
		}
	}
	// The next occurrence is stored in the same batch. It has another ID, so it cannot share the body.
	const copiesPerBatch = 2
	size := copiesPerBatch * message.RecordSize(m)
	if p.Repeats() && size > message.BodyMax {
		return limit.Errorf(limit.Fixed, "%w (its 2 copies total %d bytes, limit %d)", brokererr.ErrMessageSize, size, message.BodyMax)
	}
	return nil
}

func withPlan(p deliverytime.Plan, headers []record.HeaderField) []record.HeaderField {
	return append([]record.HeaderField{{Name: headerPlan, Value: p.Encode()}}, headers...)
}

// splitPlan reverses withPlan. If the plan cannot be read, it returns the zero
// Plan and the remaining headers with the error.
func splitPlan(m *record.Message) (p deliverytime.Plan, headers []record.HeaderField, err error) {
	if len(m.Headers) == 0 || m.Headers[0].Name != headerPlan {
		return p, m.Headers, errors.New("the message has no schedule")
	}
	headers = m.Headers[1:]
	p, err = deliverytime.Decode(m.Headers[0].Value)
	if err != nil {
		return deliverytime.Plan{}, headers, err
	}
	return p, headers, nil
}

// deliverDue proposes one batch that sends due messages, removes them from the schedule, and stores
// their next occurrences. It returns the number of entries processed, whether the batch was stored,
// and whether this node is still the leader. The caller must retry a batch that was not stored.
//
// If `only` is nil, deliverDue skips the messages of postponed streams. Otherwise it sends only the
// messages of that postponement, and stops at the first that does not fit.
func (sc *Scheduler) deliverDue(list []index.Due, now time.Time, only *postponement) (n int, stored, leading bool) {
	batch := sc.router.NewBatch()
	p := batch.Proposal()
	isMainScan := only == nil
	var last record.Sequence // sequence number of the last message that the batch removes
	messages := sc.prefetch(list)
	for ; n < len(list) && !p.IsFull(proposal.BackgroundBytes); n++ {
		due := sc.readDue(list[n], messages, n, now)
		if due == nil {
			continue
		}

		// Leave a message that belongs to another scan.
		postponed := sc.postponed.byKey[due.stream]
		if postponed != only {
			if isMainScan {
				postponed.include(due.Due)
			}
			continue
		}

		// Add the delivery, or a dead letter if the message is undeliverable.
		waiter := sc.waiterFor(postponed)
		err := sc.appendDelivery(batch, due, waiter)
		isUndeliverable := err != nil && !errors.Is(err, brokererr.ErrFull)
		if isUndeliverable {
			if p.HasRecords() {
				break // retry the message in a batch of its own
			}
			err = sc.appendDeadLetter(batch, due, waiter, err)
		}

		// Postpone the stream of a message that must wait.
		if err != nil {
			sc.postponed.block(due, waiter, err)
			if !isMainScan {
				break
			}
			continue
		}
		if p.HasRecords() {
			last = due.Sequence
		}
	}
	stored, leading = sc.commitDeliveries(batch, last)
	return n, stored, leading
}

// waiterFor returns the waiter of a postponement, or a new waiter if postponed is nil.
func (sc *Scheduler) waiterFor(postponed *postponement) Waiter {
	if postponed != nil {
		return postponed.Waiter
	}
	return sc.router.NewWaiter(sc.deliveries.wake)
}

// commitDeliveries commits a batch, publishes its in-memory messages, and waits until the index no longer
// has the scheduled message last. stored is false if the messages of the batch must be sent again.
func (sc *Scheduler) commitDeliveries(batch Batch, last record.Sequence) (stored, leading bool) {
	p := batch.Proposal()
	if !p.HasRecords() {
		return true, true
	}
	o := sc.term.CommitBackground(p)
	if !o.Stored() {
		needsNoRetry := o.Permanent // an invalid batch would be refused again
		return needsNoRetry, o.End != proposal.Deposed
	}
	if o.End == proposal.Committed {
		batch.Publish()
	}
	leading = sc.awaitRemoval(last)
	// The index reflects the batch, so it has committed after all.
	if o.End == proposal.InDoubt && leading {
		batch.Publish()
	}
	return true, leading
}

// awaitRemoval blocks until the index reflects the removal of a scheduled message. It returns false if the
// leadership ends. It reports an index error through Term.Fail, and keeps trying.
func (sc *Scheduler) awaitRemoval(seq record.Sequence) bool {
	sc.term.Store().CatchUp()
	for {
		found, err := sc.term.Store().Index().Scan(destination.Schedule, seq, 1)
		if err != nil {
			sc.term.Fail(fmt.Errorf("cannot read the scheduled messages: %w", err))
		}
		isStored := len(found) > 0 && found[0].Sequence == seq
		if err == nil && !isStored {
			return true
		}
		if !sleep.For(sc.term.Context(), term.RetryInterval) {
			return false
		}
	}
}

type dueMessage struct {
	index.Due
	now     time.Time
	job     *record.Message
	headers []record.HeaderField // the producer's headers, without the plan
	plan    deliverytime.Plan
	stream  streamKey
	next    deliverytime.Next // set by appendDelivery
	err     error             // error from decoding the plan
}

// prefetch returns a reader for the listed messages.
func (sc *Scheduler) prefetch(list []index.Due) *storage.Prefetcher {
	positions := make([]record.Position, len(list))
	for i := range list {
		positions[i] = list[i].Position
	}
	return sc.term.Store().Prefetch(positions)
}

// readDue reads a due message, which has index i in messages. It returns nil if the message is gone or unreadable. It
// reports a read error through Term.Fail, and stores an error from decoding the plan in the result.
func (sc *Scheduler) readDue(entry index.Due, messages *storage.Prefetcher, i int, now time.Time) *dueMessage {
	e, gone, err := messages.Read(i, destination.Schedule, entry.Sequence)
	if err != nil {
		sc.term.Fail(fmt.Errorf("cannot send the scheduled messages: %w", err))
		return nil
	}
	if gone {
		return nil
	}
	due := &dueMessage{Due: entry, now: now, job: &e.Message}
	due.plan, due.headers, due.err = splitPlan(due.job)
	due.stream = streamOf(&due.plan)
	return due
}

// outgoingMessage returns the message to send. Each occurrence of a recurring message gets a new
// ID.
func (due *dueMessage) outgoingMessage(t *term.Term) record.Message {
	m := *due.job
	m.Headers = []record.HeaderField{{Name: deliverytime.HeaderJob, Value: m.ID}}
	if due.err == nil {
		m.Headers = append(m.Headers, due.headers...)
	}
	m.Timestamp = due.now.UnixMilli()
	m.Deadline = 0
	m.DedupID = record.CheckedDedupID(m.DedupID)
	if due.plan.TTL > 0 {
		m.Deadline = m.Timestamp + min(due.plan.TTL, math.MaxInt64-m.Timestamp) // without overflow
	}
	isRecurring := len(due.next.Plans) > 0 || due.plan.Sent
	if isRecurring {
		m.ID = t.NextID(nil)
		m.DedupID = ""
	}
	return m
}

// storedMessage returns the scheduled message for one of the next occurrences.
func (due *dueMessage) storedMessage(next deliverytime.Occurrence) record.Message {
	m := *due.job
	m.Headers = withPlan(next.Plan, due.headers)
	m.Deadline = next.Due.UnixMilli()
	m.DedupID = ""
	return m
}

// appendReschedule adds records that replace the scheduled message by its next occurrences. It then calls
// add. If either fails, the proposal stays unchanged.
func (due *dueMessage) appendReschedule(p *proposal.Proposal, occurrences []deliverytime.Occurrence, add func() error) error {
	before := p.Savepoint()
	const overheadBytes = 1024 // estimate for the headers and the record
	sizeHint := len(due.job.Body) + overheadBytes
	removal := record.Ack{Queue: destination.Schedule, Sequences: []record.Sequence{due.Sequence}}
	p.Add(record.TypeAck, removal.AppendTo, sizeHint)
	for _, next := range occurrences {
		enqueue := record.Enqueue{Queue: destination.Schedule, Message: due.storedMessage(next)}
		p.Add(record.TypeEnqueue, enqueue.AppendTo, sizeHint)
	}
	err := p.Check(before)
	if err == nil {
		err = add()
	}
	if err != nil {
		p.RollBackTo(before)
	}
	return err
}

// appendDelivery adds the delivery and rescheduling of a due message to the batch. On error it adds
// nothing. ErrFull means that the message must wait. Other errors mean that the message is undeliverable,
// for example because a policy has changed or its copies no longer fit into one batch.
func (sc *Scheduler) appendDelivery(batch Batch, due *dueMessage, w Waiter) error {
	if due.err != nil {
		return due.err
	}
	due.next = due.plan.Fire(time.UnixMilli(due.Deadline), due.now)
	to, err := destination.Parse(due.plan.To)
	if err != nil {
		return err
	}
	ownerMayReconnect := due.now.Sub(sc.term.Began()) <= term.ReconnectGrace
	if !ownerMayReconnect && sc.queues.IsMissingTemporary(to[0]) { // a series ends with its destination
		due.next.Plans = nil
	}
	plans := due.next.Plans
	if !due.next.Send && len(plans) > 1 { // a cron expression starts a series, which is one more copy
		return due.appendReschedule(batch.Proposal(), plans[:1], func() error {
			series := due.storedMessage(plans[1])
			return batch.Store(destination.Schedule, &series, true, w) // the message recurs
		})
	}
	return due.appendReschedule(batch.Proposal(), plans, func() error {
		if !due.next.Send {
			return nil
		}
		m := due.outgoingMessage(sc.term)
		recurs := len(plans) > 0
		return batch.Send(to, &m, recurs, w)
	})
}

// appendDeadLetter moves an undeliverable scheduled message to the dead-letter queue of its first
// destination. Its next occurrences are kept if they fit into the same batch.
// If nothing can be stored, the message stays in the schedule. appendDeadLetter
// returns ErrFull if the message recurs and the store is full.
func (sc *Scheduler) appendDeadLetter(batch Batch, due *dueMessage, w Waiter, cause error) error {
	letter, target, keepsLetter := sc.buildDeadLetter(due, cause)
	add := func(occurrences []deliverytime.Occurrence) error {
		storeLetter := func() error {
			if !keepsLetter {
				return nil
			}
			recurs := len(occurrences) > 0
			return batch.Store(target, &letter, recurs, w)
		}
		return due.appendReschedule(batch.Proposal(), occurrences, storeLetter)
	}

	err := add(due.next.Plans)
	if errors.Is(err, brokererr.ErrFull) {
		return err
	}
	if err != nil && len(due.next.Plans) > 0 {
		err = add(nil) // retry without the next occurrences
	}

	log := sc.term.Logger().With("job", due.job.ID, "destination", due.plan.To, "cause", cause)
	if err != nil {
		log.Error("cannot send or dead-letter a scheduled message; it remains scheduled", "error", err)
	} else {
		log.Warn("cannot send a scheduled message", "dead_letter_queue", target, "dead_lettered", keepsLetter)
	}
	return nil
}

// buildDeadLetter returns the dead letter for an undeliverable scheduled message, the dead-letter queue of its first
// destination, and whether the policy keeps the letter. The default policy applies if the destination is invalid.
func (sc *Scheduler) buildDeadLetter(due *dueMessage, cause error) (letter record.Message, target string, keepsLetter bool) {
	dead := due.outgoingMessage(sc.term)
	policy := policy.Default().DeadLetter
	to, _ := destination.Parse(due.plan.To)
	if len(to) > 0 {
		policy = sc.queues.Policy(to[0]).DeadLetter.Resolve(to[0].Name, "")
	}
	dead.Deadline = 0
	keepsLetter = policy.Accepts(false, !dead.NonPersistent) // the message has not expired
	why := queue.Cause{Kind: failure.Schedule, Text: "the scheduled message could not be sent: " + cause.Error()}
	letter = deadletter.Build(&policy, due.plan.To, &dead, 0, why, due.now) // no redeliveries
	sc.queues.MarkIfRouted(&letter)
	return letter, policy.Queue, keepsLetter
}

// firstDue validates a client's plan, including its cron expression, and returns its first due time.
func firstDue(p deliverytime.Plan, now time.Time) (_ time.Time, err error) {
	defer panics.Recover(&err)
	if err := p.Check(); err != nil {
		return time.Time{}, err
	}
	return p.First(now)
}
