package store

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal"
)

// openLog opens the log and sets s.log and s.start. It also completes a trim that a crash interrupted.
// A trim writes START first, so segments below START can be removed.
func (s *Store) openLog() (rec wal.Recovery, err error) {
	hasLog, err := s.hasSegments()
	if err != nil {
		return rec, err
	}
	var start LogStart
	if !hasLog {
		err = errors.Join(s.dropFiles(wal.IsTrimFile), s.removeMarkFile())
	} else {
		start, err = s.repairStart()
	}
	// An error is tolerated if START itself was read, because only an index rebuild needs the base file.
	if err != nil && !start.isTrimmed() {
		return rec, err
	}
	s.start = start.Trim
	log, rec, err := wal.Open(s.mainLogConfig())
	if err != nil {
		return rec, err
	}
	s.log = log
	return rec, s.removeBaseFiles(func(base record.Position) bool { return base < s.start.Base })
}

// mainLogConfig returns the configuration of the store's own log, as opposed to a received or
// quarantined one.
func (s *Store) mainLogConfig() wal.Config {
	cfg := s.cfg.walConfig()
	cfg.Start = s.start.Base
	cfg.Flushed = s.start.Applied
	cfg.StartHeld = true // until startLogAllocation
	cfg.MarkFile = filepath.Join(s.cfg.Dir, MarkFile)
	cfg.BeforeSuspectCut = s.recordSuspectTail
	return cfg
}

// TrimLimit returns the highest position that [Store.Trim] could trim to. Below it there are no
// live messages, retained deduplication IDs or unapplied batches. The result is accurate to one
// segment.
func (s *Store) TrimLimit() (record.Position, error) {
	ix := s.Index()
	if ix == nil {
		return 0, ErrClosed
	}
	return trimLimit(ix)
}

// trimLimit implements TrimLimit for a given index.
func trimLimit(ix *index.Index) (record.Position, error) {
	limit, _ := ix.Applied()
	if oldest, live := ix.OldestLive(); live {
		limit = min(limit, oldest)
	}
	oldestID, hasID, err := oldestDedupID(ix)
	if hasID {
		limit = min(limit, oldestID)
	}
	return limit, err
}

func oldestDedupID(ix *index.Index) (at record.Position, found bool, err error) {
	err = ix.Read(func() error {
		at, found, err = ix.OldestDedupID()
		return err
	})
	return at, found, err
}

// TrimResult describes the effect of [Store.Trim]. From equals To if nothing was removed.
type TrimResult struct {
	From, To record.Position // start of the log before and after the trim
	Segments int
}

// Trim removes the oldest segments, up to position `limit`, that hold no live messages or retained
// deduplication IDs. Ack records in those segments are obsolete, because they refer only to removed
// messages.
//
// ctx limits the wait for the applied position to be flushed. An error loses no data, and a later
// call resumes the trim.
func (s *Store) Trim(ctx context.Context, limit record.Position) (TrimResult, error) {
	s.trimming.Lock()
	defer s.trimming.Unlock()
	result, err := s.advanceStart(ctx, limit)
	if err != nil {
		return result, fmt.Errorf("trim log: %w", err)
	}
	if result.From == result.To {
		return result, nil
	}

	// Update START.copy while the log that its old content describes still exists.
	if _, err := s.repairStart(); err != nil {
		return TrimResult{From: result.From, To: result.From}, fmt.Errorf("trim log: %w", err)
	}

	// Remove the trimmed segments and their base files.
	if err := s.Log().TrimTo(result.To); err != nil {
		return result, err
	}
	s.checkpoint.Store(max(s.checkpoint.Load(), uint64(result.To)))
	if err := s.removeBaseFiles(func(base record.Position) bool { return base < result.To }); err != nil {
		return result, err
	}

	// Remove the index's information about the trimmed range.
	s.applying.Lock()
	defer s.applying.Unlock()
	ix := s.Index()
	if ix == nil {
		return result, ErrClosed
	}
	return result, ix.Read(func() error { return ix.ForgetBelow(result.To) })
}

// advanceStart durably records the highest possible log start in START. It removes no segments.
func (s *Store) advanceStart(ctx context.Context, limit record.Position) (TrimResult, error) {
	s.applying.Lock()
	defer s.applying.Unlock()
	ix := s.Index()
	if ix == nil || s.isClosed() {
		return TrimResult{}, ErrClosed
	}

	// Find the first segment that a pin or the index still needs.
	limit = s.lowestPinned(limit)
	bases := s.log.Bases()
	result := TrimResult{From: bases[0], To: bases[0]}
	indexLimit, err := trimLimit(ix)
	if err != nil {
		return result, err
	}
	firstKept := s.lastPossibleStart(bases, min(limit, indexLimit))
	if firstKept == 0 { // no segment can be removed
		return result, nil
	}

	// Flush first, so that the trim never relies on an acknowledgement that a crash could lose.
	applied, _ := ix.Applied()
	if err := s.log.WaitFlushed(ctx, applied); err != nil {
		return result, err
	}
	var start index.Trim
	var known bool
	err = ix.Read(func() error {
		start, known, err = ix.TrimAt(bases[firstKept])
		return err
	})
	if err != nil || !known {
		return result, err
	}

	// Save the new start.
	oldBase := s.start.Base
	s.start = start // the new start is valid even if writing START fails
	if err := s.writeStart(oldBase); err != nil {
		return result, err
	}
	result.To = bases[firstKept]
	result.Segments = firstKept
	return result, nil
}

