package vfs

// Allocate makes a file that ends at off longer by n bytes that read as zeros and
// have their place on the disk, if possible without writing them. It returns how many
// there are, also with an error. To a Hook it is a write.
func Allocate(f File, off, n int64) (int64, error) {
	if a, can := f.(allocator); can {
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
