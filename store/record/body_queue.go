package record

import (
	"encoding/binary"
	"math"
)

// Redeliver sets the redelivery counts of messages in a queue. Messages that have left the queue
// are ignored.
type Redeliver struct {
	Queue    string
	Messages []Redelivered
}

// Redelivered is the new redelivery count of one message.
type Redelivered struct {
	Sequence Sequence
	Count    uint32 // total number of redeliveries, not an increment
}

func (r Redeliver) AppendTo(b []byte) []byte {
	b = appendString(b, r.Queue)
	b = binary.AppendUvarint(b, uint64(len(r.Messages)))
	for _, m := range r.Messages {
		b = binary.AppendUvarint(b, uint64(m.Sequence))
		b = binary.AppendUvarint(b, uint64(m.Count))
	}
	return b
}

// ParseRedeliver decodes a body of TypeRedeliver.
func ParseRedeliver(b []byte) (Redeliver, error) { return (&decoder{b: b}).readRedeliver() }

func (d *decoder) readRedeliver() (Redeliver, error) {
	r := Redeliver{Queue: d.readString()}
	n := d.readUvarint(uint64(len(d.b)) / 2) // each message takes at least two bytes
	if !d.validateOnly {
		r.Messages = make([]Redelivered, 0, n)
	}
	for ; n > 0 && d.err == nil; n-- {
		sequence := Sequence(d.readUvarint(maxCounter))
		count := uint32(d.readUvarint(math.MaxUint32))
		if !d.validateOnly {
			r.Messages = append(r.Messages, Redelivered{sequence, count})
		}
	}
	return r, d.finishRecord("redeliver")
}

// DeleteQueue deletes a queue if it is empty. A later Enqueue recreates the queue without reusing
// sequence numbers.
type DeleteQueue struct {
	Queue string
}

func (q DeleteQueue) AppendTo(b []byte) []byte { return appendString(b, q.Queue) }

// ParseDeleteQueue decodes a body of TypeDeleteQueue.
func ParseDeleteQueue(b []byte) (DeleteQueue, error) { return (&decoder{b: b}).readDeleteQueue() }

func (d *decoder) readDeleteQueue() (DeleteQueue, error) {
	q := DeleteQueue{Queue: d.readString()}
	return q, d.finishRecord("delete-queue")
}

// Pause pauses or resumes delivery from a queue, for all priorities. It applies to the queue name,
// so the queue need not exist.
type Pause struct {
	Queue  string
	Paused bool
}

func (p Pause) AppendTo(b []byte) []byte { return appendFlag(appendString(b, p.Queue), p.Paused) }

// ParsePause decodes a body of TypePause.
func ParsePause(b []byte) (Pause, error) { return (&decoder{b: b}).readPause() }

func (d *decoder) readPause() (Pause, error) {
	p := Pause{Queue: d.readString(), Paused: d.readFlag()}
	return p, d.finishRecord("pause")
}

// Forget expires the deduplication IDs of all records below a position. The log no longer retains
// those records for deduplication.
type Forget struct {
	Below Position
}

func (f Forget) AppendTo(b []byte) []byte { return binary.AppendUvarint(b, uint64(f.Below)) }

// ParseForget decodes a body of TypeForget.
func ParseForget(b []byte) (Forget, error) { return (&decoder{b: b}).readForget() }

func (d *decoder) readForget() (Forget, error) {
	f := Forget{Below: Position(d.readUvarint(math.MaxUint64))}
	return f, d.finishRecord("forget")
}
