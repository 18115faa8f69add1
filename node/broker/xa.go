package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/limit"
	"baton/node/broker/message"
	"baton/node/broker/proposal"
	"baton/node/broker/queue"
	"baton/store/record"
)

// headerLogin is the header that stores which user prepared a transaction.
const headerLogin = "login"

// An xaTable tracks the distributed transactions of a two-phase commit.
//
// A prepared transaction is stored as one message in the internal queue destination.Prepared. The
// body is the batch that the commit will propose. The transaction therefore survives its client
// and a failover, and is replicated, compacted and backed up like any message.
type xaTable struct {
	b        *Broker
	branches sync.Map // maps each open branch to the *openTransactions that holds it

	mu   sync.Mutex
	byID map[branch]*preparedTx // prepared transactions that await a decision; guarded by mu
}

func newXATable(b *Broker) *xaTable { return &xaTable{b: b, byID: map[branch]*preparedTx{}} }

// A preparedTx is a prepared XA transaction. The messages that it acknowledges stay in their queues
// and are not delivered until it is committed or rolled back.
type preparedTx struct {
	*transaction        // holds the in-memory resources; the records are only in the log
	id           string // transaction ID assigned by the coordinator
	login        string // user that prepared the transaction; empty if authentication is disabled
	since        int64  // time of the prepare in Unix milliseconds
	sends, acks  int    // numbers of messages that the transaction sends and acknowledges
	recovered    bool   // the transaction was prepared under an earlier leader

	token    chan struct{} // semaphore held while a prepare, commit or rollback is in progress
	finished bool          // the transaction was decided or its prepare was refused; guarded by token
	indexed  chan struct{} // closed when the applier has set entry
	entry    Entry
}

// newPreparedTx returns a prepared transaction with its token (a semaphore) already acquired.
func newPreparedTx(id, login string, since int64, t *transaction) *preparedTx {
	return &preparedTx{transaction: t, id: id, login: login, since: since, token: make(chan struct{}, 1), indexed: make(chan struct{})}
}

// acquireToken acquires exclusive access to the transaction. It returns false if the transaction
// has finished or ctx is canceled.
func (x *preparedTx) acquireToken(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-x.token:
	}
	if x.finished {
		x.token <- struct{}{}
	}
	return !x.finished
}

// removePrepared removes a finished transaction from the table. The caller holds its token.
func (xa *xaTable) removePrepared(x *preparedTx) {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	x.finished = true
	delete(xa.byID, branch{x.login, x.id})
}

// findPrepared returns the transaction that an operator names by its ID or its qualified ID, or
// nil. It returns ErrTransaction if several users have prepared a transaction with that ID.
func (xa *xaTable) findPrepared(id string) (found *preparedTx, err error) {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	for _, x := range xa.byID {
		if x.id != id && x.qualifiedID() != id {
			continue
		}
		if found != nil {
			return nil, fmt.Errorf("%w: several users have prepared a transaction with the ID %q; append @USER to the ID, as \"baton transaction list\" shows it", ErrTransaction, id)
		}
		found = x
	}
	return found, nil
}

// qualifiedID returns an ID that is unique among the transactions of all users.
func (x *preparedTx) qualifiedID() string { return x.id + "@" + x.login }

// findOwned returns the transaction that a user has prepared, or nil.
func (xa *xaTable) findOwned(login, id string) *preparedTx {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	return xa.byID[branch{login, id}]
}

// IsPrepared reports whether the session's user has a prepared transaction with this ID. Servers
// should ignore further operations in such a transaction, because the client is replaying them.
func (s *Session) IsPrepared(id string) bool { return s.b.xa.findOwned(s.user.Login, id) != nil }

// Prepared returns the IDs of the session user's prepared transactions that await a commit or
// rollback.
func (s *Session) Prepared() (ids []string) {
	for _, t := range s.b.xa.listPrepared() {
		if t.Login == s.user.Login {
			ids = append(ids, strings.TrimSuffix(t.ID, "@"+t.Login))
		}
	}
	return ids
}

