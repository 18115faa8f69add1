package store

import (
	"io"
	"path/filepath"

	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal"
)

// VerifyFiles checks the log's metadata: the existence and header of every segment, the START file
// and its base file. It reads no batches. It repairs flipped bits in small files, and the files
// that have a second copy. It reports other corruption as a *wal.CorruptionError.
func (s *Store) VerifyFiles() error {
	s.trimming.Lock() // excludes Trim and the replacement of the log
	defer s.trimming.Unlock()
	s.repairFlippedBits()
	log := s.Log()
	if err := log.VerifyHeaders(); err != nil {
		return err
	}
	start, err := s.repairStart()
	if err != nil {
		return err
	}
	if at := log.Positions().Start; start.Trim.Base < at {
		return staleStartError(s.logPath(), at)
	}
	return nil
}

// FlippedBit is a single-bit error in a small file. All readers of the file correct it in memory.
type FlippedBit struct {
	File   string // path of the file
	Offset int64  // offset of the damaged byte
}

// FindFlippedBits checks the small files of a data directory: META, FLUSHED, START, its copy, the
// base files and the segment headers. It takes no lock and changes nothing. It omits files that
// are unreadable or have larger damage, because their readers report them.
func FindFlippedBits(fsys vfs.FS, dir string) (found []FlippedBit) {
	visitFlippedBits(fsys, dir, func(bit FlippedBit, _ vfs.File, _ []byte) { found = append(found, bit) })
	return found
}

// repairFlippedBits writes the corrections to the files, so that a later flipped bit can be
// corrected too. The files remain readable without the write, so it is not synced and its error is
// only logged. A failed sync could also hide the loss of log data from the flusher. The caller
// holds s.trimming or is opening the store.
func (s *Store) repairFlippedBits() {
	visitFlippedBits(s.cfg.FS, s.cfg.Dir, func(bit FlippedBit, f vfs.File, correct []byte) {
		// Use the open file, because the path may already name a newer file.
		_, err := f.WriteAt(correct, bit.Offset)
		if err != nil {
			s.cfg.Logger.Warn("cannot write the correction of a flipped bit", "file", bit.File, "offset", bit.Offset, "error", err)
			return
		}
		s.cfg.Logger.Warn("flipped bit corrected; check the disk", "file", bit.File, "offset", bit.Offset)
	})
}

// visitFlippedBits calls visit for each flipped bit in a small file, with the open file and the
// correct value of the damaged byte.
func visitFlippedBits(fsys vfs.FS, dir string, visit func(bit FlippedBit, f vfs.File, correct []byte)) {
	check := func(path string, limit int64) {
		f, err := fsys.Open(path)
		if err != nil {
			return
		}
		defer f.Close()
		b, err := io.ReadAll(io.NewSectionReader(f, 0, limit))
		if err != nil {
			return
		}
		offset, _ := record.CorrectChecksummed(b)
		if offset >= 0 {
			visit(FlippedBit{path, int64(offset)}, f, b[offset:offset+1])
		}
	}
	check(filepath.Join(dir, metaFile), metaLimit)
	check(filepath.Join(dir, MarkFile), metaLimit)
	files, _ := fsys.List(filepath.Join(dir, logDir))
	for _, f := range files {
		path := filepath.Join(dir, logDir, f.Name)
		if wal.IsSegmentName(f.Name) {
			check(path, wal.ChecksummedHeaderSize)
		} else if wal.IsTrimFile(f.Name) {
			check(path, baseLimit)
		}
	}
}
