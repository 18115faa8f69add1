package broker

import (
	"errors"
	"fmt"
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/scheduler"
	"baton/node/broker/internal/term"
	"baton/node/broker/schedule"
	"baton/store/record"
)

// Schedules holds the operations of a session for scheduled messages.
type Schedules struct {
	*scheduler.Client
	session *Session
}

// Send is like [Session.Send], but stores the message for delivery according to the plan p. It sets p.To.
// It returns the errors of Send, or schedule.ErrPlan.
func (sc Schedules) Send(to []destination.Destination, m record.Message, p schedule.Plan, tx, receipt string) error {
	s := sc.session
	if err := s.user.MaySend(to); err != nil {
		return s.FailTransaction(tx, err)
	}
	to, err := s.resolveScheduled(to)
	if errors.Is(err, ErrNoTemporary) {
		return err
	}
	if err != nil {
		return s.FailTransaction(tx, err)
	}
	if err := s.broker.scheduler.Prepare(to, &m, p); err != nil {
		return s.FailTransaction(tx, err)
	}
	if err := s.validateAndAssignID(to, &m); err != nil {
		return s.FailTransaction(tx, err)
	}
	// The message is stored in the schedule now, and is routed only when it is due.
	defer s.router.reset()
	s.router.targets = append(s.router.targets, target{queue: destination.Schedule, deadline: m.Deadline})
	s.router.scheduleWait = s.broker.waitFor(to)
	return s.addRouted(m, tx, receipt)
}

// resolveScheduled replaces the alias of a temporary destination with its broker-wide name.
// Temporary destinations have no permissions of their own. Scheduling a message for one requires full
// access, because otherwise every user could fill the store. Error: ErrDestination.
func (s *Session) resolveScheduled(to []destination.Destination) ([]destination.Destination, error) {
	switch {
	case !slices.ContainsFunc(to, destination.Destination.Temporary):
		return to, nil
	case !s.user.HasFullAccess():
		return nil, fmt.Errorf("%w: scheduling a message for a temporary destination requires permission "+
			"to send to and receive from /queue/> and /topic/>; use a queue", ErrDestination)
	case len(to) > 1:
		return nil, fmt.Errorf("%w: the composite destination of a scheduled message cannot have a temporary part; send a separate message",
			ErrDestination)
	}
	d, err := s.Temporaries.Resolve(to[0])
	if err == nil {
		_, err = s.broker.temporaries.Find(d) // checks that the destination exists
	}
	return []destination.Destination{d}, err
}

// scheduledBatch implements scheduler.Batch.
type scheduledBatch struct {
	broker *Broker
	batch  *messageBatch
}

func (x scheduledBatch) Proposal() *proposal.Proposal { return &x.batch.Proposal }
func (x scheduledBatch) Publish()                     { x.broker.publishInMemory(x.batch.published) }

// Send routes a due message and adds it to the batch. recurs is true if the message also stays in the
// schedule. After a routing error or ErrFull, w reports when to retry.
func (x scheduledBatch) Send(to []destination.Destination, m *record.Message, recurs bool, w scheduler.Waiter) error {
	sender := w.(*waiter)
	r := newRouter(x.broker, nil)
	defer r.reset()
	err := r.resolveTargets(to, m)
	if err != nil {
		// Nothing signals when routing would succeed, so the waiter retries after a delay.
		sender.StopWaiting()
		sender.notBefore = x.broker.cfg.Now().Add(term.RetryInterval)
		return err
	}
	// The message replaces its scheduled copy, so only a recurrence or further copies enlarge the store.
	need := r.estimateDemand(m)
	switch {
	case recurs:
	case len(r.targets) > 1:
		need.Bytes = int64(r.copyBytes)
	default:
		need.Bytes = 0
	}
	return r.addMessage(x.batch, m, 0, need, sender)
}

// Store adds a message to one queue without routing it, even if the queue is full. The store limit applies
// only if recurs is true, because the message otherwise replaces its scheduled copy. Errors: ErrFull,
// ErrMessageSize.
func (x scheduledBatch) Store(queue string, m *record.Message, recurs bool, w scheduler.Waiter) error {
	if queue != destination.Schedule { // the schedule has no priority levels
		queue = x.broker.levelFor(queue, m.Priority)
	}
	var copies message.CopyGroup
	copies.Add(queue, m)
	growth := 0
	if recurs {
		growth = message.RecordSize(m)
	}
	return x.broker.addUnrouted(x.Proposal(), &copies, growth, w.(*waiter))
}
