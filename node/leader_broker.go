package node

import (
	"errors"

	"baton/node/broker"
	"baton/repl"
	"baton/store"
	"baton/store/index"
	"baton/store/record"
)

// Propose implements [broker.Proposer]. It refuses a batch that a running member could not decode.
func (l *leadership) Propose(b *record.Batch, done func(broker.Outcome)) {
	if err := l.checkRecordFormat(b); err != nil {
		done(broker.Outcome{End: broker.Refused, Why: err})
		return
	}
	l.leader.Propose(b, func(err error) {
		if err == nil {
			l.commits.Add(1)
		}
		done(outcomeOf(err))
	})
}

// outcomeOf maps an error from [repl.Leader.Propose] to the broker's outcome.
func outcomeOf(err error) broker.Outcome {
	switch {
	case err == nil:
		return broker.Outcome{}
	case errors.Is(err, repl.ErrNoQuorum):
		return broker.Outcome{End: broker.InDoubt, Why: broker.ErrNoQuorum}
	case errors.Is(err, repl.ErrFull):
		return broker.Outcome{End: broker.Refused, Why: broker.ErrDiskFull}
	case errors.Is(err, repl.ErrOverloaded), errors.Is(err, repl.ErrTransferring):
		return broker.Outcome{End: broker.Refused, Why: broker.ErrBusy}
	case errors.Is(err, record.ErrRefused):
		return broker.Outcome{End: broker.Refused, Why: err, Permanent: true}
	}
	return broker.Outcome{End: broker.Deposed, Why: err}
}

// proposeAndWait proposes an internal batch and waits for its commit. After an error, the batch may
// still be committed.
func (l *leadership) proposeAndWait(b *record.Batch) error {
	if err := l.checkRecordFormat(b); err != nil {
		return err
	}
	done := make(chan error, 1)
	l.leader.Propose(b, func(err error) { done <- err })
	select {
	case err := <-done:
		if errors.Is(err, repl.ErrStopped) {
			return l.ctx.Err()
		}
		return err
	case <-l.ctx.Done():
		return l.ctx.Err()
	}
}

// brokerIndex adapts the store's index for the broker. It looks up the index on every call, because
// the store replaces a corrupt index.
type brokerIndex struct{ store *store.Store }

func (b brokerIndex) Queues() []broker.QueueInfo {
	return mapSlice(b.store.Index().Queues(), queueInfo)
}

func mapSlice[A, B any](list []A, to func(A) B) []B {
	out := make([]B, len(list))
	for i, x := range list {
		out[i] = to(x)
	}
	return out
}

func (b brokerIndex) Queue(name string) (broker.QueueInfo, bool) {
	q, ok := b.store.Index().Queue(name)
	return queueInfo(q), ok
}

func queueInfo(q index.QueueInfo) broker.QueueInfo {
	return broker.QueueInfo{Name: q.Name, Depth: q.Depth, Bytes: q.Bytes, Enqueued: q.Enqueued, Acked: q.Acked,
		Duplicates: q.Duplicates, NextSequence: q.Next, FirstSequence: q.Head}
}

func (b brokerIndex) Scan(queue string, from record.Sequence, limit int) ([]broker.Entry, error) {
	list, err := b.store.Index().Scan(queue, from, limit)
	if errors.Is(err, index.ErrNoQueue) {
		return nil, nil // a missing queue has no messages
	}
	return mapSlice(list, brokerEntry), err
}

func brokerEntry(e index.Entry) broker.Entry {
	return broker.Entry{Sequence: e.Seq, Position: e.Position, Size: e.Size, Timestamp: e.Timestamp,
		Deadline: e.Deadline, Redeliveries: e.Redeliveries}
}

func (b brokerIndex) DueBefore(t int64, after broker.Due, limit int) ([]broker.Due, error) {
	from := index.Due{QueueID: after.QueueID, Entry: index.Entry{Seq: after.Sequence, Deadline: after.Deadline}}
	list, err := b.store.Index().DueBefore(t, from, limit)
	return mapSlice(list, func(d index.Due) broker.Due {
		return broker.Due{Queue: d.Queue, QueueID: d.QueueID, Entry: brokerEntry(d.Entry)}
	}), err
}

func (b brokerIndex) Paused() []string { return b.store.Index().Paused() }

func (b brokerIndex) Subscriptions() []broker.Durable {
	return mapSlice(b.store.Index().Subscriptions(), func(s index.Subscription) broker.Durable { return broker.Durable(s) })
}
