package record

import (
	"encoding/binary"
	"fmt"
)

// Enqueue puts a message at the end of a queue, unless the queue was given one
// with the same DedupID that is not forgotten.
type Enqueue struct {
	Queue   string
	Message Message
}

// HeaderField is one header of a message, in the order in which it was sent.
type HeaderField struct{ Name, Value string }

// Message is what a client sent, and what the broker must not forget about it.
type Message struct {
	ID        string        // given by the producer, or else by the leader that accepted it
	Timestamp int64         // Unix milliseconds, of the producer or of the accepting leader
	Priority  uint8         // 0 to 9, 4 is normal
	Transient bool          // the producer said persistent:false
	Headers   []HeaderField // as the producer sent them, without those the broker sets itself
	Body      []byte

	// Deadline is when something is to be done about the message, in Unix
	// milliseconds; 0 = never, and never negative. The index only keeps messages
	// in this order: in most queues it is when the message expires.
	Deadline int64
	// DedupID is the producer's own name of the message, "" = none. A queue
	// takes one message of each id.
	DedupID string
	// Redeliveries is how often the message came back from a consumer before
	// this record.
	Redeliveries uint32
}

const (
	flagTransient    = 1
	flagDeadline     = 2
	flagDedupID      = 4
	flagRedeliveries = 8
	flagsKnown       = flagTransient | flagDeadline | flagDedupID | flagRedeliveries
)

func (m *Message) flags() (f byte) {
	if m.Transient {
		f |= flagTransient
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

// AppendTo appends the encoded body; see the package comment. A message
// without the fields behind flags is encoded as it was before there were any.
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
func ParseEnqueue(b []byte) (Enqueue, error) { return (&decoder{b: b}).enqueue() }

// SkimEnqueue is ParseEnqueue for who has no use for id and headers: they are checked and left out.
func SkimEnqueue(b []byte) (Enqueue, error) { return (&decoder{b: b, skims: true}).enqueue() }

func (d *decoder) enqueue() (Enqueue, error) {
	e := Enqueue{Queue: d.str()}
	m := &e.Message
	if d.skims {
		d.text()
	} else {
		m.ID = d.str()
	}
	flags := d.byte()
	if flags&^flagsKnown != 0 && d.err == nil {
		d.fail(fmt.Errorf("%w: message flags %#x", ErrVersion, flags))
	}
	m.Transient = flags&flagTransient != 0
	m.Priority = d.byte()
	m.Timestamp = int64(d.uvarint(1<<63 - 1))
	if flags&flagDeadline != 0 {
		m.Deadline = int64(d.uvarint(1<<63 - 1))
	}
	if flags&flagDedupID != 0 {
		m.DedupID = d.str()
	}
	if flags&flagRedeliveries != 0 {
		m.Redeliveries = uint32(d.uvarint(1<<32 - 1))
	}
	if d.err == nil && flags != m.flags() {
		d.fail(fmt.Errorf("%w: message flags %#x announce fields that are empty", ErrCorrupt, flags))
	}
	m.Headers = d.headers()
	m.Body, d.b = d.b, nil
	return e, d.close("enqueue")
}

// headers are those of a message. Their texts are parts of one string.
func (d *decoder) headers() []HeaderField {
	n := d.uvarint(MaxHeaders)
	from := d.b
	for i := uint64(0); i < 2*n && d.err == nil; i++ {
		d.text()
	}
	if n == 0 || d.err != nil || d.checks || d.skims {
		return nil
	}
	all, at := string(from[:len(from)-len(d.b)]), 0
	next := func() string {
		size, k := binary.Uvarint(from[at:])
		at += k + int(size)
		return all[at-int(size) : at]
	}
	list := make([]HeaderField, n)
	for i := range list {
		list[i] = HeaderField{next(), next()}
	}
	return list
}
