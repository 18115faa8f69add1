package wal

import (
	"errors"
	"fmt"
	"io"

	"baton/store/record"
)

// SegmentHeaderSize is where the batches of a segment begin in its file.
const SegmentHeaderSize = headerBlock

// SegmentInfo is what the header block of a segment says.
type SegmentInfo struct {
	Base, Commit record.Position
	Boundaries   []record.EpochBoundary // that began before Base
	Flushed      record.Position        // up to here it was on stable storage
	Sealed       bool                   // the next segment begins at Flushed
	Recycled     bool                   // behind its batches is what an earlier segment left
}

// ReadSegmentInfo reads and checks the header block of a segment.
func ReadSegmentInfo(r io.ReaderAt) (SegmentInfo, error) {
	b := make([]byte, headerBlock)
	n, err := r.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return SegmentInfo{}, fmt.Errorf("read segment header: %w", err)
	}
	h, err := decodeHeader(b[:n])
	if err != nil {
		return SegmentInfo{}, err
	}
	m := decodeMarks(b)
	return SegmentInfo{h.Base, h.Commit, h.Boundaries, m.Position, m.Sealed, h.Recycled}, nil
}

// VerifyHeaders checks that the file of every segment exists and has a valid
// header block. It reports corruption as a *CorruptionError.
func (l *Log) VerifyHeaders() error {
	l.mu.Lock()
	segments, v := l.mu.segments, view{generation: l.mu.generation}
	l.mu.Unlock()
	for _, s := range segments {
		if _, err := readHeader(l.cfg, &segment{base: s.base, path: s.path}); err != nil {
			if l.changedSince(v) {
				return nil // the segment may have been trimmed or truncated meanwhile
			}
			return err
		}
	}
	return nil
}
