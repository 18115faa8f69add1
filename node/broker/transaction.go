package broker

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"baton/node/broker/queue"
	"baton/store/record"
)

// settledBytes is what one settled message counts in a transaction: its entry
// and its place in the ack record.
const settledBytes = 64

// openTransactions are those of one session, by the client's names. The reader
// works on them, and so do those of sessions that have joined one; a timer ends
// those that were open for too long.
type openTransactions struct {
	s *Session

	sync.Mutex
	byName map[string]*transaction
}

// transaction is what a client wants to have done at once. Until its commit it
// is memory alone: nobody sees it, and it is gone with the session.
type transaction struct {
	*proposal
	b        *Broker
	number   uint64   // among all of the broker, from 1
	branch   branch   // whose it is, and its name
	heldAcks []*acked // acknowledged messages; a commit moves them to proposal.acks
	nacks    []*acked
	rooms    []room   // of what it sends, in queues with limits
	places   []string // that it goes to; some more than once
	wait     time.Duration
	memory   int // bytes that it counts in Broker.inTransaction
	// refused says why it cannot be committed any more. Its content is gone then;
	// its name stays until the client ends it.
	refused error
	told    bool // the client knows
	timer   *time.Timer
}

// newTransaction returns an empty transaction. The end of its proposal releases everything that
// the transaction acquires.
func newTransaction(b *Broker) *transaction {
	t := &transaction{proposal: &proposal{}, b: b, number: b.lastTransaction.Add(1)}
	t.hold(endFunc(t.release))
	return t
}

// release frees the transaction's memory and the messages that it still holds. After a commit
// has been stored, only a prepared transaction still holds messages. The applier removes those
// that it acknowledged in persistent queues.
func (t *transaction) release(o Outcome) {
	defer t.b.inTransaction.Add(int64(-t.memory))
	if !o.Stored() {
		for _, a := range slices.Concat(t.heldAcks, t.nacks) {
			a.d.change(func(q *queue.Queue) { q.Restore(t.number, a.list, !o.requeue, t.b.cfg.Now()) })
		}
		return
	}
	for _, a := range t.heldAcks {
		if a.d.inMemory {
			a.d.change(func(q *queue.Queue) {
				list, _ := q.AckHeld(t.number, a.list)
				q.Done(list)
			})
		}
	}
	t.requeueNacks()
}

func (t *transaction) requeueNacks() {
	for _, a := range t.nacks {
		a.d.change(func(q *queue.Queue) { q.RequeueHeld(t.number, a.list, t.b.cfg.Now()) })
	}
	t.nacks = nil
}

// confirmAcks applies Queue.AckHeld or Queue.Prepare to the acknowledged messages. It fails if
// the transaction no longer holds one of them.
func (t *transaction) confirmAcks(confirm func(*queue.Queue, uint64, []*queue.Message) ([]*queue.Message, int)) error {
	lost := 0
	for _, a := range t.heldAcks {
		a.d.change(func(q *queue.Queue) {
			list, n := confirm(q, t.number, a.list)
			a.list = list
			lost += n
		})
	}
	if lost > 0 {
		return fmt.Errorf("%d of the messages that it acknowledges are gone from their queues", lost)
	}
	return nil
}

// Begin opens a transaction. Error: ErrTransaction, ErrClosed.
func (s *Session) Begin(name, receipt string) error {
	if err := s.open.begin(name, false); err != nil {
		return err
	}
	return s.added(Op{OpBegin, receipt, true})
}

func (o *openTransactions) begin(name string, shared bool) error {
	o.Lock()
	defer o.Unlock()
	switch {
	case name == "":
		return fmt.Errorf("%w: it has no name", ErrTransaction)
	case o.byName[name] != nil:
		return fmt.Errorf("%w: %q was begun already", ErrTransaction, name)
	case len(o.byName) >= o.s.b.cfg.Transactions:
		return fmt.Errorf("%w: %d are open on this connection, which is the limit", ErrTransaction, len(o.byName))
	}
	t := newTransaction(o.s.b)
	t.branch = branch{o.s.login, name}
	if shared {
		if _, begun := o.s.b.xa.branches.LoadOrStore(t.branch, o); begun { // by another session, just now
			return nil
		}
	}
	t.timer = time.AfterFunc(o.s.b.cfg.TransactionTimeout, func() { o.expire(t) })
	if o.byName == nil {
		o.byName = map[string]*transaction{}
	}
	o.byName[name] = t
	return nil
}

