// Package brokertest provides an in-memory log, index and applier for testing the broker and the
// protocol servers. Tests control whether and when proposals commit.
package brokertest

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/storage"
	"baton/node/broker/internal/term"
	"baton/node/broker/policy"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// Log simulates a leader's log on top of the real index. It implements broker.Proposer,
// broker.Index and broker.Messages. By default a proposal commits immediately, on the caller's
// goroutine.
type Log struct {
	*index.Index
	clusterID string
	deadlines deadlineCache

	mu         sync.Mutex
	apply      sync.Mutex // serializes the application of batches
	broker     *broker.Broker
	brokers    int          // number of brokers whose tests are still running
	epoch      record.Epoch // number of calls of Broker; guarded by apply
	held       bool
	fault      error // if set, every proposal fails with this error
	onlyUrgent bool  // the disk is full
	waiting    []heldProposal
	proposed   int
	end        record.Position
	records    map[record.Position]record.Record // enqueue and move records by position
	reads      int
	readErr    error
	scanErr    error
	delayApply bool // set by DelayApply
	delayedErr error
	unapplied  [][]byte // stored but unapplied batches; guarded by apply
	refused    []error  // errors of permanently refused proposals
	raw        [][]byte // all sealed batches, in log order
}

// epochs counts the brokers created, so that each has a unique message ID prefix.
var epochs atomic.Uint64

type heldProposal struct {
	batch *record.Batch
	done  func(broker.Outcome)
}

// NewLog returns an empty log. It is closed when the tests of all its brokers have ended.
func NewLog() *Log {
	openRequests <- struct{}{}
	emptyIndex := <-opened
	return &Log{
		Index:     emptyIndex,
		clusterID: rand.Text(),
		records:   map[record.Position]record.Record{},
	}
}

// Policies returns a table that applies one policy to all queues and topics. The callback receives
// the default policy and may modify it.
func Policies(change func(*policy.Policy)) policy.Table {
	p := policy.Default()
	change(&p)
	return policy.Table{
		{Match: destination.Destination{Kind: destination.Queue, Pattern: true, Name: ">"}, Policy: p},
		{Match: destination.Destination{Kind: destination.Topic, Pattern: true, Name: ">"}, Policy: p},
	}
}

// Broker returns a broker that uses this log and is closed when the test ends. The optional
// callbacks modify its configuration. By default it redelivers without delay. A second call
// simulates a failover: the new broker starts from the applied state.
func (l *Log) Broker(t testing.TB, change ...func(*broker.Config)) *broker.Broker {
	l.apply.Lock()
	defer l.apply.Unlock()
	l.epoch++
	cfg := broker.Config{
		Proposer:  l,
		Index:     func() broker.Index { return l },
		Messages:  l,
		SpoolFS:   vfstest.NewMem(),
		IDPrefix:  fmt.Sprintf("test-%019d-", epochs.Add(1)),
		ClusterID: l.clusterID,
	}
	cfg.Policies = Policies(func(p *policy.Policy) { p.Redelivery.Delay = 0 })
	for _, f := range change {
		f(&cfg)
	}
	b, err := broker.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	l.mu.Lock()
	l.broker = b
	l.brokers++
	l.mu.Unlock()
	t.Cleanup(func() {
		b.Close()
		l.releaseIndex()
	})
	return b
}

// KeepMarks is a callback for Broker that makes the broker keep delivery marks, which it proposes in the background.
// The test must close each broker before it creates the next one.
func (l *Log) KeepMarks(c *broker.Config) {
	c.Epoch = l.epoch
	c.PreviousEpoch = l.epoch - 1
}

// Hold makes later proposals wait for Commit, Fail or Release.
func (l *Log) Hold() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = true
}

// Release ends Hold and commits the waiting proposals in order.
func (l *Log) Release() {
	l.mu.Lock()
	l.held = false
	l.mu.Unlock()
	for l.Waiting() > 0 {
		l.Commit(1)
	}
}

