package vfs

import (
	"errors"
	"os"
	"syscall"
)

// datasync calls fdatasync(2), which is faster than fsync because it skips inode timestamps.
func datasync(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if err == nil {
			return nil
		}
		// Retry after EINTR, which does not indicate a failed sync.
		if !errors.Is(err, syscall.EINTR) {
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}

// Allocate calls fallocate(2), and writes zeros if that fails. Not all file systems support
// fallocate, and it does not report partial allocation on a full disk.
func (f *osFile) Allocate(off, n int64) (int64, error) {
	if syscall.Fallocate(int(f.f.Fd()), 0, off, n) == nil {
		return n, nil
	}
	return writeZeros(f, off, n)
}
