package broker

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/schedule"
	"baton/node/internal/panics"
	"baton/node/sleep"
	"baton/store/record"
)

const (
	// headerPlan is the first header of a message in the schedule. No client can
	// send one of this name.
	headerPlan = "\x03plan"
	// headerZone follows headerPlan in a cron message and holds Plan.Zone. It is a
	// separate header because leaders of earlier versions preserve unknown headers.
	headerZone = "baton-time-zone"
	// HeaderJob names the schedule that a message comes from: it is the id of the
	// message that asked for it. ActiveMQ's name.
	HeaderJob = "scheduledJobId"
	// planGrowth is by how much the text of a plan may grow while it is carried
	// out, in bytes.
	planGrowth = 64
)

// SendLater is Send to the schedule, from where the message goes to its
// destinations when the plan says so; the plan's To is set. Errors: also
// schedule.ErrPlan.
func (s *Session) SendLater(to []destination.Destination, m record.Message, p schedule.Plan, tx, receipt string) error {
	if err := s.MaySend(to); err != nil {
		return s.Refuse(tx, err)
	}
	if err := s.b.scheduler.later(to, &m, p); err != nil {
		return s.Refuse(tx, err)
	}
	if err := s.identify(&m); err != nil {
		return s.Refuse(tx, err)
	}
	defer s.router.reset()
	s.router.targets = append(s.router.targets, target{queue: destination.Schedule, deadline: m.Deadline})
	s.router.wait = s.b.standard.Limits.Wait
	return s.gather(m, tx, receipt)
}

// later makes a message one of the schedule. It refuses what could not be sent
// if it were due now. Errors: schedule.ErrPlan, ErrDestination, ErrMessageSize.
func (sc *scheduler) later(to []destination.Destination, m *record.Message, p schedule.Plan) error {
	copies := 0
	for _, d := range to {
		if err := admits(d, sc.b.policyFor(d), m); err != nil {
			return err
		}
		switch {
		case d.Kind == destination.Queue && !d.Pattern:
			copies++
		case d.Pattern:
			return fmt.Errorf("%w: a message cannot be sent to wildcards", ErrDestination)
		case d.Temporary():
			return fmt.Errorf("%w: a temporary destination may be gone when a scheduled message is due", ErrDestination)
		}
	}
	if p.Repeats() { // then it is put into the schedule again, in the same batch
		copies = max(copies, 1) + 1
	}
	if err := copiesFit(m, copies); err != nil {
		return err
	}
	p.Zone = sc.b.cfg.CronZone
	due, err := firstDue(p, sc.b.cfg.Now())
	if err != nil {
		return err
	}
	if m.Deadline != 0 {
		p.Life = max(m.Deadline-m.Timestamp, 1)
	}
	p.To = compositeText(to)
	if len(p.Encode()) > record.MaxStringSize-planGrowth {
		return fmt.Errorf("%w: its destination is too long", schedule.ErrPlan)
	}
	m.Headers = withPlan(p, m.Headers)
	m.Deadline = due.UnixMilli()
	if m.DedupID != "" {
		m.DedupID = dedupScope(p.To) + m.DedupID
	}
	return nil
}

// withPlan returns the headers of a message in the schedule.
func withPlan(p schedule.Plan, headers []record.HeaderField) []record.HeaderField {
	all := []record.HeaderField{{Name: headerPlan, Value: p.Encode()}}
	if p.Cron != "" {
		all = append(all, record.HeaderField{Name: headerZone, Value: p.Zone})
	}
	return append(all, headers...)
}