// FailProposals makes all later proposals fail with err. A nil err restores normal operation.
func (l *Log) FailProposals(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = err
}

// AcceptOnlyUrgent sets whether the log has only its reserve. Proposals that are not urgent then fail with broker.ErrDiskFull.
func (l *Log) AcceptOnlyUrgent(only bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onlyUrgent = only
}

// FailReads makes message reads and index scans return the given errors.
func (l *Log) FailReads(message, scan error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readErr = message
	l.scanErr = scan
}

// Waiting returns the number of held proposals.
func (l *Log) Waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.waiting)
}

// WaitingBytes returns the total size of the held proposals.
func (l *Log) WaitingBytes() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.waiting {
		n += p.batch.Len()
	}
	return n
}

// Proposed returns the total number of proposals.
func (l *Log) Proposed() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.proposed
}

// Refused returns the errors of the permanently refused proposals.
func (l *Log) Refused() []error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.refused)
}

// Raw returns the sealed batches in the form that followers receive.
func (l *Log) Raw() [][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.raw)
}

// Dump returns the index's contents as text; see index.Index.Dump.
func (l *Log) Dump() (string, error) {
	l.apply.Lock()
	defer l.apply.Unlock()
	return l.Index.Dump()
}

// Reads returns the number of message reads from the log.
func (l *Log) Reads() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reads
}

// Propose implements broker.Proposer. It refuses an invalid batch. A valid batch is subject to Hold,
// DelayApply and FailProposals, in that order of precedence. Without them, it commits before Propose returns.
func (l *Log) Propose(b *record.Batch, done func(broker.Outcome)) {
	l.mu.Lock()
	l.proposed++
	fault := l.fault
	if l.onlyUrgent && !b.Urgent() {
		fault = broker.ErrDiskFull
	}
	held := l.held && b.Err() == nil
	delayApply := l.delayApply
	delayedErr := l.delayedErr
	if held {
		l.waiting = append(l.waiting, heldProposal{b, done})
	}
	l.mu.Unlock()

	if err := b.Err(); err != nil {
		l.mu.Lock()
		l.refused = append(l.refused, err)
		l.mu.Unlock()
		done(OutcomeOf(err))
		return
	}
	if held {
		return
	}

	switch {
	case delayApply:
		l.apply.Lock()
		l.unapplied = append(l.unapplied, l.writeBatch(b))
		outcome := OutcomeOf(delayedErr)
		outcome.Position = l.logEnd()
		l.apply.Unlock()
		done(outcome)
	case fault != nil:
		done(OutcomeOf(fault))
	default:
		l.commitBatch(b)
		done(broker.Outcome{})
	}
}

// OutcomeOf converts an error to the outcome that a Proposer would report.
func OutcomeOf(err error) broker.Outcome {
	o := broker.Outcome{End: broker.Deposed, Why: err}
	switch {
	case err == nil:
		o.End = broker.Committed
	case errors.Is(err, broker.ErrNoQuorum):
		o.End = broker.InDoubt
	case errors.Is(err, record.ErrRefused):
		o.End = broker.Refused
		o.Permanent = true
	case errors.Is(err, broker.ErrDiskFull), errors.Is(err, broker.ErrBusy):
		o.End = broker.Refused
	}
	return o
}

// DelayApply causes the log to store later proposals without applying them until CatchUp is called.
// Each proposal completes with err, which must be nil or broker.ErrNoQuorum.
func (l *Log) DelayApply(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delayApply = true
	l.delayedErr = err
}

// CatchUp ends DelayApply and applies the delayed batches.
func (l *Log) CatchUp() {
	l.apply.Lock()
	defer l.apply.Unlock()
	l.mu.Lock()
	l.delayApply = false
	l.mu.Unlock()
	for _, b := range l.unapplied {
		l.applyBatch(b, l.currentSink())
	}
	l.unapplied = nil
}

