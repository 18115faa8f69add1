package index

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/syndtr/goleveldb/leveldb/storage"

	"baton/store/vfs"
)

const (
	currentFile = "CURRENT"
	allFiles    = storage.TypeAll
	// writeBuffer is the maximum number of bytes buffered while a table is written.
	writeBuffer = 1 << 20
)

// fileStorage implements goleveldb's storage interface on a vfs.FS. It needs no lock of its own,
// because the caller holds the lock of the data directory.
type fileStorage struct {
	fs  vfs.FS
	dir string

	readOnly       bool // goleveldb opens the database without writing
	hiddenJournals int  // number of newest journals that List omits; see VerifyDir

	// manifestFull records that a write to a manifest or to CURRENT found the disk full. goleveldb
	// returns that error only as text.
	manifestFull atomic.Bool

	mu      sync.Mutex
	journal *fileWriter // current journal; synced when the next one is created
}

type noLock struct{}

func (noLock) Unlock() {}

func (s *fileStorage) Lock() (storage.Locker, error) { return noLock{}, nil }
func (s *fileStorage) Log(string)                    {}
func (s *fileStorage) Close() error                  { return nil }

func (s *fileStorage) path(fd storage.FileDesc) string { return filepath.Join(s.dir, fd.String()) }

// parseFileName reverses storage.FileDesc.String. It returns false if name is not the name of a
// goleveldb file.
func parseFileName(name string) (storage.FileDesc, bool) {
	var fileType storage.FileType
	var digits string
	switch {
	case strings.HasPrefix(name, "MANIFEST-"):
		fileType = storage.TypeManifest
		digits = strings.TrimPrefix(name, "MANIFEST-")
	case strings.HasSuffix(name, ".log"):
		fileType = storage.TypeJournal
		digits = strings.TrimSuffix(name, ".log")
	case strings.HasSuffix(name, ".ldb"):
		fileType = storage.TypeTable
		digits = strings.TrimSuffix(name, ".ldb")
	case strings.HasSuffix(name, vfs.TempSuffix):
		fileType = storage.TypeTemp
		digits = strings.TrimSuffix(name, vfs.TempSuffix)
	default:
		return storage.FileDesc{}, false
	}
	number, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return storage.FileDesc{}, false
	}
	fd := storage.FileDesc{Type: fileType, Num: number}
	return fd, fd.String() == name // rejects other spellings of the number
}

// SetMeta points CURRENT to a manifest.
func (s *fileStorage) SetMeta(fd storage.FileDesc) error {
	err := vfs.WriteFile(s.fs, filepath.Join(s.dir, currentFile), []byte(fd.String()+"\n"))
	if vfs.IsFull(err) {
		s.manifestFull.Store(true)
	}
	return err
}

// GetMeta returns the manifest that CURRENT names.
func (s *fileStorage) GetMeta() (storage.FileDesc, error) {
	const sizeLimit = 1 << 10
	b, err := vfs.ReadFile(s.fs, filepath.Join(s.dir, currentFile), sizeLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return storage.FileDesc{}, err // goleveldb creates a database, unless it finds other files
	}
	if err != nil {
		return storage.FileDesc{}, readError(storage.FileDesc{}, err)
	}
	name, ok := strings.CutSuffix(string(b), "\n")
	fd, known := parseFileName(name)
	if !ok || !known || fd.Type != storage.TypeManifest {
		return storage.FileDesc{}, &storage.ErrCorrupted{Err: fmt.Errorf("%s has invalid content %q", currentFile, b)}
	}
	if _, err := s.fs.Stat(s.path(fd)); err != nil {
		return storage.FileDesc{}, &storage.ErrCorrupted{Fd: fd, Err: err}
	}
	return fd, nil
}

// List returns the files whose type is in the bit mask t. If t selects only journals, it omits the
// newest s.hiddenJournals.
func (s *fileStorage) List(t storage.FileType) ([]storage.FileDesc, error) {
	infos, err := s.fs.List(s.dir)
	if err != nil {
		return nil, err
	}
	var fds []storage.FileDesc
	for _, info := range infos {
		if fd, ok := parseFileName(info.Name); ok && fd.Type&t != 0 {
			fds = append(fds, fd)
		}
	}
	if t == storage.TypeJournal {
		fds = fds[:max(0, len(fds)-s.hiddenJournals)]
	}
	return fds, nil
}

// readError reports a file that cannot be read as corrupt, so that a rebuild replaces it. A rebuild
// does not help if the process lacks file descriptors.
func readError(fd storage.FileDesc, err error) error {
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		return err
	}
	return &storage.ErrCorrupted{Fd: fd, Err: err}
}

func (s *fileStorage) Open(fd storage.FileDesc) (storage.Reader, error) {
	f, err := s.fs.Open(s.path(fd))
	if err != nil {
		return nil, readError(fd, err)
	}
	size, err := f.Size()
	if err != nil {
		f.Close()
		return nil, readError(fd, err)
	}
	return &fileReader{SectionReader: io.NewSectionReader(f, 0, size), file: f, fd: fd}, nil
}

