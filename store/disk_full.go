package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
)

const (
	// spacePollInterval is how often Apply checks for free space while the disk is full.
	spacePollInterval = 100 * time.Millisecond
	// spaceProbe is the number of bytes that must be free before an index write is retried. It is
	// capped at half of the index reserve.
	spaceProbe = 1 << 20
	probeFile  = "probe" + vfs.TempSuffix
)

// retryApplyWhenSpaceFrees waits for free disk space and then resumes a failed Apply. The index
// stays readable during the wait. The sink has already been notified up to position notified. The
// caller holds s.applying.
func (s *Store) retryApplyWhenSpaceFrees(notified, to record.Position, sink index.Sink, err error) error {
	s.cfg.Logger.Warn("disk full; index writes are paused", "dir", s.cfg.Dir, "error", err)
	for vfs.IsFull(err) {
		freed := s.useReserve(s.reserves.index, keepNothing)
		if !freed {
			<-time.After(spacePollInterval)
		}
		if stopErr := s.checkStopped(); stopErr != nil {
			return fmt.Errorf("%w while waiting for disk space: %w", stopErr, err)
		}
		if s.probeFreeSpace() != nil {
			continue // any probe error leaves the index untouched, so keep waiting
		}

		applied, _ := s.Index().Applied()
		notified = max(notified, applied)
		err = s.reopenIndexAt(notified)
		if err == nil {
			err = s.applyToIndex(s.Index(), to, sink)
		}
	}
	return err
}

// checkStopped returns ErrAbandoned, ErrClosed or ErrInterrupted if Apply must not wait any longer.
func (s *Store) checkStopped() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.mu.abandoned:
		return ErrAbandoned
	case s.mu.closed:
		return ErrClosed
	case s.isInterrupted():
		return ErrInterrupted
	}
	return nil
}

// reopenIndexAt makes the index writable after a failed write, and rebuilds it if it is corrupt. It then
// applies the log up to position notified without a sink, which finishes an interrupted rebuild. The
// caller holds s.applying.
func (s *Store) reopenIndexAt(notified record.Position) error {
	err := s.Index().Reopen()
	if errors.Is(err, index.ErrCorrupt) {
		s.Index().MarkCorrupt(err)
	}
	if s.Index().Corruption() != nil {
		err = s.rebuildIndex(notified)
	}
	if err != nil {
		return err
	}
	return s.applyToIndex(s.Index(), notified, nil)
}

// probeFreeSpace writes and removes a temporary file to test whether the disk has space.
func (s *Store) probeFreeSpace() error {
	path := filepath.Join(s.cfg.Dir, probeFile)
	f, err := s.cfg.FS.Create(path)
	if err != nil {
		return err
	}
	size := min(spaceProbe, s.reserves.index.target/2)
	_, err = f.WriteAt(make([]byte, size), 0)
	return errors.Join(err, f.Close(), s.cfg.FS.Remove(path))
}
