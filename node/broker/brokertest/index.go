package brokertest

import (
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
	return l.Adapter.Scan(name, from, limit)
}

// DueBefore implements broker.Index.
func (l *Log) DueBefore(t int64, after broker.Due, limit int) ([]broker.Due, error) {
	if err := l.scanFault(); err != nil {
		return nil, err
	}
	return l.Adapter.DueBefore(t, after, limit)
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
