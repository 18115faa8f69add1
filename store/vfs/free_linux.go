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
		if !errors.Is(err, syscall.EINTR) {
			return int64(st.Bavail) * st.Bsize, err == nil
		}
	}
}
