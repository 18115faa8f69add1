package store

import (
	"errors"

	"baton/store/record"
)

// ErrInterrupted means that Config.Interrupt has ended Open or [Store.Apply] early. The index keeps the batches
// that were applied, and the next Open continues after them.
var ErrInterrupted = errors.New("applying the log was interrupted")

// applyRecoveredLog applies the batches that are known to be committed when the store opens. A halt is
// not an error here, because the next call of Apply reports it.
func (s *Store) applyRecoveredLog() error {
	// Apply at least up to the applied position of the last trim, which is known to be committed.
	// An index at a lower position may still refer to trimmed messages.
	s.replayEnd = max(s.recovered.Log.Commit, s.start.Applied)
	err := s.Apply(s.replayEnd, nil)
	s.replayEnd = 0
	if _, halted := errors.AsType[*HaltError](err); halted {
		return nil
	}
	return err
}

// reportReplay passes the share of the log below the applied position to Config.OnReplay. It does nothing after Open.
func (s *Store) reportReplay(applied record.Position) {
	if s.cfg.OnReplay == nil || applied >= s.replayEnd {
		return
	}
	start := min(s.log.Positions().Start, applied)
	s.cfg.OnReplay(float64(applied-start) / float64(s.replayEnd-start))
}

// isInterrupted reports whether Config.Interrupt is closed.
func (s *Store) isInterrupted() bool {
	select {
	case <-s.cfg.Interrupt:
		return true
	default:
		return false
	}
}
