package store

import (
	"errors"
	"fmt"
	"io/fs"

	"baton/store/index"
	"baton/store/vfs"
	"baton/store/wal"
)

// VerifyFiles checks the log's metadata: the existence and header of every segment, the START file
// and its base file. It reads no batches. It reports corruption as a *wal.CorruptionError.
func (s *Store) VerifyFiles() error {
	s.trimming.Lock() // excludes Trim and the replacement of the log
	defer s.trimming.Unlock()
	log := s.Log()
	if err := log.VerifyHeaders(); err != nil {
		return err
	}
	start := log.Positions().Start
	if start == 0 {
		return nil
	}
	t, err := s.readStart()
	if err == nil && t.Base == 0 {
		err = &wal.CorruptionError{File: wal.StartPath(s.cfg.Dir), Position: start, Expected: "a valid START file", Found: "no such file", Hint: wal.HintRepair}
	}
	if err == nil {
		_, err = s.readBase(t.Base)
	}
	return err
}

// readStart reads START. It returns the zero Trim if the log was never trimmed.
func (s *Store) readStart() (index.Trim, error) {
	path := wal.StartPath(s.cfg.Dir)
	data, err := vfs.ReadFile(s.cfg.FS, path, startLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return index.Trim{}, nil
	}
	if err != nil {
		return index.Trim{}, fmt.Errorf("read %s: %w", path, err)
	}
	t, err := index.DecodeTrim(data)
	if err != nil {
		return index.Trim{}, &wal.CorruptionError{File: path, Expected: "a valid START file", Found: err.Error(), Hint: wal.HintRepair, Err: err}
	}
	return t, nil
}
