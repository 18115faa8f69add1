package record

import (
	"encoding/binary"
	"math"
)

// Move rewrites a live message at the end of the log, so that log compaction can delete its old
// segment. The message keeps its queue and sequence. The record has no effect if the message was
// acknowledged or moved before the record is applied.
type Move struct {
	Sequence Sequence
	From     Position // position of the message's previous record
	Enqueue  Enqueue  // copy of the message
}

// AppendTo appends the encoded body: the sequence, the previous position, and an enqueue body that
// extends to the end of the record.
func (m Move) AppendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(m.Sequence))
	b = binary.AppendUvarint(b, uint64(m.From))
	return m.Enqueue.AppendTo(b)
}

// ParseMove decodes a body of TypeMove. The message body aliases b.
func ParseMove(b []byte) (Move, error) { return (&decoder{b: b}).readMove() }

func (d *decoder) readMove() (Move, error) {
	m := Move{Sequence: Sequence(d.readUvarint(maxCounter)), From: Position(d.readUvarint(math.MaxUint64))}
	if d.err != nil {
		return m, d.finishRecord("move")
	}
	var err error
	m.Enqueue, err = d.readEnqueue()
	return m, err
}

// ParseMessage decodes the message in a TypeEnqueue or TypeMove record. The message body aliases r.
func ParseMessage(r Record) (Enqueue, error) {
	if r.Type == TypeMove {
		m, err := ParseMove(r.Body)
		return m.Enqueue, err
	}
	return ParseEnqueue(r.Body)
}
