package vfs

// Allocate appends n zero bytes to a file of size off, and allocates disk space for them. It avoids
// writing the zeros if possible. It returns the number of bytes allocated, even after an error. A
// [Hook] sees the call as a write.
func Allocate(f File, off, n int64) (int64, error) {
	if a, ok := f.(allocator); ok {
		return a.Allocate(off, n)
	}
	return writeZeros(f, off, n)
}

type allocator interface {
	Allocate(off, n int64) (int64, error)
}

func writeZeros(f File, off, n int64) (int64, error) {
	written, err := f.WriteAt(make([]byte, n), off)
	return int64(written), err
}
