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
	syncedSize int64            // file size as of the last completed Sync
	savedPages map[int64][]byte // previous contents of the pages written since the last Sync began
	// These fields describe the Sync in progress: the previous contents of the pages being synced,
	// and the file size when the Sync began.
	syncingPages map[int64][]byte
	syncingSize  int64
	isSyncing    bool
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
	for name, state := range l.mu.files { // no other lock is needed while the write lock is held
		if err := l.revertFile(name, state); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("discard unsynced writes in %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

// revertFile restores the saved pages of a file, and truncates it to its synced size.
func (l *PowerLossFS) revertFile(name string, state *fileState) error {
	maps.Copy(state.savedPages, state.syncingPages) // the pending Sync did not complete, so revert its pages too
	if len(state.savedPages) == 0 && state.size == state.syncedSize {
		return nil
	}
	f, err := l.Unwrap().Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	for page, content := range state.savedPages {
		off := page * pageSize
		syncedBytes := max(0, state.syncedSize-off) // bytes after these are truncated below
		content = content[:min(int64(len(content)), syncedBytes)]
		if len(content) == 0 {
			continue
		}
		if _, err := f.WriteAt(content, off); err != nil {
			return err
		}
	}
	return f.Truncate(state.syncedSize)
}

// Create implements [vfs.FS]. The truncation of an existing file is durable at once.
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
	return &powerLossFile{fs: l, file: f, state: v}, nil
}

// Open implements [vfs.FS]. The contents of a file that is not tracked yet count as synced.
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
		v = &fileState{size: size, syncedSize: size, savedPages: map[int64][]byte{}}
		l.mu.files[filepath.Clean(name)] = v
	}
	return &powerLossFile{fs: l, file: f, state: v}, nil
}

// Rename implements [vfs.FS]. The unsynced changes of the file move to its new name.
func (l *PowerLossFS) Rename(from, to string) error {
	l.gate.RLock()
	defer l.gate.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Unwrap().Rename(from, to); err != nil {
		return err
	}
	state := l.mu.files[filepath.Clean(from)]
	delete(l.mu.files, filepath.Clean(from))
	delete(l.mu.files, filepath.Clean(to))
	if state != nil {
		l.mu.files[filepath.Clean(to)] = state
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
	fs    *PowerLossFS
	file  vfs.File
	state *fileState
}

func (f *powerLossFile) ReadAt(p []byte, off int64) (int, error) {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	return f.file.ReadAt(p, off)
}

// WriteAt first saves the pages that it overwrites, so that a power loss can restore them.
func (f *powerLossFile) WriteAt(p []byte, off int64) (int, error) {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	f.state.mu.Lock()
	defer f.state.mu.Unlock()
	if err := f.state.savePages(f.file, off, off+int64(len(p))); err != nil {
		return 0, err
	}
	n, err := f.file.WriteAt(p, off)
	f.state.size = max(f.state.size, off+int64(n))
	return n, err
}

// Allocate preallocates space and tracks the new size, which is not durable until the next Sync.
func (f *powerLossFile) Allocate(off, want int64) (int64, error) {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	f.state.mu.Lock()
	defer f.state.mu.Unlock()
	n, err := vfs.Allocate(f.file, off, want)
	f.state.size = max(f.state.size, off+n)
	return n, err
}

// savePages saves the current contents of the pages in the byte range [from, to), unless they are
// already saved. The caller must hold v.mu.
func (v *fileState) savePages(f vfs.File, from, to int64) error {
	// A power loss truncates the file to its synced size, so later pages need no copy.
	end := v.syncedSize
	if v.isSyncing {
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

// Truncate changes the size of the file. A reduction is durable at once, but an extension only after Sync.
func (f *powerLossFile) Truncate(size int64) error {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	f.state.mu.Lock()
	defer f.state.mu.Unlock()
	if err := f.file.Truncate(size); err != nil {
		return err
	}
	f.state.truncateSynced(min(size, f.state.size))
	f.state.size = size
	return nil
}

// truncateSynced records a durable truncation to size. The caller must hold v.mu.
func (v *fileState) truncateSynced(size int64) {
	v.size = size
	v.syncedSize = min(v.syncedSize, size)
	v.syncingSize = min(v.syncingSize, size)
	for _, pages := range []map[int64][]byte{v.savedPages, v.syncingPages} {
		maps.DeleteFunc(pages, func(page int64, _ []byte) bool { return page*pageSize >= size })
	}
}

// Sync makes all previously completed writes durable. Writes may continue during the sync, so it keeps
// the saved pages of the earlier writes separately until it has succeeded.
func (f *powerLossFile) Sync() error {
	f.state.syncing.Lock()
	defer f.state.syncing.Unlock()
	f.beginSync()
	err := f.file.Sync() // sync without holding the lock, so that a slow sync cannot delay PowerOff
	f.endSync(err)
	return err
}

// beginSync sets aside the saved pages and the file size that the sync will cover.
func (f *powerLossFile) beginSync() {
	state := f.state
	f.fs.gate.RLock()
	state.mu.Lock()
	state.syncingPages = state.savedPages
	state.savedPages = map[int64][]byte{}
	state.syncingSize = state.size
	state.isSyncing = true
	state.mu.Unlock()
	f.fs.gate.RUnlock()
}

// endSync discards the pages that beginSync set aside if the sync succeeded, and restores them otherwise.
func (f *powerLossFile) endSync(err error) {
	state := f.state
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	state.mu.Lock()
	defer state.mu.Unlock()
	if err == nil {
		state.syncedSize = state.syncingSize
	} else {
		maps.Copy(state.savedPages, state.syncingPages) // these pages are still unsynced
	}
	state.syncingPages = nil
	state.isSyncing = false
}

func (f *powerLossFile) Size() (int64, error) {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	return f.file.Size()
}

func (f *powerLossFile) Close() error {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	return f.file.Close()
}
