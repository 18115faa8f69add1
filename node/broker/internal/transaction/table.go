package transaction

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/settings"
	"baton/node/broker/internal/xa"
	"baton/node/broker/limit"
)

// A Table holds the open transactions of one session by name. Only the session's reader may call its methods, unless a
// method states otherwise. The name of a transaction may also be that of an XA branch in another table; see Join.
type Table struct {
	manager  *Manager
	peer     *dispatch.Peer
	onExpiry func(why error) // may be nil
	// memory is the number of bytes charged to the transactions that the session has begun. It is
	// allocated separately, so that a prepared transaction does not retain a closed session.
	memory *atomic.Int64
	// beginRefused is true if a limit has ever prevented a transaction.
	beginRefused bool

	// mu guards byName and its transactions. Timers and the sessions that have joined an XA branch use them too.
	mu     sync.Mutex
	byName map[string]*Transaction
}

// NewTable returns an empty table for a connection. The caller must call AbandonAll when the connection ends.
func (m *Manager) NewTable(peer *dispatch.Peer) *Table {
	return &Table{manager: m, peer: peer, memory: new(atomic.Int64)}
}

// HoldsMemory reports whether a transaction of the session is charged to Config.TransactionMemory. Any goroutine may call
// it. It takes no lock.
func (tb *Table) HoldsMemory() bool { return tb.memory.Load() > 0 }

// Count returns the number of open transactions that the session has begun.
func (tb *Table) Count() int {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return len(tb.byName)
}

// IsOpen reports whether the named transaction is open and available to the session.
func (tb *Table) IsOpen(name string) bool {
	table, t := tb.lockOwner(name)
	table.mu.Unlock()
	return t != nil
}

// Begin opens a local transaction. Error: ErrTransaction.
func (tb *Table) Begin(name string) error { return tb.begin(name, localTransaction) }

// transactionKind distinguishes local transactions from XA branches.
type transactionKind uint8

const (
	localTransaction transactionKind = iota
	xaTransaction
)

// begin opens a transaction and starts its timeout. Other sessions of the same login can join
// an XA transaction. It does nothing if another session has just opened the same XA branch. Error:
// ErrTransaction.
func (tb *Table) begin(name string, kind transactionKind) error {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	if err := tb.admitLocked(name); err != nil {
		return err
	}

	t := tb.manager.newTransaction(tb.memory)
	t.overhead = transactionBytes + len(name)
	if err := t.charge(t.overhead, consumerAllowance); err != nil {
		tb.beginRefused = true
		return fmt.Errorf("%w: %w", brokererr.ErrTransaction, err)
	}
	t.isXA = kind == xaTransaction
	name = strings.Clone(name) // the name may be part of a larger string
	t.branch = xa.Branch{Login: tb.peer.User.Login, Name: name}
	if t.isXA {
		_, alreadyOpen := tb.manager.branches.LoadOrStore(t.branch, tb)
		if alreadyOpen { // another session has just opened this branch
			t.batch.End(proposal.Canceled)
			return nil
		}
	}

	if timeout := tb.manager.cfg.TransactionTimeout; timeout != settings.NoTimeout {
		t.timer = time.AfterFunc(timeout, func() { tb.expire(t) })
	}
	if tb.byName == nil {
		tb.byName = map[string]*Transaction{}
	}
	tb.byName[name] = t
	return nil
}

// admitLocked returns ErrTransaction if the name is empty or in use, or if the connection has too many open
// transactions. It records the last case in tb.beginRefused. The caller holds tb.mu.
func (tb *Table) admitLocked(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("%w: the transaction ID is empty", brokererr.ErrTransaction)
	case tb.byName[name] != nil:
		return fmt.Errorf("%w: %q is already open", brokererr.ErrTransaction, name)
	case len(tb.byName) >= tb.manager.cfg.Transactions:
		tb.beginRefused = true
		return limit.Errorf("--max-transactions", "%w: this connection already has the maximum of %d open transactions",
			brokererr.ErrTransaction, len(tb.byName))
	}
	return nil
}

// withTransaction calls f for an open transaction, and rolls the transaction back if f fails.
// ErrUnknownMessage causes no rollback, because the message may belong to another subscription. f runs under
// the lock of the transaction's table. It is not called for a transaction that has already failed; see
// AlreadyReported.
func (tb *Table) withTransaction(name string, f func(t *Transaction) error) error {
	table, t := tb.lockOwner(name)
	defer table.mu.Unlock()
	if t == nil {
		return fmt.Errorf("%w: %q is not open on this connection", brokererr.ErrTransaction, name)
	}
	if t.hasFailed() {
		alreadyReported := t.reported
		t.reported = true
		return &rolledBackError{
			error:    fmt.Errorf("%w: %q was rolled back: %w", brokererr.ErrTransaction, name, t.refused),
			reported: alreadyReported,
		}
	}
	err := f(t)
	if err == nil || errors.Is(err, queue.ErrUnknown) {
		return err
	}
	t.markFailed(err, proposal.Canceled)
	t.reported = true
	return fmt.Errorf("%w: %q was rolled back: %w", brokererr.ErrTransaction, name, err)
}

