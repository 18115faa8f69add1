package brokertest

import (
	"errors"
	"fmt"

	"baton/node/broker"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// opened supplies indexes that were opened outside any synctest bubble. Some goroutines of an index
// outlive Close by a second, which a bubble does not allow.
var opened = func() <-chan *index.Index {
	c := make(chan *index.Index)
	go func() {
		for {
			ix, err := index.Open(vfstest.NewMem(), "/index")
			if err != nil {
				panic(err)
			}
			c <- ix
		}
	}()
	return c
}()

func openIndex() *index.Index { return <-opened }

// Queues implements broker.Index.
func (l *Log) Queues() []broker.QueueInfo {
	var all []broker.QueueInfo
	for _, q := range l.index.Queues() {
		all = append(all, queueInfo(q))
	}
	return all
}

// Queue implements broker.Index.
func (l *Log) Queue(name string) (broker.QueueInfo, bool) {
	q, ok := l.index.Queue(name)
	return queueInfo(q), ok
}

func queueInfo(q index.QueueInfo) broker.QueueInfo {
	return broker.QueueInfo{Name: q.Name, Depth: q.Depth, Bytes: q.Bytes, Enqueued: q.Enqueued, Acked: q.Acked,
		Duplicates: q.Duplicates, NextSequence: q.Next, FirstSequence: q.Head}
}

// Depth returns the number of live messages in a queue.
func (l *Log) Depth(name string) int {
	q, _ := l.Queue(name)
	return int(q.Depth)
}

// Scan implements broker.Index.
func (l *Log) Scan(name string, from record.Sequence, limit int) ([]broker.Entry, error) {
	l.mu.Lock()
	err := l.scanErr
	l.mu.Unlock()
	if err != nil {
		return nil, err
	}
	list, err := l.index.Scan(name, from, limit)
	if errors.Is(err, index.ErrNoQueue) {
		return nil, nil
	}
	var found []broker.Entry
	for _, e := range list {
		found = append(found, brokerEntry(e))
	}
	return found, err
}

func brokerEntry(e index.Entry) broker.Entry {
	return broker.Entry{Sequence: e.Seq, Position: e.Position, Size: e.Size, Timestamp: e.Timestamp,
		Deadline: e.Deadline, Redeliveries: e.Redeliveries}
}

// DueBefore implements broker.Index.
func (l *Log) DueBefore(t int64, after broker.Due, limit int) ([]broker.Due, error) {
	l.mu.Lock()
	err := l.scanErr
	l.mu.Unlock()
	if err != nil {
		return nil, err
	}
	list, err := l.index.DueBefore(t, index.Due{QueueID: after.QueueID,
		Entry: index.Entry{Seq: after.Sequence, Deadline: after.Deadline}}, limit)
	var due []broker.Due
	for _, d := range list {
		due = append(due, broker.Due{Queue: d.Queue, QueueID: d.QueueID, Entry: brokerEntry(d.Entry)})
	}
	return due, err
}

// Paused implements broker.Index.
func (l *Log) Paused() []string { return l.index.Paused() }

// Subscriptions implements broker.Index.
func (l *Log) Subscriptions() []broker.Durable {
	var all []broker.Durable
	for _, s := range l.index.Subscriptions() {
		all = append(all, broker.Durable{Subscribe: s.Subscribe, Position: s.Position})
	}
	return all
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

// ReadAhead implements broker.Messages.
func (l *Log) ReadAhead(at []record.Position) (list []record.Enqueue) {
	for _, p := range at[:min(len(at), 3)] {
		e, err := l.Enqueued(p)
		if err != nil {
			break
		}
		list = append(list, e)
	}
	return list
}

func (l *Log) readRecord(at record.Position) (record.Enqueue, error) {
	l.mu.Lock()
	r, ok := l.records[at]
	l.mu.Unlock()
	if !ok {
		return record.Enqueue{}, fmt.Errorf("%w: no record at %d", record.ErrCorrupt, at)
	}
	return record.ParseMessage(r)
}