// Commit proposes everything in a transaction as one batch, after all that the
// session was given before. Errors: ErrTransaction, ErrClosed.
func (s *Session) Commit(name, receipt string) error {
	t, err := s.open.takeForCommit(name)
	if err != nil {
		return err
	}
	op := Op{OpCommit, receipt, false}
	if t.batch != nil || len(t.published) > 0 { // acks alone need no room
		slices.Sort(t.places)
		if t.places = slices.Compact(t.places); s.mustWait(t.proposal, t.places, t.rooms, t.batch != nil) {
			return s.blocked.add(&blockedSend{transaction: t, op: op, places: t.places, until: s.b.cfg.Now().Add(t.wait)})
		}
	}
	return s.proposeTransaction(t, op)
}

// proposeTransaction proposes a transaction for which room is reserved. Errors:
// ErrTransaction if a message that it acknowledges is gone: an operator has
// moved or removed it. ErrClosed.
func (s *Session) proposeTransaction(t *transaction, op Op) error {
	err := t.confirmAcks((*queue.Queue).AckHeld)
	t.acks, t.heldAcks = t.heldAcks, nil
	if err != nil {
		t.end(canceled)
		return fmt.Errorf("%w: it was rolled back: %w", ErrTransaction, err)
	}
	t.requeueNacks()
	return s.propose(t.proposal, []Op{op})
}

// Rollback drops a transaction. What it has settled is pending again, with the
// consumers that were given it. Errors: ErrTransaction, ErrClosed.
func (s *Session) Rollback(name, receipt string) error {
	t, err := s.open.take(name)
	if err != nil {
		return err
	}
	t.end(canceled)
	return s.added(Op{OpRollback, receipt, true})
}

// Refuse notes that a frame which belongs to a transaction was refused, and
// returns why. The transaction cannot be committed any more: without that
// frame it would not be what the client meant. tx may be "" or unknown.
func (s *Session) Refuse(tx string, why error) error {
	if tx == "" {
		return why
	}
	table, t := s.open.lockOwner(tx)
	defer table.Unlock()
	if t != nil {
		t.refuse(why, canceled)
		t.told = true
	}
	return why
}

// take takes a transaction out of the table.
func (o *openTransactions) take(name string) (*transaction, error) {
	table, t := o.lockOwner(name)
	defer table.Unlock()
	if t == nil {
		return nil, fmt.Errorf("%w: %q is not open on this connection", ErrTransaction, name)
	}
	table.remove(t)
	return t, nil
}

// takeForCommit is like take, but also flushes the session's earlier operations and fails for a
// transaction that was rolled back. Errors: ErrTransaction, ErrClosed.
func (o *openTransactions) takeForCommit(name string) (*transaction, error) {
	t, err := o.take(name)
	if err != nil {
		return nil, err
	}
	if t.refused != nil {
		return nil, fmt.Errorf("%w: %q was rolled back: %w", ErrTransaction, name, t.refused)
	}
	if err := o.s.Flush(); err != nil {
		t.end(abandoned)
		return nil, err
	}
	return t, nil
}

// update runs f on an open transaction. If f fails the transaction is refused, but
// for ErrUnknownMessage: the message may be another subscription's.
func (o *openTransactions) update(name string, f func(t *transaction) error) error {
	table, t := o.lockOwner(name)
	defer table.Unlock()
	if t == nil {
		return fmt.Errorf("%w: %q is not open on this connection", ErrTransaction, name)
	}
	if t.refused != nil {
		again := t.told
		t.told = true
		return &rolledBack{fmt.Errorf("%w: %q was rolled back: %w", ErrTransaction, name, t.refused), again}
	}
	err := f(t)
	if err == nil || errors.Is(err, ErrUnknownMessage) {
		return err
	}
	t.refuse(err, canceled)
	t.told = true
	return fmt.Errorf("%w: %q was rolled back: %w", ErrTransaction, name, err)
}

