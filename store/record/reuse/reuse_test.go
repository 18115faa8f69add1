package reuse_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/record/reuse"
)

// A batch built in a pooled buffer must equal one built in new memory.
func TestPooledBufferDoesNotAffectBatch(t *testing.T) {
	body := func(s string) func([]byte) []byte {
		return func(b []byte) []byte { return append(b, s...) }
	}
	seal := func(b *record.Batch) string {
		b.Add(record.TypeEnqueue, body("short"))
		return string(b.Seal(3, 64, 32, time.UnixMicro(7), b.BodyChecksum()))
	}
	want := seal(record.NewBatch(10))
	for range 100 {
		b := reuse.NewBatch(100)
		b.Add(record.TypeEnqueue, body("something that is longer than what comes next"))
		b.Seal(1, 1, 1, time.UnixMicro(1), b.BodyChecksum())
		reuse.Put(b.TakeMemory())
		require.Zero(t, b.Len())
		require.Equal(t, want, seal(reuse.NewBatch(10)))
	}
	big := reuse.NewBatch(1 << 20)
	require.Equal(t, want, seal(big))
}

func TestGetReturnsRequestedCapacity(t *testing.T) {
	for n := 1; n < 2*reuse.MaxPooledSize; n += 1 + n/9 {
		reuse.Put(make([]byte, n-1))
		b := reuse.Get(n)
		require.Empty(t, b)
		require.GreaterOrEqual(t, cap(b), n)
		require.LessOrEqual(t, cap(b), max(2*n, 512))
	}
}
