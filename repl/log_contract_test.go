package repl_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl"
	"baton/store/record"
	"baton/store/record/reuse"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

func TestMemLogMeetsContract(t *testing.T) {
	checkLogContract(t, func(*testing.T) repl.Log { return newMemLog() })
}

func TestWALMeetsContract(t *testing.T) {
	checkLogContract(t, func(t *testing.T) repl.Log {
		l, _, err := wal.Open(wal.Config{Dir: "/data", FS: vfstest.NewMem(), SegmentSize: 64 << 10})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, l.Close()) })
		return l
	})
}

// checkLogContract tests that an implementation meets the contract of repl.Log. open must return an empty
// log. It is called by each subtest and may register cleanups.
func checkLogContract(t *testing.T, open func(t *testing.T) repl.Log) {
	t.Run("reads return whole appended batches", func(t *testing.T) {
		l := open(t)
		end := appendBatches(t, l, 1, 10, 100)
		awaitFlushed(t, l, end)
		all := mustRead(t, l, 0, 1<<20)
		require.Len(t, all, int(end))
		first, err := record.Verify(all)
		require.NoError(t, err)
		require.Zero(t, first.Position)
		require.Len(t, mustRead(t, l, 0, 1), int(first.Length), "at least one batch, however small the limit")
		// A read may return fewer batches than fit, for example the rest of one cached write.
		size := int(first.Length)
		require.Contains(t, []int{size, 2 * size}, len(mustRead(t, l, 0, 2*size+1)), "never part of a batch")
		require.Empty(t, mustRead(t, l, end, 1<<20), "nothing at the end")
	})
	t.Run("a replica stores the same bytes", func(t *testing.T) {
		a, b := open(t), open(t)
		appendBatches(t, a, 1, 3, 50)
		end := appendBatches(t, a, 4, 3, 50)
		awaitFlushed(t, a, end)
		got, err := b.AppendRaw(mustRead(t, a, 0, 1<<20))
		require.NoError(t, err)
		require.Equal(t, end, got)
		awaitFlushed(t, b, end)
		require.True(t, bytes.Equal(mustRead(t, a, 0, 1<<20), mustRead(t, b, 0, 1<<20)))
		require.Equal(t, a.EpochBoundaries(), b.EpochBoundaries())
		require.EqualValues(t, 4, b.Positions().Epoch)
	})
	t.Run("a non-contiguous batch is refused", func(t *testing.T) {
		a, b := open(t), open(t)
		end := appendBatches(t, a, 1, 2, 50)
		awaitFlushed(t, a, end)
		all := mustRead(t, a, 0, 1<<20)
		first, err := record.Verify(all)
		require.NoError(t, err)
		_, err = b.AppendRaw(bytes.Clone(all[first.Length:]))
		require.Error(t, err)
		require.Zero(t, b.Positions().Append)
	})
	t.Run("one invalid batch rejects the whole append", func(t *testing.T) {
		a, b := open(t), open(t)
		awaitFlushed(t, a, appendBatches(t, a, 1, 2, 50))
		all := bytes.Clone(mustRead(t, a, 0, 1<<20))
		for name, bad := range map[string][]byte{
			"damaged":   append(bytes.Clone(all[:len(all)-1]), ^all[len(all)-1]),
			"cut short": all[:len(all)-1],
		} {
			_, err := b.AppendRaw(bad)
			require.True(t, record.IsDecodeError(err), "%s: %v", name, err)
			require.Zero(t, b.Positions().Append, name)
		}
	})
	t.Run("epoch boundaries and truncation", func(t *testing.T) {
		l := open(t)
		one := appendBatches(t, l, 1, 2, 50)
		two := appendBatches(t, l, 3, 2, 50)
		want := []record.EpochBoundary{{Epoch: 1, Start: 0}, {Epoch: 3, Start: one}}
		require.Equal(t, want, l.EpochBoundaries())
		awaitFlushed(t, l, two)
		require.NoError(t, l.TruncateTo(one))
		p := l.Positions()
		require.Equal(t, record.Positions{Append: one, Written: one, Flush: one, Epoch: 1}, p)
		require.Equal(t, want[:1], l.EpochBoundaries())
		end := appendBatches(t, l, 5, 1, 50)
		require.Equal(t, []record.EpochBoundary{want[0], {Epoch: 5, Start: one}}, l.EpochBoundaries())
		awaitFlushed(t, l, end)
		require.NoError(t, l.TruncateTo(0))
		require.Equal(t, record.Positions{}, l.Positions())
		require.Empty(t, l.EpochBoundaries())
	})
	t.Run("an invalid batch is refused", func(t *testing.T) {
		l := open(t)
		for _, b := range []*record.Batch{{}, invalidBatch(record.TypeAck), invalidBatch(99)} {
			_, err := l.Append(1, 0, b)
			require.ErrorIs(t, err, record.ErrRefused)
		}
		require.Zero(t, l.Positions())
		awaitFlushed(t, l, appendBatches(t, l, 1, 1, 50)) // the log is still usable
	})
	t.Run("subscribers are notified of writes and flushes", func(t *testing.T) {
		l := open(t)
		wrote, cancelWrote := l.Subscribe(record.WrittenChanged)
		defer cancelWrote()
		flushed, cancelFlushed := l.Subscribe(record.FlushChanged)
		defer cancelFlushed()
		end := appendBatches(t, l, 1, 1, 50)
		awaitSignal(t, l, wrote, func(p record.Positions) bool { return p.Written >= end })
		awaitSignal(t, l, flushed, func(p record.Positions) bool { return p.Flush >= end })
	})
}

func invalidBatch(t record.Type) *record.Batch {
	b := &record.Batch{}
	b.Add(t, func(body []byte) []byte { return append(body, 0xff) })
	return b
}

// awaitSignal waits until reached returns true. It rechecks only after a signal, so a missing
// signal fails the test.
func awaitSignal(t *testing.T, l repl.Log, signal <-chan struct{}, reached func(record.Positions) bool) {
	t.Helper()
	timeout := time.After(10 * time.Second)
	for !reached(l.Positions()) {
		select {
		case <-signal:
		case <-timeout:
			t.Fatalf("no signal; positions %+v", l.Positions())
		}
	}
}

func appendBatches(t *testing.T, l repl.Log, epoch record.Epoch, n, size int) (end record.Position) {
	t.Helper()
	for i := range n {
		b := record.NewBatch(size + 64)
		b.Add(record.TypeEnqueue, record.Enqueue{Queue: "q",
			Message: record.Message{ID: fmt.Sprint(i), Body: make([]byte, size)}}.AppendTo)
		at := l.Positions().Append
		length := b.Len()
		var err error
		end, err = l.Append(epoch, 0, b)
		require.NoError(t, err)
		require.Equal(t, at+record.Position(length), end)
	}
	return end
}

// awaitFlushed waits until the log is flushed up to end.
func awaitFlushed(t *testing.T, l repl.Log, end record.Position) {
	t.Helper()
	c, cancel := l.Subscribe(record.FlushChanged)
	defer cancel()
	awaitSignal(t, l, c, func(p record.Positions) bool { return p.Flush >= end })
	p := l.Positions()
	require.True(t, p.Start <= p.Flush && p.Flush <= p.Written && p.Written <= p.Append, "%+v", p)
}

func mustRead(t *testing.T, l repl.Log, from record.Position, max int) []byte {
	t.Helper()
	b, err := l.ReadInto(new(reuse.Buffer), from, max)
	require.NoError(t, err)
	return b
}
