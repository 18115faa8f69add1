package wal

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal/internal/logstate"
)

// TruncateTo durably shortens the log to the given position, which must be a batch boundary or the
// end of the log. It first copies the removed batches to DIR/diverged. Appends block during the
// call.
//
// It returns ErrBelowStart, ErrPosition, or ErrFull if there is no space for the copy. Any other
// I/O error is fatal for the log.
func (l *Log) TruncateTo(to record.Position) error {
	if err := l.beginTruncate(); err != nil {
		return err
	}
	oldEnd, err := l.truncateLog(to)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.state.Exclusive() { // the set of files has changed
		l.resetDemand()
	}
	l.transition(logstate.EndTruncate)
	if err != nil {
		return fmt.Errorf("truncate log to position %d: %w", to, err)
	}
	if oldEnd > to {
		l.cfg.Logger.Warn("log truncated", "position", to, "bytes", uint64(oldEnd-to))
	}
	return nil
}

// beginTruncate blocks new appends and waits until all queued batches are written.
func (l *Log) beginTruncate() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.awaitTruncation()
	if err := l.checkUsable(); err != nil {
		return err
	}
	l.transition(logstate.BeginTruncate)
	for l.mu.err == nil && (len(l.mu.queue) > 0 || l.mu.state.Writing()) {
		l.changed.Wait()
	}
	if l.mu.err != nil {
		l.transition(logstate.EndTruncate)
		return l.mu.err
	}
	return nil
}

// truncateLog performs a truncation and returns the previous end of the log. An error while it saves or
// removes the batches is fatal for the log, unless the disk has no space to save them.
func (l *Log) truncateLog(to record.Position) (record.Position, error) {
	pos := l.Positions()
	if to == pos.Append {
		return pos.Append, nil
	}
	if err := l.checkTruncationTarget(to, pos); err != nil {
		return 0, err
	}
	if err := l.saveDiverged(to, pos); err != nil {
		if vfs.IsFull(err) { // the log is unchanged, so the error is not fatal
			return 0, fmt.Errorf("%w: %w", ErrFull, err)
		}
		l.lockAndFail(err)
		return 0, err
	}

	segments, lastKept, err := l.truncateInMemory(to)
	if err != nil {
		return 0, err
	}
	err = l.truncateFiles(segments, lastKept, to)
	if err != nil {
		l.lockAndFail(err)
	}
	return pos.Append, err
}

// checkTruncationTarget returns an error unless `to` is a batch boundary in a log with the positions pos.
func (l *Log) checkTruncationTarget(to record.Position, pos record.Positions) error {
	if to < pos.Start {
		return fmt.Errorf("%w (start %d)", ErrBelowStart, pos.Start)
	}
	if to > pos.Append {
		return fmt.Errorf("%w: the log ends at %d", ErrPosition, pos.Append)
	}
	return l.checkBoundary(to)
}

// truncateInMemory obtains exclusive access to the files and lowers the end of the log, but changes no
// file. It returns the previous list of segments and the index of the last one that remains.
func (l *Log) truncateInMemory(to record.Position) (segments []*segment, lastKept int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beginExclusive(logstate.BeginRemove)
	if l.mu.err != nil {
		return nil, 0, l.mu.err
	}
	segments = l.mu.segments
	lastKept = segmentOf(segments, to)
	l.mu.segments = segments[: lastKept+1 : lastKept+1]
	l.truncatePositions(to)
	return segments, lastKept, nil
}

// lockAndFail records a fatal error for a caller that does not hold l.mu.
func (l *Log) lockAndFail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fail(err)
}

// truncatePositions updates the in-memory state after a truncation. The caller holds l.mu.
func (l *Log) truncatePositions(to record.Position) {
	pos := &l.mu.pos
	pos.Append = to
	pos.Written = to
	pos.Flush = min(pos.Flush, to)
	// Drop the epochs that began in the removed part.
	for i, boundary := range slices.Backward(l.mu.boundaries) {
		if boundary.Start < to {
			break
		}
		l.mu.boundaries = slices.Clip(l.mu.boundaries[:i])
	}
	pos.Epoch = lastEpoch(l.mu.boundaries)
	l.mu.commit = min(l.mu.commit, to)
	l.mu.cache = writeCache{}
	l.mu.generation++
	l.completeWaiters(to)
	l.notifySubscribers()
}

// checkBoundary returns an error unless a batch starts at the given position.
func (l *Log) checkBoundary(to record.Position) error {
	v, err := l.viewAt(to)
	if err != nil {
		return err
	}
	f, err := l.files.acquire(v.path)
	if err != nil {
		return err
	}
	defer l.files.release(f)
	b := make([]byte, min(record.HeaderSize, int64(v.end-to)))
	if err := readFull(f, v, b, to); err != nil {
		return err
	}
	h, err := record.ParseHeader(b)
	if err == nil && h.Position != to {
		err = fmt.Errorf("found a batch for position %d", h.Position)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrPosition, err)
	}
	return nil
}

