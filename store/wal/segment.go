package wal

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"baton/store/record"
	"baton/store/vfs"
)

const (
	logDir      = "log"
	divergedDir = "diverged"
	segmentExt  = ".log"
	baseExt     = ".base"
)

// Names of the files in the log directory in which package store records the last trim.
const (
	StartFile     = "START"
	StartCopyFile = "START.copy"
)

// segment is one file of the log. It is immutable once it is in Log.mu.segments, unless it is the
// active segment.
type segment struct {
	base   record.Position
	path   string
	header segmentHeader

	// The following fields are used only for the active segment and for spare segments.
	file      *fileHandle
	allocated int64 // file offset up to which space is allocated; guarded by Log.mu
	padded    int64 // approximate file offset up to which data or padding is written; guarded by Log.mu
	marked    int64 // bytes covered by the last flush mark; owned by the flusher or under beginExclusive
	slot      int64 // file offset of the next flush mark; owned by the flusher or under beginExclusive

	recycled bool // the file previously held a segment that was trimmed
}

func (s *segment) offset(p record.Position) int64 { return headerBlock + int64(p-s.base) }

// writeMark overwrites the older of the segment's two flush marks.
func (s *segment) writeMark(m flushMark) error {
	if _, err := s.file.WriteAt(m.encode(), s.slot); err != nil {
		return fmt.Errorf("write flush mark of %s: %w", s.path, err)
	}
	s.slot = markA + markB - s.slot // alternate between the two slots
	return nil
}

// resetMarks durably overwrites both flush marks, which is the only way to lower the mark.
func resetMarks(f vfs.File, m flushMark) error {
	b := make([]byte, headerBlock-markA)
	copy(b, m.encode())
	copy(b[markB-markA:], m.encode())
	if _, err := f.WriteAt(b, markA); err != nil {
		return err
	}
	return f.Sync()
}

func segmentPath(cfg Config, base record.Position) string {
	return filepath.Join(cfg.Dir, cfg.Name, fmt.Sprintf("%016x%s", uint64(base), segmentExt))
}

// IsTrimFile reports whether name is START, its copy or a base file. Package store keeps these files
// in the log directory.
func IsTrimFile(name string) bool {
	_, isBase := ParseBaseName(name)
	return isBase || name == StartFile || name == StartCopyFile
}

// ParseSegmentName returns the base position in a segment's file name. The second result is false
// if name is not a segment name.
func ParseSegmentName(name string) (record.Position, bool) { return parseName(name, segmentExt) }

// parseName parses a file name that consists of 16 lower-case hexadecimal digits and the extension
// ext.
func parseName(name, ext string) (record.Position, bool) {
	digits, ok := strings.CutSuffix(name, ext)
	if !ok || len(digits) != 16 {
		return 0, false
	}
	base, err := strconv.ParseUint(digits, 16, 64)
	isLowerCaseHex := err == nil && fmt.Sprintf("%016x", base) == digits // ParseUint also accepts upper case
	return record.Position(base), isLowerCaseHex
}

// createSegment durably creates an empty segment. The file appears atomically, so every segment has
// a complete header.
func createSegment(cfg Config, files *fileCache, h segmentHeader) (*segment, error) {
	s := &segment{base: h.Base, path: segmentPath(cfg, h.Base), header: h, slot: markA}
	err := vfs.WriteFileFunc(cfg.FS, s.path, func(f vfs.File) error {
		b := make([]byte, headerBlock+min(allocChunk, cfg.SegmentSize))
		copy(b, h.encode())
		s.allocated = int64(len(b))
		s.padded = int64(len(b))
		_, err := f.WriteAt(b, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.file, err = files.acquire(s.path)
	return s, err
}

// fileCache keeps segment files open for readers. Above maxOpenFiles, it closes the least recently
// used idle file.
type fileCache struct {
	fs    vfs.FS
	mu    sync.Mutex
	files map[string]*fileHandle
	clock uint64
}

// fileHandle is a reference-counted open file.
type fileHandle struct {
	vfs.File
	path     string
	refs     int
	lastUsed uint64 // value of fileCache.clock at the last use
	dropped  bool   // the handle has left the cache, so its last user closes it
}

func newFileCache(fs vfs.FS) *fileCache {
	return &fileCache{fs: fs, files: map[string]*fileHandle{}}
}

// acquire returns a reference to a file, and opens the file if it is not cached. The caller must
// release the reference.
func (c *fileCache) acquire(path string) (*fileHandle, error) {
	if h := c.referenceIfCached(path); h != nil {
		return h, nil
	}
	f, err := c.fs.Open(path)
	if err != nil {
		return nil, err
	}
	h := c.addReference(path, f)
	if h.File != f {
		f.Close() // another goroutine opened the file first
	}
	return h, nil
}

// referenceIfCached returns a new reference to the file at path, or nil if it is not cached.
func (c *fileCache) referenceIfCached(path string) *fileHandle { return c.addReference(path, nil) }

// addReference returns a new reference to the cached file at path. If there is none, it adds f to the
// cache, or returns nil if f is nil.
func (c *fileCache) addReference(path string, f vfs.File) *fileHandle {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.files[path]
	if h == nil {
		if f == nil {
			return nil
		}
		h = &fileHandle{File: f, path: path}
		c.files[path] = h
	}
	h.refs++
	c.clock++
	h.lastUsed = c.clock
	return h
}

// release drops a reference. It closes the file if that was the last reference to a dropped file.
// Otherwise it may close the oldest idle file, to stay within maxOpenFiles.
func (c *fileCache) release(h *fileHandle) error {
	c.mu.Lock()
	h.refs--
	var victim *fileHandle
	if h.refs == 0 && h.dropped {
		victim = h
	} else if len(c.files) > maxOpenFiles {
		victim = c.evictOldest()
	}
	c.mu.Unlock()
	if victim == nil {
		return nil
	}
	return victim.Close()
}

// evictOldest removes the least recently used idle file from the cache and returns it. The caller
// holds c.mu.
func (c *fileCache) evictOldest() *fileHandle {
	var oldest *fileHandle
	for _, h := range c.files {
		if h.refs == 0 && (oldest == nil || h.lastUsed < oldest.lastUsed) {
			oldest = h
		}
	}
	if oldest != nil {
		delete(c.files, oldest.path)
	}
	return oldest
}

// drop removes a file from the cache before the file is deleted. The last user closes it.
func (c *fileCache) drop(path string) error {
	c.mu.Lock()
	h := c.files[path]
	delete(c.files, path)
	if h != nil {
		h.dropped = true
	}
	idle := h != nil && h.refs == 0
	c.mu.Unlock()
	if idle {
		return h.Close()
	}
	return nil
}

// close closes all cached files. No file may be in use.
func (c *fileCache) close() error {
	c.mu.Lock()
	files := c.files
	c.files = map[string]*fileHandle{}
	c.mu.Unlock()
	var firstErr error
	for _, h := range files {
		firstErr = cmp.Or(firstErr, h.Close())
	}
	return firstErr
}