// splitPlan reverses withPlan. If the plan cannot be read, it returns the zero
// Plan and the remaining headers with the error.
func (sc *scheduler) splitPlan(m *record.Message) (p schedule.Plan, headers []record.HeaderField, err error) {
	if len(m.Headers) == 0 || m.Headers[0].Name != headerPlan {
		return p, m.Headers, errors.New("the message has no plan")
	}
	headers = m.Headers[1:]
	if p, err = schedule.Decode(m.Headers[0].Value); err != nil {
		return schedule.Plan{}, headers, err
	}
	switch {
	case p.Cron == "":
	case len(headers) > 0 && headers[0].Name == headerZone:
		p.Zone, headers = headers[0].Value, headers[1:]
	default:
		p.Zone = p.InferZone(time.UnixMilli(m.Deadline), sc.b.cfg.CronZone)
	}
	return p, headers, nil
}

// dedupScope begins the DedupID of a message in the schedule. That is one queue of the log, and
// an id must suppress no message for another destination.
func dedupScope(to string) string {
	sum := sha256.Sum256([]byte(to))
	return fmt.Sprintf("%x:", sum[:16])
}

// fire sends messages of the schedule that are due: in one batch with their
// removal, and with the times at which they are due again. It returns how many
// it took.
func (sc *scheduler) fire(list []Due, now time.Time) (n int, stored, leading bool) {
	p, last := &proposal{publishInDoubt: true}, record.Sequence(0) // of those that leave
	for ; n < len(list) && (p.batch == nil || p.batch.Len() < choreBatchBytes); n++ {
		e, gone, err := sc.b.store.read(destination.Schedule, list[n].Sequence, list[n].Position)
		if err != nil {
			sc.b.fail(fmt.Errorf("send what is scheduled: %w", err))
		}
		if gone || err != nil {
			continue
		}
		f := sc.newFiring(list[n], &e.Message, now)
		err = sc.send(p, f)
		if errors.Is(err, ErrFull) {
			continue // postponed
		}
		if err != nil && p.batch != nil {
			break // it may fit into a batch of its own
		}
		if err != nil {
			sc.sendDead(p, f, err)
		}
		if p.batch != nil {
			last = f.Sequence
		}
	}
	if p.batch == nil {
		return n, true, true
	}
	o := sc.b.proposeChore(p)
	if !o.Stored() {
		return n, o.Never, o.End != Deposed
	}
	if o.End == Committed {
		sc.b.hand(p.published)
	}
	leading = sc.awaitRemoval(last)
	if o.End == InDoubt && leading {
		sc.b.hand(p.published)
	}
	return n, true, leading
}

// awaitRemoval returns when a message is gone from the schedule whose removal is in
// the log. Until then the index has it, so nobody else may look there for messages
// to send or to remove. It is false when this leadership is over.
func (sc *scheduler) awaitRemoval(seq record.Sequence) bool {
	for sc.b.cfg.CatchUp(); ; {
		found, err := sc.b.cfg.Index.Scan(destination.Schedule, seq, 1)
		if err != nil {
			sc.b.fail(fmt.Errorf("read the schedule: %w", err))
		} else if len(found) == 0 || found[0].Sequence != seq {
			return true
		}
		if !sleep.For(sc.b.ctx, retryInterval) {
			return false
		}
	}
}

// firing is a message of the schedule that is due.
type firing struct {
	Due
	now     time.Time
	job     *record.Message
	headers []record.HeaderField // of the producer
	plan    schedule.Plan
	next    schedule.Next
	err     error // the plan cannot be read
}

func (sc *scheduler) newFiring(d Due, job *record.Message, now time.Time) *firing {
	f := &firing{Due: d, now: now, job: job}
	if f.plan, f.headers, f.err = sc.splitPlan(job); f.err == nil {
		f.next = f.plan.Fire(time.UnixMilli(d.Deadline), now)
	}
	return f
}

// message is what is sent: a new one if the schedule sends more than one.
func (f *firing) message(b *Broker) record.Message {
	m := *f.job
	if m.Headers = []record.HeaderField{{Name: HeaderJob, Value: m.ID}}; f.err == nil {
		m.Headers = append(m.Headers, f.headers...)
	}
	m.Timestamp, m.Deadline, m.DedupID = f.now.UnixMilli(), 0, strings.TrimPrefix(m.DedupID, dedupScope(f.plan.To))
	if f.plan.Life > 0 {
		m.Deadline = m.Timestamp + min(f.plan.Life, math.MaxInt64-m.Timestamp)
	}
	if len(f.next.Plans) > 0 || f.plan.Sent {
		m.ID, m.DedupID = b.nextID(nil), ""
	}
	return m
}