// Prepare stores an open transaction durably, so that another session can commit it, even after a
// failover. The transaction ID must be unique for the user. Repeating Prepare has no effect. If
// the transaction is empty, Prepare closes it, sends no receipt and returns false. Unlike Commit,
// Prepare does not wait for space in a full queue. It returns ErrTransaction after rolling the
// transaction back, or ErrClosed.
func (s *Session) Prepare(id, receipt string) (work bool, err error) {
	if x := s.b.xa.findOwned(s.user.Login, id); x != nil {
		if !x.acquireToken(s.ctx) { // waits for the outcome of the earlier prepare
			return false, cmp.Or(s.ctx.Err(), fmt.Errorf("%w: %q could not be prepared", ErrTransaction, id))
		}
		x.token <- struct{}{}
		return true, s.addOp(Op{OpPrepare, receipt, true})
	}
	t, err := s.open.takeForCommit(id)
	if err != nil {
		return false, err
	}
	if !t.HasRecords() && len(t.published) == 0 && countAckedMessages(t.heldAcks)+countAckedMessages(t.nacks) == 0 {
		t.End(proposal.Canceled)
		return false, nil
	}
	var p *messageBatch
	if (t.HasRecords() || mayBlock(t.published)) && s.reserveOrBlock(t.messageBatch, t.orderKeys, t.rooms, t.HasRecords()) {
		err = ErrFull
	} else {
		p, err = s.b.xa.prepareProposal(s.user.Login, id, t)
	}
	if err != nil {
		t.End(proposal.Canceled)
		return false, fmt.Errorf("%w: the transaction was rolled back: %w", ErrTransaction, err)
	}
	return true, s.submitProposal(p, []Op{{OpPrepare, receipt, false}})
}

// prepareProposal adds t to the table and returns the proposal that stores it. On success the table
// owns t.
func (xa *xaTable) prepareProposal(login, id string, t *transaction) (*messageBatch, error) {
	if err := t.confirmAcks((*queue.Queue).Prepare); err != nil {
		return nil, err
	}
	x := newPreparedTx(id, login, xa.b.cfg.Now().UnixMilli(), t)
	m := record.Message{ID: id, Timestamp: x.since, Priority: destination.PriorityNormal, Headers: []record.HeaderField{{Name: headerLogin, Value: login}}}
	if addAckRecords(&t.Proposal, t.heldAcks); t.HasRecords() {
		batch := t.TakeBatch()
		m.Body = batch.Seal(0, 0, 0, xa.b.cfg.Now(), batch.BodyChecksum())
		if err := x.countRecords(m.Body); err != nil {
			return nil, err
		}
	}
	if len(m.Body) > BodyMax {
		return nil, limit.Errorf(limit.Fixed, "the XA transaction is too large to prepare (%d bytes, limit %d)", len(m.Body), BodyMax)
	}
	if err := message.CheckSize(&m); err != nil {
		return nil, err
	}
	p := newBatch()
	p.Add(record.TypeEnqueue, record.Enqueue{Queue: destination.Prepared, Message: m}.AppendTo, len(m.Body)+1024)
	if err := p.Check(record.Savepoint{}); err != nil {
		return nil, err
	}
	if err := xa.addPrepared(x); err != nil {
		return nil, err
	}
	xa.b.inTransaction.Add(int64(t.Size() - t.memory)) // the batch is now in the log and no longer counts as memory
	t.memory = t.Size()
	p.Attach(proposal.ResourceFunc(func(o Outcome) {
		if o.End == Refused {
			t.End(proposal.Canceled)
			xa.removePrepared(x)
		}
		x.token <- struct{}{}
	}))
	return p, nil
}

// countRecords counts the sends and acks in a stored batch. It fails if the batch is malformed.
func (x *preparedTx) countRecords(batch []byte) error {
	for r, err := range recordsOf(batch) {
		if err != nil {
			return err
		}
		switch r := r.(type) {
		case record.Enqueue:
			x.sends++
		case record.Ack:
			x.acks += len(r.Sequences)
		}
	}
	return nil
}

