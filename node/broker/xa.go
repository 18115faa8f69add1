package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/store/record"
)

// preparedMax is how many transactions may be prepared and not decided.
const preparedMax = 1000

// headerLogin says in the log who has prepared a transaction.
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
	byID map[string]*preparation // prepared and undecided; guarded by mu
}

func newXATable(b *Broker) *xaTable { return &xaTable{b: b, byID: map[string]*preparation{}} }

// preparation is one of them. What it acknowledges stays in the queues, delivered to nobody,
// until somebody decides.
type preparation struct {
	*transaction        // what it holds in memory; its batch is in the log alone
	id           string // of the coordinator
	login        string // whose it is, "" if there are no logins
	since        int64  // when it was prepared, Unix milliseconds
	sends, acks  int    // messages
	inherited    bool   // from an earlier leadership

	turn  chan struct{} // a token: who has it decides
	over  bool          // it was decided, or not stored; for who has the token
	known chan struct{} // closed when entry is set: the applier has told of it
	entry Entry
}

// newPreparation returns one whose token is taken.
func newPreparation(id, login string, since int64, t *transaction) *preparation {
	return &preparation{transaction: t, id: id, login: login, since: since, turn: make(chan struct{}, 1), known: make(chan struct{})}
}

// acquire waits until nobody else decides. It is false if the transaction is over, or the
// context ends before.
func (x *preparation) acquire(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-x.turn:
	}
	if x.over {
		x.turn <- struct{}{}
	}
	return !x.over
}

// remove ends a transaction whose token the caller has.
func (xa *xaTable) remove(x *preparation) {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	x.over = true
	delete(xa.byID, x.id)
}

// find returns the prepared transaction with the ID, or nil.
func (xa *xaTable) find(id string) *preparation {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	return xa.byID[id]
}

// findOwned is like find, but ignores transactions that another login prepared.
func (xa *xaTable) findOwned(login, id string) *preparation {
	if x := xa.find(id); x != nil && x.login == login {
		return x
	}
	return nil
}

// IsPrepared says whether the session's login has prepared a transaction that was not
// decided yet. What else is sent for that is to be ignored: the client repeats itself.
func (s *Session) IsPrepared(id string) bool { return s.b.xa.findOwned(s.login, id) != nil }

