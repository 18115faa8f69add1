// Package reuse pools the byte buffers of batches and message bodies. Without pooling, garbage
// collection takes a third of a busy log's CPU time.
package reuse

import (
	"slices"
	"sync"

	"baton/store/record"
)

// MaxPooledSize is the capacity in bytes of the largest buffer that is pooled.
const Largest = 4 << 20

// sizeClasses are the capacities of pooled buffers. Each is 25% larger than the previous one.
var sizes = func() (list []int) {
	for n := 256; n < Largest; n += n / 4 {
		list = append(list, n)
	}
	return append(list, Largest)
}()

var unused = make([]sync.Pool, len(sizes))

// Get returns an empty slice with a capacity of at least n bytes. The memory is not zeroed.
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

// Put returns a buffer to the pool. The buffer need not come from Get. It must not be used
// afterwards.
func Put(b []byte) {
	above, _ := slices.BinarySearch(sizes, cap(b)+1)
	if above > 0 && cap(b) <= Largest {
		unused[above-1].Put(&b)
	}
}

// NewBatch returns an empty batch in a pooled buffer, with capacity for size bytes of record
// bodies.
func NewBatch(size int) *record.Batch {
	return record.NewBatchIn(Get(record.HeaderSize+record.RecordHeaderSize+size), size)
}
