package wal

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"baton/store/record"
	"baton/store/vfs"
)

// Recovery describes the log that Open found and any repair that it made.
type Recovery struct {
	Start    record.Position // position of the oldest retained byte
	Append   record.Position // end position of the log
	Epoch    record.Epoch    // epoch of the last batch
	Segments int

	// TornBytes is the size of the incomplete write that was removed from the end of TornFile.
	// TornCopy is the path of a copy of those bytes, or "" if the disk was full.
	TornBytes int64
	TornFile  string
	TornCopy  string

	// Commit is the highest commit position recorded in the last segment, capped at Append. All
	// batches below it were committed before the restart.
	Commit record.Position
}

type recoveredLog struct {
	segments   []*segment
	boundaries []record.EpochBoundary
	report     Recovery
}

// recoverLog validates the segment files and prepares them for appends. It applies these rules in
// order:
//
//  1. Remove *.tmp files and the obsolete segments below Config.Start, without
//     reading them. Ignore unknown files and directories.
//  2. Require a valid header of a known version in each segment, with a base that
//     matches the file name. Headers are synced before a segment is renamed into
//     place, so a crash cannot leave an invalid one.
//  3. Require that the segments are contiguous from Config.Start, and that the last
//     one is not sealed. The content of earlier segments is verified on read.
//  4. Scan the last segment. It ends cleanly with zeros or, in a recycled file,
//     with stale batches of lower positions.
//  5. Require that the valid batches reach the flush marks, the mark file and
//     Config.Flushed, and that no batch has a newer version. Save and cut any other
//     invalid bytes; see Tail.
//  6. Sync the remaining data before reporting it as flushed.
//
// If a requirement fails, recoverLog returns a *CorruptionError or ErrVersion and leaves the
// segments unchanged.
func recoverLog(cfg Config, files *fileCache) (recoveredLog, error) {
	dir := filepath.Join(cfg.Dir, cfg.Name)
	if err := vfs.MkdirAll(cfg.FS, dir); err != nil {
		return recoveredLog{}, fmt.Errorf("create log directory: %w", err)
	}
	segments, sizes, obsolete, err := listSegments(cfg, dir)
	if err != nil {
		return recoveredLog{}, err
	}
	var lastMark flushMark
	if len(segments) > 0 {
		lastMark, err = checkHeaders(cfg, segments, sizes)
		if err != nil {
			return recoveredLog{}, err
		}
	}
	for _, name := range obsolete {
		if err := cfg.FS.Remove(name); err != nil {
			return recoveredLog{}, fmt.Errorf("remove obsolete file: %w", err)
		}
	}
	if len(segments) == 0 {
		return createEmptyLog(cfg, files)
	}
	return recoverSegments(cfg, files, segments, sizes[len(sizes)-1], lastMark.Position)
}

// recoverSegments opens, scans and syncs the last of the segments, whose headers are already verified
// (rules 4 to 6 of recoverLog). lastSize is the file size of that segment, and flushed is its flush mark.
func recoverSegments(cfg Config, files *fileCache, segments []*segment, lastSize int64, flushed record.Position) (recoveredLog, error) {
	r := recoveredLog{segments: segments}
	for _, s := range segments {
		for _, b := range s.header.Boundaries {
			r.addBoundary(b)
		}
	}

	active := segments[len(segments)-1]
	active.slot = markA
	var err error
	active.file, err = files.acquire(active.path)
	if err != nil {
		return recoveredLog{}, fmt.Errorf("open segment: %w", err)
	}
	r.report = Recovery{Start: segments[0].base, Segments: len(segments), Commit: active.header.Commit}
	if err := r.recoverActive(cfg, active, lastSize, flushed); err != nil {
		return recoveredLog{}, err
	}

	// Sync, because a killed process may have left written data unsynced.
	if err := active.file.Sync(); err != nil {
		return recoveredLog{}, fmt.Errorf("sync %s: %w", active.path, err)
	}
	if err := cfg.FS.SyncDir(filepath.Join(cfg.Dir, cfg.Name)); err != nil {
		return recoveredLog{}, fmt.Errorf("sync log directory: %w", err)
	}
	r.report.Commit = min(r.report.Commit, r.report.Append)
	r.report.Epoch = lastEpoch(r.boundaries)
	return r, nil
}

