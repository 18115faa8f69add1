package broker

import (
	"context"
	"slices"
	"sync"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/store/record"
)

// Kind of an operation.
type Kind uint8

// Kinds of operations.
const (
	OpSend Kind = iota
	OpAck
	OpNack
	OpBegin
	OpCommit
	OpRollback
	OpPrepare
	OpDecide // if it is refused, the transaction stays prepared
)

// Op is an operation that a client may want a receipt for.
type Op struct {
	Kind    Kind
	Receipt string // "" if none is wanted
	// Local means that nothing of it was proposed: it is done, whatever becomes
	// of the operations that it is reported with.
	Local bool
}

// Session is the broker's side of one connection. It gathers what the
// connection's reader gives it into one proposal until Flush, so a client that
// sends ahead costs one batch for many frames.
type Session struct {
	b      *Broker
	client Client

	// For the reader alone.
	gathered *proposal
	hint     int // size of the last batch
	ops      []Op
	router   *router
	message  record.Message // the one that is being sent
	scratch  []byte
	// placesOf is scratch: where that message goes.
	placesOf []string
	aliases  map[destination.Destination]*temporary // of this session
	// identity is the client id, "" if the client gave none.
	identity string
	login    string // "" if there are none
	address  string // of the client, for the audit
	rights   Rights // nil: it may do everything

	mandatory bool // see RequireReceiver

	open     openTransactions
	onExpiry func() // may be nil
	blocked  blockedSends
	ctx      context.Context // ends with Abort, or with the broker
	cancel   context.CancelFunc

	mu struct {
		sync.Mutex
		changed *sync.Cond
		reports []*report // of what was proposed, oldest first
		bytes   int
		count   int
		subs    []*Subscription // those that have started
	}
}

// report is what a client is told of the operations of one proposal, in the
// order of the session. It is the last thing that the proposal holds.
type report struct {
	s        *Session
	ops      []Op
	proposal *proposal
	bytes    int
	held     int64 // of Broker.proposals
	outcome  Outcome
	done     bool
}

// NewSession begins a session. The caller must Close it.
func (b *Broker) NewSession(c Client) *Session {
	s := &Session{b: b, client: c, gathered: &proposal{}}
	s.ctx, s.cancel = context.WithCancel(b.ctx)
	s.blocked.init(s)
	s.open.s = s
	s.router = newRouter(b, s)
	s.mu.changed = sync.NewCond(&s.mu)
	return s
}

// Ack settles a message, or all up to it in mode Cumulative; in a transaction,
// when that commits. Errors: ErrUnknownMessage, ErrTransaction, ErrClosed.
func (s *Session) Ack(sub *Subscription, ref Ref, tx, receipt string) (err error) {
	if tx != "" {
		if _, err = s.settleIn(tx, sub, ref, false); err != nil {
			return err
		}
		return s.added(Op{OpAck, receipt, true})
	}
	if s.gathered.acks, err = sub.from.settle(s.gathered.acks, ref, queue.Settlement{}); err != nil {
		return err
	}
	return s.added(Op{OpAck, receipt, false})
}

// AckCounted is Ack in a transaction, without a receipt. It returns the number of messages
// that it added to the transaction, so that the caller can compare it with the client's count.
func (s *Session) AckCounted(sub *Subscription, ref Ref, tx string) (int, error) {
	return s.settleIn(tx, sub, ref, false)
}

// Nack gives a message back to its queue, or all up to it in mode Cumulative;
// in a transaction, when that commits. Errors: ErrUnknownMessage,
// ErrTransaction, ErrClosed.
func (s *Session) Nack(sub *Subscription, ref Ref, tx, receipt string) error {
	if tx != "" {
		if _, err := s.settleIn(tx, sub, ref, true); err != nil {
			return err
		}
	} else if _, err := sub.from.settle(nil, ref, queue.Settlement{Requeue: true}); err != nil {
		return err
	}
	return s.added(Op{OpNack, receipt, true})
}

// Release requeues messages at their original positions and marks them as redelivered. Unlike
// Nack, it does not count a failed delivery and applies no delay. failures is the number of
// failed deliveries that the client has counted; lower redelivery counts are raised to it.
// Errors: ErrUnknownMessage, ErrClosed.
func (s *Session) Release(sub *Subscription, ref Ref, failures uint32, receipt string) error {
	if _, err := sub.from.settle(nil, ref, queue.Settlement{Requeue: true, Release: true, Failures: failures}); err != nil {
		return err
	}
	return s.added(Op{OpNack, receipt, true})
}

// Expired is the cause for Reject of a message whose time to live has ended.
const Expired = queue.Expired

// Reject makes a message a dead letter, or all of a range, for a cause that is a sentence;
// Expired has its own policy. Errors: ErrUnknownMessage, ErrClosed.
func (s *Session) Reject(sub *Subscription, ref Ref, cause, receipt string) error {
	if _, err := sub.from.settle(nil, ref, queue.Settlement{Requeue: true, Reject: cause}); err != nil {
		return err
	}
	return s.added(Op{OpNack, receipt, true})
}

func (s *Session) added(op Op) error {
	s.ops = append(s.ops, op)
	p := s.gathered
	if len(s.ops) >= s.b.cfg.BatchRecords || p.bytes >= s.b.cfg.BatchBytes || p.batch != nil && p.batch.Len() >= s.b.cfg.BatchBytes {
		return s.Flush()
	}
	return nil
}

