package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal"
)

const (
	startLimit = 64 << 20 // maximum size of START in bytes
	baseLimit  = 1 << 30  // maximum size of a base file in bytes
)

// writeBaseAtSegmentStart does nothing unless a new segment starts at the applied position. It then starts that
// segment in the index, grows the disk reserve and writes a base file. A write error is only logged,
// because the log can be trimmed to a later segment instead.
func (s *Store) writeBaseAtSegmentStart(ix *index.Index, at record.Position) {
	startsNewSegment := at != 0 && at != s.lastBase && s.log.IsBase(at)
	if !startsNewSegment {
		return
	}
	s.lastBase = at
	ix.StartSegment()
	s.growReserve()

	data := ix.Base().Encode()
	path := wal.BasePath(s.cfg.Dir, at)
	existing, err := vfs.ReadFile(s.cfg.FS, path, baseLimit)
	upToDate := err == nil && bytes.Equal(existing, data)
	if !upToDate {
		if err := s.writeWithReserve(path, data); err != nil {
			s.cfg.Logger.Warn("cannot save the index checkpoint; old segments are kept until the next one is saved",
				"position", at,
				"error", err)
			return
		}
	}
	s.checkpoint.Store(max(s.checkpoint.Load(), uint64(at)))
}

// readBase reads the base file for a position. It uses START.copy if the first base file is damaged.
func (s *Store) readBase(at record.Position) (index.Base, error) {
	b, _, err := readBaseFile(s.cfg.FS, s.logPath(), at)
	if err == nil {
		return b, nil
	}
	start, ok := readStartCopy(s.cfg.FS, s.logPath())
	if ok && start.Trim.Base == at {
		return start.Base, nil
	}
	return b, err
}

// readBaseFile reads a base file in a log directory. It returns the decoded and the encoded content.
func readBaseFile(fsys vfs.FS, dir string, at record.Position) (index.Base, []byte, error) {
	path := filepath.Join(dir, wal.BaseName(at))
	corrupt := func(cause error) error {
		return &wal.CorruptionError{
			File:     path,
			Position: at,
			Expected: "a valid base file for the start of the log",
			Found:    cause.Error(),
			Remedy:   wal.RemedyRepair,
			Err:      cause,
		}
	}
	data, err := vfs.ReadFile(fsys, path, baseLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return index.Base{}, nil, corrupt(err)
	}
	if err != nil {
		return index.Base{}, nil, fmt.Errorf("read %s: %w", path, err)
	}
	b, err := index.DecodeBase(data)
	if err != nil {
		return b, nil, corrupt(err)
	}
	if b.Position != at {
		return b, nil, corrupt(fmt.Errorf("%w: it belongs to position %d", index.ErrBase, b.Position))
	}
	return b, data, nil
}

func (s *Store) hasBase(at record.Position) bool {
	_, err := s.readBase(at)
	return err == nil
}

// seedIndex initializes an empty index from the base file at the start of a trimmed log.
func (s *Store) seedIndex(ix *index.Index) error {
	s.lastBase = 0
	neverTrimmed := s.start.Base == 0
	if neverTrimmed {
		return nil
	}
	b, err := s.readBase(s.start.Base)
	if err != nil {
		return fmt.Errorf("rebuild the index: %w", err)
	}
	return ix.InitFromBase(b, s.start)
}

// removeBaseFiles durably removes the base files that the predicate selects. It raises s.checkpoint to
// the newest base file that remains.
func (s *Store) removeBaseFiles(obsolete func(record.Position) bool) error {
	return s.dropFiles(func(name string) bool {
		base, ok := wal.ParseBaseName(name)
		if !ok {
			return false
		}
		if obsolete(base) {
			return true
		}
		s.checkpoint.Store(max(s.checkpoint.Load(), uint64(base)))
		return false
	})
}

// dropFiles durably removes the files of the log directory that the predicate selects.
func (s *Store) dropFiles(obsolete func(name string) bool) error {
	dir := s.logPath()
	infos, err := s.cfg.FS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	wrap := func(err error) error { return fmt.Errorf("remove the START and base files of the log: %w", err) }
	if err != nil {
		return wrap(err)
	}
	removed := 0
	for _, info := range infos {
		if !obsolete(info.Name) {
			continue
		}
		if err := s.cfg.FS.Remove(filepath.Join(dir, info.Name)); err != nil {
			return wrap(err)
		}
		removed++
	}
	if removed == 0 {
		return nil
	}
	if err := s.cfg.FS.SyncDir(dir); err != nil {
		return wrap(err)
	}
	return nil
}
