package index

import (
	"encoding/binary"
	"fmt"

	"baton/store/record"
)

// Due is a queued message that has a deadline.
type Due struct {
	Queue   string
	QueueID uint64
	Entry
}

func appendDeadlineKey(b []byte, deadline int64, m messageID) []byte {
	b = append(b, 'x')
	b = binary.BigEndian.AppendUint64(b, uint64(deadline))
	b = binary.BigEndian.AppendUint64(b, m.queue)
	return binary.BigEndian.AppendUint64(b, uint64(m.seq))
}

func decodeDeadlineKey(key []byte) (deadline int64, m messageID, err error) {
	if len(key) != 25 {
		return 0, m, fmt.Errorf("%w: invalid deadline key of %d bytes", ErrCorrupt, len(key))
	}
	deadline = int64(binary.BigEndian.Uint64(key[1:]))
	return deadline, messageID{binary.BigEndian.Uint64(key[9:]), record.Sequence(binary.BigEndian.Uint64(key[17:]))}, nil
}

func (c *changeSet) putDeadline(queue uint64, e Entry) {
	if e.Deadline != 0 {
		c.kv.Put(appendDeadlineKey(c.key[:0], e.Deadline, messageID{queue, e.Sequence}), nil)
	}
}

func (c *changeSet) dropDeadline(queue uint64, seq record.Sequence, deadline int64) {
	if deadline != 0 {
		c.kv.Delete(appendDeadlineKey(c.key[:0], deadline, messageID{queue, seq}))
	}
}

// DueBefore returns up to limit messages whose deadline is at or before t, in Unix milliseconds,
// from the queues that match accepts. They are ordered by deadline, queue ID and sequence. For the
// next page, pass the last result as `after`; pass the zero Due for the first page. The first
// message of a new queue may be omitted until the Sink has been notified of it.
//
// The cost includes one key per message of another queue in the range, and one per removed message
// that LevelDB has not compacted yet. Keys after t are not read.
func (ix *Index) DueBefore(t int64, after Due, limit int, match func(queue string) bool) ([]Due, error) {
	if t < after.Deadline {
		return nil, nil
	}
	end := binary.BigEndian.AppendUint64([]byte{'x'}, uint64(t)+1)
	it := ix.newCursor(appendDeadlineKey(nil, after.Deadline, messageID{after.QueueID, after.Sequence + 1}), end)
	defer it.Release()
	var out []Due
	for len(out) < limit && it.Next() {
		deadline, m, err := decodeDeadlineKey(it.Key())
		if err != nil {
			return out, err
		}
		ix.mu.RLock()
		name, known := ix.mu.names[m.queue]
		ix.mu.RUnlock()
		if !known || !match(name) { // an unknown queue is being created or was just deleted
			continue
		}
		e, ok, err := ix.lookupEntry(m)
		if err != nil {
			return out, fmt.Errorf("read due message: %w", err)
		}
		if !ok || e.Deadline != deadline {
			continue // the message was acknowledged or moved after the cursor was created
		}
		out = append(out, Due{Queue: name, QueueID: m.queue, Entry: e})
	}
	if err := it.Error(); err != nil {
		return out, fmt.Errorf("scan deadlines: %w", err)
	}
	return out, nil
}

func (ix *Index) countDeadlines() (n uint64, err error) {
	it := ix.newCursor([]byte{'x'}, prefixEnd('x'))
	defer it.Release()
	for it.Next() {
		n++
	}
	return n, it.Error()
}

// checkDeadline returns ErrCorrupt if an entry with a deadline is missing from the deadline table.
func (ix *Index) checkDeadline(queue uint64, e Entry) error {
	if e.Deadline == 0 {
		return nil
	}
	if _, ok, err := ix.getValue(appendDeadlineKey(nil, e.Deadline, messageID{queue, e.Sequence})); !ok {
		return fmt.Errorf("%w: message %d of queue ID %d is not indexed by its deadline %d: %w", ErrCorrupt, e.Sequence, queue, e.Deadline, err)
	}
	return nil
}
