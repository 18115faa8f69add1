// Package reuse gives the memory of batches and bodies that are done with to later
// ones. Without it the garbage of a busy log is a third of its processor time.
package reuse

import (
	"slices"
	"sync"

	"baton/store/record"
)

// Largest is the most memory in one piece that is used again, in bytes.
const Largest = 4 << 20

// sizes are those of the pieces, each a quarter above the one before.
var sizes = func() (list []int) {
	for n := 256; n < Largest; n += n / 4 {
		list = append(list, n)
	}
	return append(list, Largest)
}()

var unused = make([]sync.Pool, len(sizes))

// Get returns an empty slice with room for n bytes, which are not zeroed.
func Get(n int) []byte {
	i, _ := slices.BinarySearch(sizes, n)
	if i == len(sizes) {
		return make([]byte, 0, n)
	}
	if b, has := unused[i].Get().(*[]byte); has {
		return (*b)[:0]
	}
	return make([]byte, 0, sizes[i])
}

// Put takes memory, which need not come from Get. Only its owner calls it, when
// nobody reads it any more.
func Put(b []byte) {
	above, _ := slices.BinarySearch(sizes, cap(b)+1)
	if above > 0 && cap(b) <= Largest {
		unused[above-1].Put(&b)
	}
}

// NewBatch returns an empty batch with room for size bytes of bodies.
func NewBatch(size int) *record.Batch {
	return record.NewBatchIn(Get(record.HeaderSize+record.RecordHeaderSize+size), size)
}