// saveDiverged copies the log from a position onwards to DIR/diverged. It does not verify the data,
// so corrupt bytes are preserved too.
func (l *Log) saveDiverged(from record.Position, pos record.Positions) error {
	dir := filepath.Join(l.cfg.Dir, divergedDir)
	err := prepareDivergedDir(l.cfg, dir)
	if err != nil {
		return fmt.Errorf("prepare the directory for copies of truncated batches: %w", err)
	}
	name := fmt.Sprintf("%d-%016x-%016x%s", pos.Epoch, uint64(from), uint64(pos.Append), segmentExt)
	return vfs.WriteFileFunc(l.cfg.FS, filepath.Join(dir, name), func(out vfs.File) error {
		buf := make([]byte, readChunk)
		for at := from; at < pos.Append; {
			v, err := l.viewAt(at)
			if err != nil {
				return err
			}
			n := min(int64(v.end-at), int64(len(buf)))
			if err := l.copyRaw(v, at, buf[:n]); err != nil {
				return err
			}
			if _, err := out.WriteAt(buf[:n], int64(at-from)); err != nil {
				return err
			}
			at += record.Position(n)
		}
		return nil
	})
}

// copyRaw fills b from a position of a segment, without verifying the data.
func (l *Log) copyRaw(v segmentView, at record.Position, b []byte) error {
	f, err := l.files.acquire(v.path)
	if err != nil {
		return err
	}
	defer l.files.release(f)
	return readFull(f, v, b, at)
}

// truncateFiles shortens segments[keep] and removes all later segments. It lowers the flush marks,
// removes the segments newest first, and then truncates the file. A crash at any step leaves a
// valid log that ends between the new and the old end.
func (l *Log) truncateFiles(segments []*segment, keep int, to record.Position) error {
	if err := l.mark.reset(l.FlushedEnd()); err != nil {
		return err
	}
	for _, s := range segments[keep : len(segments)-1] {
		if err := l.unsealSegment(s); err != nil {
			return fmt.Errorf("reset flush mark of %s: %w", s.path, err)
		}
	}
	for i := len(segments) - 1; i > keep; i-- {
		if err := l.removeSegmentFile(segments[i]); err != nil {
			return err
		}
	}

	s := segments[keep]
	wasSealed := keep < len(segments)-1 // only the active segment has an open file
	if wasSealed {
		var err error
		s.file, err = l.files.acquire(s.path)
		if err != nil {
			return fmt.Errorf("open segment: %w", err)
		}
	}
	return l.shortenActive(s, to)
}

// removeSegmentFile closes and durably removes the file of a segment.
func (l *Log) removeSegmentFile(s *segment) error {
	if s.file != nil {
		if err := l.files.release(s.file); err != nil {
			return err
		}
	}
	if err := l.files.drop(s.path); err != nil {
		return err
	}
	if err := l.cfg.FS.Remove(s.path); err != nil {
		return fmt.Errorf("remove segment: %w", err)
	}
	if err := l.cfg.FS.SyncDir(filepath.Dir(s.path)); err != nil {
		return fmt.Errorf("sync log directory: %w", err)
	}
	return nil
}

// shortenActive durably truncates the open file of the active segment s at position `to`, and then
// reports that position as flushed.
func (l *Log) shortenActive(s *segment, to record.Position) error {
	// Write the flush position into the mark, because the new end may not be synced yet.
	if err := resetMarks(s.file, flushMark{Position: l.Positions().Flush}); err != nil {
		return fmt.Errorf("reset flush mark of %s: %w", s.path, err)
	}
	if err := s.file.Truncate(s.offset(to)); err != nil {
		return fmt.Errorf("truncate %s: %w", s.path, err)
	}
	if err := s.file.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", s.path, err)
	}
	if err := l.mark.advance(l.endAt(to)); err != nil {
		return err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	s.slot = markA
	s.marked = 0
	s.allocated = s.offset(to)
	l.mu.space.rollAt = 0
	l.mu.space.tail = fileOffset{file: 0, off: s.allocated}
	l.advanceFlush(to)
	return nil
}

// unsealSegment durably lowers a segment's flush marks to its base, which also clears the sealed flag.
func (l *Log) unsealSegment(s *segment) error {
	f, err := l.files.acquire(s.path)
	if err != nil {
		return err
	}
	resetErr := resetMarks(f, flushMark{Position: s.base})
	releaseErr := l.files.release(f)
	return cmp.Or(resetErr, releaseErr)
}
