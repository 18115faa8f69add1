package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/node/sleep"
	"baton/store/record"
	"baton/store/record/reuse"
)

// End says how a proposal ended.
type End uint8

// The four ends of a proposal.
const (
	Committed End = iota // on a quorum: it is or will be applied
	Refused              // nothing of it is in the log
	InDoubt              // it is in the log and was not committed in time; it will be if this leadership lasts
	Deposed              // this node leads no more; what became of it is for the next leader to know
)

// Outcome is what became of a proposal.
type Outcome struct {
	End End
	Why error // for people; set unless it is committed
	// Never says of one that was refused that no log will ever take it.
	Never bool

	unproposed bool // the broker ended the proposal without passing it to the Proposer
	requeue    bool // return a transaction's messages to their queues, not to their consumers
}

// Outcomes of proposals that the broker ends itself.
var (
	// canceled returns the messages of a transaction to their consumers as unacknowledged.
	canceled = Outcome{End: Refused, Why: context.Canceled, unproposed: true}
	// abandoned requeues the messages of a transaction whose client is gone or has timed out.
	abandoned = Outcome{End: Refused, Why: ErrClosed, unproposed: true, requeue: true}
)

// Err is nil if the proposal was committed.
func (o Outcome) Err() error { return o.Why }

// Stored says whether it is in the log of this leadership.
func (o Outcome) Stored() bool { return o.End == Committed || o.End == InDoubt }

// A proposal is a batch for the log, together with the resources that were acquired for it.
//
// Attach each resource with hold when it is acquired. The owner of a proposal must propose it,
// pass it to another owner, or call end. end runs exactly once and releases all resources.
type proposal struct {
	batch *record.Batch // nil if there are no records
	acks  []*acked      // acknowledgements that seal adds to the batch
	held  []holding
	// published holds the messages for in-memory queues, and their reservations. After end it
	// holds only the messages that the owner must pass to Broker.hand.
	published      []publication
	bytes          int  // total size of published
	publishInDoubt bool // keep published after InDoubt, because the owner waits for the commit
	sealed         bool
	ended          bool
}

// holding is something that a proposal has taken: room, or messages.
type holding interface {
	// end gives it back or uses it up. It does not block.
	end(Outcome)
}

// endFunc is a holding that is no more than what its end does.
type endFunc func(Outcome)

func (f endFunc) end(o Outcome) { f(o) }

func (p *proposal) hold(h holding) { p.held = append(p.held, h) }

// releaseSince releases and detaches all resources except the first n.
func (p *proposal) releaseSince(n int) {
	for _, h := range p.held[n:] {
		h.end(canceled)
	}
	p.held = slices.Delete(p.held, n, len(p.held))
}

// takeResources moves the resources and publications of from to p.
func (p *proposal) takeResources(from *proposal) {
	for i := range from.published {
		p.bytes += from.published[i].Size
	}
	p.held, p.published = append(p.held, from.held...), append(p.published, from.published...)
	clear(from.held)
	clear(from.published)
	from.held, from.published = from.held[:0], from.published[:0]
}

// add adds a record to the batch, which is made for size bytes if there is none.
func (p *proposal) add(t record.Type, encode func([]byte) []byte, size int) {
	p.open(size).Add(t, encode)
}

func (p *proposal) open(size int) *record.Batch {
	if p.batch == nil {
		p.batch = reuse.NewBatch(size)
	}
	return p.batch
}

// size is what the proposal has in memory, in bytes.
func (p *proposal) size() int {
	if p.batch == nil {
		return p.bytes
	}
	return p.bytes + p.batch.Len()
}

// savepoint is the state of the batch, to which check can return.
func (p *proposal) savepoint() record.Savepoint {
	if p.batch == nil {
		return record.Savepoint{}
	}
	return p.batch.Savepoint()
}

// check takes out what was added to the batch since a savepoint if the log would
// not take it. Error: ErrMessageSize.
func (p *proposal) check(since record.Savepoint) error {
	if p.batch == nil {
		return nil
	}
	err := p.batch.Err()
	if err == nil {
		return nil
	}
	p.rollBackTo(since)
	return fmt.Errorf("%w (%w)", ErrMessageSize, err)
}