// rolledBackError is returned for a frame whose transaction was already rolled back.
type rolledBackError struct {
	error
	reported bool // an earlier frame already returned this error
}

func (r *rolledBackError) Unwrap() error { return r.error }

// AlreadyReported reports whether an error from Send, Ack or Nack repeats an earlier error of the
// same transaction. Servers should suppress repeated errors. A pipelining client would otherwise
// receive one per frame, and might not be reading its socket.
func AlreadyReported(err error) bool {
	var r *rolledBackError
	return errors.As(err, &r) && r.reported
}

// TakeForCommit removes an open transaction from its table. The caller owns it, and must propose it or roll it back; see
// [Transaction.Admit]. It fails for a transaction that was rolled back. After an error, the transaction has ended. Error:
// ErrTransaction.
func (tb *Table) TakeForCommit(name string) (*Transaction, error) {
	t, err := tb.take(name)
	if err != nil {
		return nil, err
	}
	if t.hasFailed() {
		t.batch.End(proposal.Canceled)
		return nil, fmt.Errorf("%w: %q was rolled back: %w", brokererr.ErrTransaction, name, t.refused)
	}
	if t.hasLateAck {
		t.batch.End(proposal.Abandoned)
		return nil, fmt.Errorf("%w: %q was rolled back: %w", brokererr.ErrTransaction, name, errLateAck)
	}
	return t, nil
}

// Rollback discards a transaction. Messages that it acked or nacked return to their consumers as
// unacknowledged, or to their queues; see [dispatch.RollbackAction]. Error: ErrTransaction.
func (tb *Table) Rollback(name string) error {
	t, err := tb.take(name)
	if err != nil {
		return err
	}
	t.ending.requested = true
	t.batch.End(proposal.Canceled)
	return nil
}

// take removes an open transaction from its table. The caller then owns its proposal.
func (tb *Table) take(name string) (*Transaction, error) {
	table, t := tb.lockOwner(name)
	defer table.mu.Unlock()
	if t == nil {
		return nil, fmt.Errorf("%w: %q is not open on this connection", brokererr.ErrTransaction, name)
	}
	table.removeLocked(t)
	t.ending = ending{ended: true, by: tb.peer}
	return t, nil
}

// Fail rolls back a transaction because the client gets the error why for one of its frames. A later commit fails, because
// the transaction would be incomplete. Fail ignores an unknown name.
func (tb *Table) Fail(name string, why error) {
	table, t := tb.lockOwner(name)
	defer table.mu.Unlock()
	if t != nil {
		t.markFailed(why, proposal.Canceled)
		t.reported = true
	}
}

// FailConsuming rolls back the open transactions that have an ack or a nack, and requeues their messages. A
// later commit fails with the given reason.
func (tb *Table) FailConsuming(why error) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, t := range tb.byName {
		if t.hasSettlements() {
			t.markFailed(why, proposal.Abandoned)
		}
	}
}

// AbandonAll rolls back all open transactions and requeues their messages.
func (tb *Table) AbandonAll() {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, t := range tb.byName {
		tb.removeLocked(t)
		t.batch.End(proposal.Abandoned)
	}
	tb.byName = nil
}

// lockOwner locks and returns the table that holds the named transaction, which may belong to
// another session. The transaction is nil if it is not open. The caller must unlock the table.
func (tb *Table) lockOwner(name string) (*Table, *Transaction) {
	tb.mu.Lock()
	if t := tb.byName[name]; t != nil {
		return tb, t
	}
	branch := xa.Branch{Login: tb.peer.User.Login, Name: name}
	value, isOpenBranch := tb.manager.branches.Load(branch)
	if !isOpenBranch {
		return tb, nil
	}
	tb.mu.Unlock()

	owner := value.(*Table)
	owner.mu.Lock()
	return owner, owner.byName[name]
}

// removeLocked removes t from the table. The caller holds the table's lock.
func (tb *Table) removeLocked(t *Transaction) {
	delete(tb.byName, t.branch.Name)
	tb.manager.branches.CompareAndDelete(t.branch, tb)
	t.deliveries.Resume()
	if t.timer != nil {
		t.timer.Stop()
	}
}