// recordsOf iterates over the batch stored in a prepared transaction. It yields record.Enqueue and
// record.Ack values. It yields a reference as the equivalent record.Enqueue, whose headers are valid
// until the next record.
func recordsOf(batch []byte) func(yield func(any, error) bool) {
	return func(yield func(any, error) bool) {
		if len(batch) == 0 { // the transaction affects only in-memory queues
			return
		}
		if _, err := record.Verify(batch); err != nil {
			yield(nil, err)
			return
		}
		var shared record.SharedBody
		for r := range record.Records(batch) {
			var body any
			var err error
			switch r.Type {
			case record.TypeEnqueue:
				body, err = record.ParseEnqueue(r.Body)
			case record.TypeSharedBody:
				if shared, err = record.DecodeSharedBody(r); err == nil {
					continue
				}
			case record.TypeReference:
				var m record.MoveReference
				m, err = shared.DecodeReference(r)
				body = shared.View(&m.Reference)
			case record.TypeAck:
				body, err = record.ParseAck(r.Body)
			default:
				err = fmt.Errorf("unexpected %s record in a transaction", r.Type)
			}
			if !yield(body, err) || err != nil {
				return
			}
		}
	}
}

func (xa *xaTable) addPrepared(x *preparedTx) error {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	switch {
	case xa.byID[branch{x.login, x.id}] != nil:
		return fmt.Errorf("a prepared transaction with ID %q already exists", x.id)
	case len(xa.byID) >= xa.b.cfg.Prepared && !x.recovered:
		return limit.Errorf("--max-prepared-transactions", "the cluster already has the maximum of %d prepared transactions; commit or roll back some of them (see \"baton transaction list\")", xa.b.cfg.Prepared)
	}
	xa.byID[branch{x.login, x.id}] = x
	return nil
}

// preparedBy returns the user that prepared a stored transaction.
func preparedBy(m *record.Message) string {
	if len(m.Headers) == 0 {
		return ""
	}
	return m.Headers[0].Value
}

func (xa *xaTable) markIndexed(entry Entry, m *record.Message) {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	if x := xa.byID[branch{preparedBy(m), m.ID}]; x != nil && x.entry.Sequence == 0 {
		x.entry = entry
		close(x.indexed)
	}
}

// Decide commits or rolls back a transaction that the session's user has prepared. It returns
// ErrTransaction if the ID is unknown or already decided. It may also return ErrClosed.
func (s *Session) Decide(id string, commit bool, receipt string) error {
	if err := s.Flush(); err != nil {
		return err
	}
	p, err := s.b.xa.decisionProposal(s.ctx, s.b.xa.findOwned(s.user.Login, id), id, commit)
	if err != nil {
		return cmp.Or(s.ctx.Err(), err)
	}
	return s.submitProposal(p, []Op{{OpDecide, receipt, false}})
}

// decisionProposal returns the proposal that commits or rolls back x. If the proposal is refused, x
// stays prepared. The caller must publish the proposal's in-memory messages after its outcome.
func (xa *xaTable) decisionProposal(ctx context.Context, x *preparedTx, id string, commit bool) (*messageBatch, error) {
	unknown := fmt.Errorf("%w: no prepared transaction has the ID %q", ErrTransaction, id)
	if x == nil || !x.acquireToken(ctx) {
		return nil, cmp.Or(ctx.Err(), unknown)
	}
	p := newBatch()
	p.Attach(proposal.ResourceFunc(func(o Outcome) {
		if o.Stored() {
			xa.removePrepared(x)
			if !commit {
				o = proposal.Canceled
			}
			x.End(o)
			p.published = x.published
		}
		x.token <- struct{}{}
	}))
	if err := xa.addDecision(ctx, &p.Proposal, x, commit); err != nil {
		p.End(proposal.Canceled)
		return nil, err
	}
	return p, nil
}

// addDecision adds the removal of the prepared transaction to p. For a commit it also adds the
// transaction's records.
func (xa *xaTable) addDecision(ctx context.Context, p *proposal.Proposal, x *preparedTx, commit bool) error {
	select {
	case <-x.indexed:
	case <-ctx.Done():
		return ctx.Err()
	}
	p.Add(record.TypeAck, record.Ack{Queue: destination.Prepared, Sequences: []record.Sequence{x.entry.Sequence}}.AppendTo, x.entry.Size+1024)
	if !commit {
		return nil
	}
	e, gone, err := xa.b.store.Read(destination.Prepared, x.entry.Sequence, x.entry.Position)
	if err != nil {
		return err
	}
	if gone {
		return fmt.Errorf("%w: %q was already committed or rolled back", ErrTransaction, x.id)
	}
	for r, err := range recordsOf(e.Message.Body) {
		if err != nil {
			return fmt.Errorf("%w: prepared transaction %q is unreadable and can only be rolled back: %w", ErrTransaction, x.id, err)
		}
		// A transaction recovered after a failover has not reserved queue capacity yet.
		if r, is := r.(record.Enqueue); is && x.recovered {
			if name, _ := destination.SplitLevel(r.Queue); destination.Consumable(name) {
				xa.b.forceReserve(p, name, &r.Message)
			}
		}
	}
	if len(e.Message.Body) > 0 {
		for r := range record.Records(e.Message.Body) {
			p.Add(r.Type, func(b []byte) []byte { return append(b, r.Body...) }, 0) // references stay valid, because all records are copied in order
		}
	}
	return p.Check(record.Savepoint{})
}

