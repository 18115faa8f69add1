package wal_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

// multiSegmentLog creates a log with several 4 KiB segments.
func multiSegmentLog(t *testing.T, fs vfs.FS) *wal.Log {
	l, _, err := wal.Open(wal.Config{Dir: "/data", FS: fs, SegmentSize: 4 << 10})
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	for range 40 {
		b := record.NewBatch(600)
		b.Add(record.TypeAck, record.Ack{Queue: strings.Repeat("q", 597)}.AppendTo) // 600 bytes
		end, err := l.Append(1, 0, b)
		require.NoError(t, err)
		require.NoError(t, l.WaitFlushed(context.Background(), end))
	}
	return l
}

func segmentsIn(t *testing.T, fs vfs.FS) (n int) {
	infos, err := fs.List("/data/log")
	require.NoError(t, err)
	for _, info := range infos {
		if wal.IsSegmentName(info.Name) {
			n++
		}
	}
	return n
}

func TestRollEndsTheActiveSegment(t *testing.T) {
	mem := vfstest.NewMem()
	l, _ := open(t, mem)
	require.NoError(t, l.Roll())
	fill(t, l, 1, 1, 100)
	require.Len(t, l.Bases(), 1, "an empty segment stays active")

	l.Cork(true) // one write contains the batches of both segments
	end, err := l.Append(1, 0, newBatch("before", 100))
	require.NoError(t, err)
	require.NoError(t, l.Roll())
	_, err = l.Append(1, 0, newBatch("after", 100))
	require.NoError(t, err)
	require.NoError(t, l.Roll())
	l.Cork(false)
	fill(t, l, 1, 1, 100)
	require.Equal(t, []record.Position{0, end}, l.Bases())

	written := readAll(t, l, 0)
	require.NoError(t, l.Close())
	l, _ = open(t, mem)
	require.Equal(t, written, readAll(t, l, 0))

	require.NoError(t, l.Roll())
	require.NoError(t, l.TruncateTo(0))
	fill(t, l, 2, 6, 100)
	require.Len(t, l.Bases(), 1, "a truncation cancels the roll")
}

func TestTrimTo(t *testing.T) {
	mem := vfstest.NewMem()
	l := multiSegmentLog(t, mem)
	bases := l.Bases()
	require.Greater(t, len(bases), 5)
	before, err := l.Read(bases[3], 1<<20)
	require.NoError(t, err)

	require.ErrorIs(t, l.TrimTo(bases[3]+1), wal.ErrPosition)
	require.NoError(t, l.TrimTo(0))
	require.Equal(t, bases, l.Bases())
	require.NoError(t, l.TrimTo(bases[3]))
	require.Equal(t, bases[3:], l.Bases())
	require.NoError(t, l.TrimTo(bases[1]), "below the start there is nothing to do")
	require.Equal(t, bases[3], l.Positions().Start)
	require.Equal(t, len(bases)-3, segmentsIn(t, mem))
	require.True(t, l.IsBase(bases[4]))
	require.False(t, l.IsBase(bases[4]+1))
	_, err = l.Read(bases[2], 1)
	require.ErrorIs(t, err, wal.ErrBelowStart)
	require.ErrorIs(t, l.TruncateTo(bases[2]), wal.ErrBelowStart)
	after, err := l.Read(bases[3], 1<<20)
	require.NoError(t, err)
	require.Equal(t, before, after)

	require.NoError(t, l.TruncateTo(bases[5]))
	require.NoError(t, l.TrimTo(bases[5]), "the active segment stays, and is all that does")
	require.Equal(t, []record.Position{bases[5]}, l.Bases())
	b := record.NewBatch(600)
	b.Add(record.TypeAck, record.Ack{Queue: strings.Repeat("q", 597)}.AppendTo) // 600 bytes
	end, err := l.Append(1, 0, b)
	require.NoError(t, err)
	require.NoError(t, l.Close())

	_, _, err = wal.Open(wal.Config{Dir: "/data", FS: mem, SegmentSize: 4 << 10})
	var damage *wal.CorruptionError
	require.ErrorAs(t, err, &damage, "whoever trims has to say so")
	l, rec, err := wal.Open(wal.Config{Dir: "/data", FS: mem, SegmentSize: 4 << 10, Start: bases[5]})
	require.NoError(t, err)
	require.Equal(t, []record.Position{bases[5], end}, []record.Position{rec.Start, rec.Append})
	require.NoError(t, l.Close())
}