// Prepared returns the transactions that the session's login has prepared, by id.
func (s *Session) Prepared() (ids []string) {
	for _, t := range s.b.xa.list() {
		if t.Login == s.login {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// Prepare stores an open transaction so that it can be committed later, by whomever
// and whatever fails meanwhile; its name becomes its id, which no other transaction of
// the broker may have. If it was prepared before, that is all. work is false if there was
// nothing in it: then it is over, and there is no receipt. Unlike Commit it does not wait for room in queues.
// Errors: ErrTransaction, and the transaction is rolled back; ErrClosed.
func (s *Session) Prepare(id, receipt string) (work bool, err error) {
	if x := s.b.xa.findOwned(s.login, id); x != nil {
		if !x.acquire(s.ctx) { // its outcome is known now
			return false, cmp.Or(s.ctx.Err(), fmt.Errorf("%w: %q could not be prepared", ErrTransaction, id))
		}
		x.turn <- struct{}{}
		return true, s.added(Op{OpPrepare, receipt, true})
	}
	t, err := s.open.takeForCommit(id)
	if err != nil {
		return false, err
	}
	if t.batch == nil && len(t.published) == 0 && countOf(t.heldAcks)+countOf(t.nacks) == 0 {
		t.end(canceled)
		return false, nil
	}
	var p *proposal
	if (t.batch != nil || mayBlock(t.published)) && s.mustWait(t.proposal, t.places, t.rooms, t.batch != nil) {
		err = ErrFull
	} else {
		p, err = s.b.xa.prepare(s.login, id, t)
	}
	if err != nil {
		t.end(canceled)
		return false, fmt.Errorf("%w: it was rolled back: %w", ErrTransaction, err)
	}
	return true, s.propose(p, []Op{{OpPrepare, receipt, false}})
}

// prepare returns the proposal that stores a transaction, and enters that into the table.
func (xa *xaTable) prepare(login, id string, t *transaction) (*proposal, error) {
	if err := t.confirmAcks((*queue.Queue).Prepare); err != nil {
		return nil, err
	}
	x := newPreparation(id, login, xa.b.cfg.Now().UnixMilli(), t)
	m := record.Message{ID: id, Timestamp: x.since, Priority: destination.PriorityNormal, Headers: []record.HeaderField{{Name: headerLogin, Value: login}}}
	if t.addAckRecords(t.heldAcks); t.batch != nil {
		m.Body = t.batch.Seal(0, 0, 0, xa.b.cfg.Now(), t.batch.BodyChecksum())
		if err := x.count(m.Body); err != nil {
			return nil, err
		}
	}
	if err := checkSize(&m); err != nil {
		return nil, err
	}
	p := &proposal{}
	p.add(record.TypeEnqueue, record.Enqueue{Queue: destination.Prepared, Message: m}.AppendTo, len(m.Body)+1024)
	if err := p.check(record.Savepoint{}); err != nil {
		return nil, err
	}
	if err := xa.enter(x); err != nil {
		return nil, err
	}
	xa.b.inTransaction.Add(int64(t.bytes - t.memory)) // what is in the log needs no memory
	t.batch, t.memory = nil, t.bytes
	p.hold(endFunc(func(o Outcome) {
		if o.End == Refused {
			t.end(canceled)
			xa.remove(x)
		}
		x.turn <- struct{}{}
	}))
	return p, nil
}

// count counts what a batch sends and acknowledges. Error: it cannot be read.
func (x *preparation) count(batch []byte) error {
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

// recordsOf returns the records of a batch that was stored as the body of a message:
// values of record.Enqueue and record.Ack.
func recordsOf(batch []byte) func(yield func(any, error) bool) {
	return func(yield func(any, error) bool) {
		if len(batch) == 0 { // nothing of the transaction is for the log
			return
		}
		if _, err := record.Verify(batch); err != nil {
			yield(nil, err)
			return
		}
		for r := range record.Records(batch) {
			var body any
			var err error
			switch r.Type {
			case record.TypeEnqueue:
				body, err = record.ParseEnqueue(r.Body)
			case record.TypeAck:
				body, err = record.ParseAck(r.Body)
			default:
				err = fmt.Errorf("a record of %s in a transaction", r.Type)
			}
			if !yield(body, err) || err != nil {
				return
			}
		}
	}
}

func (xa *xaTable) enter(x *preparation) error {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	switch {
	case xa.byID[x.id] != nil:
		return fmt.Errorf("another one has the id %q", x.id)
	case len(xa.byID) >= preparedMax && !x.inherited:
		return fmt.Errorf("%d transactions are prepared and not decided, which is the limit; their coordinators must end them, or an operator", preparedMax)
	}
	xa.byID[x.id] = x
	return nil
}

// stored tells that a prepared transaction is in the index. e may be nil.
func (xa *xaTable) stored(entry Entry, e *record.Enqueue) {
	if e == nil {
		found, _, err := xa.b.store.read(destination.Prepared, entry.Sequence, entry.Position)
		if err != nil {
			xa.b.fail(fmt.Errorf("read a prepared transaction: %w", err))
			return
		}
		e = &found
	}
	xa.mu.Lock()
	defer xa.mu.Unlock()
	if x := xa.byID[e.Message.ID]; x != nil && x.entry.Sequence == 0 {
		x.entry = entry
		close(x.known)
	}
}

// Decide commits or rolls back a transaction that the session's login has prepared.
// Errors: ErrTransaction if there is none, which may mean that it was decided before;
// ErrClosed.
func (s *Session) Decide(id string, commit bool, receipt string) error {
	if err := s.Flush(); err != nil {
		return err
	}
	p, err := s.b.xa.decide(s.ctx, s.b.xa.findOwned(s.login, id), id, commit)
	if err != nil {
		return cmp.Or(s.ctx.Err(), err)
	}
	return s.propose(p, []Op{{OpDecide, receipt, false}})
}

// decide returns the proposal that ends a prepared transaction. If that is refused it
// is as before.
func (xa *xaTable) decide(ctx context.Context, x *preparation, id string, commit bool) (*proposal, error) {
	unknown := fmt.Errorf("%w: no transaction %q is prepared", ErrTransaction, id)
	if x == nil || !x.acquire(ctx) {
		return nil, cmp.Or(ctx.Err(), unknown)
	}
	p := &proposal{}
	p.hold(endFunc(func(o Outcome) {
		if o.Stored() {
			xa.remove(x)
			if !commit {
				o = canceled
			}
			x.end(o)
			xa.b.hand(x.published)
		}
		x.turn <- struct{}{}
	}))
	if err := xa.addDecision(ctx, p, x, commit); err != nil {
		p.end(canceled)
		return nil, err
	}
	return p, nil
}

// addDecision adds the removal of the prepared transaction to p. For a commit it also adds the
// transaction's records.
func (xa *xaTable) addDecision(ctx context.Context, p *proposal, x *preparation, commit bool) error {
	select {
	case <-x.known:
	case <-ctx.Done():
		return ctx.Err()
	}
	p.add(record.TypeAck, record.Ack{Queue: destination.Prepared, Sequences: []record.Sequence{x.entry.Sequence}}.AppendTo, x.entry.Size+1024)
	if !commit {
		return nil
	}
	e, gone, err := xa.b.store.read(destination.Prepared, x.entry.Sequence, x.entry.Position)
	if err != nil {
		return err
	}
	if gone {
		return fmt.Errorf("%w: %q was decided already", ErrTransaction, x.id)
	}
	for r, err := range recordsOf(e.Message.Body) {
		if err != nil {
			return fmt.Errorf("%w: what was prepared as %q cannot be read, it can only be rolled back: %w", ErrTransaction, x.id, err)
		}
		switch r := r.(type) {
		case record.Enqueue:
			if name, _ := destination.SplitLevel(r.Queue); x.inherited && destination.Consumable(name) { // else it has its room
				xa.b.admitAnyway(p, name, &r.Message)
			}
			p.add(record.TypeEnqueue, r.AppendTo, 0)
		case record.Ack:
			p.add(record.TypeAck, r.AppendTo, 0)
		}
	}
	return p.check(record.Savepoint{})
}

// list returns the transactions that are prepared and not decided, the oldest first.
func (xa *xaTable) list() []adminapi.Transaction {
	xa.mu.Lock()
	defer xa.mu.Unlock()
	list := make([]adminapi.Transaction, 0, len(xa.byID))
	for x := range maps.Values(xa.byID) {
		list = append(list, adminapi.Transaction{ID: x.id, Login: x.login, Prepared: x.since, Sends: x.sends, Acks: x.acks})
	}
	slices.SortFunc(list, func(x, y adminapi.Transaction) int {
		return cmp.Or(cmp.Compare(x.Prepared, y.Prepared), cmp.Compare(x.ID, y.ID))
	})
	return list
}
