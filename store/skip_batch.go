package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"baton/store/index"
	"baton/store/record"
	"baton/store/wal"
)

// HaltError reports a committed batch that cannot be applied. Apply stops at that batch until the
// cluster commits a [record.Skip] for it, or the node is upgraded to a version that can apply it.
// The log keeps accepting appends.
type HaltError struct {
	Header record.Header // header of the batch that cannot be applied
	Err    error         // reason why the batch cannot be applied
}

func (e *HaltError) Error() string {
	return fmt.Sprintf("the batch at position %d of epoch %d cannot be applied: %v", e.Header.Position, e.Header.Epoch, e.Err)
}

// Unwrap returns the underlying error.
func (e *HaltError) Unwrap() error { return e.Err }

// haltState records the batch at which Apply is halted, and how far the log has been searched for a
// Skip record.
type haltState struct {
	err      *HaltError // nil if Apply is not halted
	searched record.Position
}

// handleApplyError handles an index error caused by a batch that cannot be applied, or that should
// have been skipped. It returns the index to continue with.
func (s *Store) handleApplyError(ix *index.Index, to record.Position, sink index.Sink, err error) (*index.Index, error) {
	var batchErr *index.BatchError
	var skipErr *index.SkipError
	switch {
	case errors.As(err, &batchErr):
		if batchErr.Stack != "" {
			s.cfg.Logger.Error("panic while applying a batch", "error", batchErr.Err, "stack", batchErr.Stack)
		}
		return ix, s.findSkipRecord(ix, &HaltError{batchErr.Header, batchErr.Err}, to)
	case errors.As(err, &skipErr) && sink != nil:
		return ix, &HaltError{skipErr.Header, err} // events already delivered to the sink cannot be undone
	case errors.As(err, &skipErr):
		return s.rebuildWithoutBatch(ix, skipErr.Skipped)
	}
	return ix, err
}

// findSkipRecord searches the committed log for a Skip record that names the failed batch, and
// registers it with the index. If there is none yet, it returns a HaltError and records in s.halt
// where the next search resumes.
func (s *Store) findSkipRecord(ix *index.Index, halt *HaltError, to record.Position) error {
	resumesSearch := s.halt.err != nil && s.halt.err.Header == halt.Header
	if !resumesSearch {
		s.halt = haltState{err: halt, searched: halt.Header.End()}
	}
	for s.halt.searched < to {
		raw, err := s.log.Read(s.halt.searched, int(min(to-s.halt.searched, applyChunk)))
		if err != nil {
			return fmt.Errorf("scan for a skip record from position %d: %w", s.halt.searched, err)
		}
		raw = record.BatchesUpTo(raw, to)
		if len(raw) == 0 {
			break
		}
		for h, b := range record.Batches(raw) {
			if containsSkip(b, record.SkipOf(halt.Header)) {
				ix.Skip(index.Skipped{Skip: record.SkipOf(halt.Header), Decided: h.End()})
				s.cfg.Logger.Warn("batch skipped",
					"position", halt.Header.Position,
					"epoch", halt.Header.Epoch,
					"skip_position", h.Position)
				s.halt = haltState{}
				return nil
			}
		}
		s.halt.searched += record.Position(len(raw))
	}
	return s.halt.err
}

func containsSkip(batch []byte, skip record.Skip) bool {
	for r := range record.Records(batch) {
		if r.Type != record.TypeSkip {
			continue
		}
		got, err := record.ParseSkip(r.Body)
		if err == nil && got == skip {
			return true
		}
	}
	return false
}

// rebuildWithoutBatch rebuilds the index without a batch that this node has applied but the cluster
// has decided to skip. It returns the new index, at the same applied position. If the log has no such
// batch, it only registers the skip and returns ix.
func (s *Store) rebuildWithoutBatch(ix *index.Index, skipped index.Skipped) (*index.Index, error) {
	start := s.log.Positions().Start
	if skipped.Position < start {
		return ix, &wal.CorruptionError{
			File:     filepath.Join(s.cfg.Dir, logDir),
			Position: skipped.Position,
			Expected: "the skipped batch, which is required to rebuild the index",
			Found:    fmt.Sprintf("a log that starts after that batch, at position %d", start),
			Remedy:   wal.RemedyRepair,
		}
	}
	found, err := s.hasBatch(skipped.Skip)
	if err != nil {
		return ix, err
	}
	if !found {
		ix.Skip(skipped)
		return ix, nil
	}

	applied, _ := ix.Applied()
	s.cfg.Logger.Warn("rebuilding the index from the log",
		"reason", "the cluster skipped a batch that this node had applied",
		"position", skipped.Position,
		"epoch", skipped.Epoch)
	skips := append(slices.Clone(ix.Skips()), skipped)
	err = s.rebuildIndex(applied, skips...)
	return s.Index(), err
}

// hasBatch reports whether the log contains the batch named by a Skip record. It scans from the
// start of the segment, because the record's position may not be a batch boundary.
func (s *Store) hasBatch(skip record.Skip) (bool, error) {
	var at record.Position
	for _, base := range s.log.Bases() {
		if base <= skip.Position {
			at = base
		}
	}
	for {
		raw, err := s.log.Read(at, applyChunk)
		if err != nil {
			return false, fmt.Errorf("read the skipped batch at position %d: %w", skip.Position, err)
		}
		for h := range record.Batches(raw) {
			if h.Position >= skip.Position {
				return record.SkipOf(h) == skip, nil
			}
		}
		at += record.Position(len(raw))
		if len(raw) == 0 {
			return false, nil
		}
	}
}
