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

// HaltError means that the log holds a batch that cannot be applied: the index
// stays in front of it, and with it the node, until the log says further on
// that the batch is to be passed over (record.Skip), or another program can
// apply it. The log itself goes on.
type HaltError struct {
	Header record.Header // of the batch
	Err    error         // why
}

func (e *HaltError) Error() string {
	return fmt.Sprintf("the batch at position %d of epoch %d cannot be applied: %v", e.Header.Position, e.Header.Epoch, e.Err)
}

// Unwrap returns the cause.
func (e *HaltError) Unwrap() error { return e.Err }

// halt is where Apply stands, and how far it has looked for a way on.
type halt struct {
	err  *HaltError // nil: nowhere
	seen record.Position
}

// goOn handles what stopped an index, if that is a batch that cannot be applied
// or must not have been, and returns the index to go on with.
func (s *Store) goOn(ix *index.Index, to record.Position, sink index.Sink, err error) (*index.Index, error) {
	var bad *index.BatchError
	var late *index.SkipError
	switch {
	case errors.As(err, &bad):
		if bad.Stack != "" {
			s.cfg.Logger.Error("a panic while a batch was applied", "err", bad.Err, "stack", bad.Stack)
		}
		return ix, s.passOver(ix, &HaltError{bad.Header, bad.Err}, to)
	case errors.As(err, &late) && sink != nil:
		return ix, &HaltError{late.Header, err} // what the sink was told cannot be taken back
	case errors.As(err, &late):
		return s.undo(ix, late.Skipped)
	}
	return ix, err
}

// passOver looks for the decision to pass over a batch in what is committed,
// and lets the index know of it. A HaltError means that there is none yet.
func (s *Store) passOver(ix *index.Index, bad *HaltError, to record.Position) error {
	if s.halt.err == nil || s.halt.err.Header != bad.Header {
		s.halt = halt{bad, bad.Header.End()}
	}
	for s.halt.seen < to {
		raw, err := s.log.Read(s.halt.seen, int(min(to-s.halt.seen, applyChunk)))
		if err != nil {
			return fmt.Errorf("look for a decision from position %d: %w", s.halt.seen, err)
		}
		if raw = upTo(raw, to); len(raw) == 0 {
			break
		}
		for h, b := range record.Batches(raw) {
			if decides(b, record.SkipOf(bad.Header)) {
				ix.Skip(index.Skipped{Skip: record.SkipOf(bad.Header), Decided: h.End()})
				s.cfg.Logger.Warn("passing over a batch, as was decided", "position", bad.Header.Position, "epoch", bad.Header.Epoch, "decided", h.Position)
				s.halt = halt{}
				return nil
			}
		}
		s.halt.seen += record.Position(len(raw))
	}
	return s.halt.err
}

// decides tells whether a batch holds the decision to pass over another.
func decides(batch []byte, skip record.Skip) bool {
	for r := range record.Records(batch) {
		if r.Type != record.TypeSkip {
			continue
		}
		if has, err := record.ParseSkip(r.Body); err == nil && has == skip {
			return true
		}
	}
	return false
}

// undo makes the index anew without a batch that it has applied, and that is to
// be passed over: the other nodes may have been unable to apply it. It returns
// the new one, which is where the old one was.
func (s *Store) undo(ix *index.Index, late index.Skipped) (*index.Index, error) {
	if start := s.log.Positions().Start; late.Position < start {
		return ix, &wal.CorruptionError{File: filepath.Join(s.cfg.Dir, logDir), Position: late.Position,
			Expected: "a batch that the cluster passes over, to make the index without it",
			Found:    fmt.Sprintf("a log that begins at %d, behind it", start), Hint: wal.HintRepair}
	}
	if there, err := s.hasBatch(late.Skip); err != nil {
		return ix, err
	} else if !there {
		ix.Skip(late)
		return ix, nil
	}
	at, _ := ix.Applied()
	s.cfg.Logger.Warn("rebuilding the index from the log: the cluster passes over a batch that was applied here",
		"position", late.Position, "epoch", late.Epoch)
	err := s.discardIndex(at, append(slices.Clone(ix.Skips()), late)...)
	return s.Index(), err
}

// hasBatch tells whether a batch is in the log. The position may be none at
// which one begins, so it goes there from where one does.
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
			return false, fmt.Errorf("look for the batch at position %d, which is to be passed over: %w", skip.Position, err)
		}
		for h := range record.Batches(raw) {
			if h.Position >= skip.Position {
				return record.SkipOf(h) == skip, nil
			}
		}
		if at += record.Position(len(raw)); len(raw) == 0 {
			return false, nil
		}
	}
}
