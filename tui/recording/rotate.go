package recording

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"baton/store/sysdep"
)

// rotatingFile is a recording file of limited size. It consists of gzip members: one for the header,
// and one for each segment of frames. A rotation replaces the file with a copy of its newest
// segments, so the path holds a valid recording at all times.
type rotatingFile struct {
	path     string
	header   Header
	bytesMax int64 // limit for the file and its copy together

	file     *os.File
	size     int64
	zip      *gzip.Writer // compresses the current segment
	segments []int64      // start offset of each segment
}

// The sizes that control rotation, in 64ths of the limit. The file and its copy use at most
// rotateShare+segmentShare+keepShare, plus one frame.
const (
	segmentShare = 1
	rotateShare  = 34
	keepShare    = 26
)

// createRotatingFile creates a recording with its header, and starts the first segment. It fails if the file
// exists, and removes the new file after a write error.
func createRotatingFile(path string, header Header, bytesMax int64) (*rotatingFile, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	f := &rotatingFile{path: path, header: header, bytesMax: bytesMax, file: file}
	f.zip = gzip.NewWriter(f)
	if err := f.writeHeader(); err != nil {
		return nil, errors.Join(err, file.Close(), os.Remove(path))
	}
	f.segments = []int64{f.size}
	f.zip.Reset(f)
	return f, nil
}

// Write appends compressed data to the file.
func (f *rotatingFile) Write(b []byte) (int, error) {
	n, err := f.file.Write(b)
	f.size += int64(n)
	return n, err
}

// writeHeader writes the header as a complete gzip member.
func (f *rotatingFile) writeHeader() error {
	line, err := json.Marshal(f.header)
	if err != nil {
		return err
	}
	f.zip.Reset(f)
	return errors.Join(f.writeLine(line), f.zip.Close())
}

func (f *rotatingFile) writeLine(line []byte) error {
	_, err := f.zip.Write(append(line, '\n'))
	return err
}

func (f *rotatingFile) flush() error { return f.zip.Flush() }

func (f *rotatingFile) close() error { return errors.Join(f.zip.Close(), f.file.Close()) }

// share returns n 64ths of the size limit, in bytes.
func (f *rotatingFile) share(n int64) int64 { return f.bytesMax / 64 * n }

func (f *rotatingFile) segmentFull() bool {
	segmentStart := f.segments[len(f.segments)-1]
	maxSegmentBytes := f.share(segmentShare)
	return f.size-segmentStart > maxSegmentBytes
}

// startSegment ends the current segment, and rotates the file if necessary. The next line must be a
// key frame.
func (f *rotatingFile) startSegment() error {
	if err := f.zip.Close(); err != nil {
		return err
	}
	if f.size > f.share(rotateShare) {
		if err := f.rotate(); err != nil {
			return fmt.Errorf("cannot delete the oldest frames: %w", err)
		}
	}
	f.segments = append(f.segments, f.size)
	f.zip.Reset(f)
	return nil
}

// checkPath returns an error if the user has moved the recording, and another file now has its path.
func (f *rotatingFile) checkPath() error {
	opened, err := f.file.Stat()
	if err != nil {
		return err
	}
	atPath, err := os.Lstat(f.path)
	if err == nil && !os.SameFile(opened, atPath) {
		return errors.New("another file has replaced the recording")
	}
	return nil
}

// rotate replaces the file with one that holds only the newest segments. After an error, the file is
// unchanged.
func (f *rotatingFile) rotate() error {
	if err := f.checkPath(); err != nil {
		return err
	}
	minOffset := f.size - f.share(keepShare)
	first, _ := slices.BinarySearch(f.segments, minOffset)
	first = min(first, len(f.segments)-1) // always keep the last segment
	kept := f.segments[first:]            // start offsets

	// Write a header and the kept segments to a temporary file, and rename it over the recording.
	file, err := os.CreateTemp(filepath.Dir(f.path), "."+filepath.Base(f.path)+".*.tmp")
	if err != nil {
		return err
	}
	discard := func(cause error) error {
		return errors.Join(cause, file.Close(), os.Remove(file.Name()))
	}
	next := rotatingFile{header: f.header, file: file, zip: gzip.NewWriter(nil)}
	next.header.Rotated = true
	if err := next.writeHeader(); err != nil {
		return discard(err)
	}
	shift := next.size - kept[0] // the kept segments move to directly after the header
	keptBytes := io.NewSectionReader(f.file, kept[0], f.size-kept[0])
	if _, err := io.Copy(&next, keptBytes); err != nil {
		return discard(err)
	}
	if err := file.Sync(); err != nil {
		return discard(err)
	}
	if err := f.replaceFile(file); err != nil {
		return discard(err)
	}

	// Continue in the new file.
	for i := range kept {
		kept[i] += shift
	}
	f.size = next.size
	f.segments = kept
	return nil
}

// replaceFile renames next over the recording, and makes it the open file.
func (f *rotatingFile) replaceFile(next *os.File) error {
	if sysdep.Windows {
		return f.replaceAndReopen(next)
	}
	if err := os.Rename(next.Name(), f.path); err != nil {
		return err
	}
	_ = f.file.Close() // the old file is deleted
	f.file = next
	return nil
}

// replaceAndReopen implements replaceFile for Windows, which cannot replace an open file.
func (f *rotatingFile) replaceAndReopen(next *os.File) error {
	err := errors.Join(next.Close(), f.file.Close())
	if err == nil {
		err = sysdep.Rename(next.Name(), f.path)
	}
	file, openErr := os.OpenFile(f.path, os.O_RDWR|os.O_APPEND, 0)
	if openErr == nil {
		f.file = file
	}
	return errors.Join(err, openErr)
}
