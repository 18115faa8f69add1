package batontest

import (
	"runtime"
	"testing"
)

// A Heap is an earlier measurement of the process's live heap. The heap also holds the objects of other tests and of
// the runtime, so its bounds are checked only if [ExhaustiveEnabled] is true.
type Heap struct {
	t     testing.TB
	bytes int64
}

// MeasureHeap returns the baseline for [Heap.RequireGrowthBelow]. The test must not be parallel.
func MeasureHeap(t testing.TB) Heap {
	if !ExhaustiveEnabled() {
		return Heap{t: t}
	}
	return Heap{t: t, bytes: liveBytes()}
}

// RequireGrowthBelow ends the test with a failure if the live heap has grown by limit bytes or more. The argument what
// names the objects that the test has added. The caller must keep them reachable until the call returns.
func (h Heap) RequireGrowthBelow(limit int64, what string) {
	h.t.Helper()
	if !ExhaustiveEnabled() {
		return
	}
	growth := liveBytes() - h.bytes
	if growth >= limit {
		h.t.Fatalf("%s: the heap has grown by %d bytes, and the limit is %d", what, growth, limit)
	}
}

// liveBytes returns the size of the reachable objects.
func liveBytes() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool releases its buffers in the second collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
