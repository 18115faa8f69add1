package broker

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/limit"
	"baton/node/broker/message"
	"baton/node/broker/proposal"
	"baton/node/broker/queue"
	"baton/node/broker/schedule"
	"baton/node/broker/term"
	"baton/node/internal/panics"
	"baton/node/sleep"
	"baton/store/index"
	"baton/store/record"
)

const (
	// headerPlan is the first header of a scheduled message and holds its encoded plan. Clients
	// cannot send this header.
	headerPlan = "\x03plan"
	// HeaderJob holds the ID of the scheduled message that produced a delivery. The name is
	// ActiveMQ's.
	HeaderJob = "scheduledJobId"
	// planGrowth is the number of bytes by which an encoded plan may grow as it repeats.
	planGrowth = 64
)

// Schedule is like Send, but stores the message for delivery according to the plan p. It sets p.To.
// It returns the errors of Send, or schedule.ErrPlan.
func (s *Session) Schedule(to []destination.Destination, m record.Message, p schedule.Plan, tx, receipt string) error {
	if err := s.MaySend(to); err != nil {
		return s.FailTransaction(tx, err)
	}
	to, err := s.resolveScheduled(to)
	if err != nil {
		return s.FailTransaction(tx, err)
	}
	if err := s.b.scheduler.prepareScheduled(to, &m, p); err != nil {
		return s.FailTransaction(tx, err)
	}
	if err := s.validateAndAssignID(to, &m); err != nil {
		return s.FailTransaction(tx, err)
	}
	defer s.router.reset()
	s.router.targets = append(s.router.targets, target{queue: destination.Schedule, deadline: m.Deadline})
	s.router.wait = s.b.defaultPolicy.Limits.Wait
	return s.addRouted(m, tx, receipt)
}

// resolveScheduled replaces the alias of a temporary destination with its broker-wide name. No
// permission limits the use of temporary destinations. With access control they are therefore
// rejected, because every user could fill the store or read the scheduled replies of others. Error:
// ErrDestination.
func (s *Session) resolveScheduled(to []destination.Destination) ([]destination.Destination, error) {
	switch {
	case !slices.ContainsFunc(to, destination.Destination.Temporary):
		return to, nil
	case s.user.Permissions != nil:
		return nil, fmt.Errorf("%w: with authentication, messages to a temporary destination cannot be scheduled; use a queue", ErrDestination)
	case len(to) > 1:
		return nil, fmt.Errorf("%w: the composite destination of a scheduled message cannot have a temporary part; send a separate message", ErrDestination)
	}
	t, err := s.b.findTemporary(s, to[0])
	if err != nil {
		return nil, err
	}
	return []destination.Destination{t.destination()}, nil
}

// prepareScheduled adds the plan and the first due time to the message. It rejects a message that
// is already known to be undeliverable. Errors: schedule.ErrPlan, ErrDestination, ErrMessageSize.
func (sc *scheduler) prepareScheduled(to []destination.Destination, m *record.Message, p schedule.Plan) error {
	for _, d := range to {
		if err := checkBodyLimit(d, sc.b.policyFor(d), m); err != nil {
			return err
		}
		if err := sc.b.checkWildcardSend(d, false); err != nil {
			return err
		}
	}
	// The next occurrence is stored in the same batch. It has another ID, so it cannot share the body.
	if size := 2 * message.RecordSize(m); p.Repeats() && size > BodyMax {
		return limit.Errorf(limit.Fixed, "%w (its 2 copies total %d bytes, limit %d)", ErrMessageSize, size, BodyMax)
	}
	if p.Cron != "" {
		p.Zone = sc.b.cfg.CronZone
	}
	due, err := firstDue(p, sc.b.cfg.Now())
	if err != nil {
		return err
	}
	if m.Deadline != 0 {
		p.TTL = max(m.Deadline-m.Timestamp, 1)
	}
	p.To = destination.Join(to)
	if len(p.Encode()) > record.MaxStringSize-planGrowth {
		return fmt.Errorf("%w: the destination name is too long", schedule.ErrPlan)
	}
	m.Headers = withPlan(p, m.Headers)
	m.Deadline = due.UnixMilli()
	return nil
}

func withPlan(p schedule.Plan, headers []record.HeaderField) []record.HeaderField {
	return append([]record.HeaderField{{Name: headerPlan, Value: p.Encode()}}, headers...)
}

// splitPlan reverses withPlan. If the plan cannot be read, it returns the zero
// Plan and the remaining headers with the error.
func splitPlan(m *record.Message) (p schedule.Plan, headers []record.HeaderField, err error) {
	if len(m.Headers) == 0 || m.Headers[0].Name != headerPlan {
		return p, m.Headers, errors.New("the message has no schedule")
	}
	headers = m.Headers[1:]
	if p, err = schedule.Decode(m.Headers[0].Value); err != nil {
		return schedule.Plan{}, headers, err
	}
	return p, headers, nil
}

