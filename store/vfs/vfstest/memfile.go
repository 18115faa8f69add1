package vfstest

import (
	"io"
	"io/fs"
	"slices"
)

type memFile struct {
	mem    *Mem
	node   *node
	name   string
	closed bool
}

// lockIfUsable acquires f.mem.mu. If the file is closed or the file system has crashed, it returns an
// error and does not hold the lock.
func (f *memFile) lockIfUsable(op string) error {
	f.mem.mu.Lock()
	var err error
	switch {
	case f.mem.dead:
		err = ErrCrashed
	case f.closed:
		err = &fs.PathError{Op: op, Path: f.name, Err: fs.ErrClosed}
	}
	if err != nil {
		f.mem.mu.Unlock()
	}
	return err
}

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.lockIfUsable("read"); err != nil {
		return 0, err
	}
	defer f.mem.mu.Unlock()
	if off >= int64(len(f.node.data)) {
		return 0, io.EOF
	}
	n := copy(p, f.node.data[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.lockIfUsable("write"); err != nil {
		return 0, err
	}
	defer f.mem.mu.Unlock()
	if end := int(off) + len(p); end > len(f.node.data) {
		f.node.resize(end)
	}
	copy(f.node.data[off:], p)
	f.node.markDirty(off, off+int64(len(p)))
	return len(p), nil
}

func (f *memFile) Truncate(size int64) error {
	if err := f.lockIfUsable("truncate"); err != nil {
		return err
	}
	defer f.mem.mu.Unlock()
	f.node.resize(int(size))
	return nil
}

// Sync gives the synced content the current size, and copies the dirty sectors into it.
func (f *memFile) Sync() error {
	if err := f.lockIfUsable("sync"); err != nil {
		return err
	}
	defer f.mem.mu.Unlock()
	n := f.node
	kept := min(len(n.synced), len(n.data))
	n.synced = append(n.synced[:kept], make([]byte, len(n.data)-kept)...)
	size := int64(len(n.data))
	for sector := range n.dirty {
		from := sector * SectorSize
		if from < size {
			to := min(from+SectorSize, size)
			copy(n.synced[from:to], n.data[from:])
		}
	}
	n.dirty = nil
	return nil
}

func (f *memFile) Size() (int64, error) {
	if err := f.lockIfUsable("size"); err != nil {
		return 0, err
	}
	defer f.mem.mu.Unlock()
	return int64(len(f.node.data)), nil
}

func (f *memFile) Close() error {
	f.mem.mu.Lock()
	defer f.mem.mu.Unlock()
	f.closed = true
	return nil
}

// resize sets the size of a file and marks the affected sectors as dirty.
func (n *node) resize(size int) {
	old := len(n.data)
	if size < old {
		n.data = n.data[:size]
	} else {
		n.data = slices.Grow(n.data, size-old)[:size]
		clear(n.data[old:])
	}
	n.markDirty(int64(min(old, size)), int64(max(old, size)))
}

// markDirty marks the sectors that overlap the byte range [from, to) as unsynced.
func (n *node) markDirty(from, to int64) {
	if n.dirty == nil {
		n.dirty = map[int64]bool{}
	}
	for s := from / SectorSize; s*SectorSize < to; s++ {
		n.dirty[s] = true
	}
}
