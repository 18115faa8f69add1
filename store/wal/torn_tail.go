package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"baton/store/record"
	"baton/store/vfs"
)

const (
	sectorSize = 512
	// zeroSuffix is how many zero bytes at the end of a batch indicate an incomplete write.
	zeroSuffix = 8
)

// Tail describes the bytes after the last valid batch of the last segment.
type Tail struct {
	// From is the end of the valid batches.
	From record.LogEnd
	// Bytes is the length of the tail. It is 0 if the segment ends cleanly.
	Bytes int64
	// Reach is the end of the last batch that is at least partly present in the tail, or From if
	// there is none. Reach.Epoch is unknown if that batch's header is invalid. If Truncated is set,
	// Reach.Position is unknown too.
	Reach record.LogEnd
	// Commit is the highest commit position in the tail's batch headers. If it
	// is above From, the first invalid batch was committed.
	Commit record.Position
	// Complete is true if the first invalid batch has no unwritten sector, or has exactly one
	// flipped bit. This indicates corruption rather than a torn write.
	Complete bool
	// Truncated is true if the file ends inside a batch. A crash cannot cause this, because space
	// is preallocated, so later batches may have been lost too.
	Truncated bool
}

// Corrupt reports whether the tail is corruption rather than a torn write, because its first batch
// was fully written or committed.
func (t Tail) Corrupt() bool { return t.Complete || t.Commit > t.From.Position }

// ReadTail examines a segment file of the given size, from the end of its valid batches onwards. It
// returns only errors from r.
func ReadTail(r io.ReaderAt, size int64, info SegmentInfo, from record.LogEnd) (Tail, error) {
	s := scanner{file: r, size: size, base: info.Base}
	return s.examineTail(from, info.Recycled)
}

// errNoBatch means that no valid batch starts at the scanned position.
var errNoBatch = errors.New("no valid batch")

// scanner reads a segment file sequentially through a large buffer.
type scanner struct {
	file io.ReaderAt
	size int64
	base record.Position
	// If correct is set, readBatch repairs single flipped bits in memory.
	correct   bool
	buf       []byte
	bufOffset int64 // file offset of buf
}

func (s *scanner) offset(p record.Position) int64 { return headerBlock + int64(p-s.base) }

// readBytes returns n bytes at off, or fewer at the end of the file.
// It reads ahead into s.buf, which the result aliases.
func (s *scanner) readBytes(off, n int64) ([]byte, error) {
	n = min(n, s.size-off)
	if n <= 0 {
		return nil, nil
	}

	bufferEnd := s.bufOffset + int64(len(s.buf))
	if off < s.bufOffset || off+n > bufferEnd {
		wanted := max(n, readChunk)
		s.buf = make([]byte, min(wanted, s.size-off))
		s.bufOffset = off
		read, err := s.file.ReadAt(s.buf, off)
		if read < len(s.buf) { // a short read always has an error, but a full read may also return io.EOF
			s.buf = nil
			return nil, err
		}
	}
	from := off - s.bufOffset
	return s.buf[from : from+n], nil
}

// readBatch reads and verifies the batch that follows the given log end. It returns errNoBatch for a
// batch that is invalid, belongs to another position or has an older epoch. Other errors are I/O
// errors. If s.correct is set, it first repairs a single flipped bit in the header or the body. The
// repair changes only s.buf, which the result aliases.
func (s *scanner) readBatch(end record.LogEnd) (record.Header, []byte, error) {
	// Read the header to learn the length of the batch.
	off := s.offset(end.Position)
	b, err := s.readBytes(off, record.HeaderSize)
	if err != nil {
		return record.Header{}, nil, err
	}
	if s.correct {
		record.CorrectHeader(b)
	}
	h, invalid := record.ParseHeader(b)
	if invalid != nil {
		return h, nil, fmt.Errorf("%w: %w", errNoBatch, invalid)
	}

	// Read and verify the whole batch.
	b, err = s.readBytes(off, int64(h.Length))
	if err != nil {
		return h, nil, err
	}
	h, invalid = record.Verify(b)
	if invalid != nil && s.correct {
		// The second read may have refilled the buffer, so the header may need its correction again.
		corrected := record.CorrectHeader(b) && record.CorrectBody(b)
		if corrected {
			h, invalid = record.Verify(b)
		}
	}
	if invalid != nil {
		return h, nil, fmt.Errorf("%w: %w", errNoBatch, invalid)
	}

	continuesLog := h.Position == end.Position && h.Epoch >= end.Epoch
	if !continuesLog {
		return h, nil, fmt.Errorf("%w: a batch for position %d in epoch %d", errNoBatch, h.Position, h.Epoch)
	}
	return h, b, nil
}