// TestTrimResumesAfterError checks that the next trim first removes a segment whose removal failed,
// so that no gap appears.
func TestTrimResumesAfterError(t *testing.T) {
	errDisk := errors.New("disk is busy")
	var broken atomic.Bool
	mem := vfstest.NewMem()
	l := multiSegmentLog(t, vfs.NewHook(mem, func(op vfs.Op) error {
		if broken.Load() && (op.Kind == vfs.OpRemove || op.Kind == vfs.OpRename || op.Kind == vfs.OpSyncDir) {
			return errDisk
		}
		return nil
	}))
	bases := l.Bases()
	broken.Store(true)
	require.ErrorIs(t, l.TrimTo(bases[2]), errDisk)
	require.Equal(t, bases[2], l.Positions().Start)
	require.Equal(t, len(bases), segmentsIn(t, mem))
	require.ErrorIs(t, l.TrimTo(bases[4]), errDisk)
	require.Equal(t, len(bases), segmentsIn(t, mem), "not those behind what is left")
	broken.Store(false)
	require.NoError(t, l.TrimTo(bases[4]))
	require.Equal(t, len(bases)-4, segmentsIn(t, mem))
}

// TestTrimWithConcurrentReaders checks that readers get their data or ErrBelowStart, never a
// missing-file error.
func TestTrimWithConcurrentReaders(t *testing.T) {
	l := multiSegmentLog(t, vfstest.NewMem())
	bases := l.Bases()
	done := make(chan error, 4)
	for range 4 {
		go func() {
			for l.Positions().Start < bases[len(bases)-1] {
				for _, at := range bases {
					if _, err := l.Read(at, 1); err != nil && !errors.Is(err, wal.ErrBelowStart) {
						done <- err
						return
					}
				}
			}
			done <- nil
		}()
	}
	for _, b := range bases {
		require.NoError(t, l.TrimTo(b))
	}
	for range 4 {
		require.NoError(t, <-done)
	}
}

func TestTrimFreesSpaceGradually(t *testing.T) {
	const mib = 1 << 20
	mem := vfstest.NewMem()
	var trims atomic.Bool
	var freed []int64 // bytes freed by each call
	l, _, err := wal.Open(wal.Config{
		Dir:         "/data",
		SegmentSize: 6 * mib,
		FS: vfs.NewHook(mem, func(op vfs.Op) error {
			if trims.Load() && (op.Kind == vfs.OpTruncate || op.Kind == vfs.OpRemove) {
				require.True(t, vfs.IsTemp(op.Name), "a crash leaves no short segment")
				if info, err := mem.Stat(op.Name); err == nil && info.Size > op.Length {
					freed = append(freed, info.Size-op.Length)
				}
			}
			return nil
		}),
	})
	require.NoError(t, err)
	defer l.Close()
	for range 5 {
		b := record.NewBatch(0)
		b.Add(record.TypeEnqueue, record.Enqueue{
			Queue:   "q",
			Message: record.Message{Body: make([]byte, 5*mib)},
		}.AppendTo)
		end, err := l.Append(1, 0, b)
		require.NoError(t, err)
		require.NoError(t, l.WaitFlushed(t.Context(), end))
	}
	trims.Store(true)
	require.NoError(t, l.TrimTo(l.Bases()[4]))
	trims.Store(false)
	require.GreaterOrEqual(t, len(freed), 6, "two of four may stay, as spares")
	require.LessOrEqual(t, slices.Max(freed), int64(2*mib))
}

// A recycled spare counts toward the reserve, so the log must be able to reach it without further disk space.
func TestActiveSegmentIsAllocatedUpToARecycledSpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const segmentSize = 16 << 20
		mem := vfstest.NewMem()
		l, _ := open(t, mem, func(c *wal.Config) { c.SegmentSize = segmentSize })
		defer l.Close()
		for len(l.Bases()) < 2 {
			end, err := l.Append(1, 0, newBatch("m", 1<<20))
			require.NoError(t, err)
			require.NoError(t, l.WaitFlushed(t.Context(), end))
		}
		active := l.Bases()[1]
		require.NoError(t, l.TrimTo(active))
		synctest.Wait()
		info, err := mem.Stat(segmentName(active))
		require.NoError(t, err)
		require.Greater(t, info.Size, int64(segmentSize))
	})
}
