package vfs

import (
	"errors"
	"os"
	"syscall"
)

// datasync skips the times of the inode, which fsync would write as well.
func datasync(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if err == nil {
			return nil
		}
		// Interrupted before it began: not a failed sync.
		if !errors.Is(err, syscall.EINTR) {
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}

// Allocate leaves it to zeros whatever fallocate(2) refuses: not all file systems know
// it, and it does not say how much a full one has taken.
func (f *osFile) Allocate(off, n int64) (int64, error) {
	if syscall.Fallocate(int(f.f.Fd()), 0, off, n) == nil {
		return n, nil
	}
	return writeZeros(f, off, n)
}