// listPrepared returns the prepared transactions, oldest first. It qualifies an ID that several
// users have chosen.
func (xa *xaTable) listPrepared() []adminapi.Transaction {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	list := make([]adminapi.Transaction, 0, len(xa.byID))
	users := map[string]int{}
	for b := range xa.byID {
		users[b.name]++
	}
	for x := range maps.Values(xa.byID) {
		id := x.id
		if users[id] > 1 {
			id = x.qualifiedID()
		}
		list = append(list, adminapi.Transaction{ID: id, Login: x.login, Prepared: adminapi.UnixMilli(x.since), Sends: x.sends, Acks: x.acks})
	}
	slices.SortFunc(list, func(x, y adminapi.Transaction) int {
		return cmp.Or(cmp.Compare(x.Prepared, y.Prepared), cmp.Compare(x.ID, y.ID))
	})
	return list
}

// A branch identifies an XA transaction. A coordinator may use and end it through any
// connection of the same login. The transaction belongs to the session that began it, counts toward
// that session's limits, and ends with that session.
type branch struct{ login, name string }

// Join opens an XA transaction that all sessions of the same login can use and end. It does nothing
// if the transaction is already open. Errors: ErrTransaction, ErrClosed.
func (s *Session) Join(name, receipt string) error {
	if !s.IsOpen(name) {
		if err := s.open.beginTransaction(name, true); err != nil {
			return err
		}
	}
	return s.addOp(Op{OpBegin, receipt, true})
}

// LimitReplayedBranch rolls back an open XA transaction after the timeout, unless it has ended by
// then. It is for a branch that a reconnected client may have replayed although the transaction is
// already complete. It has no effect if the transaction already has a timeout. A transaction with
// acknowledgements is not rolled back, because clients do not replay acknowledgements.
func (s *Session) LimitReplayedBranch(name string, timeout time.Duration) {
	table, t := s.open.lockOwner(name)
	defer table.Unlock()
	if t == nil || t.timer != nil {
		return
	}
	t.timer = time.AfterFunc(timeout, func() {
		table.Lock()
		defer table.Unlock()
		if table.byName[name] != t || t.refused != nil || len(t.heldAcks)+len(t.nacks) > 0 {
			return
		}
		err := limit.Errorf(limit.Fixed, "the XA branch ended around a failover and was not prepared within %s", timeout)
		s.b.LogLimit(name, err)
		t.markFailed(err, proposal.Canceled)
	})
}

// IsOpen reports whether the named transaction is open and available to the session.
func (s *Session) IsOpen(name string) bool {
	table, t := s.open.lockOwner(name)
	table.Unlock()
	return t != nil
}

// lockOwner locks and returns the table that holds the named transaction, which may belong to
// another session. The transaction is nil if it is not open. The caller must unlock the table.
func (o *openTransactions) lockOwner(name string) (*openTransactions, *transaction) {
	table := o
	if table.Lock(); table.byName[name] == nil {
		if other, is := o.s.b.xa.branches.Load(branch{o.s.user.Login, name}); is {
			table.Unlock()
			table = other.(*openTransactions)
			table.Lock()
		}
	}
	return table, table.byName[name]
}

// removeLocked removes t from the table. The caller holds the table's lock.
func (o *openTransactions) removeLocked(t *transaction) {
	delete(o.byName, t.branch.name)
	o.s.b.xa.branches.CompareAndDelete(t.branch, o)
	if t.timer != nil {
		t.timer.Stop()
	}
}