// rolledBack is the error of a frame whose transaction was rolled back before.
type rolledBack struct {
	error
	told bool // the client heard of it with an earlier frame
}

func (r *rolledBack) Unwrap() error { return r.error }

// ToldBefore says whether an error of Send, Ack or Nack tells no more than that
// of an earlier frame of the same transaction did. A client that sends a
// transaction ahead would get one for each frame, and may not read meanwhile.
func ToldBefore(err error) bool {
	var r *rolledBack
	return errors.As(err, &r) && r.told
}

// sendIn adds a message that was routed to a transaction. What it counts there is
// what it has in the batch: of small messages that is mostly names.
func (s *Session) sendIn(name string, m record.Message) error {
	return s.open.update(name, func(t *transaction) error {
		before := t.size()
		t.places = s.router.places(t.places)
		if err := s.router.addTo(t.proposal, m, 0); err != nil {
			return err
		}
		if err := t.grow(t.size() - before); err != nil {
			return err
		}
		t.rooms = merge(t.rooms, s.router.rooms)
		t.wait = max(t.wait, s.router.wait)
		return nil
	})
}

// settleIn adds what an ack or nack covers to a transaction. What that has
// settled in the same way before adds nothing. It returns the number of messages added.
func (s *Session) settleIn(name string, sub *Subscription, ref Ref, nack bool) (added int, err error) {
	err = s.open.update(name, func(t *transaction) error {
		sets := &t.heldAcks
		if nack {
			sets = &t.nacks
		}
		before := countOf(*sets)
		all, err := sub.from.settle(*sets, ref, queue.Settlement{Requeue: nack, Tx: t.number})
		*sets = all // first, so that a refusal gives them back
		if err != nil {
			return err
		}
		added = countOf(all) - before
		return t.grow(settledBytes * (4 + added))
	})
	return added, err
}

// grow reserves memory for what comes into the transaction.
func (t *transaction) grow(n int) error {
	b := t.b
	if int64(t.memory+n) > b.cfg.TransactionBytes {
		return fmt.Errorf("it would have %d bytes, at most %d fit into one", t.memory+n, b.cfg.TransactionBytes)
	}
	if b.inTransaction.Add(int64(n)) > b.cfg.TransactionMemory {
		b.inTransaction.Add(int64(-n))
		return fmt.Errorf("the open transactions of all clients may have %d bytes together; try again later", b.cfg.TransactionMemory)
	}
	t.memory += n
	return nil
}

// refuse rolls back a transaction that stays in its table, and records the reason.
func (t *transaction) refuse(why error, o Outcome) {
	if t.refused == nil {
		t.end(o)
		t.refused, t.proposal = why, &proposal{}
		t.heldAcks, t.nacks, t.rooms, t.places = nil, nil, nil, nil
	}
}

// OnExpiry has f called when a transaction was open for too long, whose messages others may
// have since. f must not block. It is for the beginning of the session.
func (s *Session) OnExpiry(f func()) { s.onExpiry = f }

// expire rolls back a transaction that is open for too long. Its consumer has
// forgotten it, so the messages go to others.
func (o *openTransactions) expire(t *transaction) {
	o.Lock()
	defer o.Unlock()
	for _, x := range o.byName {
		if x == t {
			t.refuse(fmt.Errorf("it was open for longer than %s", o.s.b.cfg.TransactionTimeout), abandoned)
			if o.s.onExpiry != nil {
				o.s.onExpiry()
			}
		}
	}
}

func (o *openTransactions) abandonAll() {
	o.Lock()
	defer o.Unlock()
	for _, t := range o.byName {
		o.remove(t)
		t.end(abandoned)
	}
	o.byName = nil
}

func countOf(sets []*acked) (n int) {
	for _, a := range sets {
		n += len(a.list)
	}
	return n
}
