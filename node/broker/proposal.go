package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"baton/node/broker/destination"
	"baton/node/broker/limit"
	"baton/node/broker/queue"
	"baton/node/sleep"
	"baton/store/record"
	"baton/store/record/reuse"
)

// End is the final state of a proposal.
type End uint8

// Final states of a proposal.
const (
	Committed End = iota // the batch is stored on a quorum and will be applied
	Refused              // no part of the batch is in the log
	InDoubt              // the quorum wait timed out; the batch still commits unless the leader changes
	Deposed              // leadership was lost; the next leader decides the result
)

// Outcome is the result of a proposal.
type Outcome struct {
	End End
	Why error // reason for the failure; nil if committed
	// Permanent is true if a refused batch is invalid, so that a retry cannot succeed.
	Permanent bool

	unproposed bool // the broker ended the proposal without passing it to the Proposer
	requeue    bool // return a transaction's messages to their queues, not to their consumers
}

// Outcomes of proposals that the broker ends itself.
var (
	// canceled is the outcome of a rollback. The transaction's messages return to their consumers
	// as unacknowledged.
	canceled = Outcome{End: Refused, Why: context.Canceled, unproposed: true}
	// abandoned is the outcome of a transaction that timed out or lost its client. Its messages are
	// requeued.
	abandoned = Outcome{End: Refused, Why: ErrClosed, unproposed: true, requeue: true}
)

// Err returns the reason for the failure, or nil if the proposal was committed.
func (o Outcome) Err() error { return o.Why }

// Stored reports whether the batch is in the current leader's log.
func (o Outcome) Stored() bool { return o.End == Committed || o.End == InDoubt }

// A proposal is a batch of log records together with the resources acquired for it. Attach each
// resource as soon as it is acquired. The owner of a proposal must propose it, transfer ownership,
// or call its end method. That method runs exactly once and releases all resources.
type proposal struct {
	batch     *record.Batch // nil if there are no records
	acks      []*ackSet     // acknowledgements that appendAcks adds to the batch
	resources []resource
	// published holds the messages for in-memory queues and their reservations. After the proposal
	// completes, the owner must pass the remaining messages to Broker.publishInMemory.
	published      []publication
	bytes          int  // total size of the messages for in-memory queues
	publishInDoubt bool // keep those messages after an InDoubt outcome; the owner awaits the commit
	acksAppended   bool
	ended          bool
}

// A resource is held by a proposal until it completes. Examples are reserved queue capacity and
// messages that are excluded from delivery.
type resource interface {
	// end releases or consumes the resource, depending on the outcome. It must not block.
	end(Outcome)
}

type resourceFunc func(Outcome)

func (f resourceFunc) end(o Outcome) { f(o) }

func (p *proposal) attachResource(h resource) { p.resources = append(p.resources, h) }

// releaseSince releases and detaches all resources except the first n.
func (p *proposal) releaseSince(n int) {
	for _, h := range p.resources[n:] {
		h.end(canceled)
	}
	p.resources = slices.Delete(p.resources, n, len(p.resources))
}

// takeResources transfers the resources and in-memory messages of another proposal to p.
func (p *proposal) takeResources(from *proposal) {
	for i := range from.published {
		p.bytes += from.published[i].Size
	}
	p.resources, p.published = append(p.resources, from.resources...), append(p.published, from.published...)
	clear(from.resources)
	clear(from.published)
	from.resources, from.published = from.resources[:0], from.published[:0]
}

// addRecord appends a record. The first call allocates the batch with the given capacity in bytes.
func (p *proposal) addRecord(t record.Type, encode func([]byte) []byte, size int) {
	p.ensureBatch(size).Add(t, encode)
}

func (p *proposal) ensureBatch(size int) *record.Batch {
	if p.batch == nil {
		p.batch = reuse.NewBatch(size)
	}
	return p.batch
}

// size returns the total size in bytes of the batch and the messages for in-memory queues.
func (p *proposal) size() int {
	if p.batch == nil {
		return p.bytes
	}
	return p.bytes + p.batch.Len()
}

// batchWork is the work at which a batch takes no further messages. It limits the time for which one
// batch of fan-out messages delays other clients.
const batchWork = 2048

// isFull reports whether the proposal has reached the given size in bytes, or batchWork.
func (p *proposal) isFull(bytes int) bool {
	return p.size() >= bytes || p.batch != nil && p.batch.Work() >= batchWork
}

// savepoint returns the current state of the batch, for checkBatch and rollBackTo.
func (p *proposal) savepoint() record.Savepoint {
	if p.batch == nil {
		return record.Savepoint{}
	}
	return p.batch.Savepoint()
}

// checkBatch returns ErrMessageSize if the batch contains an invalid record. In that case it also
// rolls the batch back to the savepoint.
func (p *proposal) checkBatch(since record.Savepoint) error {
	if p.batch == nil {
		return nil
	}
	err := p.batch.Err()
	if err == nil {
		return nil
	}
	p.rollBackTo(since)
	return limit.Errorf(limit.Fixed, "%w (%w)", ErrMessageSize, err)
}

func (p *proposal) rollBackTo(s record.Savepoint) {
	if p.batch == nil {
		return
	}
	if p.batch.RollbackTo(s); p.batch.Count() == 0 {
		p.batch = nil
	}
}

// An ackSet holds the acknowledged messages of one priority level of a queue.
type ackSet struct {
	d        *dispatcher
	priority uint8
	list     []*queue.Message
}

