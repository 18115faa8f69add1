package store

import (
	"errors"
	"fmt"
	"path/filepath"

	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
)

// openIndex opens the index and applies the log up to its last known commit position. It rebuilds
// the index if the index is corrupt or does not match the log.
func (s *Store) openIndex() error {
	missing := index.IsMissing(s.cfg.FS, s.indexPath()) // opening creates it
	ix, err := s.openIndexFiles()
	_, otherFormat := errors.AsType[index.FormatError](err)
	unusableReason := ""
	switch {
	case errors.Is(err, index.ErrCorrupt):
		unusableReason = err.Error()
	case err != nil:
		return err
	case missing && max(s.recovered.Log.Commit, s.log.Positions().Start) > 0:
		unusableReason = "the index is missing"
	default:
		unusableReason = s.indexMismatch(ix)
	}
	s.setIndex(ix)

	if unusableReason == "" {
		s.recovered.Applied, _ = ix.Applied()
	} else {
		s.recovered.IndexRebuilt = unusableReason
		if err := s.resetIndex(); err != nil {
			return err
		}
	}
	switch {
	case otherFormat:
		s.cfg.Logger.Info("converting the index to the format of this version", "position", s.recovered.Log.Commit)
	case s.recovered.IndexRebuilt != "":
		s.cfg.Logger.Warn("rebuilding the index from the log", "reason", s.recovered.IndexRebuilt, "position", s.recovered.Log.Commit)
	}
	return s.applyRecoveredLog()
}

// indexMismatch returns the reason why an index does not match the log, or "" if it matches. The
// index and the log must have the same epoch at the applied position.
func (s *Store) indexMismatch(ix *index.Index) string {
	applied, _ := ix.Applied()
	pos := s.log.Positions()
	if applied < pos.Start {
		return fmt.Sprintf("the index is at position %d, but the log starts at %d", applied, pos.Start)
	}
	if applied > pos.Append {
		return fmt.Sprintf("the index is at position %d, but the log ends at %d", applied, pos.Append)
	}
	if end := ix.SkippedUpTo(); end > pos.Append {
		return fmt.Sprintf("the index depends on a skip record that ends at position %d, but the log ends at %d", end, pos.Append)
	}
	if applied == 0 { // the node stopped before its first write to the index
		return ""
	}
	logEpoch := record.FlushedEnd(applied, s.log.EpochBoundaries()).Epoch
	if indexEpoch := ix.AppliedEpoch(); indexEpoch != logEpoch {
		return fmt.Sprintf("at position %d, the index has epoch %d but the log has epoch %d", applied, indexEpoch, logEpoch)
	}
	return ""
}

// openIndexFiles opens the index. Opening needs disk space, so it frees the index's reserve file if
// the disk is full.
func (s *Store) openIndexFiles() (*index.Index, error) {
	ix, err := index.Open(s.cfg.FS, s.indexPath())
	if vfs.IsFull(err) {
		freed := s.useReserve(s.reserves.index, keepNothing)
		if freed {
			ix, err = index.Open(s.cfg.FS, s.indexPath())
		}
	}
	if err != nil {
		return ix, err
	}
	ix.OnCorruption = s.cfg.OnIndexCorruption
	ix.Interrupted = s.isInterrupted
	return ix, nil
}

func (s *Store) indexPath() string { return filepath.Join(s.cfg.Dir, indexDir) }

// Index returns the current index, for reading. Do not keep the result: truncation and repair
// replace the index, and the old one then returns errors.
func (s *Store) Index() *index.Index {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.index
}

func (s *Store) setIndex(ix *index.Index) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.index = ix
}

// resetIndex replaces the index with one to which no batch of the log is applied. The next Apply
// replays the log. The caller holds s.applying or is opening the store.
func (s *Store) resetIndex() error { return s.rebuildIndex(0) }

// rebuildIndex replaces the index with one rebuilt from the log up to position upTo, ignoring the
// batches listed in skipped. The caller holds s.applying or is opening the store.
func (s *Store) rebuildIndex(upTo record.Position, skipped ...index.Skipped) error {
	if ix := s.Index(); ix != nil {
		ix.Close() // the error is irrelevant, because the index is wiped next
	}
	if err := index.Wipe(s.cfg.FS, s.indexPath()); err != nil {
		return err
	}
	ix, err := s.openIndexFiles()
	if err != nil {
		return err
	}
	defer s.setIndex(ix) // publish last, so that readers never see a half-built index
	if err := s.seedIndex(ix); err != nil {
		return err
	}
	s.halt = haltState{}
	for _, skip := range skipped {
		ix.Skip(skip)
	}
	return s.applyToIndex(ix, upTo, nil)
}

// Apply applies the log to the index up to position `to`, which must be committed. It skips batches
// that are already applied, and leaves unwritten batches for the next call. sink may be nil.
//
// Apply rebuilds an index that it or a reader has found to be corrupt, even if there is nothing to
// apply. It waits while the disk is full. It returns a [*HaltError] for a batch that cannot be
// applied, and [ErrInterrupted] if Config.Interrupt ends it. Any other error is fatal for the node.
func (s *Store) Apply(to record.Position, sink index.Sink) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	ix := s.Index()
	if ix == nil {
		return ErrClosed
	}

	notified, _ := ix.Applied()
	err := ix.Corruption()
	if err == nil {
		err = s.applyToIndex(ix, to, sink)
	}
	if errors.Is(err, index.ErrCorrupt) {
		ix.MarkCorrupt(err)
		notified, _ = ix.Applied() // do not notify the sink again of batches that it has received
		s.cfg.Logger.Warn("rebuilding the index from the log", "reason", err, "position", notified)
		err = s.rebuildIndex(notified, ix.Skips()...)
		if err == nil {
			err = s.applyToIndex(s.Index(), to, sink)
		}
	}
	if vfs.IsFull(err) {
		return s.retryApplyWhenSpaceFrees(notified, to, sink, err)
	}
	return err
}

