package diskfault

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"sync"

	"baton/store/vfs"
)

// pageSize is the unit, in bytes, in which a PowerLossFS saves and restores file contents.
const pageSize = 4096

// PowerLossFS is a [vfs.FS] that can simulate a power loss on real files. [PowerLossFS.PowerOff]
// reverts all unsynced writes, so the next process finds what it would find after a reboot.
// vfstest.Mem does the same in memory, for tests within one process.
//
// PowerLossFS keeps the previous contents of each overwritten page in memory until the next Sync.
// Name changes and truncations are durable immediately, which the contract of vfs.FS permits.
type PowerLossFS struct {
	*vfs.Hook // makes the methods that are not overridden block after a power loss
	// gate blocks all file operations after a power loss. Operations hold its read lock, except
	// during a sync. PowerOff takes its write lock and never releases it.
	gate sync.RWMutex
	mu   struct {
		sync.Mutex
		files map[string]*fileState // state of each tracked file, by cleaned path
	}
}

// fileState tracks the unsynced changes of a file. All handles of the file share it.
type fileState struct {
	syncing sync.Mutex // syncing serializes Sync calls

	mu         sync.Mutex // mu guards the fields below
	size       int64
	synced     int64            // file size as of the last completed Sync
	savedPages map[int64][]byte // previous contents of the pages written since the last Sync began
	// These fields describe the Sync in progress: the previous contents of the pages being synced,
	// and the file size when the Sync began.
	syncingPages map[int64][]byte
	syncingSize  int64
	inSync       bool
}

// NewPowerLossFS wraps fsys. It treats the current contents of all files as synced.
func NewPowerLossFS(fsys vfs.FS) *PowerLossFS {
	l := &PowerLossFS{}
	l.mu.files = map[string]*fileState{}
	l.Hook = vfs.Intercept(fsys, func(_ vfs.Op, do func() error) error {
		l.gate.RLock()
		defer l.gate.RUnlock()
		return do()
	})
	return l
}