// lastPossibleStart returns the index of the last segment that starts at or below limit and has a
// base file. It returns 0 if there is none.
func (s *Store) lastPossibleStart(bases []record.Position, limit record.Position) int {
	for i := len(bases) - 1; i > 0; i-- {
		if bases[i] <= limit && s.hasBase(bases[i]) {
			return i
		}
	}
	return 0
}

// writeStart durably writes START. Trimming must work on a full disk. After a failure, writeStart
// therefore deletes the obsolete base files and retries with the META reserve.
func (s *Store) writeStart(oldBase record.Position) error {
	path := wal.StartPath(s.cfg.Dir)
	data := s.start.Encode()
	err := vfs.WriteFile(s.cfg.FS, path, data)
	if err == nil {
		return nil
	}
	obsolete := func(base record.Position) bool { return base > oldBase && base < s.start.Base }
	if removeErr := s.removeBaseFiles(obsolete); removeErr != nil {
		return errors.Join(err, removeErr)
	}
	return s.writeWithReserve(path, data)
}

func (s *Store) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.closed
}

// Segment is the position range of one log segment file.
type Segment struct {
	From, To record.Position
}

// OldestLiveSegment returns the sealed segment that holds the oldest live message, which is the
// next candidate for log compaction. The second result is false if there is no such segment, or if
// deduplication IDs would retain it anyway.
func (s *Store) OldestLiveSegment() (Segment, bool, error) {
	ix := s.Index()
	if ix == nil {
		return Segment{}, false, ErrClosed
	}
	oldest, live := ix.OldestLive()
	if !live {
		return Segment{}, false, nil
	}
	oldestID, hasID, err := oldestDedupID(ix)
	if err != nil {
		return Segment{}, false, err
	}
	bases := s.Log().Bases()
	sealedSegments := len(bases) - 1
	for i := range sealedSegments {
		segment := Segment{From: bases[i], To: bases[i+1]}
		if oldest < segment.To {
			retainedByID := hasID && oldestID < segment.To
			return segment, !retainedByID, nil
		}
	}
	return Segment{}, false, nil
}

// ScanLive calls yield, in log order, for each applied record in [from, to) that holds a live
// message. It stops at the first error from yield and returns it. The message shares memory with
// the read buffer, and may be acknowledged concurrently. Its header list is valid only during the call.
//
// The scan starts at the nearest preceding base file. It returns [wal.ErrBelowStart] if the range
// has been trimmed.
func (s *Store) ScanLive(from, to record.Position, yield func(l index.Live, e record.Enqueue) error) error {
	ix, log := s.Index(), s.Log()
	if ix == nil {
		return ErrClosed
	}
	base, err := s.baseFor(log, from)
	if err != nil {
		return err
	}
	applied, _ := ix.Applied()
	to = min(to, applied)

	finder := ix.NewLiveFinder(base)
	for at := base.Position; at < to; {
		raw, err := log.Read(at, applyChunk)
		if err != nil {
			return fmt.Errorf("scan for live records from position %d: %w", at, err)
		}
		for h, b := range record.Batches(raw) {
			if ix.IsSkipped(h) {
				continue
			}
			for r := range record.Records(b) {
				if r.Position >= to {
					return nil
				}
				if err := yieldIfLive(ix, finder, r, from, yield); err != nil {
					return err
				}
			}
		}
		at += record.Position(len(raw))
	}
	return nil
}

// yieldIfLive passes a record to the finder, and calls yield if the record holds a live message at
// or above position `from`.
func yieldIfLive(
	ix *index.Index,
	f *index.LiveFinder,
	r record.Record,
	from record.Position,
	yield func(index.Live, record.Enqueue) error,
) error {
	var l index.Live
	var e record.Enqueue
	var live bool
	err := ix.Read(func() (err error) {
		if r.Position < from {
			return f.Skip(r)
		}
		l, e, live, err = f.Find(r)
		return err
	})
	if err != nil || !live {
		return err
	}
	return yield(l, e)
}

// baseFor reads the nearest readable base file at or below a position. It returns the zero Base for
// the start of an untrimmed log.
func (s *Store) baseFor(log *wal.Log, at record.Position) (index.Base, error) {
	bases := log.Bases()
	for i := len(bases) - 1; i > 0; i-- {
		if bases[i] > at {
			continue
		}
		b, err := s.readBase(bases[i])
		if err == nil {
			return b, nil
		}
	}

	// The first segment is the last choice, so an error in its base file is returned.
	if bases[0] == 0 {
		return index.Base{}, nil
	}
	return s.readBase(bases[0])
}

// Checkpoint returns the position of the newest base file, or the log start if that is higher. An
// index rebuild needs no log data before this position.
func (s *Store) Checkpoint() record.Position {
	return max(record.Position(s.checkpoint.Load()), s.Log().Positions().Start)
}
