// Package inspect verifies, summarizes and dumps a data directory. It takes no lock and never
// writes to the directory, so it works on a copy, a corrupt directory or the directory of a running
// node. It does not report concurrent appends and trims as problems.
package inspect

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"baton/store"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal"
)

// Finding describes one problem in a data directory.
type Finding struct {
	File     string          `json:"file"`
	Position record.Position `json:"position"`
	Expected string          `json:"expected"`
	Found    string          `json:"found"`
	Remedy   string          `json:"remedy"`
}

func (f Finding) String() string {
	return fmt.Sprintf("%s: position %d: expected %s, found %s; %s", f.File, f.Position, f.Expected, f.Found, f.Remedy)
}

const (
	remedyRepair  = wal.RemedyRepair
	remedyVersion = wal.RemedyVersion
	remedySkip    = "no node can apply this batch; baton status shows how to skip it"
	readSize      = 1 << 20
)

func remedyFor(err error) string {
	if errors.Is(err, wal.ErrVersion) || errors.Is(err, record.ErrVersion) {
		return remedyVersion
	}
	return remedyRepair
}

// Range selects the log positions in [From, To). A To of 0 means the end of the log.
type Range struct{ From, To record.Position }

func (r Range) overlapsBatch(h record.Header) bool {
	return h.End() > r.From && r.endsAfter(h.Position)
}

func (r Range) contains(p record.Position) bool {
	return p >= r.From && r.endsAfter(p)
}

func (r Range) endsAfter(p record.Position) bool {
	unbounded := r.To == 0
	return unbounded || p < r.To
}

// Walker reads and verifies the log of a data directory.
type Walker struct {
	Dir     string
	Range   Range
	Finding func(Finding)                             // called for each problem; may be nil
	Batch   func(h record.Header, batch []byte) error // called for each valid batch in order; may be nil
	// SkipEarlier omits the segments that end at or before Range.From. By default, Walk verifies
	// them.
	SkipEarlier bool

	// Walk sets the following fields.
	Segments   int
	Start, End record.Position
	Boundaries []record.EpochBoundary
	Ignored    []string // paths in the log directory that are not part of the log
	TornBytes  int64    // size of the incomplete write after End, which the node removes at startup
	// SkippedBatches lists the undecodable batches that a later Skip record makes the cluster
	// ignore. CheckBodies sets it.
	SkippedBatches []record.Header
	// IndexUnchecked means that a running node changed the index during every attempt to verify it.
	// CheckRepairable sets it.
	IndexUnchecked bool

	meta   store.Meta                      // content of the META file
	marked record.LogEnd                   // flush position from the mark file, read before the segments
	skips  map[record.Skip]record.Position // Skip records of the log; loaded lazily by isSkipped
}

func (w *Walker) reportFinding(f Finding) {
	if w.Finding != nil {
		w.Finding(f)
	}
}

// Walk reads META and the whole log. It reports problems with their content as findings. It returns
// only [store.ErrVersion], I/O errors and errors from Batch.
func (w *Walker) Walk() error {
	info, err := os.Stat(w.Dir)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return fmt.Errorf("%s is not a directory", w.Dir)
	}
	if err := store.CheckVersion(vfs.OS{}, w.Dir); err != nil {
		return err
	}

	w.checkMeta()
	mark, _ := os.ReadFile(filepath.Join(w.Dir, store.MarkFile)) // the mark file is optional
	w.marked = wal.ParseMarkFile(mark)
	start, _ := readStart(w.Dir) // checkStart reports an invalid START
	if err := w.scanSegments(); err != nil {
		return err
	}
	w.checkStart(start.Trim.Applied)
	w.checkMark()
	w.checkLoss()
	return nil
}

