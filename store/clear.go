package store

import (
	"errors"
	"fmt"

	"baton/store/snapshot"
)

// ErrAbandoned is what an Apply gets that waited for space in vain.
var ErrAbandoned = errors.New("store: the log is about to be removed")

// Abandon ends an Apply that waits for space, and every later one. Clear has to
// follow, for which such an Apply would never make way.
func (s *Store) Abandon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.abandoned = true
}

// Clear removes the log and what was received of another one, and begins an empty
// log as a new incarnation: what this directory acknowledged is gone, so it must
// count in no quorum until a leader has brought it up to date. What META
// seals stays. It is for a log of which nothing is needed and that takes the room of its
// successor. Its rules for callers, and after an error, are those of Install.
func (s *Store) Clear() error {
	err := s.beginEmptyLog((*Meta).becomeNewDisk, func() error { return snapshot.RemoveLog(s.cfg.FS, s.cfg.Dir) })
	if err != nil {
		return fmt.Errorf("remove log: %w", err)
	}
	s.cfg.Logger.Warn("removed the log, of which nothing was needed, to make room: this node joins as a new one", "dir", s.cfg.Dir)
	return nil
}

// beginEmptyLog applies change to META, calls remove to take the closed log
// away, and opens an empty log. META is saved first, so that an empty log is
// never mistaken for everything that the node acknowledged.
func (s *Store) beginEmptyLog(change func(*Meta), remove func() error) error {
	s.trimming.Lock()
	defer s.trimming.Unlock()
	s.applying.Lock()
	defer s.applying.Unlock()
	ix := s.Index()
	if ix == nil {
		return ErrClosed
	}
	if err := s.updateMeta(func(m *Meta) { change(m); m.HasLog = false }); err != nil {
		return err
	}
	if r := s.lastReceiver(); r != nil {
		r.Close() // the transfer is abandoned
	}
	if err := s.replaceLog(ix, remove); err != nil {
		return err
	}
	s.mu.Lock()
	s.mu.abandoned = false
	s.mu.Unlock()
	return s.updateMeta(func(m *Meta) { m.HasLog = true })
}
