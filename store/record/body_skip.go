package record

import (
	"encoding/binary"
	"math"
)

// Skip records an operator's decision that all nodes ignore an earlier batch, because it cannot be
// applied. It identifies the batch by position, epoch and checksum. It has no effect if no such
// batch exists.
type Skip struct {
	Position Position
	Epoch    Epoch
	BodyCRC  uint32
}

// SkipOf returns the Skip that identifies the batch with header h.
func SkipOf(h Header) Skip { return Skip{Position: h.Position, Epoch: h.Epoch, BodyCRC: h.BodyCRC} }

func (s Skip) AppendTo(b []byte) []byte {
	for _, v := range []uint64{uint64(s.Position), uint64(s.Epoch), uint64(s.BodyCRC)} {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// ParseSkip decodes a body of TypeSkip.
func ParseSkip(b []byte) (Skip, error) { return (&decoder{b: b}).readSkip() }

func (d *decoder) readSkip() (Skip, error) {
	s := Skip{
		Position: Position(d.readUvarint(math.MaxUint64)),
		Epoch:    Epoch(d.readUvarint(math.MaxUint64)),
		BodyCRC:  uint32(d.readUvarint(math.MaxUint32)),
	}
	return s, d.finishRecord("skip")
}