// walkBatches visits the valid batches after the given log end, and returns the new log end. It
// always returns an error: errNoBatch when the valid batches end, or a read or visit error.
func (s *scanner) walkBatches(end record.LogEnd, visit func(record.Header, []byte) error) (record.LogEnd, error) {
	for {
		h, b, err := s.readBatch(end)
		if err != nil {
			return end, err
		}
		if err := visit(h, b); err != nil {
			return end, err
		}
		end = record.LogEnd{Epoch: h.Epoch, Position: h.End()}
	}
}

// examineTail examines the bytes after the valid batches. In a recycled file, stale bytes of the
// previous segment are not part of the tail.
func (s *scanner) examineTail(from record.LogEnd, recycled bool) (Tail, error) {
	t := Tail{From: from, Reach: from}
	off := s.offset(from.Position)
	firstEnd, err := s.followValidHeaders(&t)
	if err != nil {
		return t, err
	}
	if firstEnd == 0 { // the tail has no valid header
		firstEnd, err = s.includeCorruptHeader(&t)
		if err != nil {
			return t, err
		}
	}

	hasBatch := firstEnd != 0
	if hasBatch {
		t.Complete, err = s.fullyWritten(off, s.offset(firstEnd))
		if err != nil {
			return t, err
		}
	}
	if !recycled {
		t.Bytes, err = s.nonZeroLength(off)
		if err != nil {
			return t, err
		}
	}
	t.Truncated, err = s.endsInsideBatch(s.offset(t.Reach.Position))
	if t.Truncated { // the missing part of the file may have held any number of batches
		t.Bytes = s.size - off
		t.Reach = record.LogEnd{Epoch: record.UnknownEpoch, Position: record.UnknownPosition}
	}
	return t, err
}

// followValidHeaders extends t over all valid batch headers after t.From. It returns the end of the
// tail's first batch, or 0 if there is no valid header.
func (s *scanner) followValidHeaders(t *Tail) (firstEnd record.Position, err error) {
	tailStart := s.offset(t.From.Position)
	next := tailStart
	for {
		h, found, err := s.findHeader(next)
		if err != nil || !found {
			return firstEnd, err
		}
		isFirstValidHeader := firstEnd == 0
		if isFirstValidHeader {
			if h.Position == t.From.Position {
				firstEnd = h.End()
			} else {
				firstEnd = h.Position // the tail starts with an invalid header, whose batch ends where this one starts
			}
		}
		t.Reach = t.Reach.Max(record.LogEnd{Epoch: h.Epoch, Position: h.End()})
		t.Commit = max(t.Commit, min(h.Commit, h.Position))
		next = s.offset(h.End())
		t.Bytes = min(next, s.size) - tailStart
	}
}

// includeCorruptHeader extends the empty tail t over a corrupt batch header at t.From. It returns the end
// of that header, or 0 if there is none.
func (s *scanner) includeCorruptHeader(t *Tail) (record.Position, error) {
	b, err := s.readBytes(s.offset(t.From.Position), record.HeaderSize)
	if err != nil || !record.IsCorruptHeader(b, t.From.Position) {
		return 0, err
	}
	end := t.From.Position + record.HeaderSize
	t.Bytes = record.HeaderSize
	t.Reach = record.LogEnd{Epoch: record.UnknownEpoch, Position: end}
	return end, nil
}

