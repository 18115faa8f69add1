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

// prepared are the transactions that a coordinator has prepared and not decided: the first
// half of a two-phase commit. Each is a message of the log's queue destination.Prepared,
// whose body is the batch that its commit will propose. So it survives this
// leadership and the client, and is replicated, moved and copied as all messages are.
type prepared struct {
	sync.Mutex
	byID map[string]*preparation
}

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

// drop ends a transaction whose token the caller has.
func (b *Broker) drop(x *preparation) {
	b.prepared.Lock()
	defer b.prepared.Unlock()
	x.over = true
	delete(b.prepared.byID, x.id)
}

// preparation returns a transaction of the session's login, nil if there is none.
func (s *Session) preparation(id string) *preparation {
	s.b.prepared.Lock()
	defer s.b.prepared.Unlock()
	if x := s.b.prepared.byID[id]; x != nil && x.login == s.login {
		return x
	}
	return nil
}

// IsPrepared says whether the session's login has prepared a transaction that was not
// decided yet. What else is sent for that is to be ignored: the client repeats itself.
func (s *Session) IsPrepared(id string) bool { return s.preparation(id) != nil }

// Prepared returns the transactions that the session's login has prepared, by id.
func (s *Session) Prepared() (ids []string) {
	for _, t := range s.b.Prepared() {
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
	if x := s.preparation(id); x != nil {
		if !x.acquire(s.ctx) { // its outcome is known now
			return false, cmp.Or(s.ctx.Err(), fmt.Errorf("%w: %q could not be prepared", ErrTransaction, id))
		}
		x.turn <- struct{}{}
		return true, s.added(Op{OpPrepare, receipt, true})
	}
	t, err := s.end(id)
	if err != nil {
		return false, err
	}
	if t.refused != nil {
		return false, fmt.Errorf("%w: %q was rolled back: %w", ErrTransaction, id, t.refused)
	}
	if err := s.Flush(); err != nil {
		t.rollBack(s.b, false)
		return false, err
	}
	if t.batch == nil && len(t.published) == 0 && countOf(t.acks)+countOf(t.nacks) == 0 {
		t.rollBack(s.b, true)
		return false, nil
	}
	if (t.batch != nil || mayBlock(t.published)) && s.mustWait(t.places, t.rooms, t.batch != nil, t.published) {
		err = ErrFull
		t.rooms = nil // nothing is reserved
	}
	var p *proposal
	if err == nil {
		p, err = s.prepare(id, t)
	}
	if err != nil {
		unreserve(t.rooms)
		t.rollBack(s.b, true)
		return false, fmt.Errorf("%w: it was rolled back: %w", ErrTransaction, err)
	}
	return true, s.propose(p, []Op{{OpPrepare, receipt, false}})
}

// prepare returns the proposal that stores a transaction, and enters that into the table.
func (s *Session) prepare(id string, t *transaction) (*proposal, error) {
	lost := 0
	for _, a := range t.acks {
		a.d.change(func(q *queue.Queue) {
			list, n := q.Prepare(t.number, a.list)
			a.list = list
			lost += n
		})
	}
	if lost > 0 {
		return nil, fmt.Errorf("%d of the messages that it acknowledges are gone from their queues", lost)
	}
	x := newPreparation(id, s.login, s.b.cfg.Now().UnixMilli(), t)
	m := record.Message{ID: id, Timestamp: x.since, Priority: destination.PriorityNormal, Headers: []record.HeaderField{{Name: headerLogin, Value: s.login}}}
	if t.seal(); t.batch != nil {
		m.Body = t.batch.Seal(0, 0, 0, s.b.cfg.Now(), t.batch.Prepare())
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
	if err := s.b.enter(x); err != nil {
		return nil, err
	}
	s.b.inTransaction.Add(int64(t.bytes - t.memory)) // what is in the log needs no memory
	t.batch, t.memory = nil, t.bytes
	p.hold(endFunc(func(o Outcome) {
		if o.End == Refused {
			unreserve(t.rooms)
			t.rollBack(s.b, true)
			s.b.drop(x)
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

func (b *Broker) enter(x *preparation) error {
	b.prepared.Lock()
	defer b.prepared.Unlock()
	switch {
	case b.prepared.byID[x.id] != nil:
		return fmt.Errorf("another one has the id %q", x.id)
	case len(b.prepared.byID) >= preparedMax && !x.inherited:
		return fmt.Errorf("%d transactions are prepared and not decided, which is the limit; their coordinators must end them, or an operator", preparedMax)
	}
	b.prepared.byID[x.id] = x
	return nil
}

// stored tells that a prepared transaction is in the index. e may be nil.
func (b *Broker) stored(entry Entry, e *record.Enqueue) {
	if e == nil {
		found, _, err := b.read(destination.Prepared, entry.Sequence, entry.Position)
		if err != nil {
			b.fail(fmt.Errorf("read a prepared transaction: %w", err))
			return
		}
		e = &found
	}
	b.prepared.Lock()
	defer b.prepared.Unlock()
	if x := b.prepared.byID[e.Message.ID]; x != nil && x.entry.Sequence == 0 {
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
	p, err := s.b.decide(s.ctx, s.preparation(id), id, commit)
	if err != nil {
		return cmp.Or(s.ctx.Err(), err)
	}
	return s.propose(p, []Op{{OpDecide, receipt, false}})
}

// DecidePrepared is Decide for an operator, whoever has prepared the transaction: its
// coordinator is lost. It returns when the outcome is known. Errors: ErrTransaction,
// those of a Proposer, of ctx, ErrClosed.
func (b *Broker) DecidePrepared(ctx context.Context, id string, commit bool) error {
	b.prepared.Lock()
	x := b.prepared.byID[id]
	b.prepared.Unlock()
	p, err := b.decide(ctx, x, id, commit)
	if err != nil {
		return err
	}
	return b.proposeAndWait(ctx, p).Err()
}

// decide returns the proposal that ends a prepared transaction. If that is refused it
// is as before.
func (b *Broker) decide(ctx context.Context, x *preparation, id string, commit bool) (*proposal, error) {
	unknown := fmt.Errorf("%w: no transaction %q is prepared", ErrTransaction, id)
	if x == nil || !x.acquire(ctx) {
		return nil, cmp.Or(ctx.Err(), unknown)
	}
	p, err := b.decision(ctx, x, commit)
	if err != nil {
		x.turn <- struct{}{}
		return nil, err
	}
	p.hold(endFunc(func(o Outcome) {
		if o.Stored() {
			b.drop(x)
			b.decided(x, commit, o.End == Committed)
		}
		x.turn <- struct{}{}
	}))
	return p, nil
}

func (b *Broker) decision(ctx context.Context, x *preparation, commit bool) (*proposal, error) {
	select {
	case <-x.known:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p := &proposal{}
	p.add(record.TypeAck, record.Ack{Queue: destination.Prepared, Sequences: []record.Sequence{x.entry.Sequence}}.AppendTo, x.entry.Size+1024)
	if !commit {
		return p, nil
	}
	e, gone, err := b.read(destination.Prepared, x.entry.Sequence, x.entry.Position)
	if err != nil {
		return nil, err
	}
	if gone {
		return nil, fmt.Errorf("%w: %q was decided already", ErrTransaction, x.id)
	}
	for r, err := range recordsOf(e.Message.Body) {
		if err != nil {
			return nil, fmt.Errorf("%w: what was prepared as %q cannot be read, it can only be rolled back: %w", ErrTransaction, x.id, err)
		}
		switch r := r.(type) {
		case record.Enqueue:
			if name, _ := destination.SplitLevel(r.Queue); x.inherited && destination.Consumable(name) { // else it has its room
				b.admitAnyway(p, name, &r.Message)
			}
			p.add(record.TypeEnqueue, r.AppendTo, 0)
		case record.Ack:
			p.add(record.TypeAck, r.AppendTo, 0)
		}
	}
	return p, p.check(record.Savepoint{})
}

// decided settles what a transaction had in memory. What it acknowledged in queues of
// the log goes when the applier tells of it.
func (b *Broker) decided(x *preparation, commit, certain bool) {
	if !commit {
		unreserve(x.rooms)
		x.rollBack(b, true)
		return
	}
	if certain {
		b.hand(x.published)
	} else {
		b.returnRoom(x.published)
	}
	for _, a := range x.transaction.acks {
		if a.d.inMemory {
			a.d.change(func(q *queue.Queue) {
				list, _ := q.AckHeld(x.number, a.list)
				q.Done(list)
			})
		}
	}
	for _, a := range x.nacks {
		a.d.change(func(q *queue.Queue) { q.RequeueHeld(x.number, a.list, b.cfg.Now()) })
	}
	b.inTransaction.Add(int64(-x.memory))
}

// Prepared returns the transactions that are prepared and not decided, the oldest first.
func (b *Broker) Prepared() []adminapi.Transaction {
	b.prepared.Lock()
	defer b.prepared.Unlock()
	list := make([]adminapi.Transaction, 0, len(b.prepared.byID))
	for x := range maps.Values(b.prepared.byID) {
		list = append(list, adminapi.Transaction{ID: x.id, Login: x.login, Prepared: x.since, Sends: x.sends, Acks: x.acks})
	}
	slices.SortFunc(list, func(x, y adminapi.Transaction) int {
		return cmp.Or(cmp.Compare(x.Prepared, y.Prepared), cmp.Compare(x.ID, y.ID))
	})
	return list
}

// loadPrepared takes over what was prepared under earlier leaders, when the queues are
// loaded and nobody is there yet. One that cannot be read is listed, so that an operator
// can roll it back; what it acknowledged is delivered again.
func (b *Broker) loadPrepared() error {
	info, _ := b.cfg.Index.Queue(destination.Prepared)
	if info.Depth == 0 {
		return nil
	}
	for from := info.FirstSequence; ; {
		list, err := b.cfg.Index.Scan(destination.Prepared, from, operateRecords)
		if err != nil || len(list) == 0 {
			return err
		}
		for _, entry := range list {
			from = entry.Sequence + 1
			e, gone, err := b.read(destination.Prepared, entry.Sequence, entry.Position)
			if err != nil {
				return err
			}
			if gone {
				continue
			}
			if err := b.inherit(entry, &e.Message); err != nil {
				b.cfg.Logger.Error("a prepared transaction cannot be read; roll it back", "id", e.Message.ID, "error", err)
			}
		}
	}
}

func (b *Broker) inherit(entry Entry, m *record.Message) error {
	t := &transaction{proposal: &proposal{}, number: b.lastTransaction.Add(1)}
	x := newPreparation(m.ID, "", m.Timestamp, t)
	if len(m.Headers) > 0 {
		x.login = m.Headers[0].Value
	}
	x.inherited, x.entry = true, entry
	close(x.known)
	x.turn <- struct{}{}
	if err := b.enter(x); err != nil {
		return err
	}
	if err := x.count(m.Body); err != nil {
		return err
	}
	for r := range recordsOf(m.Body) {
		ack, is := r.(record.Ack)
		if !is {
			continue
		}
		slices.Sort(ack.Sequences) // they are in the order of the acks
		found, err := b.alive(ack.Queue, ack.Sequences)
		if err != nil {
			return err
		}
		name, priority := destination.SplitLevel(ack.Queue)
		if d := b.find(name); d != nil {
			for _, e := range found {
				t.acks = byLevel(t.acks, d, []*queue.Message{d.queue.LoadPrepared(t.number, priority, e)})
			}
		}
	}
	return nil
}

// alive returns those messages of a name of the log that the index has. seqs rises.
func (b *Broker) alive(name string, seqs []record.Sequence) (found []Entry, err error) {
	for len(seqs) > 0 {
		list, err := b.cfg.Index.Scan(name, seqs[0], min(len(seqs), operateRecords))
		if err != nil {
			return nil, fmt.Errorf("read the index of %q: %w", name, err)
		}
		if len(list) == 0 {
			break
		}
		for _, e := range list {
			for len(seqs) > 0 && seqs[0] < e.Sequence {
				seqs = seqs[1:]
			}
			if len(seqs) > 0 && seqs[0] == e.Sequence {
				found, seqs = append(found, e), seqs[1:]
			}
		}
	}
	return found, nil
}
