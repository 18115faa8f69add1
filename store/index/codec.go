package index

import (
	"encoding/binary"
	"errors"
	"fmt"

	"baton/store/record"
)

// stateFormat is the version of the index format. An index of another version is rebuilt from the log, except one of
// singleIDFormat. Its deduplication IDs keep their keys until they expire.
const (
	stateFormat    = 11
	singleIDFormat = 10
)

// A FormatError is the format of an index that another version of Baton has written. It matches [ErrCorrupt],
// so that the index is rebuilt from the log.
type FormatError uint64

func (e FormatError) Error() string {
	return fmt.Sprintf("the index has format %d, and this version uses format %d", uint64(e), stateFormat)
}

func (FormatError) Unwrap() error { return ErrCorrupt }

// The first byte of a database key selects its table. The package comment describes the tables.
const (
	prefixBody         = 'b'
	prefixSubscription = 'c'
	prefixBlock        = 'e'
	prefixSkip         = 'k'
	prefixIDOrder      = 'o'
	prefixPaused       = 'p'
	prefixQueue        = 'q'
	prefixRegistration = 'r'
	prefixSpan         = 's'
	prefixID           = 'u' // only singleIDFormat writes it
	prefixNoOp         = 'v'
	prefixDeadline     = 'x'
)

// positionKeySize is the size of a database key that consists of a prefix and a log position.
const positionKeySize = 1 + 8

var (
	stateKey      = []byte("mstate")
	epochStartKey = []byte("mepoch")
)

func queueKey(name string) []byte { return append([]byte{prefixQueue}, name...) }

func appendUvarints(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

func (q *QueueInfo) encode() []byte {
	b := make([]byte, 0, 32)
	return appendUvarints(b, q.ID, uint64(q.Next), uint64(q.Head), q.Depth, q.Bytes, q.Enqueued, q.Acked, q.Duplicates)
}

func decodeQueue(name string, value []byte) (*QueueInfo, error) {
	d := fieldReader{b: value}
	q := &QueueInfo{
		Name:       name,
		ID:         d.nextUvarint(),
		Next:       record.Sequence(d.nextUvarint()),
		Head:       record.Sequence(d.nextUvarint()),
		Depth:      d.nextUvarint(),
		Bytes:      d.nextUvarint(),
		Enqueued:   d.nextUvarint(),
		Acked:      d.nextUvarint(),
		Duplicates: d.nextUvarint(),
	}
	return q, d.finishValue("queue")
}

func (s state) encode() []byte {
	b := make([]byte, 0, 48)
	b = appendUvarints(b, stateFormat, uint64(s.applied), uint64(s.epoch), s.chain)
	b = appendUvarints(b, s.queues, s.deleted, uint64(s.floor))
	return appendUvarints(b, s.ids, s.idBytes, s.ignored, s.sends.ids, s.sends.bytes, uint64(s.forgotten))
}

// decodeState decodes the index state. It reports an unknown format as a [FormatError].
func decodeState(value []byte) (state, error) {
	d := fieldReader{b: value}
	format := d.nextUvarint()
	if d.err == nil && format != stateFormat && format != singleIDFormat {
		return state{}, FormatError(format)
	}
	s := state{
		applied: record.Position(d.nextUvarint()),
		epoch:   record.Epoch(d.nextUvarint()),
		chain:   d.nextUvarint(),
		queues:  d.nextUvarint(),
		deleted: d.nextUvarint(),
		floor:   record.Sequence(d.nextUvarint()),
		ids:     d.nextUvarint(),
		idBytes: d.nextUvarint(),
		ignored: d.nextUvarint(),
		sends:   sendCounters{ids: d.nextUvarint(), bytes: d.nextUvarint()},
	}
	if format == stateFormat {
		s.forgotten = record.Position(d.nextUvarint())
	}
	return s, d.finishValue("state")
}

// fieldReader decodes the fields of a database value. After the first error it returns zeros.
type fieldReader struct {
	b   []byte
	err error
}

var errField = errors.New("invalid varint")

func (d *fieldReader) nextUvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.b = nil
		d.err = errField
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *fieldReader) nextSigned() int64 {
	v, n := binary.Varint(d.b)
	if n <= 0 {
		d.b = nil
		d.err = errField
		return 0
	}
	d.b = d.b[n:]
	return v
}

// nextBytes returns the next n bytes without copying them.
func (d *fieldReader) nextBytes(n uint64) []byte {
	if d.err != nil || n > uint64(len(d.b)) {
		d.b = nil
		d.err = errField
		return nil
	}
	out := d.b[:n]
	d.b = d.b[n:]
	return out
}

// nextWord reads a little-endian uint64.
func (d *fieldReader) nextWord() uint64 {
	if len(d.b) < 8 {
		d.b = nil
		d.err = errField
		return 0
	}
	v := binary.LittleEndian.Uint64(d.b)
	d.b = d.b[8:]
	return v
}

// finishValue returns ErrCorrupt if a field was invalid or if bytes remain. `what` names the value in
// the error.
func (d *fieldReader) finishValue(what string) error {
	if d.err != nil {
		return fmt.Errorf("%w: %s: %w", ErrCorrupt, what, d.err)
	}
	if len(d.b) > 0 {
		return fmt.Errorf("%w: %s has %d trailing bytes", ErrCorrupt, what, len(d.b))
	}
	return nil
}
