//go:build !linux

package vfs

import "os"

// datasync calls os.File.Sync, which uses F_FULLFSYNC on macOS. A plain fsync would leave the data
// in the drive's cache.
func datasync(f *os.File) error { return f.Sync() }
