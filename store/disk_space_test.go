package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// openOnDisk returns a store with segments of 1 MiB on a simulated disk of 48 MiB.
func openOnDisk(t *testing.T) *store.Store {
	disk := vfstest.NewDisk(vfstest.NewMem(), 48<<20)
	return openStore(t, store.Config{Dir: "/data", FS: disk, SegmentSize: 1 << 20})
}

func TestSpaceForCompactionCoversTheCopies(t *testing.T) {
	s := openOnDisk(t)
	for range 20 {
		b := record.NewBatch(64 << 10)
		for range 500 {
			enqueue(b, "q1", "m", make([]byte, 100))
		}
		end, err := s.Log().Append(1, s.Log().Positions().Append, b)
		require.NoError(t, err)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
		require.NoError(t, s.Apply(end, nil))
	}
	oldest, found, err := s.OldestLiveSegment()
	require.NoError(t, err)
	require.True(t, found)
	var copied int64
	err = s.BuildMoves(oldest, func(b *record.Batch) error {
		copied += int64(b.Len())
		return nil
	})
	require.NoError(t, err)
	s.MeasureSpace()
	require.GreaterOrEqual(t, s.Space().Oldest, copied)
	require.EqualValues(t, 20*500, s.Space().Messages)
}
