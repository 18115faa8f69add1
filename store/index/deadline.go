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
	// Body is the position of the shared body by which the message is ordered, or 0 for a plain record.
	Body record.Position
	Entry
}

// deadlineKey is a decoded key of the deadline table.
type deadlineKey struct {
	deadline int64
	body     record.Position // see Due.Body
	messageID
}

const deadlineKeySize = 33

func deadlineKeyOf(queue uint64, e Entry) deadlineKey {
	return deadlineKey{deadline: e.Deadline, body: e.BodyPosition(), messageID: messageID{queue, e.Sequence}}
}

// appendTo appends the database key. It stores the shared body's position minus one. For a plain record,
// k.body is 0 and wraps around to the highest value, so plain records sort last among equal deadlines.
// Compaction then never moves a message to an earlier key.
func (k deadlineKey) appendTo(b []byte) []byte {
	b = append(b, prefixDeadline)
	for _, n := range [...]uint64{uint64(k.deadline), uint64(k.body - 1), k.queue, uint64(k.seq)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// decodeDeadlineKey reverses deadlineKey.appendTo, which stores the body's position minus one.
func decodeDeadlineKey(key []byte) (deadlineKey, error) {
	if len(key) != deadlineKeySize {
		return deadlineKey{}, fmt.Errorf("%w: invalid deadline key of %d bytes", ErrCorrupt, len(key))
	}
	field := func(i int) uint64 { return binary.BigEndian.Uint64(key[1+8*i:]) } // 8-byte fields follow the prefix
	return deadlineKey{
		deadline:  int64(field(0)),
		body:      record.Position(field(1) + 1),
		messageID: messageID{field(2), record.Sequence(field(3))},
	}, nil
}

func (c *changeSet) putDeadline(queue uint64, e Entry) {
	if e.Deadline != 0 {
		c.kv.Put(deadlineKeyOf(queue, e).appendTo(c.key[:0]), nil)
	}
}

func (c *changeSet) dropDeadline(queue uint64, e Entry) {
	if e.Deadline != 0 {
		c.kv.Delete(deadlineKeyOf(queue, e).appendTo(c.key[:0]))
	}
}

// DueBefore returns the messages whose deadline is at or before t, in Unix milliseconds, from the
// queues that match accepts. They are ordered by deadline, shared body, queue ID and sequence. The
// result has at most limit messages, except that it never ends between two references with the same
// deadline and shared body. For the next page, pass the last result as `after`; pass the zero Due for
// the first page. The first message of a new queue may be omitted until the Sink has been notified of it.
//
// The cost includes one key per message of another queue in the range, and one per removed message
// that LevelDB has not compacted yet. Keys after t are not read.
func (ix *Index) DueBefore(t int64, after Due, limit int, match func(queue string) bool) (list []Due, err error) {
	err = ix.Read(func() error {
		list, err = ix.scanDeadlines(t, after, limit, match)
		return err
	})
	return list, err
}

// scanDeadlines implements DueBefore. It must run in Read. It exceeds the limit to return the remaining
// references of the last shared body.
func (ix *Index) scanDeadlines(t int64, after Due, limit int, match func(queue string) bool) ([]Due, error) {
	if t < after.Deadline {
		return nil, nil
	}
	last := deadlineKey{
		deadline:  after.Deadline,
		body:      after.Body,
		messageID: messageID{queue: after.QueueID, seq: after.Sequence},
	}
	start := append(last.appendTo(nil), 0)                                    // the lowest key above last
	end := binary.BigEndian.AppendUint64([]byte{prefixDeadline}, uint64(t)+1) // the range includes deadline t
	it := ix.newCursor(start, end)
	defer it.Release()

	var due []Due
	for {
		full := len(due) >= limit
		lastIsReference := last.body != 0
		if full && !lastIsReference {
			break
		}
		if !it.Next() {
			break
		}
		key, err := decodeDeadlineKey(it.Key())
		if err != nil {
			return due, err
		}
		sameGroup := key.deadline == last.deadline && key.body == last.body
		if full && !sameGroup {
			break
		}

		message, ok, err := ix.lookupDue(key, match)
		if err != nil {
			return due, err
		}
		if ok {
			due = append(due, message)
			last = key
		}
	}
	if err := it.Error(); err != nil {
		return due, fmt.Errorf("scan deadlines: %w", err)
	}
	return due, nil
}

// lookupDue returns the message that a deadline key names. It returns false if the key is outdated or
// match rejects the message's queue.
func (ix *Index) lookupDue(key deadlineKey, match func(queue string) bool) (Due, bool, error) {
	ix.mu.RLock()
	name, known := ix.mu.names[key.queue]
	ix.mu.RUnlock()
	if !known || !match(name) { // an unknown queue is being created or was just deleted
		return Due{}, false, nil
	}

	e, ok, err := ix.lookupEntry(key.messageID)
	if err != nil {
		return Due{}, false, fmt.Errorf("read due message: %w", err)
	}
	if !ok || e.Deadline != key.deadline { // the message was acknowledged or moved after the key was read
		return Due{}, false, nil
	}
	return Due{Queue: name, QueueID: key.queue, Body: key.body, Entry: e}, true, nil
}

func (ix *Index) countDeadlines() (n uint64, err error) {
	it := ix.newCursor([]byte{prefixDeadline}, prefixEnd(prefixDeadline))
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
	key := deadlineKeyOf(queue, e).appendTo(nil)
	_, found, err := ix.getValue(key)
	if err != nil {
		return fmt.Errorf("%w: read the deadline of message %d of queue ID %d: %w", ErrCorrupt, e.Sequence, queue, err)
	}
	if !found {
		return fmt.Errorf("%w: message %d of queue ID %d is not indexed by its deadline %d",
			ErrCorrupt, e.Sequence, queue, e.Deadline)
	}
	return nil
}
