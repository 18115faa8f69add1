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

// Load reads messages from the log before they are assigned, because the choice of consumer may depend on
// their headers. It passes each to loaded, or nil if the message is gone. It stops when loaded returns false.
func (st *Reader) Load(name string, reads []queue.Read, loaded func(queue.Read, *record.Message) (more bool)) (err error) {
	positions := make([]record.Position, len(reads))
	for i, r := range reads {
		positions[i] = r.Position
	}

	var ahead []record.Enqueue // records already read for the following entries
	for i, r := range reads {
		// Take the record from the read-ahead, and refill that when it is used up.
		if len(ahead) == 0 {
			ahead = st.messages.ReadAhead(positions[i:])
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

// readCandidates reads the index entries that a selector scan needs, and adds them to its candidates.
// After an error, the candidates may be incomplete, and the caller must not evaluate them.
func (st *Reader) readCandidates(name string, scan *queue.SelectorScan) (err error) {
	var found []queue.Entry
	switch {
	case scan.NeedsIndexScan():
		found, err = st.ScanQueue(name, scan.IndexRange)
	case scan.NeedsLookup():
		found, err = st.Lookup(destination.Level(name, scan.IndexRange.Priority), scan.Lookup)
	default:
		return nil
	}
	scan.AddCandidates(found)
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
func (st *Reader) Evaluate(name string, scan *queue.SelectorScan, evaluator *selector.Evaluator, evaluations *atomic.Uint64) error {
	if err := st.readCandidates(name, scan); err != nil {
		return err
	}
	var matches, bytes int
	var properties jms.Properties
	var canceled error
	for i := 0; i < len(scan.Candidates) && !scan.ShouldStop(matches, bytes); i++ {
		candidate := &scan.Candidates[i]
		candidate.Seen = true
		bytes += candidate.Size

		// Read the message unless it is in memory.
		if candidate.Content == nil {
			e, gone, err := st.readMessage(name, &candidate.Read)
			if err != nil {
				return err
			}
			if gone {
				continue
			}
			candidate.Content = &e.Message
		}

		// Compute the key or the verdict. After a cancellation, the candidate counts as unexamined.
		properties = scan.Properties(candidate)
		buildsIndex := scan.Shape != nil
		if buildsIndex {
			candidate.Key, candidate.HasKey, canceled = evaluator.KeyOf(scan.Shape, &properties)
		} else {
			evaluations.Add(1)
			candidate.Wanted, canceled = evaluator.Matches(&properties)
		}
		if canceled != nil {
			candidate.Seen = false
			break
		}
		if candidate.Wanted {
			matches++
		}
	}
	return nil
}
