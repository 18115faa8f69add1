// Package reuse pools the byte buffers of batches and message bodies. Without pooling, garbage
// collection takes a third of a busy log's CPU time.
package reuse

import (
	"slices"
	"sync"

	"baton/store/record"
)

// MaxPooledSize is the capacity in bytes of the largest buffer that is pooled.
const MaxPooledSize = 4 << 20

// sizeClasses are the capacities of pooled buffers. Each is 25% larger than the previous one.
var sizeClasses = func() (list []int) {
	for n := 256; n < MaxPooledSize; n += n / 4 {
		list = append(list, n)
	}
	return append(list, MaxPooledSize)
}()

var pools = make([]sync.Pool, len(sizeClasses))

// Get returns an empty slice with a capacity of at least n bytes. The memory is not zeroed.
func Get(n int) []byte {
	i, _ := slices.BinarySearch(sizeClasses, n)
	if i == len(sizeClasses) {
		return make([]byte, 0, n)
	}
	if b, ok := pools[i].Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, sizeClasses[i])
}

// Put returns a buffer to the pool. The buffer need not come from Get. It must not be used
// afterwards.
func Put(b []byte) {
	// Use the largest size class that the buffer can serve.
	firstLarger, _ := slices.BinarySearch(sizeClasses, cap(b)+1)
	if firstLarger > 0 && cap(b) <= MaxPooledSize {
		pools[firstLarger-1].Put(&b)
	}
}

// NewBatch returns an empty batch in a pooled buffer, with capacity for size bytes of record
// bodies.
func NewBatch(size int) *record.Batch {
	return record.NewBatchIn(Get(record.HeaderSize+record.RecordHeaderSize+size), size)
}