// popHeld removes and returns the oldest held proposal. It returns false if there is none.
func (l *Log) popHeld() (heldProposal, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == 0 {
		return heldProposal{}, false
	}
	p := l.waiting[0]
	l.waiting = l.waiting[1:]
	return p, true
}

// Commit commits the n oldest held proposals. It returns false if fewer than n were held.
func (l *Log) Commit(n int) bool {
	for range n {
		p, ok := l.popHeld()
		if !ok {
			return false
		}
		l.commitBatch(p.batch)
		p.done(broker.Outcome{})
	}
	return true
}

// CommitLate reports err for the oldest held proposal and then commits it anyway.
func (l *Log) CommitLate(err error) {
	if p, ok := l.popHeld(); ok {
		outcome := OutcomeOf(err)
		outcome.Position = l.logEnd() + record.Position(p.batch.Len())
		p.done(outcome)
		l.commitBatch(p.batch)
	}
}

func (l *Log) logEnd() record.Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.end
}

// Fail completes the n oldest held proposals with the error err. It returns false if fewer than n
// were held.
func (l *Log) Fail(n int, err error) bool {
	for range n {
		p, ok := l.popHeld()
		if !ok {
			return false
		}
		p.done(OutcomeOf(err))
	}
	return true
}

func (l *Log) commitBatch(batch *record.Batch) {
	l.apply.Lock()
	defer l.apply.Unlock()
	l.applyBatch(l.writeBatch(batch), l.currentSink())
}

// writeBatch seals a batch, appends it to the log and returns its bytes. It does not apply the batch. It keeps
// the records that hold or refer to a body for later reads.
func (l *Log) writeBatch(batch *record.Batch) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := batch.Seal(1, l.end, l.end, time.Now(), batch.BodyChecksum())
	l.end += record.Position(len(b))
	l.raw = append(l.raw, b)
	for r := range record.Records(b) {
		hasBody := r.Type == record.TypeEnqueue || r.Type == record.TypeMove || r.Type == record.TypeSharedBody
		if hasBody || r.Type.IsReference() {
			l.records[r.Position] = r
		}
	}
	return b
}

func (l *Log) applyBatch(b []byte, to index.Sink) {
	if err := l.Apply(b, to); err != nil {
		panic(err)
	}
}

// Apply applies sealed batches to the index; see index.Index.Apply. Calls must not overlap.
func (l *Log) Apply(b []byte, to index.Sink) error {
	l.deadlines.reset(true)
	defer l.deadlines.reset(false)
	return l.Index.Apply(b, to)
}

// Move rewrites a live message at a new position, as compaction does. The old position becomes unreadable. The
// broker is notified only if notify is set. Move panics if the message is not in the index.
func (l *Log) Move(name string, seq record.Sequence, notify bool) {
	l.apply.Lock()
	defer l.apply.Unlock()
	found, err := l.Index.Scan(name, seq, 1)
	if err != nil || len(found) == 0 || found[0].Sequence != seq {
		panic(fmt.Sprintf("brokertest: move of message %d of %q, which is not in the index: %v", seq, name, err))
	}
	from := found[0].Position
	e, err := l.readRecord(from)
	if err != nil {
		panic(err)
	}
	e.Message.Redeliveries = found[0].Redeliveries
	b := record.NewBatch(found[0].Size)
	b.Add(record.TypeMove, record.Move{Sequence: seq, From: from, Enqueue: e}.AppendTo)
	var sink index.Sink
	if notify {
		sink = l.currentSink()
	}
	l.applyBatch(l.writeBatch(b), sink)
	l.mu.Lock()
	delete(l.records, from)
	l.mu.Unlock()
}

// currentSink returns the newest broker, or a nil interface if there is none.
func (l *Log) currentSink() index.Sink {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broker == nil {
		return nil
	}
	return l.broker
}

// Each value in openRequests makes a goroutine outside any synctest bubble send a new index to opened. An index
// cannot be opened inside a bubble, because some of its goroutines run for a second after Close.
var (
	openRequests = make(chan struct{})
	opened       = openIndexes(openRequests)
)

