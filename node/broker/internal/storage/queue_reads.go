package storage

import (
	"fmt"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/internal/queue"
	"baton/node/broker/jms"
	"baton/node/broker/selector"
	"baton/store/record"
)

// This file performs the reads that a queue.Queue requests. The name is that of the queue.

// Load reads messages from the log before they are assigned, because the choice of consumer
// may depend on their headers. It passes each to loaded, or nil if the message is gone.
func (st *Reader) Load(name string, reads []queue.Read, loaded func(queue.Read, *record.Message) (more bool)) (err error) {
	at := make([]record.Position, len(reads))
	for i, r := range reads {
		at[i] = r.Position
	}
	var ahead []record.Enqueue // records already read for the following entries
	for i, r := range reads {
		if len(ahead) == 0 {
			ahead = st.messages.ReadAhead(at[i:])
		}
		var e record.Enqueue
		if len(ahead) > 0 {
			e = ahead[0]
			ahead = ahead[1:]
		}
		gone := false
		if e.Queue != destination.Level(name, r.Priority) { // the read-ahead failed or the record has moved
			e, gone, err = st.readMessage(name, &r)
			if err != nil {
				return err
			}
		}
		m := &e.Message
		if gone {
			m = nil
		}
		if !loaded(r, m) {
			break
		}
	}
	return nil
}

// readCandidates reads the index entries that a selector scan needs.
func (st *Reader) readCandidates(name string, k *queue.SelectorScan) (err error) {
	var found []queue.Entry
	switch {
	case k.Scan.Limit > 0:
		found, err = st.ScanQueue(name, k.Scan)
	case len(k.Lookup) > 0:
		found, err = st.Lookup(destination.Level(name, k.Scan.Priority), k.Lookup)
	default:
		return nil
	}
	k.AddCandidates(found)
	return err
}

// ScanQueue reads index entries of one priority level.
func (st *Reader) ScanQueue(name string, s queue.Scan) ([]queue.Entry, error) {
	found, err := st.Index().Scan(destination.Level(name, s.Priority), s.From, s.Limit)
	if err != nil {
		return nil, fmt.Errorf("cannot scan the index from sequence %d: %w", s.From, err)
	}
	return found, nil
}

func (st *Reader) readMessage(name string, r *queue.Read) (e record.Enqueue, gone bool, err error) {
	return st.Read(destination.Level(name, r.Priority), r.Sequence, r.Position)
}

// Evaluate evaluates a selector on the candidates of a scan, and counts the evaluations. For an index
// build, it computes their keys instead. It stops early if the evaluator is canceled.
func (st *Reader) Evaluate(name string, k *queue.SelectorScan, v *selector.Evaluator, evaluations *atomic.Uint64) error {
	if err := st.readCandidates(name, k); err != nil {
		return err
	}
	var matches, bytes int
	var p jms.Properties
	var canceled error
	for i := 0; i < len(k.List) && !k.ShouldStop(matches, bytes); i++ {
		x := &k.List[i]
		x.Seen = true
		bytes += x.Size
		if x.Content == nil {
			e, gone, err := st.readMessage(name, &x.Read)
			if err != nil {
				return err
			}
			if gone {
				continue
			}
			x.Content = &e.Message
		}
		p = k.Properties(x)
		if k.Shape != nil {
			x.Key, x.HasKey, canceled = v.KeyOf(k.Shape, &p)
		} else {
			evaluations.Add(1)
			x.Wanted, canceled = v.Matches(&p)
		}
		if canceled != nil {
			x.Seen = false
			break
		}
		if x.Wanted {
			matches++
		}
	}
	return nil
}
