package vfs

import "os"

// datasync calls FlushFileBuffers.
func datasync(f *os.File) error { return f.Sync() }

// quickSync is the sync of [TemporaryOS]. It equals datasync on Windows.
func quickSync(f *os.File) error { return f.Sync() }
