package store

import (
	"errors"
	"fmt"
	"path/filepath"

	"baton/store/vfs"
	"baton/store/wal"
)

// ErrDirLost means that the data directory of an open store was deleted, emptied, moved or replaced.
var ErrDirLost = errors.New("was deleted, emptied, moved or replaced")

// VerifyPresence checks that a restart would find the data of the open store. It costs one stat call
// per segment. It writes META again if nothing else is missing.
//
// After a loss, it calls [wal.Log.MarkLost] and returns the cause. A *wal.CorruptionError means that
// only files of the log are affected, so a snapshot can repair the store. [ErrDirLost] is permanent.
// META is then never written again, because the path may belong to another directory.
func (s *Store) VerifyPresence() error {
	s.trimming.Lock() // excludes Trim and the replacement of the log
	defer s.trimming.Unlock()
	log := s.Log()
	logLoss := log.Lost()
	if errors.Is(logLoss, ErrDirLost) {
		return logLoss
	}
	if logLoss == nil {
		logLoss = s.verifyLogPresence(log)
	}

	dirReplaced := s.isDirGoneOrReplaced()
	metaGone := s.isGone(metaFile)
	if dirReplaced {
		return s.markDirLost(log)
	}
	if logLoss != nil {
		otherFilesGone := metaGone || s.isGone(lockFile)
		if otherFilesGone {
			return s.markDirLost(log)
		}
		log.MarkLost(logLoss)
		return logLoss
	}
	if metaGone {
		s.rewriteMeta()
	}
	return nil
}

// VerifyWritable checks that the store could save a seal. It creates and removes the temporary file of
// META, and syncs nothing. A lack of free bytes is not an error, because a reserve covers the seal.
func (s *Store) VerifyWritable() error {
	s.meta.saving.Lock()
	defer s.meta.saving.Unlock()
	if s.meta.err != nil {
		return s.meta.err
	}
	name := filepath.Join(s.cfg.Dir, metaFile+vfs.TempSuffix)
	f, err := s.cfg.FS.Create(name)
	if err == nil {
		err = errors.Join(f.Close(), s.cfg.FS.Remove(name))
	}
	if vfs.IsFull(err) {
		free, known := vfs.Free(s.cfg.FS, s.cfg.Dir)
		if !known || free < metaReserveBytes { // otherwise the file system lacks inodes, or a quota is reached
			return nil
		}
	}
	return err
}

// isDirGoneOrReplaced reports whether the path of the data directory is known to no longer name the directory
// that the store opened.
func (s *Store) isDirGoneOrReplaced() bool {
	dir, err := s.cfg.FS.Stat(s.cfg.Dir)
	if vfs.IsGone(err) {
		return true
	}
	return dir.ID.Differs(s.dirID) // false after any other error, because the ID is then unknown
}

// markDirLost marks the log as lost and makes all later writes of META fail. It returns the cause, which wraps
// ErrDirLost.
func (s *Store) markDirLost(log *wal.Log) error {
	cause := fmt.Errorf("the data directory %s %w", s.cfg.Dir, ErrDirLost)
	log.MarkLost(cause)
	s.meta.saving.Lock()
	defer s.meta.saving.Unlock()
	s.meta.err = cause
	return cause
}

// verifyLogPresence checks the segments, and the START file of a trimmed log.
func (s *Store) verifyLogPresence(log *wal.Log) error {
	err := log.VerifyPresence()
	if err != nil {
		return err
	}
	start := log.Positions().Start
	trimmed := start > 0
	if trimmed && s.isGone(logDir, wal.StartFile) && s.isGone(logDir, wal.StartCopyFile) {
		return staleStartError(s.logPath(), start)
	}
	return nil
}

// isGone reports whether a path below the data directory does not exist.
func (s *Store) isGone(path ...string) bool {
	_, err := s.cfg.FS.Stat(filepath.Join(s.cfg.Dir, filepath.Join(path...)))
	return vfs.IsGone(err)
}

// rewriteMeta restores a deleted META file. After an error, the next check tries again.
func (s *Store) rewriteMeta() {
	s.meta.saving.Lock()
	defer s.meta.saving.Unlock()
	if s.meta.err != nil {
		return
	}
	err := s.saveMetaWithReserve(s.Meta())
	if err != nil {
		s.cfg.Logger.Error("cannot restore the deleted META file", "dir", s.cfg.Dir, "error", err)
		return
	}
	s.cfg.Logger.Warn("deleted META file restored; find out what removes files", "dir", s.cfg.Dir)
}
