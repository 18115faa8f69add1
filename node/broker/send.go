package broker

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"baton/node/broker/destination"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/resends"
	"baton/store/record"
)

// Send adds a message to the current batch or to the transaction tx. It atomically stores the
// message for each queue and durable subscription. An empty m.ID is replaced by a generated ID. m.DedupID is
// scoped to the session's user and to the destinations. Send does not retain m. Errors: ErrDestination, ErrMessageSize,
// ErrTransaction, ErrClosed, and errors from [Permissions].
func (s *Session) Send(to []destination.Destination, m record.Message, tx, receipt string) error {
	s.b.sendWaits.Begin(&s.routing, s.b.cfg.Now())
	defer s.b.sendWaits.End(&s.routing)
	if err := s.user.MaySend(to); err != nil {
		return s.FailTransaction(tx, err)
	}
	if s.router.migrating {
		if err := s.mayMigrate(to); err != nil {
			return s.FailTransaction(tx, err)
		}
	}
	for _, d := range to {
		if err := s.Durables.JoinGroup(d); err != nil {
			return s.FailTransaction(tx, err)
		}
	}
	s.message = m // a session field avoids one allocation per frame
	defer func() { s.message = record.Message{} }()
	defer s.router.reset()
	if err := s.validateAndAssignID(to, &s.message); err != nil {
		return s.FailTransaction(tx, err)
	}
	defer s.endWideSend()
	if err := s.resolveTargets(to, &s.message); errors.Is(err, ErrNoTemporary) {
		return err // the protocol decides whether the transaction fails
	} else if err != nil {
		return s.FailTransaction(tx, err)
	}
	if s.mandatory && !s.router.hasReceiver() {
		return s.FailTransaction(tx, fmt.Errorf("%w: no queue or subscriber would receive the message; subscribe to %s first, or send to a queue", ErrDestination, destination.Join(to)))
	}
	return s.addRouted(s.message, tx, receipt)
}

const (
	// A send is wide if its references take at least wideSendBytes. At most wideSendsMax wide sends are
	// encoded or wait for the log at the same time. Otherwise a small frame on each connection could
	// take megabytes that no budget counts.
	wideSendBytes = 128 << 10
	wideSendsMax  = 4
)

// resolveTargets routes a message. A wide send waits until it may proceed, and holds no targets
// meanwhile. The caller must call endWideSend. Errors: those of router.resolveTargets, and ErrClosed.
func (s *Session) resolveTargets(to []destination.Destination, m *record.Message) error {
	if err := s.router.resolveTargets(to, m); err != nil || s.router.copyBytes < wideSendBytes {
		return err
	}
	s.wide = s.b.wideSends.TryAcquire(1)
	if s.wide {
		return nil
	}
	s.router.reset()
	if err := s.Flush(); err != nil {
		return err
	}
	s.wide = s.b.wideSends.Acquire(s.ctx, 1) == nil
	if !s.wide {
		return ErrClosed
	}
	return s.router.resolveTargets(to, m)
}

// endWideSend lets the next wide send proceed. It is idempotent.
func (s *Session) endWideSend() {
	if s.wide {
		s.wide = false
		s.b.wideSends.Release(1)
	}
}

func (s *Session) validateAndAssignID(to []destination.Destination, m *record.Message) error {
	if err := message.CheckSize(m); err != nil {
		return err
	}
	if m.ID == "" {
		m.ID = s.nextID()
	}
	if m.DedupID == "" {
		return nil
	}
	m.DedupID = record.ScopeDedupID(m.DedupID, s.user.Login, destination.Join(to))
	if s.tracked < resends.TrackedSends {
		s.tracked++
		s.b.resends.Track(m.ID, s.deduplicated)
	}
	return nil
}

// UseOwnIDPrefix makes the message IDs that the session generates start with a prefix that no other
// message ID has. It returns the prefix.
func (s *Session) UseOwnIDPrefix() string {
	s.idPrefix = s.b.term.NextID(nil) + "-"
	return s.idPrefix
}

func (s *Session) nextID() string {
	if s.idPrefix == "" {
		return s.b.term.NextID(s.scratch[:])
	}
	s.lastID++
	return string(strconv.AppendUint(append(s.scratch[:0], s.idPrefix...), s.lastID, 10))
}

// addRouted adds the routed message to the current batch or to a transaction. If a destination is
// full, flow control blocks the send.
func (s *Session) addRouted(m record.Message, tx, receipt string) error {
	r := s.router
	if tx != "" {
		if err := s.sendInTransaction(tx, m); err != nil {
			return err
		}
		r.reset()
		s.endWideSend()
		return s.addOp(Op{OpSend, receipt, true})
	}
	op := Op{OpSend, receipt, len(r.targets) == 0}
	if s.blocked.hasItems() && s.blocked.blocksAny(r.listOrderKeys()) {
		return s.blockRouted(m, op)
	}
	for i := range r.staged.published {
		r.staged.published[i].local = op.Local
	}
	err := r.addMessage(s.current, &m, s.hint, demand{store: r.storeDemand(&m)})
	if errors.Is(err, ErrFull) {
		return s.blockRouted(m, op)
	}
	if err != nil {
		return err
	}
	r.reset() // free the targets, because a flush can block
	if err := s.addOp(op); err != nil || !s.wide {
		return err
	}
	return s.Flush()
}

// reserveOrBlock reports whether a transaction must block, because a destination is full or has an earlier
// blocked send. Otherwise it reserves the transaction's capacity.
func (s *Session) reserveOrBlock(t *transaction) bool {
	slices.Sort(t.orderKeys)
	t.orderKeys = slices.Compact(t.orderKeys)
	if s.blocked.hasItems() && s.blocked.blocksAny(t.orderKeys) {
		return true
	}
	return s.b.reserveCapacity(&t.Proposal, t.demand()) != nil
}

func (s *Session) blockRouted(m record.Message, op Op) error {
	r := s.router
	if err := s.Flush(); err != nil { // earlier operations must be proposed first
		return err
	}
	t := &transaction{
		b:            s.b,
		messageBatch: newBatch(),
		reservations: slices.Clone(r.reservations),
		orderKeys:    slices.Clone(r.listOrderKeys()),
		wait:         r.wait,
	}
	if err := r.addTo(t.messageBatch, m, 0); err != nil {
		return err
	}
	r.reset()
	return s.blocked.addSend(s.blocked.newSend(t, op))
}