// PowerOff reverts all unsynced writes, including those of a Sync that has not returned. All
// pending and later operations block forever, so the caller must exit the process.
func (l *PowerLossFS) PowerOff() error {
	l.gate.Lock() // never unlocked, so that all later operations block
	var errs []error
	for name, v := range l.mu.files { // no other lock is needed while the write lock is held
		if err := l.revertFile(name, v); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("discard unsynced writes in %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

func (l *PowerLossFS) revertFile(name string, v *fileState) error {
	maps.Copy(v.savedPages, v.syncingPages) // the pending Sync did not complete, so revert its pages too
	if len(v.savedPages) == 0 && v.size == v.synced {
		return nil
	}
	f, err := l.Unwrap().Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	for page, b := range v.savedPages {
		off := page * pageSize
		b = b[:max(0, min(int64(len(b)), v.synced-off))]
		if len(b) == 0 {
			continue
		}
		if _, err := f.WriteAt(b, off); err != nil {
			return err
		}
	}
	return f.Truncate(v.synced)
}

// Create implements [vfs.FS].
func (l *PowerLossFS) Create(name string) (vfs.File, error) {
	l.gate.RLock()
	defer l.gate.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	f, err := l.Unwrap().Create(name)
	if err != nil {
		return nil, err
	}
	v := l.mu.files[filepath.Clean(name)]
	if v == nil {
		v = &fileState{savedPages: map[int64][]byte{}}
		l.mu.files[filepath.Clean(name)] = v
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.truncateSynced(0)
	return &powerLossFile{l: l, f: f, v: v}, nil
}

// Open implements [vfs.FS].
func (l *PowerLossFS) Open(name string) (vfs.File, error) {
	l.gate.RLock()
	defer l.gate.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	f, err := l.Unwrap().Open(name)
	if err != nil {
		return nil, err
	}
	v := l.mu.files[filepath.Clean(name)]
	if v == nil {
		size, err := f.Size()
		if err != nil {
			return nil, errors.Join(err, f.Close())
		}
		v = &fileState{size: size, synced: size, savedPages: map[int64][]byte{}}
		l.mu.files[filepath.Clean(name)] = v
	}
	return &powerLossFile{l: l, f: f, v: v}, nil
}

// Rename implements [vfs.FS].
func (l *PowerLossFS) Rename(from, to string) error {
	l.gate.RLock()
	defer l.gate.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Unwrap().Rename(from, to); err != nil {
		return err
	}
	v := l.mu.files[filepath.Clean(from)]
	delete(l.mu.files, filepath.Clean(from))
	delete(l.mu.files, filepath.Clean(to))
	if v != nil {
		l.mu.files[filepath.Clean(to)] = v
	}
	return nil
}

// Remove implements [vfs.FS].
func (l *PowerLossFS) Remove(name string) error {
	l.gate.RLock()
	defer l.gate.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Unwrap().Remove(name); err != nil {
		return err
	}
	delete(l.mu.files, filepath.Clean(name))
	return nil
}

// SyncDir implements [vfs.FS].
func (l *PowerLossFS) SyncDir(dir string) error {
	err := l.Unwrap().SyncDir(dir)
	l.gate.RLock() // do not report success after a power loss
	defer l.gate.RUnlock()
	return err
}

// powerLossFile is an open file of a PowerLossFS.
type powerLossFile struct {
	l *PowerLossFS
	f vfs.File
	v *fileState
}

func (f *powerLossFile) ReadAt(p []byte, off int64) (int, error) {
	f.l.gate.RLock()
	defer f.l.gate.RUnlock()
	return f.f.ReadAt(p, off)
}

func (f *powerLossFile) WriteAt(p []byte, off int64) (int, error) {
	f.l.gate.RLock()
	defer f.l.gate.RUnlock()
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	if err := f.v.savePages(f.f, off, off+int64(len(p))); err != nil {
		return 0, err
	}
	n, err := f.f.WriteAt(p, off)
	f.v.size = max(f.v.size, off+int64(n))
	return n, err
}

func (f *powerLossFile) Allocate(off, want int64) (int64, error) {
	f.l.gate.RLock()
	defer f.l.gate.RUnlock()
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	n, err := vfs.Allocate(f.f, off, want)
	f.v.size = max(f.v.size, off+n)
	return n, err
}

// savePages saves the current contents of the pages in the byte range [from, to), unless they are
// already saved. The caller must hold v.mu.
func (v *fileState) savePages(f vfs.File, from, to int64) error {
	end := v.synced
	if v.inSync {
		end = max(end, v.syncingSize)
	}
	for page := from / pageSize; page*pageSize < min(to, end); page++ {
		if _, known := v.savedPages[page]; known {
			continue
		}
		b := make([]byte, min(pageSize, end-page*pageSize))
		n, err := f.ReadAt(b, page*pageSize)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		v.savedPages[page] = b[:n]
	}
	return nil
}

func (f *powerLossFile) Truncate(size int64) error {
	f.l.gate.RLock()
	defer f.l.gate.RUnlock()
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	if err := f.f.Truncate(size); err != nil {
		return err
	}
	f.v.truncateSynced(min(size, f.v.size))
	f.v.size = size
	return nil
}

// truncateSynced records a durable truncation to size. The caller must hold v.mu.
func (v *fileState) truncateSynced(size int64) {
	v.size = size
	v.synced = min(v.synced, size)
	v.syncingSize = min(v.syncingSize, size)
	for _, pages := range []map[int64][]byte{v.savedPages, v.syncingPages} {
		maps.DeleteFunc(pages, func(page int64, _ []byte) bool { return page*pageSize >= size })
	}
}

// Sync makes all previously completed writes durable.
func (f *powerLossFile) Sync() error {
	v := f.v
	v.syncing.Lock()
	defer v.syncing.Unlock()
	f.l.gate.RLock()
	v.mu.Lock()
	v.syncingPages = v.savedPages
	v.savedPages = map[int64][]byte{}
	v.syncingSize, v.inSync = v.size, true
	v.mu.Unlock()
	f.l.gate.RUnlock()

	err := f.f.Sync() // sync without holding the lock, so that a slow sync cannot delay PowerOff

	f.l.gate.RLock()
	defer f.l.gate.RUnlock()
	v.mu.Lock()
	defer v.mu.Unlock()
	if err == nil {
		v.synced = v.syncingSize
	} else {
		maps.Copy(v.savedPages, v.syncingPages)
	}
	v.syncingPages, v.inSync = nil, false
	return err
}

func (f *powerLossFile) Size() (int64, error) {
	f.l.gate.RLock()
	defer f.l.gate.RUnlock()
	return f.f.Size()
}

func (f *powerLossFile) Close() error {
	f.l.gate.RLock()
	defer f.l.gate.RUnlock()
	return f.f.Close()
}