// applyToIndex applies the log to ix up to position `to`, or to the end of the written log. It also
// writes a base file at each segment start. After a halt, it continues only if the log has a skip
// record for the failed batch. The caller holds s.applying or is opening the store.
func (s *Store) applyToIndex(ix *index.Index, to record.Position, sink index.Sink) error {
	defer s.applyBuf.Reset()
	for chunk := 0; ; chunk++ {
		applied, _ := ix.Applied()
		s.log.ReleaseApplied(applied)
		if applied >= to {
			return nil
		}
		s.reportReplay(applied)
		if chunk > 0 && s.isInterrupted() { // each call makes progress, so a short one completes
			return ErrInterrupted
		}
		halt := s.halt.err
		atFailedBatch := halt != nil && halt.Header.Position == applied
		if atFailedBatch {
			if err := s.findSkipRecord(ix, halt, to); err != nil {
				return err
			}
		}
		s.writeBaseAtSegmentStart(ix, applied) // reads stop at segment boundaries, so this sees every segment start
		raw, err := s.log.ReadInto(&s.applyBuf, applied, int(min(to-applied, applyChunk)))
		if err != nil {
			return fmt.Errorf("apply log from position %d: %w", applied, err)
		}
		raw = record.BatchesUpTo(raw, to)
		if len(raw) == 0 {
			return nil
		}
		if applyErr := ix.Apply(raw, sink); applyErr != nil {
			ix, err = s.handleApplyError(ix, to, sink, applyErr) // may return a rebuilt index
			if err != nil {
				return fmt.Errorf("apply log from position %d: %w", applied, err)
			}
		}
	}
}

// Applied returns the applied position and the running hash of the log (record.Chain) at that
// position.
func (s *Store) Applied() (record.Position, uint64) {
	ix := s.Index()
	if ix == nil {
		return 0, 0
	}
	return ix.Applied()
}

// ApplySteps returns a number that changes whenever Apply completes a step; see [index.Index.Steps].
func (s *Store) ApplySteps() uint64 {
	ix := s.Index()
	if ix == nil {
		return 0
	}
	return ix.Steps()
}

// LastEpochStart returns the most recently applied epoch-start record and its epoch. The last
// result is false if there is none.
func (s *Store) LastEpochStart() (record.EpochStart, record.Epoch, bool) {
	ix := s.Index()
	if ix == nil {
		return record.EpochStart{}, 0, false
	}
	return ix.LastEpochStart()
}

// Enqueued reads the message at a position. It resolves a reference to an ordinary message, whose
// headers and body are read-only, because other readers may share them.
func (s *Store) Enqueued(at record.Position) (record.Enqueue, error) {
	bodies := s.bodies.Load()
	r, err := bodies.log.ReadRecord(at)
	if err != nil {
		return record.Enqueue{}, err
	}
	return record.ResolveMessage(r, bodies.readBody)
}

// ReadAhead reads the messages at the given positions with a single log read, plus one for each
// uncached shared body. It may therefore return only the first few. It stops at an unreadable
// message; [Store.Enqueued] returns the error.
func (s *Store) ReadAhead(positions []record.Position) []record.Enqueue {
	bodies := s.bodies.Load()
	records, _ := bodies.log.ReadRecords(positions)
	messages := make([]record.Enqueue, 0, len(records))
	for _, r := range records {
		e, err := record.ResolveMessage(r, bodies.readBody)
		if err != nil {
			break
		}
		messages = append(messages, e)
	}
	return messages
}

// Truncate removes the end of the log, like [wal.Log.TruncateTo]. If the index depends on removed
// batches, it is reset, and the next Apply replays the log. Truncate returns [ErrTrimmed] if an
// earlier trim relied on those batches.
func (s *Store) Truncate(to record.Position) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	ix := s.Index()
	if ix == nil {
		return ErrClosed
	}
	if to < s.start.Applied {
		return fmt.Errorf("%w (requested position %d, log start %d, lowest allowed position %d); "+
			"check that baton status shows a leader, and then move the data directory aside, so that the node copies the leader's log",
			ErrTrimmed, to, s.start.Base, s.start.Applied)
	}
	s.halt = haltState{}

	applied, _ := ix.Applied()
	dependsOnRemoved := applied > to || ix.SkippedUpTo() > to
	if dependsOnRemoved {
		s.cfg.Logger.Warn("rebuilding the index from the log",
			"reason", "log truncated below the applied position",
			"position", to,
			"applied", applied)
		if err := s.resetIndex(); err != nil {
			return err
		}
	}

	s.checkpoint.Store(0)
	if err := s.removeBaseFiles(func(base record.Position) bool { return base > to }); err != nil {
		return err
	}
	defer s.bodies.Store(&bodyCache{log: s.log}) // later batches reuse the removed positions
	return s.log.TruncateTo(to)
}
