package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"baton/store/record"
	"baton/store/record/reuse"
)

// Read returns verified batches starting at the given batch boundary. It returns at most max bytes,
// but at least one batch. At the end of the written data it returns nil and no error. The caller
// owns the result. Errors: ErrBelowStart, ErrPosition, *CorruptionError.
func (l *Log) Read(from record.Position, max int) ([]byte, error) {
	return l.readFile(new(reuse.Buffer), from, max)
}

// ReadInto is like [Log.Read], but serves recent writes from the write cache. The result is
// read-only, and is valid until buf is used again.
func (l *Log) ReadInto(buf *reuse.Buffer, from record.Position, max int) ([]byte, error) {
	if b := l.readCached(buf, from, max); b != nil {
		return b, nil
	}
	return l.readFile(buf, from, max)
}

// readFile implements Read. It reads from the segment files into buf.
func (l *Log) readFile(buf *reuse.Buffer, from record.Position, max int) ([]byte, error) {
	for {
		v, err := l.viewAt(from)
		if err != nil {
			return nil, err
		}
		atEnd := v.end == from
		if atEnd {
			return nil, nil
		}
		b, err := l.readBatches(buf, v, from, max)
		if !l.changedSince(v) {
			return b, err
		}
		if err == nil && l.isRetained(from) {
			return b, nil
		}
		// The log was trimmed or truncated during the read, so try again.
	}
}

// segmentView is a snapshot of a segment's path and readable range.
type segmentView struct {
	path       string
	base, end  record.Position
	generation uint64
}

func (v segmentView) offset(p record.Position) int64 { return headerBlock + int64(p-v.base) }

// viewAt returns a view of the segment that contains a position. If nothing is written there yet, the
// view is empty and ends at that position.
func (l *Log) viewAt(at record.Position) (segmentView, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	pos := l.mu.pos
	if at < pos.Start {
		return segmentView{}, fmt.Errorf("%w (position %d, start %d)", ErrBelowStart, at, pos.Start)
	}
	if at > pos.Append {
		return segmentView{}, fmt.Errorf("%w %d: the log ends at %d", ErrPosition, at, pos.Append)
	}
	if at >= pos.Written {
		return segmentView{end: at}, nil
	}
	i := segmentOf(l.mu.segments, at)
	return segmentView{
		path:       l.mu.segments[i].path,
		base:       l.mu.segments[i].base,
		end:        l.segmentEnd(i),
		generation: l.mu.generation,
	}, nil
}

// segmentEnd returns the end of the written data in segment i. The caller holds l.mu.
func (l *Log) segmentEnd(i int) record.Position {
	if i+1 < len(l.mu.segments) {
		return l.mu.segments[i+1].base
	}
	return l.mu.pos.Written
}

// segmentOf returns the index of the last segment whose base is at or below p.
func segmentOf(segments []*segment, p record.Position) int {
	lo, hi := 0, len(segments)
	for hi-lo > 1 {
		mid := (lo + hi) / 2
		if segments[mid].base <= p {
			lo = mid
		} else {
			hi = mid
		}
	}
	return lo
}

// changedSince reports whether the log was trimmed or truncated after v was taken.
func (l *Log) changedSince(v segmentView) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.generation != v.generation
}

// isRetained reports whether a position has not been trimmed. Data read from a trimmed position is
// invalid, because the file may have been recycled.
func (l *Log) isRetained(at record.Position) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return at >= l.mu.pos.Start
}

// readBatches reads whole batches from a segment file. It returns at most limit bytes, or a single
// larger batch.
func (l *Log) readBatches(buf *reuse.Buffer, v segmentView, from record.Position, limit int) ([]byte, error) {
	f, err := l.files.acquire(v.path)
	if err != nil {
		return nil, openError(v.path, v.base, err)
	}
	defer l.files.release(f)

	wanted := max(int64(limit), record.HeaderSize)
	available := int64(v.end - from)
	b := buf.Sized(int(min(wanted, available)))
	if err := readFull(f, v, b, from); err != nil {
		return nil, err
	}

	verified := 0 // bytes of whole, valid batches
	for verified < len(b) {
		rest := b[verified:]
		at := from + record.Position(verified)
		h, err := record.VerifyAgain(rest)
		if err == nil && v.containsBatchAt(h, at) {
			verified += int(h.Length)
			continue
		}
		if !isPartialRead(err, h, len(rest)) {
			return nil, corruptBatchError(v, at, h, err)
		}
		if verified > 0 { // the limit ends inside a later batch
			break
		}

		// The first batch is larger than the limit. Read it in full, so that the next iteration can verify it.
		hasHeader := h.Length > 0 // VerifyAgain returns the header even if the body is incomplete
		if !hasHeader || !v.containsBatchAt(h, at) {
			return nil, corruptBatchError(v, at, h, err)
		}
		b = buf.Sized(int(h.Length))
		if err := readFull(f, v, b, from); err != nil {
			return nil, err
		}
	}
	return b[:verified], nil
}

// containsBatchAt reports whether the batch with header h starts at the given position and ends within the view.
func (v segmentView) containsBatchAt(h record.Header, at record.Position) bool {
	return h.Position == at && h.End() <= v.end
}

// isPartialRead reports whether a batch failed verification only because it was not read
// completely.
func isPartialRead(err error, h record.Header, have int) bool {
	if !errors.Is(err, record.ErrShort) {
		return false
	}
	return have < record.HeaderSize || have < int(h.Length)
}

