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
		s.mu.Lock()
		closed, abandoned := s.mu.closed, s.mu.abandoned
		s.mu.Unlock()
		if abandoned {
			return fmt.Errorf("%w while waiting for disk space: %w", ErrAbandoned, err)
		}
		if closed {
			return fmt.Errorf("%w while waiting for disk space: %w", ErrClosed, err)
		}
		if s.probeFreeSpace() != nil {
			continue // any probe error leaves the index untouched, so keep waiting
		}

		if applied, _ := s.Index().Applied(); applied > notified {
			notified = applied
		}
		err = s.Index().Reopen()
		if errors.Is(err, index.ErrCorrupt) {
			s.Index().MarkCorrupt(err)
		}
		if s.Index().Corruption() != nil {
			err = s.rebuildIndex(notified)
		}
		if err == nil {
			err = s.applyToIndex(s.Index(), notified, nil) // finish an interrupted index rebuild without notifying the sink
		}
		if err == nil {
			err = s.applyToIndex(s.Index(), to, sink)
		}
	}
	return err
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