func (p *proposal) rollBackTo(s record.Savepoint) {
	if p.batch == nil {
		return
	}
	if p.batch.RollbackTo(s); p.batch.Count() == 0 {
		p.batch = nil
	}
}

// acked is what a proposal acknowledges of one level of a queue.
type acked struct {
	d        *dispatcher
	priority uint8
	list     []*queue.Message
}

// end is for what the applier will not tell of.
func (a *acked) end(o Outcome) {
	switch {
	case a.d.inMemory && o.Stored():
		a.d.change(func(q *queue.Queue) { q.Done(a.list) })
	case o.End == Refused:
		a.d.change(func(q *queue.Queue) { q.AckRefused(a.list, a.d.b.cfg.Now()) })
	}
}

// byLevel adds messages of a queue to the sets of their levels.
func byLevel(sets []*acked, d *dispatcher, list []*queue.Message) []*acked {
	var set *acked
	for _, m := range list {
		if set == nil || set.priority != m.Priority {
			i := slices.IndexFunc(sets, func(a *acked) bool { return a.d == d && a.priority == m.Priority })
			if i < 0 {
				i = len(sets)
				sets = append(sets, &acked{d: d, priority: m.Priority})
			}
			set = sets[i]
		}
		set.list = append(set.list, m)
	}
	return sets
}

// seal adds the acks to the batch, once.
func (p *proposal) seal() {
	if !p.sealed {
		p.sealed = true
		p.addAckRecords(p.acks)
	}
}

// addAckRecords adds an ack record for each set that belongs to a persistent queue.
func (p *proposal) addAckRecords(sets []*acked) {
	for _, a := range sets {
		if len(a.list) == 0 || a.d.inMemory {
			continue
		}
		seqs := make([]record.Sequence, len(a.list))
		for i, m := range a.list {
			seqs[i] = m.Sequence
		}
		name := destination.Level(a.d.name, a.priority)
		p.add(record.TypeAck, record.Ack{Queue: name, Sequences: seqs}.AppendTo, 64+len(name)+6*len(seqs))
	}
}

// end tells everything that the proposal holds.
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
			x.releaseRoom()
			return true
		})
	}
	for _, a := range p.acks {
		a.end(o)
	}
	for _, h := range p.held {
		h.end(o)
	}
}

// proposeAndWait proposes work of the broker's own, or of an operator, and
// returns when its outcome is known.
func (b *Broker) proposeAndWait(ctx context.Context, p *proposal) Outcome {
	p.seal()
	ended := make(chan Outcome, 1)
	p.hold(endFunc(func(o Outcome) { ended <- o }))
	if p.batch == nil {
		p.end(Outcome{})
	} else {
		b.cfg.Proposer.Propose(p.batch, p.end)
	}
	select {
	case o := <-ended:
		return o
	case <-ctx.Done():
		return Outcome{End: InDoubt, Why: fmt.Errorf("the outcome is in doubt: %w", ctx.Err())}
	case <-b.ctx.Done():
		return Outcome{End: Deposed, Why: fmt.Errorf("the outcome is in doubt: %w", ErrClosed)}
	}
}

// retryInterval is the time after which what was refused is proposed again.
const retryInterval = time.Second

// proposeChore is proposeAndWait for work that the broker does again if it was
// refused: then it returns after a while. What no log takes is left undone.
func (b *Broker) proposeChore(p *proposal) Outcome {
	o := b.proposeAndWait(context.Background(), p)
	switch {
	case o.End != Refused:
	case o.Never: // each message was checked before
		b.cfg.Logger.Error("the log refused work of the broker's own; it is left undone until another node leads", "error", o.Why)
	case !sleep.For(b.ctx, retryInterval):
		return Outcome{End: Deposed, Why: ErrClosed}
	}
	return o
}

// Retryable says whether an error of Subscribe or Forget means that this node
// goes on leading, so that the client may try again.
func Retryable(err error) bool {
	return errors.Is(err, ErrNoQuorum) || errors.Is(err, ErrDiskFull) || errors.Is(err, ErrBusy)
}