// end removes acknowledged messages from an in-memory queue, or requeues the messages if the ack
// was refused. The applier handles stored acks for persistent queues.
func (a *ackSet) end(o Outcome) {
	switch {
	case a.d.inMemory && o.Stored():
		a.d.updateQueue(func(q *queue.Queue) { q.Done(a.list) })
	case o.End == Refused:
		a.d.updateQueue(func(q *queue.Queue) { q.AckRefused(a.list, a.d.b.cfg.Now()) })
	}
}

// groupByLevel adds messages of a queue to the set for their priority, creating sets as needed.
func groupByLevel(sets []*ackSet, d *dispatcher, list []*queue.Message) []*ackSet {
	var set *ackSet
	for _, m := range list {
		if set == nil || set.priority != m.Priority {
			i := slices.IndexFunc(sets, func(a *ackSet) bool { return a.d == d && a.priority == m.Priority })
			if i < 0 {
				i = len(sets)
				sets = append(sets, &ackSet{d: d, priority: m.Priority})
			}
			set = sets[i]
		}
		set.list = append(set.list, m)
	}
	return sets
}

// appendAcks adds the records for p.acks to the batch. Later calls do nothing.
func (p *proposal) appendAcks() {
	if !p.acksAppended {
		p.acksAppended = true
		p.addAckRecords(p.acks)
	}
}

func (p *proposal) addAckRecords(sets []*ackSet) {
	for _, a := range sets {
		if len(a.list) == 0 || a.d.inMemory {
			continue
		}
		seqs := make([]record.Sequence, len(a.list))
		for i, m := range a.list {
			seqs[i] = m.Sequence
		}
		name := destination.Level(a.d.name, a.priority)
		p.addRecord(record.TypeAck, record.Ack{Queue: name, Sequences: seqs}.AppendTo, 64+len(name)+6*len(seqs))
	}
}

// end passes the outcome to every resource of the proposal. It panics if it is called twice.
func (p *proposal) end(o Outcome) {
	if p.ended {
		panic("broker: a proposal has ended twice")
	}
	p.ended = true
	if o.End != Committed && !(o.End == InDoubt && p.publishInDoubt) {
		p.published = slices.DeleteFunc(p.published, func(x publication) bool {
			if x.local && !o.unproposed {
				return false
			}
			x.releaseReservations()
			return true
		})
	}
	for _, a := range p.acks {
		a.end(o)
	}
	for _, h := range p.resources {
		h.end(o)
	}
}

// proposeAndWait proposes p outside any session and waits for the outcome. If ctx ends or the
// broker closes first, p may still commit.
func (b *Broker) proposeAndWait(ctx context.Context, p *proposal) Outcome {
	return b.awaitOutcome(ctx, b.startProposal(p))
}

// startProposal submits a proposal and returns the channel that receives its outcome.
func (b *Broker) startProposal(p *proposal) <-chan Outcome {
	p.appendAcks()
	ended := make(chan Outcome, 1)
	p.attachResource(resourceFunc(func(o Outcome) { ended <- o }))
	if p.batch == nil {
		p.end(Outcome{})
	} else {
		b.cfg.Proposer.Propose(p.batch, p.end)
	}
	return ended
}

func (b *Broker) awaitOutcome(ctx context.Context, ended <-chan Outcome) Outcome {
	select {
	case o := <-ended:
		return o
	case <-ctx.Done():
		return Outcome{End: InDoubt, Why: fmt.Errorf("the outcome is in doubt: %w", ctx.Err())}
	case <-b.ctx.Done():
		return Outcome{End: Deposed, Why: fmt.Errorf("the outcome is in doubt: %w", ErrClosed)}
	}
}

// retryInterval is the delay before a refused background proposal is retried.
const retryInterval = time.Second

// proposeMaintenance is proposeAndWait for background work that the caller retries. After a
// temporary refusal it sleeps for retryInterval. It logs a permanent refusal.
func (b *Broker) proposeMaintenance(p *proposal) Outcome {
	o := b.proposeAndWait(context.Background(), p)
	switch {
	case o.End != Refused:
	case o.Permanent: // a permanent refusal is unexpected, because each message was validated
		b.cfg.Logger.Error("the write-ahead log rejected an internal update; the next leader will retry it", "error", o.Why)
	case !sleep.For(b.ctx, retryInterval):
		return Outcome{End: Deposed, Why: ErrClosed}
	}
	return o
}

// Retryable reports whether an error from Subscribe or DeleteDurable is temporary, so that the
// client can retry on the same node.
func Retryable(err error) bool {
	return errors.Is(err, ErrNoQuorum) || errors.Is(err, ErrDiskFull) || errors.Is(err, ErrBusy)
}

// proposalMemory limits the total size of uncommitted proposals.
type proposalMemory struct {
	limit     int64
	semaphore *semaphore.Weighted
	used      atomic.Int64
	waiting   atomic.Int32
}

// proposalFree is the size limit in bytes for proposals that are exempt from the memory limit. The
// exemption ensures that acks never block.
const proposalFree = 16 << 10

func (m *proposalMemory) init(most int64) { m.limit, m.semaphore = most, semaphore.NewWeighted(most) }

// acquireBytes waits in FIFO order until n bytes are available, and returns the amount to release.
// A proposal larger than the limit takes the whole limit.
func (m *proposalMemory) acquireBytes(ctx context.Context, n int) (held int64, err error) {
	held = min(int64(n), m.limit)
	if !m.semaphore.TryAcquire(held) {
		if n <= proposalFree {
			return 0, nil
		}
		m.waiting.Add(1)
		defer m.waiting.Add(-1)
		if err := m.semaphore.Acquire(ctx, held); err != nil {
			return 0, err
		}
	}
	m.used.Add(held)
	return held, nil
}

func (m *proposalMemory) releaseBytes(held int64) {
	m.used.Add(-held)
	m.semaphore.Release(held)
}