// Flush proposes what was gathered. It waits while too much of this session
// awaits its commit, which is the back-pressure on a client that sends ahead.
// Error: ErrClosed.
func (s *Session) Flush() error {
	if len(s.ops) == 0 {
		return nil
	}
	p, ops := s.gathered, s.ops
	s.gathered, s.ops = &proposal{}, make([]Op, 0, min(2*len(ops), s.b.cfg.BatchRecords))
	if p.seal(); p.batch != nil {
		s.hint = min(p.batch.Len(), s.b.cfg.BatchBytes)
	}
	return s.propose(p, ops)
}

// propose proposes something of this session, when there is room for it among
// what awaits its commit. The client is told how it ended. Error: ErrClosed.
func (s *Session) propose(p *proposal, ops []Op) error {
	p.seal()
	r := &report{s: s, ops: ops, proposal: p, bytes: p.size()}
	if !s.admit(r) {
		p.end(abandoned)
		return ErrClosed
	}
	p.hold(r)
	if p.batch == nil { // nothing of it is for the log
		p.end(Outcome{})
	} else {
		s.b.cfg.Proposer.Propose(p.batch, p.end)
	}
	return nil
}

// admit waits for room in the session's window, and in what all sessions may
// have under way, and enters a report into it.
func (s *Session) admit(r *report) bool {
	s.mu.Lock()
	for s.ctx.Err() == nil && len(s.mu.reports) > 0 &&
		(s.mu.bytes+r.bytes > s.b.cfg.InFlightBytes || s.mu.count+len(r.ops) > s.b.cfg.InFlight) {
		s.mu.changed.Wait()
	}
	s.mu.Unlock()
	var err error
	if r.held, err = s.b.proposals.acquire(s.ctx, r.bytes); err != nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		s.b.proposals.release(r.held)
		return false
	}
	s.mu.reports = append(s.mu.reports, r)
	s.mu.bytes += r.bytes
	s.mu.count += len(r.ops)
	return true
}

// end notes the outcome of a proposal and reports all that have ended, in the
// order in which they were proposed. It runs on the proposer's goroutine.
func (r *report) end(o Outcome) {
	s := r.s
	s.b.proposals.release(r.held)
	s.mu.Lock()
	defer s.mu.Unlock()
	r.done, r.outcome = true, o
	n := 0
	for ; n < len(s.mu.reports) && s.mu.reports[n].done; n++ {
		head := s.mu.reports[n]
		s.mu.reports[n] = nil
		s.mu.bytes -= head.bytes
		s.mu.count -= len(head.ops)
		s.b.hand(head.proposal.published)
		s.client.Answer(head.ops, head.outcome)
	}
	if s.mu.reports = s.mu.reports[n:]; len(s.mu.reports) == 0 {
		s.mu.reports = nil
	}
	if n > 0 {
		s.mu.changed.Broadcast()
	}
}

// Drain flushes and waits until everything that was proposed is settled; what
// waits for room in a queue is not. Error: ErrClosed.
func (s *Session) Drain() error {
	if err := s.Flush(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.ctx.Err() == nil && len(s.mu.reports) > 0 {
		s.mu.changed.Wait()
	}
	if s.ctx.Err() != nil {
		return ErrClosed
	}
	return nil
}

// Start attaches a subscription to its queue. Between this and Resume the
// client may be told that it is subscribed.
func (s *Session) Start(sub *Subscription) {
	sub.from.start()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.subs = append(s.mu.subs, sub)
}

// Unsubscribe ends a subscription; what it has not settled goes back to the
// queue. The client must refuse its deliveries before this.
func (s *Session) Unsubscribe(sub *Subscription) { s.unsubscribe(sub, queue.Left, queue.All) }

// UnsubscribeAt is Unsubscribe for a client that says which delivery was the last
// that anybody saw, by its tag: what came behind it was never delivered, the others count
// as redelivered.
func (s *Session) UnsubscribeAt(sub *Subscription, last uint64) { s.unsubscribe(sub, queue.Seen, last) }

func (s *Session) unsubscribe(sub *Subscription, why queue.Reason, last uint64) {
	sub.from.stop(why, last)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.subs = slices.DeleteFunc(s.mu.subs, func(x *Subscription) bool { return x == sub })
}

// Abort makes all waits of the session return. Anyone may call it.
func (s *Session) Abort() {
	s.cancel()
	s.mu.Lock() // so that nobody is between looking and waiting
	s.mu.changed.Broadcast()
	s.mu.Unlock()
	s.blocked.mu.Lock()
	defer s.blocked.mu.Unlock()
	s.blocked.changed.Broadcast()
}

// Leave proposes what is left, unless the session is aborted, rolls open
// transactions back and ends the subscriptions. Acks that await their commit
// stay as they are. broken says that the client did not mean to leave: the
// message that each consumer was at may be the reason, and counts as delivered
// in vain.
func (s *Session) Leave(broken bool) error {
	err := s.Flush()
	why := queue.Left
	if broken {
		why = queue.Lost
	}
	s.mu.Lock()
	subs := s.mu.subs
	s.mu.subs = nil
	s.mu.Unlock()
	for _, sub := range subs {
		sub.from.stop(why, queue.All)
	}
	s.open.abandonAll() // now, so that nothing of them comes back to those consumers
	return err
}

// Close is Leave, and ends the session when nothing waits for room in a queue
// any more, or by Abort: a client that is gone may count on what it sent.
func (s *Session) Close(broken bool) error {
	err := s.Leave(broken)
	s.blocked.waitUntilEmpty()
	s.Abort()
	s.CloseTemporaries()
	return err
}

// Finish waits until everything that the session was given is settled, also
// what waits for room. Error: ErrClosed.
func (s *Session) Finish() error {
	if err := s.Flush(); err != nil {
		return err
	}
	s.blocked.waitUntilEmpty()
	return s.Drain()
}