// endsInsideBatch reports whether the file is shorter than the expected end of its last batch, or
// ends inside the next header. Ending exactly at a batch boundary is normal.
func (s *scanner) endsInsideBatch(end int64) (bool, error) {
	if end > s.size {
		return true, nil
	}
	next, err := s.readBytes(end, record.HeaderSize)
	if err != nil {
		return false, err
	}
	partialHeader := len(next) < record.HeaderSize && !isZero(next)
	return partialHeader, nil
}

// findHeader returns the first valid batch header at or after a file offset. It skips stale headers
// in a recycled file, whose positions do not match their offsets.
func (s *scanner) findHeader(off int64) (record.Header, bool, error) {
	for off < s.size {
		const searchBytes = 16 * sectorSize
		b, err := s.readBytes(off, searchBytes)
		if err != nil {
			return record.Header{}, false, err
		}
		i := record.FindHeader(b)
		if i < 0 {
			off += max(1, int64(len(b))-record.HeaderSize) // overlap the reads, because a header may span two
			continue
		}
		off += int64(i)
		b, err = s.readBytes(off, record.HeaderSize)
		if err != nil {
			return record.Header{}, false, err
		}
		h, invalid := record.ParseHeader(b)
		if invalid == nil && s.offset(h.Position) == off {
			return h, true, nil
		}
		off++
	}
	return record.Header{}, false, nil
}

// fullyWritten reports whether a file range exists, has no zeroed sector and does not end in zeros.
// Space is preallocated as zeros, so zeros indicate an interrupted write; etcd's WAL uses the same
// test. A batch with a single flipped bit always counts as fully written.
func (s *scanner) fullyWritten(off, end int64) (bool, error) {
	if end > s.size {
		return false, nil
	}
	whole, err := s.readBytes(off, end-off)
	if err != nil {
		return false, err
	}
	if isCorrectable(whole) {
		return true, nil
	}

	for at := off; at < end; {
		restOfSector := sectorSize - at%sectorSize
		b, err := s.readBytes(at, min(restOfSector, end-at))
		if err != nil || isZero(b) {
			return false, err
		}
		at += restOfSector
	}
	suffix, err := s.readBytes(end-zeroSuffix, zeroSuffix)
	if err != nil {
		return false, err
	}
	return !isZero(suffix), nil
}

// isCorrectable reports whether single-bit correction repairs the header of a batch, or its body if
// the header is valid. It does not modify the batch.
func isCorrectable(batch []byte) bool {
	if _, err := record.ParseHeader(batch); err != nil {
		return record.CorrectHeader(bytes.Clone(batch))
	}
	return record.CorrectBody(bytes.Clone(batch))
}

func isZero(b []byte) bool { return len(bytes.TrimRight(b, "\x00")) == 0 }

// nonZeroLength returns the length of the file after an offset, excluding trailing zeros.
func (s *scanner) nonZeroLength(off int64) (int64, error) {
	var length int64
	for at := off; at < s.size; {
		b, err := s.readBytes(at, readChunk)
		if err != nil {
			return 0, err
		}
		if n := len(bytes.TrimRight(b, "\x00")); n > 0 {
			length = at + int64(n) - off
		}
		at += int64(len(b))
	}
	return length, nil
}

// saveTail copies a tail to DIR/diverged and returns the path of the copy. If the disk is full, it
// returns "" and no error, so that the node can still start.
func saveTail(cfg Config, s *scanner, t Tail) (string, error) {
	dir := filepath.Join(cfg.Dir, divergedDir)
	from := t.From.Position
	path := filepath.Join(dir, fmt.Sprintf("torn-%016x-%016x%s", uint64(from), uint64(from)+uint64(t.Bytes), segmentExt))
	err := prepareDivergedDir(cfg, dir)
	if err == nil {
		err = vfs.WriteFileFunc(cfg.FS, path, func(out vfs.File) error {
			_, err := io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(s.file, s.offset(from), t.Bytes))
			return err
		})
	}
	if vfs.IsFull(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("save a copy of the incomplete write: %w", err)
	}
	return path, nil
}
