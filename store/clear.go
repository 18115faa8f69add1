package store

import (
	"errors"
	"fmt"

	"baton/store/snapshot"
)

// ErrAbandoned is returned by an Apply that was waiting for disk space when [Store.Abandon] was
// called.
var ErrAbandoned = errors.New("the log is about to be removed")

// Abandon makes current and future Apply calls fail instead of waiting for disk space. Call it
// before [Store.Clear], which a waiting Apply would block forever.
func (s *Store) Abandon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.abandoned = true
}

// Clear deletes the log and any partly received snapshot, to free disk space for a new copy. The
// store gets an empty log and a new incarnation, so the node does not count toward a quorum until
// it has caught up with a leader. The sealed epoch is kept. Preconditions and error handling are as
// for [Store.Install].
func (s *Store) Clear() error {
	removeLog := func() error { return snapshot.RemoveLog(s.cfg.FS, s.cfg.Dir) }
	err := s.beginEmptyLog((*Meta).resetIncarnation, removeLog)
	if err != nil {
		return fmt.Errorf("remove log: %w", err)
	}
	s.cfg.Logger.Warn("obsolete log removed to free disk space; the node rejoins with an empty log", "dir", s.cfg.Dir)
	return nil
}

// beginEmptyLog replaces the log with an empty one. The change callback updates META, and the
// remove callback disposes of the old log. META is saved first, so that the data loss is on record
// even after a crash.
func (s *Store) beginEmptyLog(change func(*Meta), remove func() error) error {
	s.trimming.Lock()
	defer s.trimming.Unlock()
	s.applying.Lock()
	defer s.applying.Unlock()
	ix := s.Index()
	if ix == nil {
		return ErrClosed
	}
	err := s.updateMeta(func(m *Meta) {
		change(m)
		m.HasLog = false
	})
	if err != nil {
		return err
	}
	receiver := s.takeReceiver()
	if receiver != nil {
		receiver.Close() // the snapshot transfer is abandoned
	}
	if err := s.replaceLog(ix, remove); err != nil {
		return err
	}
	s.mu.Lock()
	s.mu.abandoned = false
	s.mu.Unlock()
	return s.updateMeta(func(m *Meta) { m.HasLog = true })
}
