package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"baton/store/index"
	"baton/store/record"
	"baton/store/snapshot"
	"baton/store/vfs"
	"baton/store/wal"
)

// LogStart is the content of START and of the base file that START names. A trimmed log is unusable
// without these two files, so START.copy holds a second copy of both. LogStart is zero if the log
// was never trimmed.
type LogStart struct {
	Trim index.Trim
	Base index.Base
	// Damage is set if START or the base file is corrupt, missing or stale. The other fields then
	// come from START.copy.
	Damage error

	files snapshot.TrimFiles
}

// isTrimmed reports whether the log starts above position 0.
func (s *LogStart) isTrimmed() bool { return s.Trim.Base > 0 }

// ReadLogStart reads the start of the log in the directory dir, such as DIR/log. It takes no lock
// and changes nothing. It returns a [*wal.CorruptionError] or an I/O error if START.copy cannot
// replace a damaged file. The result's Trim is still valid if only the base file is damaged.
func ReadLogStart(fsys vfs.FS, dir string) (LogStart, error) {
	// Read the copy first. A concurrent trim writes it last, so it is never newer than an intact START.
	copied, hasCopy := readStartCopy(fsys, dir)
	original, err := readStartFiles(fsys, dir)
	copyIsOutdated := original.Trim.Base > copied.Trim.Base // original.Trim is valid or zero after an error
	if !hasCopy || copyIsOutdated {
		return original, err
	}
	if err == nil && original.Trim.Base == copied.Trim.Base {
		return original, nil
	}

	// The original is damaged, missing or older than the copy.
	copied.Damage = cmp.Or[error](err, staleStartError(dir, copied.Trim.Base))
	return copied, nil
}

func staleStartError(dir string, start record.Position) error {
	return &wal.CorruptionError{
		File:     filepath.Join(dir, wal.StartFile),
		Position: start,
		Expected: "a START file for this position",
		Found:    "an older file or none",
		Remedy:   wal.RemedyRepair,
	}
}

// readStartFiles reads START and the base file that it names. It returns the zero LogStart if START
// does not exist.
func readStartFiles(fsys vfs.FS, dir string) (start LogStart, err error) {
	path := filepath.Join(dir, wal.StartFile)
	start.files.Start, err = vfs.ReadFile(fsys, path, startLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return LogStart{}, nil
	}
	if err != nil {
		return LogStart{}, fmt.Errorf("read %s: %w", path, err)
	}
	start.Trim, err = index.DecodeTrim(start.files.Start)
	if err != nil {
		return LogStart{}, &wal.CorruptionError{
			File:     path,
			Expected: "a valid START file",
			Found:    err.Error(),
			Remedy:   wal.RemedyRepair,
			Err:      err,
		}
	}
	start.Base, start.files.Base, err = readBaseFile(fsys, dir, start.Trim.Base)
	return start, err
}

// readStartCopy reads START.copy. ok is false if the file is missing or invalid.
func readStartCopy(fsys vfs.FS, dir string) (start LogStart, ok bool) {
	data, err := vfs.ReadFile(fsys, filepath.Join(dir, wal.StartCopyFile), startLimit+baseLimit)
	if err != nil {
		return LogStart{}, false
	}
	_, intact := record.CorrectChecksummed(data)
	if !intact {
		return LogStart{}, false
	}
	start.files, err = snapshot.DecodeTrimFiles(data[:len(data)-record.ChecksumSize])
	if err != nil {
		return start, false
	}
	start.Trim, err = index.DecodeTrim(start.files.Start)
	if err != nil {
		return start, false
	}
	start.Base, err = index.DecodeBase(start.files.Base)
	return start, err == nil
}

// repairStart reads the start of the log like ReadLogStart. It restores a damaged START or base
// file from START.copy, or else updates START.copy. It only logs a write error, because one valid
// copy is enough and the disk may be full. The caller holds s.trimming or is opening the store.
func (s *Store) repairStart() (LogStart, error) {
	start, err := ReadLogStart(s.cfg.FS, s.logPath())
	if err != nil || !start.isTrimmed() {
		return start, err
	}
	if start.Damage != nil {
		s.cfg.Logger.Warn("restoring START and its base file from their copy", "dir", s.logPath())
		err = start.files.Write(s.cfg.FS, s.logPath(), start.Trim.Base)
	} else {
		path := filepath.Join(s.logPath(), wal.StartCopyFile)
		want := record.AppendChecksum(start.files.Encode())
		got, _ := vfs.ReadFile(s.cfg.FS, path, startLimit+baseLimit) // an unreadable copy is written again
		if !bytes.Equal(got, want) {
			err = vfs.WriteFile(s.cfg.FS, path, want)
		}
	}
	if err != nil {
		s.cfg.Logger.Warn("cannot save a second copy of START and its base file", "dir", s.logPath(), "error", err)
	}
	return start, nil
}

func (s *Store) logPath() string { return filepath.Join(s.cfg.Dir, logDir) }