// readFull fills b from a log position. It reports a file that is too short as corruption.
func readFull(f io.ReaderAt, v segmentView, b []byte, at record.Position) error {
	n, err := f.ReadAt(b, v.offset(at))
	if n == len(b) {
		return nil
	}
	if errors.Is(err, io.EOF) {
		return &CorruptionError{
			File:     v.path,
			Position: at + record.Position(n),
			Expected: fmt.Sprintf("%d more bytes", len(b)-n),
			Found:    "the end of the file",
			Remedy:   RemedyRepair,
		}
	}
	return fmt.Errorf("read %s at offset %d: %w", v.path, v.offset(at), err)
}

// openError describes a failure to open a segment. A missing file is corruption.
func openError(path string, base record.Position, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return &CorruptionError{
			File:     path,
			Position: base,
			Expected: "a segment",
			Found:    "no such file",
			Remedy:   RemedyRepair,
			Err:      err,
		}
	}
	return fmt.Errorf("open segment: %w", err)
}

// corruptBatchError describes invalid data at a position. A nil cause means that the batch h is valid
// but does not belong there.
func corruptBatchError(v segmentView, at record.Position, h record.Header, cause error) error {
	if cause == nil {
		cause = fmt.Errorf("%w: unexpected batch header (position %d, %d bytes)", record.ErrCorrupt, h.Position, h.Length)
	}
	remedy := RemedyRepair
	if errors.Is(cause, record.ErrVersion) {
		remedy = RemedyVersion
	}
	return &CorruptionError{
		File:     v.path,
		Position: at,
		Expected: "a valid batch",
		Found:    cause.Error(),
		Remedy:   remedy,
		Err:      cause,
	}
}

// ReadRecord returns the verified record at a position obtained from the index or from an earlier
// read. It returns the same errors as [Log.Read].
func (l *Log) ReadRecord(at record.Position) (record.Record, error) {
	list, err := l.ReadRecords([]record.Position{at})
	if err != nil {
		return record.Record{}, err
	}
	return list[0], nil
}

// ReadRecords reads the records at the given positions with a single file read, so it may return
// only the first few. It returns an error only if the first record is unreadable.
func (l *Log) ReadRecords(positions []record.Position) ([]record.Record, error) {
	first := positions[0]
	for {
		v, err := l.viewAt(first)
		if err != nil {
			return nil, err
		}
		if v.end == first {
			return nil, fmt.Errorf("%w %d: no data has been written there", ErrPosition, first)
		}

		list, err := l.readRecords(v, adjacentPositions(positions, v.end))
		if !l.changedSince(v) {
			return list, err
		}
		if err == nil && l.isRetained(first) {
			return list, nil
		}
		// The log was trimmed or truncated during the read, so try again.
	}
}

// Limits for combining record reads, in bytes.
const (
	recordGuess = 2 << 10  // bytes read speculatively for a record of unknown length
	gapMax      = 8 << 10  // maximum distance between records; beyond it a second read is cheaper
	spanMax     = 62 << 10 // maximum distance from the first record to the last
)

// adjacentPositions returns the longest prefix of the given positions that one file read can cover.
func adjacentPositions(positions []record.Position, end record.Position) []record.Position {
	for i := 1; i < len(positions); i++ {
		previous, next := positions[i-1], positions[i]
		if next <= previous || next >= end {
			return positions[:i]
		}
		if next-previous > gapMax || next-positions[0] > spanMax {
			return positions[:i]
		}
	}
	return positions
}

// readRecords reads the records at ascending positions of one segment. It stops at the first
// unreadable record, and returns an error only if it has read none.
func (l *Log) readRecords(v segmentView, positions []record.Position) ([]record.Record, error) {
	f, err := l.files.acquire(v.path)
	if err != nil {
		return nil, openError(v.path, v.base, err)
	}
	defer l.files.release(f)

	first, last := positions[0], positions[len(positions)-1]
	end := min(last+recordGuess, v.end)
	n := int(end - first)
	span := reuse.Get(n)[:n]
	defer reuse.Put(span)
	if err := readFull(f, v, span, first); err != nil {
		return nil, err
	}

	list := make([]record.Record, 0, len(positions))
	for _, p := range positions {
		r, err := recordFrom(f, v, p, span[p-first:])
		if err != nil {
			if len(list) == 0 {
				return nil, err
			}
			break // the caller gets the error when it reads this record next
		}
		list = append(list, r)
	}
	return list, nil
}

// recordFrom decodes the record at a position. It uses the prefetched bytes if they contain the
// whole record, and reads the file otherwise.
func recordFrom(f io.ReaderAt, v segmentView, at record.Position, prefetched []byte) (record.Record, error) {
	n, err := record.RecordLength(prefetched)
	if err == nil && int64(n) > int64(v.end-at) {
		err = fmt.Errorf("%w: a record of %d bytes extends past the end of the segment", record.ErrCorrupt, n)
	}
	if err != nil {
		return record.Record{}, corruptBatchError(v, at, record.Header{}, err)
	}
	b := make([]byte, n) // allocate the exact size, because callers track memory by record size
	copied := copy(b, prefetched)
	if copied < n {
		if err := readFull(f, v, b, at); err != nil {
			return record.Record{}, err
		}
	}
	r, err := record.ParseRecord(b, at)
	if err != nil {
		return record.Record{}, corruptBatchError(v, at, record.Header{}, err)
	}
	return r, nil
}
