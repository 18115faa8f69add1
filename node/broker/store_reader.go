package broker

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"baton/node/broker/destination"
	"baton/store/index"
	"baton/store/record"
)

// A storeReader reads queues from the index and messages from the log.
type storeReader struct {
	index    func() Index
	messages Messages
}

type indexLevel struct {
	index.QueueInfo
	priority uint8
}

// readMessage reads a message of a persistent queue. If compaction has moved the message, it looks
// up the new position in the index. The result gone is true if the message has been removed.
func (st *storeReader) readMessage(name string, seq record.Sequence, at record.Position) (e record.Enqueue, gone bool, err error) {
	for {
		e, err = st.messages.Enqueued(at)
		if err == nil && e.Queue != name {
			err = fmt.Errorf("the message belongs to queue %q, not %q", destination.Label(e.Queue), destination.Label(name))
		}
		if err == nil {
			return e, false, nil
		}
		err = fmt.Errorf("cannot read message %d at log position %d: %w", seq, at, err)
		found, errScan := st.index().Scan(name, seq, 1)
		if errScan != nil {
			return e, false, errors.Join(err, errScan)
		}
		if len(found) == 0 || found[0].Sequence != seq {
			return e, true, nil
		}
		if found[0].Position == at {
			return e, false, err
		}
		at = found[0].Position
	}
}

// indexLevels returns the priority levels of a queue, highest first. It returns ErrNoQueue if there
// are none.
func (st *storeReader) indexLevels(name string) ([]indexLevel, error) {
	return findLevels(st.index().Queue, name)
}

// findLevels implements indexLevels for any view of the index.
func findLevels(lookup func(level string) (index.QueueInfo, bool), name string) (levels []indexLevel, err error) {
	if base, _ := destination.SplitLevel(name); base != name {
		return nil, fmt.Errorf("%w: %q is an internal priority level of a queue", ErrNoQueue, name)
	}
	if !destination.Consumable(name) {
		return nil, fmt.Errorf("%w: %q is an internal queue", ErrNoQueue, name)
	}
	for p := 9; p >= 0; p-- {
		if info, ok := lookup(destination.Level(name, uint8(p))); ok {
			levels = append(levels, indexLevel{info, uint8(p)})
		}
	}
	if len(levels) == 0 {
		return nil, fmt.Errorf("%w: %q", ErrNoQueue, destination.Label(name))
	}
	return levels, nil
}

// countMessages returns the number of messages in the priority levels of a queue.
func countMessages(levels []indexLevel) (n uint64) {
	for _, l := range levels {
		n += l.Depth
	}
	return n
}

// scanRange iterates over the live index entries of a stored queue with sequence numbers in [from,
// to). It reads the index in pages of the given size, and stops after the first error.
func (st *storeReader) scanRange(name string, from, to record.Sequence, page int) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for from < to {
			list, err := st.index().Scan(name, from, page)
			if err != nil {
				yield(Entry{}, err)
			}
			if err != nil || len(list) == 0 {
				return
			}
			for _, e := range list {
				if from = e.Sequence + 1; from > to || !yield(e, nil) {
					return
				}
			}
		}
	}
}

// lookupGapMax is the distance between two sequence numbers up to which reading the entries between
// them is cheaper than a new index scan.
const lookupGapMax = 8

// lookupEntries returns the index entries for the given sequence numbers, skipping removed
// messages. The numbers must be in ascending order.
func (st *storeReader) lookupEntries(name string, seqs []record.Sequence) (found []Entry, err error) {
	for len(seqs) > 0 {
		n := 1 // one scan reads a run of nearby entries
		for n < len(seqs) && seqs[n]-seqs[n-1] <= lookupGapMax && seqs[n]-seqs[0] < bulkRecords {
			n++
		}
		list, err := st.index().Scan(name, seqs[0], int(seqs[n-1]-seqs[0])+1)
		if err != nil {
			return nil, fmt.Errorf("cannot read the index of %q: %w", destination.Label(name), err)
		}
		if len(list) == 0 {
			break
		}
		for _, e := range list {
			for len(seqs) > 0 && seqs[0] < e.Sequence {
				seqs = seqs[1:]
			}
			if len(seqs) > 0 && seqs[0] == e.Sequence {
				found, seqs = append(found, e), seqs[1:]
			}
		}
	}
	return found, nil
}

func (st *storeReader) isPaused(name string) bool {
	_, is := slices.BinarySearch(st.index().Paused(), name)
	return is
}

// appendMatches searches the first lateMax messages of a priority level and appends those that
// match.
func (st *storeReader) appendMatches(found []storedMessage, queue string, l indexLevel, match func(string, *record.Message) bool) ([]storedMessage, error) {
	list, err := st.index().Scan(destination.Level(queue, l.priority), l.Head, lateMax)
	if err != nil {
		return nil, fmt.Errorf("cannot read queue %q: %w", destination.Label(queue), err)
	}
	for _, e := range list {
		m, gone, err := st.readMessage(l.Name, e.Sequence, e.Position)
		if err != nil {
			return nil, err
		}
		if !gone && match(queue, &m.Message) {
			found = append(found, storedMessage{e, queue, l.priority})
		}
	}
	return found, nil
}
