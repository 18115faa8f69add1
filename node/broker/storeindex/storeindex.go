// Package storeindex presents the store's index as a [broker.Index].
package storeindex

import (
	"errors"

	"baton/node/broker"
	"baton/store/index"
	"baton/store/record"
)

// Adapter implements [broker.Index]. It is a function that returns the current index, because the
// store replaces a corrupt index.
type Adapter func() *index.Index

// Queues implements [broker.Index].
func (current Adapter) Queues() []broker.QueueInfo {
	return mapSlice(current().UnsortedQueues(), queueInfo)
}

func mapSlice[A, B any](list []A, to func(A) B) []B {
	out := make([]B, len(list))
	for i, x := range list {
		out[i] = to(x)
	}
	return out
}

// StoredBytes implements [broker.Index].
func (current Adapter) StoredBytes() uint64 { return current().TotalLiveBytes() }

// Queue implements [broker.Index].
func (current Adapter) Queue(name string) (broker.QueueInfo, bool) {
	q, ok := current().Queue(name)
	return queueInfo(q), ok
}

// SnapshotQueues implements [broker.Index].
func (current Adapter) SnapshotQueues() broker.QueueSnapshot {
	return queueSnapshot{current().SnapshotQueues()}
}

type queueSnapshot struct{ *index.QueueSnapshot }

func (s queueSnapshot) Queue(name string) (broker.QueueInfo, bool) {
	q, ok := s.QueueSnapshot.Queue(name)
	return queueInfo(q), ok
}

func queueInfo(q index.QueueInfo) broker.QueueInfo {
	return broker.QueueInfo{Name: q.Name, Depth: q.Depth, Bytes: q.Bytes, Enqueued: q.Enqueued, Acked: q.Acked,
		Duplicates: q.Duplicates, NextSequence: q.Next, FirstSequence: q.Head}
}

// Scan implements [broker.Index].
func (current Adapter) Scan(queue string, from record.Sequence, limit int) ([]broker.Entry, error) {
	list, err := current().Scan(queue, from, limit)
	if errors.Is(err, index.ErrNoQueue) {
		return nil, nil // a missing queue has no messages
	}
	return mapSlice(list, brokerEntry), err
}

func brokerEntry(e index.Entry) broker.Entry {
	return broker.Entry{Sequence: e.Sequence, Position: e.Position, Size: e.Size, Timestamp: e.Timestamp,
		Deadline: e.Deadline, Redeliveries: e.Redeliveries}
}

// DueBefore implements [broker.Index].
func (current Adapter) DueBefore(t int64, after broker.Due, limit int, match func(string) bool) ([]broker.Due, error) {
	from := index.Due{QueueID: after.QueueID, Entry: index.Entry{Sequence: after.Sequence, Deadline: after.Deadline}}
	list, err := current().DueBefore(t, from, limit, match)
	return mapSlice(list, func(d index.Due) broker.Due {
		return broker.Due{Queue: d.Queue, QueueID: d.QueueID, Entry: brokerEntry(d.Entry)}
	}), err
}

// Paused implements [broker.Index].
func (current Adapter) Paused() []string { return current().Paused() }

// Subscriptions implements [broker.Index].
func (current Adapter) Subscriptions() []broker.Durable {
	return mapSlice(current().UnsortedSubscriptions(), func(s index.Subscription) broker.Durable { return broker.Durable(s) })
}

// Claims implements [broker.Index].
func (current Adapter) Claims() []index.Claim { return current().Claims() }

// GroupSelectors implements [broker.Index].
func (current Adapter) GroupSelectors() []record.GroupSelector { return current().GroupSelectors() }