// scanSegments verifies the segments in order. It lists them again if a running node has trimmed or
// extended the log meanwhile.
func (w *Walker) scanSegments() error {
	bases, err := w.listSegments()
	if err != nil {
		return err
	}
	for i := 0; i < len(bases); i++ {
		last := i == len(bases)-1
		endsBeforeRange := !last && bases[i+1] <= w.Range.From
		if w.SkipEarlier && endsBeforeRange {
			w.Start = bases[0]
			w.End = bases[i+1]
			continue
		}

		sealed, err := w.scanSegment(bases, i)
		if errors.Is(err, fs.ErrNotExist) {
			current, _ := w.listSegments()
			trimmed := len(current) > 0 && current[0] > bases[i]
			if trimmed {
				bases = current
				i = -1 // start again at the first segment
				continue
			}
		}
		if err != nil {
			return err
		}

		if sealed && last {
			// A sealed segment has a successor. i becomes the index of the sealed segment in the new list.
			bases, i, err = w.listSuccessors(bases[i])
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// listSuccessors lists the segments again after the last listed one turned out to be sealed. It returns
// the new list and the index of the sealed segment in it. If no later segment has been created, it reports
// that segment as missing and returns an empty list.
func (w *Walker) listSuccessors(sealed record.Position) (bases []record.Position, i int, err error) {
	bases, err = w.listSegments()
	if err != nil {
		return nil, 0, err
	}
	i = slices.Index(bases, sealed)
	hasSuccessor := i >= 0 && i < len(bases)-1
	if hasSuccessor {
		return bases, i, nil
	}
	w.reportFinding(Finding{
		File:     filepath.Join(w.Dir, "log"),
		Position: w.End,
		Expected: "the next segment",
		Found:    "no such file",
		Remedy:   remedyRepair,
	})
	return nil, 0, nil
}

// checkLoss reports a log that ends before the known end of the loss that META records.
func (w *Walker) checkLoss() {
	end := record.FlushedEnd(w.End, w.Boundaries)
	if !end.Before(w.meta.Loss.Known) {
		return
	}
	w.reportFinding(Finding{
		File:     filepath.Join(w.Dir, "META"),
		Position: w.End,
		Expected: "a log that reaches " + w.meta.Loss.Known.String(),
		Found:    "a log that was shortened by a storage fault, or deleted to make space for a snapshot",
		Remedy:   remedyRepair,
	})
}

// checkMark reports a log that ends before the flush position in its mark file. It does nothing if
// that position changed during the walk, because a running node may have truncated the log.
func (w *Walker) checkMark() {
	path := filepath.Join(w.Dir, store.MarkFile)
	mark, _ := os.ReadFile(path)
	end := record.FlushedEnd(w.End, w.Boundaries)
	tooShort := w.Segments > 0 && end.Before(w.marked)
	if tooShort && wal.ParseMarkFile(mark) == w.marked {
		w.reportFinding(Finding{
			File:     path,
			Position: w.End,
			Expected: "a log that reaches the flushed " + w.marked.String(),
			Found:    "the end of the log",
			Remedy:   remedyRepair,
		})
	}
}

// checkMeta loads META into w.meta, or reports a finding.
func (w *Walker) checkMeta() {
	path := filepath.Join(w.Dir, "META")
	b, err := os.ReadFile(path)
	if err == nil {
		w.meta, err = store.ParseMeta(b)
	}
	if err != nil {
		w.reportFinding(Finding{
			File:     path,
			Position: 0,
			Expected: "a valid META file",
			Found:    err.Error(),
			Remedy:   "start the node, which keeps its log and rejoins as a new disk",
		})
	}
}

// listSegments returns the base positions of the segments that are not trimmed, in ascending order. It
// sets w.Segments and w.Ignored, and reports a finding if there are no segments.
func (w *Walker) listSegments() (bases []record.Position, err error) {
	dir := filepath.Join(w.Dir, "log")
	start, _ := readStart(w.Dir) // checkStart reports an invalid START
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		w.reportFinding(Finding{
			File:     dir,
			Position: 0,
			Expected: "the log directory",
			Found:    "no such directory",
			Remedy:   remedyRepair,
		})
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	w.Segments = 0
	w.Ignored = nil
	for _, e := range entries {
		base, hasSegmentName := wal.ParseSegmentName(e.Name())
		isSegment := hasSegmentName && !e.IsDir()
		switch {
		case isSegment && base >= start.Trim.Base:
			bases = append(bases, base)
			w.Segments++
		case !vfs.IsTemp(e.Name()) && !wal.IsTrimFile(e.Name()):
			w.Ignored = append(w.Ignored, filepath.Join(dir, e.Name()))
		}
	}
	if len(bases) == 0 {
		w.reportFinding(Finding{
			File:     dir,
			Position: 0,
			Expected: "segments",
			Found:    "none",
			Remedy:   remedyRepair,
		})
	}
	return bases, nil
}

// scanSegment verifies the i-th segment, reports its findings and advances w.End. It returns true for
// a last segment that is marked as sealed.
func (w *Walker) scanSegment(bases []record.Position, i int) (sealed bool, err error) {
	base := bases[i]
	last := i == len(bases)-1
	path := filepath.Join(w.Dir, "log", fmt.Sprintf("%016x.log", uint64(base)))
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}

	s := segmentScan{
		walker: w,
		file:   f,
		path:   path,
		base:   base,
		size:   info.Size(),
		at:     base,
		last:   last,
	}
	s.loadHeader()
	if !last {
		s.flushed = bases[i+1] // a segment is fully synced before its successor is created
	}
	if i == 0 {
		w.Start = base
		w.Boundaries = s.head.Boundaries
	} else {
		w.checkSegmentStart(path, base)
	}
	w.End = base

	if err := s.scanBatches(); err != nil {
		return false, err
	}
	w.End = s.at

	// A segment that was trimmed during the scan may have been recycled, so discard its findings.
	_, statErr := os.Stat(path)
	if errors.Is(statErr, fs.ErrNotExist) {
		if last {
			return false, statErr // scanSegments lists the new segments
		}
		w.End = bases[i+1]
		return false, nil
	}
	for _, finding := range s.found {
		w.reportFinding(finding)
	}
	readToEnd := s.head.Flushed == s.at
	return s.head.Sealed && last && readToEnd, nil
}

// loadHeader sets s.head and s.flushed from the segment header. It adds a finding if the header is
// invalid or does not match the file name. The base position from the file name always applies.
func (s *segmentScan) loadHeader() {
	head, err := wal.ReadSegmentInfo(s.file)
	if err == nil && head.Base != s.base {
		err = fmt.Errorf("base position %d", head.Base)
	}
	if err != nil {
		s.addFinding(Finding{
			File:     s.path,
			Position: s.base,
			Expected: fmt.Sprintf("a segment header with base position %d", s.base),
			Found:    err.Error(),
			Remedy:   remedyFor(err),
		})
	}
	s.head = head
	s.head.Base = s.base
	s.flushed = head.Flushed
}

// checkSegmentStart reports a finding unless a segment starts where the previous one ended.
func (w *Walker) checkSegmentStart(path string, base record.Position) {
	if base == w.End {
		return
	}
	w.reportFinding(Finding{
		File:     path,
		Position: w.End,
		Expected: fmt.Sprintf("a segment that starts at position %d", w.End),
		Found:    fmt.Sprintf("one that starts at %d", base),
		Remedy:   remedyRepair,
	})
}

type segmentScan struct {
	walker    *Walker
	file      *os.File
	path      string
	base      record.Position
	size      int64
	last      bool
	head      wal.SegmentInfo
	flushed   record.Position
	found     []Finding       // findings, reported after the whole segment is read
	at        record.Position // position of the next batch
	buf       []byte          // read buffer
	bufOffset int64           // file offset of buf
}

// offset returns the file offset of a log position.
func (s *segmentScan) offset(p record.Position) int64 {
	return wal.SegmentHeaderSize + int64(p-s.base)
}

// readBytes returns n bytes at a file offset, or fewer at the end of the file. It reads ahead into
// s.buf.
func (s *segmentScan) readBytes(off, n int64) ([]byte, error) {
	n = min(n, s.size-off)
	if n <= 0 {
		return nil, nil
	}

	bufferEnd := s.bufOffset + int64(len(s.buf))
	if off < s.bufOffset || off+n > bufferEnd {
		wanted := max(n, readSize)
		s.buf = make([]byte, min(wanted, s.size-off))
		s.bufOffset = off
		read, err := s.file.ReadAt(s.buf, off)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("read %s: %w", s.path, err)
		}
		if read < len(s.buf) { // a running node has shortened the file
			s.buf = s.buf[:read]
			s.size = off + int64(read)
		}
	}

	from := off - s.bufOffset
	to := min(from+n, int64(len(s.buf)))
	return s.buf[from:to], nil
}

// readBatch reads the batch at a position. It returns validation errors and I/O errors separately.
func (s *segmentScan) readBatch(p record.Position) (h record.Header, b []byte, invalid, err error) {
	b, err = s.readBytes(s.offset(p), record.HeaderSize)
	if err != nil {
		return h, nil, nil, err
	}
	h, invalid = record.ParseHeader(b)
	if invalid != nil {
		return h, b, invalid, nil
	}
	b, err = s.readBytes(s.offset(p), int64(h.Length))
	if err != nil {
		return h, nil, nil, err
	}
	h, invalid = record.Verify(b)
	if invalid == nil && h.Position != p {
		invalid = fmt.Errorf("a batch for position %d", h.Position)
	}
	return h, b, invalid, nil
}

func (s *segmentScan) addFinding(f Finding) { s.found = append(s.found, f) }

// scanBatches verifies the batches from s.at to the end of the segment. After corrupt data, it adds a
// finding and continues at the next valid batch. It stops at a torn write.
func (s *segmentScan) scanBatches() error {
	for s.offset(s.at) < s.size {
		h, b, invalid, err := s.readBatch(s.at)
		if err != nil {
			return err
		}
		if invalid == nil {
			if err := s.visitBatch(h, b[:h.Length]); err != nil {
				return err
			}
			s.at = h.End()
			continue
		}

		torn, err := s.handleInvalidBatch(invalid)
		if err != nil {
			return err
		}
		if torn {
			break
		}
	}
	s.checkFlushedEnd()
	return nil
}

// handleInvalidBatch reports whether the invalid batch at s.at is a torn write. If the batch is corrupt
// instead, it adds a finding and advances s.at. If the batch has become valid, it leaves s.at unchanged.
func (s *segmentScan) handleInvalidBatch(invalid error) (torn bool, err error) {
	mayBeTornWrite := s.last && s.at >= s.flushed
	if !mayBeTornWrite {
		return false, s.skipCorruptData(invalid)
	}
	corrupt, err := s.examineTail()
	if err != nil {
		return false, err
	}
	if !corrupt {
		return true, nil
	}

	s.buf = nil // a running node may have completed the batch since it was read
	_, _, invalid, err = s.readBatch(s.at)
	if err != nil || invalid == nil {
		return false, err
	}
	return false, s.skipCorruptData(invalid)
}

// skipCorruptData adds a finding for the invalid batch at s.at, and advances s.at to the next valid batch.
func (s *segmentScan) skipCorruptData(invalid error) error {
	next, err := s.findNextBatch()
	if err != nil {
		return err
	}
	found := fmt.Sprintf("%v (the next valid batch is at position %d)", invalid, next)
	if s.last && s.offset(next) >= s.size {
		found = fmt.Sprintf("%v (no valid batch follows)", invalid)
	}
	s.addFinding(Finding{
		File:     s.path,
		Position: s.at,
		Expected: "a valid batch",
		Found:    found,
		Remedy:   remedyFor(invalid),
	})
	s.at = next
	return nil
}

// checkFlushedEnd adds a finding if the last segment ends before its flushed position, or if an earlier
// segment does not end where the next one starts. In the second case, it moves s.at to that start.
func (s *segmentScan) checkFlushedEnd() {
	finding := Finding{
		File:     s.path,
		Position: s.at,
		Found:    "the end of the file",
		Remedy:   remedyRepair,
	}
	switch {
	case s.last && s.at < s.flushed:
		finding.Expected = fmt.Sprintf("batches up to the flushed position %d", s.flushed)
		s.addFinding(finding)
	case !s.last && s.at != s.flushed:
		finding.Expected = fmt.Sprintf("batches up to position %d, where the next segment starts", s.flushed)
		s.addFinding(finding)
		s.at = s.flushed
	}
}

// visitBatch tracks the epoch boundaries, adds a finding if the epoch decreases, and passes a batch
// within the range to the walker's Batch callback.
func (s *segmentScan) visitBatch(h record.Header, b []byte) error {
	n := len(s.walker.Boundaries)
	switch {
	case n == 0 || s.walker.Boundaries[n-1].Epoch < h.Epoch:
		s.walker.Boundaries = append(s.walker.Boundaries, record.EpochBoundary{Epoch: h.Epoch, Start: h.Position})
	case s.walker.Boundaries[n-1].Epoch > h.Epoch:
		s.addFinding(Finding{
			File:     s.path,
			Position: h.Position,
			Expected: fmt.Sprintf("epoch %d or later", s.walker.Boundaries[n-1].Epoch),
			Found:    fmt.Sprintf("epoch %d", h.Epoch),
			Remedy:   remedyRepair,
		})
	}
	if s.walker.Batch == nil || !s.walker.Range.overlapsBatch(h) {
		return nil
	}
	return s.walker.Batch(h, b)
}

func (s *segmentScan) logEnd() record.LogEnd { return record.FlushedEnd(s.at, s.walker.Boundaries) }

// examineTail reports whether the bytes after the last valid batch are corrupt. Zeros, a torn write
// and a write in progress do not count as corruption. For a torn write, it sets the walker's
// TornBytes.
func (s *segmentScan) examineTail() (corrupt bool, err error) {
	tail, err := wal.ReadTail(s.file, s.size, s.head, s.logEnd())
	if errors.Is(err, io.EOF) { // a running node has shortened the file
		return false, nil
	}
	belowFlushMark := tail.Bytes > 0 && s.logEnd().Before(s.walker.marked)
	if tail.Corrupt() || belowFlushMark {
		return true, err
	}
	s.walker.TornBytes = tail.Bytes
	return false, err
}

// findNextBatch returns the position of the next valid batch after corrupt data, or the expected
// end of the segment if there is none.
func (s *segmentScan) findNextBatch() (record.Position, error) {
	for off := s.offset(s.at) + 1; off < s.size; {
		b, err := s.readBytes(off, readSize)
		if err != nil {
			return 0, err
		}
		i := record.FindHeader(b)
		if i < 0 {
			off += max(1, int64(len(b))-record.HeaderSize) // overlap the reads, because a header may span two
			continue
		}
		off += int64(i)
		candidate := s.base + record.Position(off-wal.SegmentHeaderSize)
		_, _, invalid, err := s.readBatch(candidate)
		if err != nil {
			return candidate, err
		}
		if invalid == nil {
			return candidate, nil
		}
		off++
	}
	if s.last {
		return s.base + record.Position(s.size-wal.SegmentHeaderSize), nil
	}
	return s.flushed, nil
}
