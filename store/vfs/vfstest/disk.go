package vfstest

import (
	"path/filepath"
	"strings"
	"sync"

	"baton/store/vfs"
)

// Disk is an FS with a limited capacity for file content. A write that exceeds it is short and
// returns [vfs.ErrFull]. Create fails when no space is left. Overwriting needs no space, as on most
// file systems.
type Disk struct {
	vfs.FS
	mu struct {
		sync.Mutex
		capacity, used int64
		files          map[string]*diskEntry
	}
}

type diskEntry struct {
	size    int64
	removed bool
}

// NewDisk limits an empty file system to capacity bytes.
func NewDisk(fsys vfs.FS, capacity int64) *Disk {
	d := &Disk{FS: fsys}
	d.mu.capacity = capacity
	d.mu.files = map[string]*diskEntry{}
	return d
}

// SetFree changes the capacity so that exactly n bytes are free.
func (d *Disk) SetFree(n int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.capacity = d.mu.used + n
}

// Used returns the total size of all files in bytes.
func (d *Disk) Used() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.used
}

// Free returns the unused capacity in bytes.
func (d *Disk) Free(string) (int64, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(0, d.mu.capacity-d.mu.used), true
}

func (d *Disk) Create(name string) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.used >= d.mu.capacity {
		return nil, vfs.ErrFull
	}
	f, err := d.FS.Create(name)
	if err != nil {
		return nil, err
	}
	e := d.trackFile(name, 0)
	d.resizeFile(e, 0) // Create has truncated an existing file
	return &diskFile{File: f, disk: d, entry: e}, nil
}

func (d *Disk) Open(name string) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := d.FS.Open(name)
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		f.Close()
		return nil, err
	}
	return &diskFile{File: f, disk: d, entry: d.trackFile(name, size)}, nil
}

// trackFile returns the size record of a file, and creates it with the given size if necessary. The
// caller holds d.mu.
func (d *Disk) trackFile(name string, size int64) *diskEntry {
	name = filepath.Clean(name)
	e := d.mu.files[name]
	if e == nil {
		e = &diskEntry{size: size}
		d.mu.files[name] = e
		d.mu.used += size
	}
	return e
}

// resizeFile records the new size of a file. A removed file that is still open uses no capacity. The
// caller holds d.mu.
func (d *Disk) resizeFile(e *diskEntry, size int64) {
	if !e.removed {
		d.mu.used += size - e.size
	}
	e.size = size
}

// freeFile releases the space of a removed file. The caller holds d.mu.
func (d *Disk) freeFile(name string) {
	name = filepath.Clean(name)
	if e := d.mu.files[name]; e != nil {
		d.resizeFile(e, 0)
		e.removed = true
		delete(d.mu.files, name)
	}
}

func (d *Disk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.FS.Rename(from, to); err != nil {
		return err
	}
	d.freeFile(to)
	for name, e := range d.mu.files { // the source is a file, or a directory that contains files
		if below, ok := strings.CutPrefix(name+"/", filepath.Clean(from)+"/"); ok {
			delete(d.mu.files, name)
			d.mu.files[filepath.Join(to, below)] = e
		}
	}
	return nil
}

func (d *Disk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.FS.Remove(name); err != nil {
		return err
	}
	d.freeFile(name)
	return nil
}

type diskFile struct {
	vfs.File
	disk  *Disk
	entry *diskEntry
}

// WriteAt writes the bytes that fit on the disk, and returns vfs.ErrFull if some do not.
func (f *diskFile) WriteAt(p []byte, off int64) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	free := max(0, f.disk.mu.capacity-f.disk.mu.used)
	maxFileSize := f.entry.size + free
	fits := off+int64(len(p)) <= maxFileSize
	writable := min(int64(len(p)), maxFileSize-off)
	if !fits && writable <= 0 {
		return 0, vfs.ErrFull
	}
	n, err := f.File.WriteAt(p[:writable], off)
	f.disk.resizeFile(f.entry, max(f.entry.size, off+int64(n)))
	if err == nil && n < len(p) {
		err = vfs.ErrFull
	}
	return n, err
}

func (f *diskFile) Truncate(size int64) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	growth := size - f.entry.size
	free := f.disk.mu.capacity - f.disk.mu.used
	if growth > 0 && growth > free {
		return vfs.ErrFull
	}
	if err := f.File.Truncate(size); err != nil {
		return err
	}
	f.disk.resizeFile(f.entry, size)
	return nil
}
