package snapshot

import (
	"encoding/binary"
	"fmt"
	"path/filepath"

	"baton/store/record"
	"baton/store/vfs"
)

// TrimFiles holds the two metadata files that a trimmed log needs in addition to its segments.
// Package store defines their content.
type TrimFiles struct {
	Start []byte // content of log/START, the record of the last trim
	Base  []byte // content of log/<start>.base, the index state at the log start
}

const startFile = "START"

func baseFile(start record.Position) string { return fmt.Sprintf("%016x.base", uint64(start)) }

// ReadTrimFiles reads the START file and the base file of a trimmed log. It returns fs.ErrNotExist
// if a file is missing.
func ReadTrimFiles(fsys vfs.FS, dir string, start record.Position) (s TrimFiles, err error) {
	const fileLimit = MaxTrimSize / 2 // the two files share the limit
	s.Start, err = vfs.ReadFile(fsys, filepath.Join(dir, startFile), fileLimit)
	if err != nil {
		return s, err
	}
	s.Base, err = vfs.ReadFile(fsys, filepath.Join(dir, baseFile(start)), fileLimit)
	return s, err
}

// Write durably creates the START file and the base file in dir.
func (s TrimFiles) Write(fsys vfs.FS, dir string, start record.Position) error {
	if err := vfs.WriteFile(fsys, filepath.Join(dir, baseFile(start)), s.Base); err != nil {
		return err
	}
	return vfs.WriteFile(fsys, filepath.Join(dir, startFile), s.Start)
}

// Encode returns the length of START (8 bytes, little-endian) followed by both files. It returns
// nil if they are empty.
func (s TrimFiles) Encode() []byte {
	if len(s.Start)+len(s.Base) == 0 {
		return nil
	}
	b := binary.LittleEndian.AppendUint64(nil, uint64(len(s.Start)))
	return append(append(b, s.Start...), s.Base...)
}

// DecodeTrimFiles is the inverse of [TrimFiles.Encode]. The result shares memory with b. Errors wrap
// [ErrChunk].
func DecodeTrimFiles(b []byte) (TrimFiles, error) {
	const lengthSize = 8
	if len(b) >= lengthSize {
		startSize, files := binary.LittleEndian.Uint64(b), b[lengthSize:]
		if startSize <= uint64(len(files)) {
			return TrimFiles{Start: files[:startSize], Base: files[startSize:]}, nil
		}
	}
	return TrimFiles{}, fmt.Errorf("%w: invalid trim metadata size of %d bytes", ErrChunk, len(b))
}