// deliverDue proposes one batch that sends due messages, removes them from the schedule, and stores
// their next occurrences. It returns the number of entries processed, whether the batch was stored,
// and whether this node is still the leader. The caller must retry a batch that was not stored.
func (sc *scheduler) deliverDue(list []index.Due, now time.Time) (n int, stored, leading bool) {
	p, last := newBatch(), record.Sequence(0) // sequence number of the last message that the batch removes
	p.publishInDoubt = true
	for ; n < len(list) && !p.IsFull(proposal.BackgroundBytes); n++ {
		e, gone, err := sc.b.store.Read(destination.Schedule, list[n].Sequence, list[n].Position)
		if err != nil {
			sc.b.term.Fail(fmt.Errorf("cannot send the scheduled messages: %w", err))
		}
		if gone || err != nil {
			continue
		}
		f := sc.newDueMessage(list[n], &e.Message, now)
		err = sc.appendDelivery(p, f)
		if errors.Is(err, ErrFull) {
			continue // a slow subscriber postponed the message
		}
		if err != nil && p.HasRecords() {
			break // retry the message in a batch of its own
		}
		if err != nil {
			sc.appendDeadLetter(&p.Proposal, f, err)
		}
		if p.HasRecords() {
			last = f.Sequence
		}
	}
	if !p.HasRecords() {
		return n, true, true
	}
	o := sc.b.term.CommitBackground(&p.Proposal)
	if !o.Stored() {
		return n, o.Permanent, o.End != Deposed
	}
	if o.End == Committed {
		sc.b.publishInMemory(p.published)
	}
	leading = sc.awaitRemoval(last)
	if o.End == InDoubt && leading {
		sc.b.publishInMemory(p.published)
	}
	return n, true, leading
}

// awaitRemoval blocks until the index reflects the removal of a scheduled message. The caller holds
// the scheduler's token meanwhile. It returns false if the leadership ends.
func (sc *scheduler) awaitRemoval(seq record.Sequence) bool {
	for sc.b.store.CatchUp(); ; {
		found, err := sc.b.store.Index().Scan(destination.Schedule, seq, 1)
		if err != nil {
			sc.b.term.Fail(fmt.Errorf("cannot read the scheduled messages: %w", err))
		} else if len(found) == 0 || found[0].Sequence != seq {
			return true
		}
		if !sleep.For(sc.b.term.Context(), term.RetryInterval) {
			return false
		}
	}
}

type dueMessage struct {
	index.Due
	now     time.Time
	job     *record.Message
	headers []record.HeaderField // the producer's headers, without the plan
	plan    schedule.Plan
	next    schedule.Next
	err     error // error from decoding the plan
}

func (sc *scheduler) newDueMessage(d index.Due, job *record.Message, now time.Time) *dueMessage {
	f := &dueMessage{Due: d, now: now, job: job}
	if f.plan, f.headers, f.err = splitPlan(job); f.err == nil {
		f.next = f.plan.Fire(time.UnixMilli(d.Deadline), now)
	}
	return f
}

// outgoingMessage returns the message to send. Each occurrence of a recurring message gets a new
// ID.
func (f *dueMessage) outgoingMessage(b *Broker) record.Message {
	m := *f.job
	if m.Headers = []record.HeaderField{{Name: HeaderJob, Value: m.ID}}; f.err == nil {
		m.Headers = append(m.Headers, f.headers...)
	}
	m.Timestamp, m.Deadline, m.DedupID = f.now.UnixMilli(), 0, record.CheckedDedupID(m.DedupID)
	if f.plan.TTL > 0 {
		m.Deadline = m.Timestamp + min(f.plan.TTL, math.MaxInt64-m.Timestamp)
	}
	if len(f.next.Plans) > 0 || f.plan.Sent {
		m.ID, m.DedupID = b.term.NextID(nil), ""
	}
	return m
}

// appendReschedule adds records that remove the scheduled message and store its next occurrences.
func (f *dueMessage) appendReschedule(p *proposal.Proposal, again []schedule.Occurrence) {
	size := len(f.job.Body) + 1024
	p.Add(record.TypeAck, record.Ack{Queue: destination.Schedule, Sequences: []record.Sequence{f.Sequence}}.AppendTo, size)
	for _, w := range again {
		m := *f.job
		m.Headers = withPlan(w.Plan, f.headers)
		m.Deadline, m.DedupID = w.Due.UnixMilli(), ""
		p.Add(record.TypeEnqueue, record.Enqueue{Queue: destination.Schedule, Message: m}.AppendTo, size)
	}
}