// Create creates a file. It syncs the previous journal before creating a new one, so that a power
// loss can only affect the end of the newest journal.
func (s *fileStorage) Create(fd storage.FileDesc) (storage.Writer, error) {
	s.mu.Lock()
	previous := s.journal
	s.mu.Unlock()
	if fd.Type == storage.TypeJournal && previous != nil {
		if err := previous.Sync(); err != nil {
			return nil, fmt.Errorf("sync the previous journal: %w", err)
		}
	}
	f, err := s.fs.Create(s.path(fd))
	if err != nil {
		return nil, err
	}
	w := &fileWriter{storage: s, file: f, kind: fd.Type}
	if fd.Type == storage.TypeJournal {
		s.mu.Lock()
		s.journal = w
		s.mu.Unlock()
	}
	return w, nil
}

func (s *fileStorage) flushJournal() error {
	s.mu.Lock()
	journal := s.journal
	s.mu.Unlock()
	return journal.Flush()
}

// Remove removes a file. It ignores errors for tables, because goleveldb panics when it retries a
// compaction whose table it could not remove. The next Open deletes leftover tables.
func (s *fileStorage) Remove(fd storage.FileDesc) error {
	err := s.fs.Remove(s.path(fd))
	if fd.Type == storage.TypeTable {
		return nil
	}
	return err
}

func (s *fileStorage) Rename(from, to storage.FileDesc) error {
	return s.fs.Rename(s.path(from), s.path(to))
}

type fileReader struct {
	*io.SectionReader
	file vfs.File
	fd   storage.FileDesc
}

// Read reads a journal or a manifest.
func (r *fileReader) Read(p []byte) (int, error) {
	n, err := r.SectionReader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = readError(r.fd, err)
	}
	return n, err
}

// ReadAt reads a part of a table. A short read is an error, because goleveldb would ignore io.EOF
// and use the earlier content of its buffer.
func (r *fileReader) ReadAt(p []byte, off int64) (int, error) {
	n, err := r.SectionReader.ReadAt(p, off)
	if n < len(p) {
		return n, readError(r.fd, err)
	}
	return n, nil
}

func (r *fileReader) Close() error { return r.file.Close() }

// fileWriter appends to a file through a buffer. Each journal record becomes a single write, which
// a process crash cannot split. Index.writeChanges calls Flush, because goleveldb never does.
type fileWriter struct {
	storage *fileStorage
	file    vfs.File

	mu        sync.Mutex // another goroutine syncs this journal when it creates the next one
	buf       []byte
	off       int64
	kind      storage.FileType
	recordEnd int64 // offset after the last complete journal record
	err       error // first write error; later writes are refused
	dirSynced bool  // the directory entry has been synced
	closed    bool
}

// Write buffers p. It writes a full buffer to the file, except for a journal, which waits for Flush.
func (w *fileWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.buf = append(w.buf, p...)
	if len(w.buf) >= writeBuffer && w.kind != storage.TypeJournal {
		if err := w.flushLocked(); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// flushLocked writes the buffer to the file. After an error, it always returns that error. The caller
// holds w.mu.
func (w *fileWriter) flushLocked() error {
	if len(w.buf) == 0 || w.err != nil {
		return w.err
	}
	n, err := w.file.WriteAt(w.buf, w.off)
	w.off += int64(n)
	w.buf = w.buf[:0]
	w.err = err
	if w.kind == storage.TypeManifest && vfs.IsFull(err) {
		w.storage.manifestFull.Store(true)
	}
	return err
}

// Flush writes the buffer to the file. The caller must be at a record boundary.
func (w *fileWriter) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := w.flushLocked()
	if err == nil {
		w.recordEnd = w.off
	}
	return err
}

// Sync makes the file and its directory entry durable. It does nothing after Close.
func (w *fileWriter) Sync() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil
	}
	if err := w.flushLocked(); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	if w.dirSynced {
		return nil
	}
	if err := w.storage.fs.SyncDir(w.storage.dir); err != nil {
		return err
	}
	w.dirSynced = true
	return nil
}

// Close flushes the buffer, except for a table, and closes the file. It does not sync, and is idempotent.
func (w *fileWriter) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil
	}
	w.closed = true
	if w.kind == storage.TypeTable {
		// Do not flush a table file. It is already synced or abandoned, and a disk-full error here
		// would make goleveldb panic later.
		return w.file.Close()
	}
	err := w.flushLocked()
	if err != nil && w.kind == storage.TypeJournal {
		// Remove the partial record, which would look like corruption and force a rebuild.
		err = errors.Join(err, w.file.Truncate(w.recordEnd))
	}
	return errors.Join(err, w.file.Close())
}