// leave adds to a batch that the message leaves the schedule, and when it is due
// again if it is.
func (f *firing) leave(p *proposal, again []schedule.When) {
	size := len(f.job.Body) + 1024
	p.add(record.TypeAck, record.Ack{Queue: destination.Schedule, Sequences: []record.Sequence{f.Sequence}}.AppendTo, size)
	for _, w := range again {
		m := *f.job
		m.Headers = withPlan(w.Plan, f.headers)
		m.Deadline, m.DedupID = w.Due.UnixMilli(), ""
		p.add(record.TypeEnqueue, record.Enqueue{Queue: destination.Schedule, Message: m}.AppendTo, size)
	}
}

// send adds to a proposal what becomes of a message that is due, or leaves that
// as it was. An error is about the message: since it was sent, its destinations
// have got a policy that refuses it, or more durable subscriptions than fit into
// a batch. ErrFull means that a slow subscriber has postponed the message.
func (sc *scheduler) send(p *proposal, f *firing) error {
	if f.err != nil {
		return f.err
	}
	before := p.savepoint()
	f.leave(p, f.next.Plans)
	if err := p.check(before); err != nil || !f.next.Send {
		return err
	}
	m := f.message(sc.b)
	to, err := destination.Append(nil, f.plan.To)
	r := newRouter(sc.b, nil)
	defer r.reset()
	if err == nil {
		err = r.route(to, &m)
	}
	if err == nil {
		err = sc.reserveOrPostpone(f, r.staged.published)
	}
	if err == nil {
		err = r.addTo(p, m, 0)
	}
	if err != nil {
		p.rollBackTo(before)
		return err
	}
	for i := range r.rooms {
		r.rooms[i].force(p)
	}
	return nil
}

// sendDead puts a message that is due and cannot be sent into the dead-letter
// queue of its first destination. The schedule goes on if there is room for that
// in the same batch. If nothing can be stored the message stays where it is.
func (sc *scheduler) sendDead(p *proposal, f *firing, cause error) {
	dead, policy := f.message(sc.b), &sc.b.standard
	to, _ := destination.Append(nil, f.plan.To)
	if len(to) > 0 {
		policy = sc.b.policyFor(to[0])
	}
	dead.Deadline = 0
	kept := policy.DeadLetter.Accepts(false, !dead.Transient)
	e := sc.b.deadLetter(&policy.DeadLetter, f.plan.To, &dead, 0, "the scheduled message could not be sent: "+cause.Error())
	add := func(again []schedule.When) error {
		before := p.savepoint()
		if f.leave(p, again); kept {
			p.add(record.TypeEnqueue, e.AppendTo, 0)
		}
		return p.check(before)
	}
	err := add(f.next.Plans)
	if err != nil && len(f.next.Plans) > 0 {
		err = add(nil)
	}
	log := sc.b.cfg.Logger.With("job", f.job.ID, "destination", f.plan.To, "cause", cause)
	if err != nil {
		log.Error("a scheduled message can neither be sent nor be put into a dead-letter queue; it stays in the schedule", "error", err)
		return
	}
	if kept {
		sc.b.admitAnyway(p, policy.DeadLetter.Queue, &e.Message)
	}
	log.Warn("a scheduled message could not be sent", "dead-letter-queue", policy.DeadLetter.Queue, "kept", kept)
}

// firstDue validates a client's plan, including its cron expression, and returns its first due time.
func firstDue(p schedule.Plan, now time.Time) (_ time.Time, err error) {
	defer panics.Recover(&err)
	if err := p.Check(); err != nil {
		return time.Time{}, err
	}
	return p.First(now)
}