func openIndexes(requests <-chan struct{}) <-chan *index.Index {
	c := make(chan *index.Index)
	go func() {
		for range requests {
			ix, err := index.Open(vfstest.NewMem(), "/index")
			if err != nil {
				panic(err)
			}
			c <- ix
		}
	}()
	return c
}

// Depth returns the number of live messages in a queue.
func (l *Log) Depth(name string) int {
	q, _ := l.Queue(name)
	return int(q.Depth)
}

// Scan implements broker.Index.
func (l *Log) Scan(name string, from record.Sequence, limit int) ([]broker.Entry, error) {
	if err := l.scanFault(); err != nil {
		return nil, err
	}
	return l.Index.Scan(name, from, limit)
}

// DueBefore implements broker.Index.
func (l *Log) DueBefore(t int64, after index.Due, limit int, match func(string) bool) ([]index.Due, error) {
	if err := l.scanFault(); err != nil {
		return nil, err
	}
	if l.deadlines.noneUpTo(t, l.Index) {
		return nil, nil
	}
	return l.Index.DueBefore(t, after, limit, match)
}

func (l *Log) scanFault() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.scanErr
}

// Enqueued implements broker.Messages.
func (l *Log) Enqueued(at record.Position) (record.Enqueue, error) {
	l.mu.Lock()
	l.reads++
	err := l.readErr
	l.mu.Unlock()
	if err != nil {
		return record.Enqueue{}, err
	}
	return l.readRecord(at)
}

// ReadAhead implements broker.Messages. It reads at most three messages, and stops at the first error.
func (l *Log) ReadAhead(at []record.Position) (list []record.Enqueue) {
	const readAheadMax = 3
	for _, p := range at[:min(len(at), readAheadMax)] {
		e, err := l.Enqueued(p)
		if err != nil {
			break
		}
		list = append(list, e)
	}
	return list
}

// readRecord returns the message at a log position, with its shared body resolved. It ignores FailReads.
func (l *Log) readRecord(at record.Position) (record.Enqueue, error) {
	l.mu.Lock()
	r, ok := l.records[at]
	l.mu.Unlock()
	if !ok {
		return record.Enqueue{}, fmt.Errorf("%w: no record at %d", record.ErrCorrupt, at)
	}
	return record.ResolveMessage(r, func(body record.Position) (record.SharedBody, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		return record.DecodeSharedBody(l.records[body])
	})
}

// Term returns a leadership term that uses this log, for the tests of a single feature. The term and the
// log are closed when the test ends.
func (l *Log) Term(t testing.TB) *term.Term { return l.TermWithClock(t, time.Now) }

// TermWithClock is like [Log.Term], but the term reads the time from now.
func (l *Log) TermWithClock(t testing.TB, now func() time.Time) *term.Term {
	tm := term.New(term.Config{
		Proposer:  l,
		Store:     storage.NewReader(func() storage.Index { return l }, l, func() {}),
		IDPrefix:  "test-",
		OnFailure: func(err error) { t.Error(err) },
		Now:       now,
		Logger:    slog.New(slog.DiscardHandler),
	})
	l.mu.Lock()
	l.brokers++
	l.mu.Unlock()
	t.Cleanup(func() {
		tm.Close()
		l.releaseIndex()
	})
	return tm
}

// releaseIndex closes the index when its last broker or term has ended.
func (l *Log) releaseIndex() {
	l.mu.Lock()
	l.brokers--
	last := l.brokers == 0
	l.mu.Unlock()
	if last {
		l.apply.Lock()
		defer l.apply.Unlock()
		l.Index.Close()
	}
}

// Enqueue commits a message to a stored queue.
func (l *Log) Enqueue(queue string, m record.Message) {
	p := &proposal.Proposal{}
	const sizeHint = 1024
	p.Add(record.TypeEnqueue, record.Enqueue{Queue: queue, Message: m}.AppendTo, sizeHint)
	p.Submit(l)
}