// appendDelivery adds the delivery and rescheduling of a due message to p. On error it leaves p
// unchanged. ErrFull means that a slow subscriber postponed the message. Other errors mean that the
// message is undeliverable, for example because a policy has changed or its copies no longer fit
// into one batch.
func (sc *scheduler) appendDelivery(p *messageBatch, f *dueMessage) error {
	if f.err != nil {
		return f.err
	}
	before := p.Savepoint()
	f.appendReschedule(&p.Proposal, f.next.Plans)
	if err := p.Check(before); err != nil || !f.next.Send {
		return err
	}
	m := f.outgoingMessage(sc.b)
	to, err := destination.Append(nil, f.plan.To)
	r := newRouter(sc.b, nil)
	defer r.reset()
	if err == nil {
		err = r.resolveTargets(to, &m)
	}
	if err == nil {
		err = sc.reserveOrPostpone(f, r.staged.published)
	}
	if err == nil {
		err = r.addTo(p, m, 0)
	}
	if err != nil {
		p.RollBackTo(before)
		return err
	}
	for i := range r.rooms {
		r.rooms[i].reserveUnchecked(&p.Proposal)
	}
	return nil
}

// appendDeadLetter moves an undeliverable scheduled message to the dead-letter queue of its first
// destination. Its next occurrences are kept if they fit into the same batch, unless their temporary
// destination is deleted. If nothing can be stored, the message stays in the schedule.
func (sc *scheduler) appendDeadLetter(p *proposal.Proposal, f *dueMessage, cause error) {
	dead, policy := f.outgoingMessage(sc.b), sc.b.defaultPolicy.DeadLetter
	to, _ := destination.Append(nil, f.plan.To)
	if len(to) > 0 {
		policy = sc.b.policyFor(to[0]).DeadLetter.Resolve(to[0].Name, "")
	}
	dead.Deadline = 0
	kept := policy.Accepts(false, !dead.Transient)
	e := sc.b.deadLetter(&policy, f.plan.To, &dead, 0, queue.Cause{Kind: failure.Schedule, Text: "the scheduled message could not be sent: " + cause.Error()}, f.now)
	if origin, routed := sc.b.routedOrigin(&e.Message); routed {
		message.MarkUnrouted(&e.Message, origin)
	}
	add := func(again []schedule.Occurrence) error {
		before := p.Savepoint()
		if f.appendReschedule(p, again); kept {
			p.Add(record.TypeEnqueue, e.AppendTo, 0)
		}
		return p.Check(before)
	}
	if errors.Is(cause, ErrNoTemporary) && f.now.Sub(sc.b.term.Began()) > announceGrace {
		f.next.Plans = nil
	}
	err := add(f.next.Plans)
	if err != nil && len(f.next.Plans) > 0 {
		err = add(nil)
	}
	log := sc.b.cfg.Logger.With("job", f.job.ID, "destination", f.plan.To, "cause", cause)
	if err != nil {
		log.Error("cannot send or dead-letter a scheduled message; it remains scheduled", "error", err)
		return
	}
	if kept {
		sc.b.forceReserve(p, policy.Queue, &e.Message)
	}
	log.Warn("cannot send a scheduled message", "dead_letter_queue", policy.Queue, "dead_lettered", kept)
}

// firstDue validates a client's plan, including its cron expression, and returns its first due time.
func firstDue(p schedule.Plan, now time.Time) (_ time.Time, err error) {
	defer panics.Recover(&err)
	if err := p.Check(); err != nil {
		return time.Time{}, err
	}
	return p.First(now)
}

// postponements tracks scheduled messages that are due but blocked by a slow
// subscriber. The messages stay in the log, so they use no memory. The key is
// schedule.Plan.To.
type postponements map[string]*postponement

type postponement struct {
	*waiter
	// since is the earliest due time of the postponed messages in Unix milliseconds. It is 0 during
	// a retry.
	since int64
}

// reserveOrPostpone reserves subscriber backlog capacity for a scheduled message. It postpones the
// message and returns ErrFull if a backlog is full or an earlier message to the same destination is
// postponed.
func (sc *scheduler) reserveOrPostpone(f *dueMessage, published []publication) error {
	x := sc.postponed[f.plan.To]
	if x != nil && x.since != 0 {
		x.since = min(x.since, f.Deadline)
		return ErrFull
	}
	if !mayBlock(published) {
		return nil
	}
	if x == nil {
		x = &postponement{waiter: sc.b.newWaiter(sc.deliveries.wake)}
		sc.postponed[f.plan.To] = x
	}
	err := sc.b.reserveBacklogs(published, x.waiter)
	if err != nil {
		x.since = f.Deadline
	}
	return err
}

// resumeReady starts a retry for each destination that has backlog space again. It returns the
// earliest due time of the messages to retry, or 0.
func (all postponements) resumeReady() (earliest int64) {
	for _, x := range all {
		if x.since != 0 && x.shouldRetry() {
			earliest, x.since = min(cmp.Or(earliest, x.since), x.since), 0
		}
	}
	return earliest
}

func (all postponements) pruneEmpty() {
	for to, x := range all {
		if x.since == 0 {
			x.stopWaiting()
			delete(all, to)
		}
	}
}