// createEmptyLog creates the first segment of a log that starts at Config.Start.
func createEmptyLog(cfg Config, files *fileCache) (recoveredLog, error) {
	s, err := createSegment(cfg, files, segmentHeader{Base: cfg.Start, Boundaries: cfg.Boundaries})
	if err != nil {
		return recoveredLog{}, fmt.Errorf("create first segment: %w", err)
	}
	r := recoveredLog{segments: []*segment{s}, boundaries: slices.Clone(cfg.Boundaries)}
	r.report = Recovery{Start: cfg.Start, Append: cfg.Start, Segments: 1, Epoch: lastEpoch(r.boundaries)}
	return r, nil
}

// addBoundary appends an epoch boundary, unless the log has already reached its epoch.
func (r *recoveredLog) addBoundary(b record.EpochBoundary) {
	if len(r.boundaries) == 0 || lastEpoch(r.boundaries) < b.Epoch {
		r.boundaries = append(r.boundaries, b)
	}
}

// listSegments returns the segments of the log with their file sizes, and the paths of the obsolete
// files. Segments below Config.Start are obsolete only if the segment at Config.Start exists.
func listSegments(cfg Config, dir string) (segments []*segment, sizes []int64, obsolete []string, err error) {
	infos, err := cfg.FS.List(dir)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("list log directory: %w", err)
	}
	for _, info := range infos {
		path := filepath.Join(dir, info.Name)
		base, ok := ParseSegmentName(info.Name)
		switch {
		case ok && !info.Dir:
			segments = append(segments, &segment{base: base, path: path})
			sizes = append(sizes, info.Size)
		case vfs.IsTemp(info.Name) && !info.Dir:
			obsolete = append(obsolete, path)
		}
	}
	first := slices.IndexFunc(segments, func(s *segment) bool { return s.base == cfg.Start })
	if first < 0 {
		return segments, sizes, obsolete, nil
	}
	for _, s := range segments[:first] {
		obsolete = append(obsolete, s.path)
	}
	return segments[first:], sizes[first:], obsolete, nil
}

// checkHeaders verifies that all segment headers are valid and that no segment is missing (rules 2
// and 3 of recoverLog). It returns the flush mark of the last segment.
func checkHeaders(cfg Config, segments []*segment, sizes []int64) (flushMark, error) {
	if first := segments[0]; first.base != cfg.Start {
		return flushMark{}, &CorruptionError{
			File:     segmentPath(cfg, cfg.Start),
			Position: cfg.Start,
			Expected: "a segment that contains this position",
			Found:    fmt.Sprintf("%s as the oldest segment", filepath.Base(first.path)),
			Remedy:   RemedyRepair,
		}
	}

	var lastMark flushMark
	for i, s := range segments {
		mark, err := readHeader(cfg, s)
		if err != nil {
			return flushMark{}, err
		}
		if i > 0 {
			if err := checkContiguous(segments[i-1], sizes[i-1], s); err != nil {
				return flushMark{}, err
			}
		}
		lastMark = mark
	}

	if lastMark.Sealed { // a segment is sealed only after its successor exists
		return flushMark{}, &CorruptionError{
			File:     segmentPath(cfg, lastMark.Position),
			Position: lastMark.Position,
			Expected: "the next segment",
			Found:    "no such file",
			Remedy:   RemedyRepair,
		}
	}
	return lastMark, nil
}

// checkContiguous returns a *CorruptionError unless segment s, whose file has the given size, ends where
// next starts.
func checkContiguous(s *segment, size int64, next *segment) error {
	end := s.base + record.Position(size-headerBlock)
	if end == next.base {
		return nil
	}
	return &CorruptionError{
		File:     s.path,
		Position: min(end, next.base),
		Expected: fmt.Sprintf("%d bytes up to the next segment %s", int64(next.base-s.base)+headerBlock, filepath.Base(next.path)),
		Found:    fmt.Sprintf("%d bytes (the file is corrupt or a segment is missing)", size),
		Remedy:   RemedyRepair,
	}
}

