//go:build !linux

package vfs

import "os"

// datasync on macOS is F_FULLFSYNC, which os.File.Sync uses: fsync alone leaves the
// data in the disk's cache there.
func datasync(f *os.File) error { return f.Sync() }
