package vfs

import (
	"errors"
	"syscall"
)

// Free returns the free bytes that statfs(2) reports. It ignores quotas.
func (OS) Free(dir string) (int64, bool) {
	var st syscall.Statfs_t
	for {
		err := syscall.Statfs(dir, &st)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		freeBytes := int64(st.Bavail) * int64(st.Bsize)
		return freeBytes, err == nil
	}
}

// Free returns the free bytes of the file system that contains dir. The second result is false if
// fsys cannot report free space.
func Free(fsys FS, dir string) (int64, bool) {
	switch f := fsys.(type) {
	case interface {
		Free(dir string) (int64, bool)
	}:
		return f.Free(dir)
	case interface{ Unwrap() FS }:
		return Free(f.Unwrap(), dir)
	}
	return 0, false
}