// readHeader verifies the header block of a segment, stores it in s.header, and returns the segment's
// flush mark.
func readHeader(cfg Config, s *segment) (flushMark, error) {
	f, err := cfg.FS.Open(s.path)
	if err != nil {
		return flushMark{}, openError(s.path, s.base, err)
	}
	defer f.Close()
	b := make([]byte, headerBlock)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return flushMark{}, fmt.Errorf("read header of %s: %w", s.path, err)
	}
	h, err := decodeHeader(b[:n])
	if err == nil && h.Base != s.base {
		err = fmt.Errorf("base position %d", h.Base)
	}
	if errors.Is(err, ErrVersion) {
		return flushMark{}, fmt.Errorf("open segment %s: %w; %s", s.path, err, RemedyVersion)
	}
	if err != nil {
		return flushMark{}, &CorruptionError{
			File:     s.path,
			Position: s.base,
			Expected: fmt.Sprintf("a segment header with base position %d", s.base),
			Found:    err.Error(),
			Remedy:   RemedyRepair,
			Err:      err,
		}
	}
	s.header = h
	return decodeMarks(b), nil
}

// recoverActive scans the last segment and removes an incomplete write from its end (rules 4 and 5
// of recoverLog). `flushed` is the flush mark in the segment's header.
func (r *recoveredLog) recoverActive(cfg Config, s *segment, size int64, flushed record.Position) error {
	marked, err := readMarkFile(cfg)
	if err != nil {
		return err
	}

	scan := &scanner{file: s.file, size: size, base: s.base}
	start := record.LogEnd{Epoch: lastEpoch(r.boundaries), Position: s.base}
	end, scanErr := scan.walkBatches(start, func(h record.Header, _ []byte) error {
		r.addBoundary(record.EpochBoundary{Epoch: h.Epoch, Start: h.Position})
		r.report.Commit = max(r.report.Commit, h.Commit)
		return nil
	})
	r.report.Append = end.Position
	s.allocated = size

	// The valid batches must reach every position that was recorded as flushed.
	requiredEnd := marked.Max(record.LogEnd{Epoch: end.Epoch, Position: max(flushed, cfg.Flushed)})
	if err := checkScanEnd(s, end, requiredEnd, scanErr); err != nil {
		return err
	}
	return r.removeTornTail(cfg, s, scan, end)
}

// checkScanEnd examines the error that ended the scan of segment s. It returns nil only if the scan
// reached the marked end and stopped at bytes that are not a batch of any version.
func checkScanEnd(s *segment, end, marked record.LogEnd, scanErr error) error {
	switch {
	case !errors.Is(scanErr, errNoBatch):
		return fmt.Errorf("scan %s: %w", s.path, scanErr)
	case errors.Is(scanErr, record.ErrVersion):
		view := segmentView{path: s.path, base: s.base}
		return fmt.Errorf("%w: %w", ErrVersion, corruptBatchError(view, end.Position, record.Header{}, scanErr))
	case end.Before(marked):
		return &CorruptionError{
			File:     s.path,
			Position: end.Position,
			Expected: fmt.Sprintf("valid batches up to the flushed position %d", marked.Position),
			Found:    scanErr.Error(),
			Remedy:   RemedyRepair,
			Err:      scanErr,
		}
	}
	return nil
}

// removeTornTail saves and removes any invalid bytes after the last valid batch of segment s, and adds
// them to the report. Config.BeforeSuspectCut can prevent the removal of a corrupt or truncated tail.
func (r *recoveredLog) removeTornTail(cfg Config, s *segment, scan *scanner, end record.LogEnd) error {
	tail, err := scan.examineTail(end, s.header.Recycled)
	if err != nil {
		return fmt.Errorf("scan %s: %w", s.path, err)
	}
	if tail.Bytes == 0 {
		return nil
	}
	suspect := tail.Corrupt() || tail.Truncated
	if suspect && cfg.BeforeSuspectCut != nil {
		if err := cfg.BeforeSuspectCut(s.path, tail); err != nil {
			return err
		}
	}

	r.report.TornCopy, err = saveTail(cfg, scan, tail)
	if err != nil {
		return err
	}
	r.report.TornBytes = tail.Bytes
	r.report.TornFile = s.path
	s.allocated = s.offset(end.Position)
	if err := s.file.Truncate(s.allocated); err != nil {
		return fmt.Errorf("remove the incomplete write at the end of %s: %w", s.path, err)
	}
	return nil
}
