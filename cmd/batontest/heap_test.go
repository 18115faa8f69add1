package batontest

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// failureRecorder records a failure instead of ending the test.
type failureRecorder struct {
	testing.TB
	failed bool
}

func (r *failureRecorder) Fatalf(string, ...any) { r.failed = true }

func TestHeapBoundsApplyOnlyToExhaustiveRuns(t *testing.T) {
	t.Setenv("BATON_TESTS", "all")
	for _, exhaustive := range []string{"", "1"} {
		t.Setenv("BATON_EXHAUSTIVE", exhaustive)
		r := &failureRecorder{TB: t}
		heap := MeasureHeap(r)
		retained := make([]byte, 32<<20)
		heap.RequireGrowthBelow(64<<20, "a slice")
		require.False(t, r.failed)
		heap.RequireGrowthBelow(16<<20, "a slice")
		require.Equal(t, ExhaustiveEnabled(), r.failed)
		runtime.KeepAlive(retained)
	}
}
