package wal_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/record"
	"baton/store/record/reuse"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

func TestRecentWritesAreCached(t *testing.T) {
	fs := vfstest.NewMem()
	l, _ := open(t, fs, func(c *wal.Config) { c.SegmentSize = 8 << 20 })
	at := fill(t, l, 1, 10, 100<<10)
	flip(t, fs, segmentName(0), 50<<10)
	var one, other reuse.Buffer
	a, err := l.ReadInto(&one, 0, 1<<20)
	require.NoError(t, err)
	b, err := l.ReadInto(&other, 0, 1<<20)
	require.NoError(t, err)
	require.Same(t, &a[0], &b[0], "a large batch is not copied")
	_, err = l.Read(0, 1)
	require.ErrorIs(t, err, record.ErrCorrupt, "who looks for damage reads the file")

	l.ReleaseApplied(at[10])
	_, err = l.ReadInto(&one, 0, 1<<20)
	require.ErrorIs(t, err, record.ErrCorrupt, "what is long applied has left the memory")
}

// After any sequence of operations, cached reads return the same bytes as file reads, and those
// bytes stay valid.
func TestCachedReadsMatchFileReads(t *testing.T) {
	seed := batontest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	l, _ := open(t, vfstest.NewMem(), func(c *wal.Config) { c.SegmentSize = 256 << 10 })
	var readers [8]struct {
		buf       reuse.Buffer
		got, want []byte
	}
	at := []record.Position{0} // batch start positions, followed by the end of the log
	for step := range 600 {
		var raw []byte
		for range 1 + rng.IntN(3) {
			end := at[len(at)-1]
			b := sealedBatch(1, end, fmt.Sprint(step), 1<<rng.IntN(18))
			raw, at = append(raw, b...), append(at, end+record.Position(len(b)))
		}
		end, err := l.AppendRaw(raw)
		require.NoError(t, err)
		if rng.IntN(3) == 0 {
			continue
		}
		require.NoError(t, l.WaitFlushed(t.Context(), end))

		i := max(0, len(at)-2-rng.IntN(20))
		r := &readers[rng.IntN(len(readers))]
		limit := 1 << rng.IntN(20)
		require.True(t, bytes.Equal(r.want, r.got), "memory was used again under a reader")
		file, fileErr := l.Read(at[i], limit)
		r.got, err = l.ReadInto(&r.buf, at[i], limit)
		r.want = bytes.Clone(r.got)
		require.Equal(t, fileErr, err)
		if err != nil {
			continue
		}
		require.True(t, bytes.HasPrefix(file, r.got))
		require.Contains(t, at[i+1:], at[i]+record.Position(len(r.got)))
		switch bases := l.Bases(); rng.IntN(20) {
		case 0:
			require.NoError(t, l.TruncateTo(at[i]))
			at = at[:i+1]
		case 1:
			require.NoError(t, l.TrimTo(bases[len(bases)-1]))
		default:
			l.ReleaseApplied(at[i])
		}
	}
}

// The status divides the total duration by the count to detect a slow disk.
func TestEveryCountedFlushHasADuration(t *testing.T) {
	disk := vfstest.NewMem()
	l, _ := open(t, disk)
	fill(t, l, 1, 40, 700)
	require.Greater(t, len(segmentBases(t, disk)), 1, "the log has started a new segment")
	m := l.Metrics()
	var timed uint64
	for _, count := range m.FlushBuckets {
		timed += count
	}
	require.Equal(t, timed, m.Flushes)
}

func TestCork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := open(t, vfstest.NewMem())
		add := func() record.Position {
			end, err := l.Append(1, 0, newBatch("m", 10))
			require.NoError(t, err)
			return end
		}
		flushed := func() record.Position {
			synctest.Wait()
			return l.Positions().Flush
		}
		first := add()
		l.Cork(true)
		require.Equal(t, first, flushed(), "what came before does not wait")
		add()
		end := add()
		require.Equal(t, first, flushed())
		l.Cork(false)
		l.Cork(true)
		require.Equal(t, end, flushed(), "nor does a group wait for the next")
		require.EqualValues(t, 2, l.Metrics().Flushes)
		end = add()
		require.NoError(t, l.Close())
		require.Equal(t, end, flushed())
	})
}
