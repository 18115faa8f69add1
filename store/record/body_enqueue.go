package record

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Enqueue appends a message to a queue. It has no effect if the deduplication window already
// contains the message's DedupID.
type Enqueue struct {
	Queue   string
	Message Message
}

// HeaderField is one message header.
type HeaderField struct{ Name, Value string }

// Message is a stored message with its delivery metadata.
type Message struct {
	ID            string        // assigned by the producer or, failing that, by the leader
	Timestamp     int64         // Unix milliseconds, set by the producer or the leader
	Priority      uint8         // 0 to 9; the normal priority is 4
	NonPersistent bool          // the producer sent the message as non-persistent
	Headers       []HeaderField // producer headers in order, without those the broker sets
	Body          []byte

	// Deadline is the time at which the message expires or, if scheduled, is due. It is in Unix
	// milliseconds and never negative. Zero means no deadline. The index only sorts by it; the
	// broker decides what it means.
	Deadline int64
	// DedupID identifies the send for deduplication, or is "". The index accepts only one send per
	// value, across all queues. See [ScopeDedupID] and [CheckedDedupID].
	DedupID string
	// Redeliveries is the message's redelivery count when this record was written.
	Redeliveries uint32
}

const (
	flagNonPersistent = 1
	flagDeadline      = 2
	flagDedupID       = 4
	flagRedeliveries  = 8
	flagsKnown        = flagNonPersistent | flagDeadline | flagDedupID | flagRedeliveries
)

func (m *Message) flags() (f byte) {
	if m.NonPersistent {
		f |= flagNonPersistent
	}
	if m.Deadline != 0 {
		f |= flagDeadline
	}
	if m.DedupID != "" {
		f |= flagDedupID
	}
	if m.Redeliveries != 0 {
		f |= flagRedeliveries
	}
	return f
}

// AppendTo appends the encoded body, as described in the package comment. Optional fields that are
// zero are omitted.
func (e Enqueue) AppendTo(b []byte) []byte {
	b = appendString(b, e.Queue)
	m := &e.Message
	b = appendString(b, m.ID)
	b = append(b, m.flags(), m.Priority)
	b = binary.AppendUvarint(b, uint64(m.Timestamp))
	if m.Deadline != 0 {
		b = binary.AppendUvarint(b, uint64(m.Deadline))
	}
	if m.DedupID != "" {
		b = appendString(b, m.DedupID)
	}
	if m.Redeliveries != 0 {
		b = binary.AppendUvarint(b, uint64(m.Redeliveries))
	}
	b = binary.AppendUvarint(b, uint64(len(m.Headers)))
	for _, h := range m.Headers {
		b = appendString(b, h.Name)
		b = appendString(b, h.Value)
	}
	return append(b, m.Body...)
}

// ParseEnqueue decodes a body of TypeEnqueue. The message body aliases b.
func ParseEnqueue(b []byte) (Enqueue, error) { return (&decoder{b: b}).readEnqueue() }

// SkimEnqueue is like [ParseEnqueue], but omits the message ID and headers after validating them.
func SkimEnqueue(b []byte) (Enqueue, error) { return (&decoder{b: b, skim: true}).readEnqueue() }

func (d *decoder) readEnqueue() (Enqueue, error) {
	e := d.readEnqueueFields()
	return e, d.finishRecord("enqueue")
}

// readEnqueueFields decodes the fields that enqueue records, shared bodies and references have in
// common. The rest of the input is the message body.
func (d *decoder) readEnqueueFields() (e Enqueue) {
	e = Enqueue{Queue: d.readString()}
	m := &e.Message
	if d.skim {
		d.readStringBytes()
	} else {
		m.ID = d.readString()
	}
	flags := d.readByte()
	if flags&^flagsKnown != 0 && d.err == nil {
		d.fail(fmt.Errorf("%w: unknown message flags %#x", ErrVersion, flags))
	}
	m.NonPersistent = flags&flagNonPersistent != 0
	m.Priority = d.readByte()
	m.Timestamp = int64(d.readUvarint(math.MaxInt64))
	if flags&flagDeadline != 0 {
		m.Deadline = int64(d.readUvarint(math.MaxInt64))
	}
	if flags&flagDedupID != 0 {
		m.DedupID = d.readString()
	}
	if flags&flagRedeliveries != 0 {
		m.Redeliveries = uint32(d.readUvarint(math.MaxUint32))
	}
	if d.err == nil && flags != m.flags() {
		d.fail(fmt.Errorf("%w: message flags %#x are set for empty fields", ErrCorrupt, flags))
	}
	m.Headers = d.readHeaders()
	m.Body = d.b
	d.b = nil
	return e
}

// readHeaders decodes message headers. All names and values share one string allocation.
func (d *decoder) readHeaders() []HeaderField {
	n := d.readUvarint(MaxHeaders)
	section := d.b
	d.headers = int(n)
	for i := uint64(0); i < 2*n && d.err == nil; i++ { // validate and skip each name and value
		d.readStringBytes()
	}
	omitHeaders := d.validateOnly || d.skim
	if n == 0 || d.err != nil || omitHeaders {
		return nil
	}

	encoded := section[:len(section)-len(d.b)]
	text := string(encoded)
	end := 0
	nextString := func() string {
		size, prefixLen := binary.Uvarint(encoded[end:])
		start := end + prefixLen
		end = start + int(size)
		return text[start:end]
	}
	list := make([]HeaderField, n)
	for i := range list {
		list[i] = HeaderField{Name: nextString(), Value: nextString()}
	}
	return list
}
