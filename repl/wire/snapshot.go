package wire

import (
	"fmt"

	"baton/store/record"
)

// SumSize is the size of a SHA-256 digest in bytes.
const SumSize = 32

// MaxManifest is the maximum size of a snapshot manifest in bytes.
const MaxManifest = 128 << 10

// Part identifies a section of a snapshot. The store defines the values, and this package does not
// interpret them.
type Part uint8

// Snapshot answers an Attach if the leader no longer retains the records that the follower needs,
// or if the follower requested a snapshot. Manifest describes the content and is opaque to this
// package.
type Snapshot struct {
	LeaderEnd record.Position
	Commit    record.Position
	Start     record.Position // start of the snapshot's log
	End       record.Position // end of the snapshot's log
	Manifest  []byte
}

// Want requests a snapshot from offset At of Part, and acknowledges all earlier data. The first
// Want starts the transfer. Later ones free the flow control window.
type Want struct {
	Part Part
	At   record.Position
}

// Chunk is a piece of a snapshot.
type Chunk struct {
	Part Part
	At   record.Position
	Sum  [SumSize]byte // SHA-256 of Data
	Data []byte
}

// The Type methods implement [Body].
func (Snapshot) Type() Type { return TypeSnapshot }
func (Want) Type() Type     { return TypeWant }
func (Chunk) Type() Type    { return TypeChunk }

func (s Snapshot) appendTo(b []byte) []byte {
	b = appendU64(b, uint64(s.LeaderEnd), uint64(s.Commit), uint64(s.Start), uint64(s.End))
	return append(b, s.Manifest...)
}

func (w Want) appendTo(b []byte) []byte { return appendU64(append(b, byte(w.Part)), uint64(w.At)) }

func (c Chunk) appendTo(b []byte) []byte {
	return append(c.appendHead(b), c.Data...)
}

func (c Chunk) appendHead(b []byte) []byte {
	b = append(b, byte(c.Part))
	b = appendU64(b, uint64(c.At))
	return append(b, c.Sum[:]...)
}

// AppendChunkHead appends a Chunk frame without its data, which avoids copying it. The caller must
// write the unchanged data immediately after the result.
func AppendChunkHead(dst []byte, epoch record.Epoch, c Chunk) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	dst = c.appendHead(dst)
	putHeader(dst[start:], TypeChunk, epoch, c.Data)
	return dst
}

func (d *decoder) readSnapshot() Snapshot {
	s := Snapshot{LeaderEnd: d.readPosition(), Commit: d.readPosition(), Start: d.readPosition(), End: d.readPosition()}
	if len(d.b) > MaxManifest && d.err == nil {
		d.err = fmt.Errorf("%w: manifest of %d bytes (limit: %d)", ErrTooLarge, len(d.b), MaxManifest)
	}
	if d.err == nil && s.End < s.Start {
		d.err = fmt.Errorf("%w: invalid snapshot range %d to %d", ErrBody, s.Start, s.End)
	}
	s.Manifest = append([]byte(nil), d.b...) // copy, because the frame buffer is reused
	d.b = nil
	return s
}

func (d *decoder) readChunk() Chunk {
	c := Chunk{Part: Part(d.readUint(1)), At: d.readPosition()}
	copy(c.Sum[:], d.readBytes(SumSize))
	c.Data = d.b
	d.b = nil
	return c
}
