package wal_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

// stamp is the timestamp of all test batches.
var stamp = time.UnixMicro(1)

// newBatch returns a batch with one message record of about size bytes.
func newBatch(id string, size int) *record.Batch {
	b := record.NewBatch(size + 64)
	e := record.Enqueue{Queue: "q", Message: record.Message{ID: id, Body: make([]byte, size)}}
	for i := range e.Message.Body {
		e.Message.Body[i] = byte('a' + i%26)
	}
	b.Add(record.TypeEnqueue, e.AppendTo)
	return b
}

// sealedBatch returns a newBatch in encoded form, as a follower receives it.
func sealedBatch(epoch record.Epoch, at record.Position, id string, size int) []byte {
	b := newBatch(id, size)
	return b.Seal(epoch, at, 0, time.UnixMicro(1), b.BodyChecksum())
}

func open(t testing.TB, fs vfs.FS, set ...func(*wal.Config)) (*wal.Log, wal.Recovery) {
	t.Helper()
	cfg := wal.Config{Dir: "/data", FS: fs, SegmentSize: 8 << 10}
	for _, f := range set {
		f(&cfg)
	}
	l, r, err := wal.Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return l, r
}

// fill appends and flushes n batches, and returns their start positions and the end of the log.
func fill(t testing.TB, l *wal.Log, epoch record.Epoch, n, size int) []record.Position {
	t.Helper()
	at := []record.Position{l.Positions().Append}
	for i := range n {
		end, err := l.Append(epoch, at[i], newBatch(fmt.Sprint(i), size))
		require.NoError(t, err)
		require.NoError(t, l.WaitFlushed(context.Background(), end))
		at = append(at, end)
	}
	return at
}

func readAll(t testing.TB, l *wal.Log, from record.Position) []byte {
	t.Helper()
	var all []byte
	for {
		b, err := l.Read(from+record.Position(len(all)), 1)
		require.NoError(t, err)
		if b == nil {
			return all
		}
		all = append(all, b...)
	}
}

func segmentName(base record.Position) string {
	return filepath.Join("/data/log", fmt.Sprintf("%016x.log", uint64(base)))
}

func TestAppendAndRead(t *testing.T) {
	l, _ := open(t, vfstest.NewMem())
	at := fill(t, l, 3, 40, 500)
	end := at[len(at)-1]
	require.Equal(t, record.Positions{Append: end, Written: end, Flush: end, Epoch: 3}, l.Positions())
	require.Equal(t, []record.EpochBoundary{{Epoch: 3, Start: 0}}, l.EpochBoundaries())

	t.Run("read returns at least one batch", func(t *testing.T) {
		b, err := l.Read(at[2], 1)
		require.NoError(t, err)
		require.Len(t, b, int(at[3]-at[2]))
	})
	t.Run("read respects the size limit", func(t *testing.T) {
		b, err := l.Read(at[2], int(at[5]-at[2])-1)
		require.NoError(t, err)
		require.Len(t, b, int(at[4]-at[2]))
	})
	t.Run("read across segments", func(t *testing.T) {
		require.Greater(t, end, record.Position(16<<10), "test needs three segments")
		require.Len(t, readAll(t, l, 0), int(end))
	})
	t.Run("read at the end of the log returns no data", func(t *testing.T) {
		b, err := l.Read(end, 1000)
		require.NoError(t, err)
		require.Nil(t, b)
	})
	t.Run("read beyond the end of the log fails", func(t *testing.T) {
		_, err := l.Read(end+1, 1000)
		require.ErrorIs(t, err, wal.ErrPosition)
	})
	t.Run("ReadRecord returns one record", func(t *testing.T) {
		r, err := l.ReadRecord(at[7] + record.HeaderSize)
		require.NoError(t, err)
		e, err := record.ParseEnqueue(r.Body)
		require.NoError(t, err)
		require.Equal(t, "7", e.Message.ID)
	})
	t.Run("ReadRecords returns several records", func(t *testing.T) {
		var want []record.Position
		for _, p := range at[:40] {
			want = append(want, p+record.HeaderSize)
		}
		reads := 0
		for n := 0; n < len(want); reads++ {
			list, err := l.ReadRecords(want[n:])
			require.NoError(t, err)
			for _, r := range list {
				e, err := record.ParseEnqueue(r.Body)
				require.NoError(t, err)
				require.Equal(t, fmt.Sprint(n), e.Message.ID)
				n++
			}
		}
		require.Equal(t, 3, reads, "one for each segment")
		for name, third := range map[string]record.Position{
			"descending position": want[0],
			"duplicate position":  want[2],
			"no record":           at[3],
			"beyond the end":      end + 1,
		} {
			list, err := l.ReadRecords([]record.Position{want[1], want[2], third, want[4]})
			require.NoError(t, err, name)
			require.Len(t, list, 2, name)
		}
	})
	t.Run("ReadRecord fails at an invalid position", func(t *testing.T) {
		_, err := l.ReadRecord(at[7])
		var damaged *wal.CorruptionError
		require.ErrorAs(t, err, &damaged)
		_, err = l.ReadRecord(end)
		require.ErrorIs(t, err, wal.ErrPosition)
	})
	t.Run("append with an older epoch panics", func(t *testing.T) {
		require.PanicsWithValue(t, fmt.Sprintf("cannot append a batch of epoch 2 at position %d: the log is already in epoch 3", end),
			func() { l.Append(2, 0, newBatch("x", 1)) })
	})
}

func TestBatchLargerThanSegment(t *testing.T) {
	mem := vfstest.NewMem()
	l, _ := open(t, mem)
	a := fill(t, l, 1, 2, 500)
	big := fill(t, l, 1, 1, 50_000)
	after := fill(t, l, 1, 1, 500)
	require.NoError(t, l.Close())
	for _, base := range []record.Position{0, big[0], after[0]} {
		_, err := mem.Stat(segmentName(base))
		require.NoError(t, err, "segment at %d", base)
	}
	l, _ = open(t, mem)
	require.Equal(t, after[1], l.Positions().Append)
	require.Len(t, readAll(t, l, a[1]), int(after[1]-a[1]))
	r, err := l.ReadRecord(big[0] + record.HeaderSize)
	require.NoError(t, err)
	require.Greater(t, len(r.Body), 50_000)
}

func TestAppendRaw(t *testing.T) {
	l, _ := open(t, vfstest.NewMem())
	one := sealedBatch(2, 0, "a", 100)
	two := sealedBatch(4, record.Position(len(one)), "b", 100)
	both := append(append([]byte{}, one...), two...)
	end := record.Position(len(both))
	refused := func(b []byte, want error) {
		t.Helper()
		before := l.Positions()
		_, err := l.AppendRaw(b)
		require.ErrorIs(t, err, want)
		require.Equal(t, before, l.Positions())
	}
	refused(two, wal.ErrGap)
	for n := 1; n < len(both); n++ {
		if n != len(one) {
			refused(both[:n], record.ErrShort)
		}
		flipped := append([]byte{}, both...)
		flipped[n] ^= 1
		_, err := l.AppendRaw(flipped)
		require.Error(t, err, "byte %d", n)
	}
	require.Zero(t, l.Positions().Append)

	got, err := l.AppendRaw(both)
	require.NoError(t, err)
	require.Equal(t, end, got)
	clear(both) // the log must have copied the data
	require.NoError(t, l.WaitFlushed(context.Background(), end))
	require.Equal(t, []record.EpochBoundary{
		{Epoch: 2},
		{Epoch: 4, Start: record.Position(len(one))},
	}, l.EpochBoundaries())
	require.Len(t, readAll(t, l, 0), int(end))

	refused(sealedBatch(3, end, "c", 10), wal.ErrEpoch)
	refused(sealedBatch(4, end+1, "c", 10), wal.ErrGap)
	refused(sealedBatch(4, end-1, "c", 10), wal.ErrGap)
	refused(append(sealedBatch(4, end, "c", 10), sealedBatch(4, end, "c", 10)...), wal.ErrGap)
	got, err = l.AppendRaw(nil)
	require.NoError(t, err)
	require.Equal(t, end, got)
}

// TestAppendRawSplitsAtSegmentBoundaries checks that one AppendRaw call is split across segments at batch
// boundaries.
func TestAppendRawSplitsAtSegmentBoundaries(t *testing.T) {
	mem := vfstest.NewMem()
	l, _ := open(t, mem)
	var raw []byte
	for i := range 60 {
		raw = append(raw, sealedBatch(1, record.Position(len(raw)), fmt.Sprint(i), 700)...)
	}
	end, err := l.AppendRaw(raw)
	require.NoError(t, err)
	require.NoError(t, l.WaitFlushed(context.Background(), end))
	require.Equal(t, raw, readAll(t, l, 0))
	require.NoError(t, l.Close())
	l, r := open(t, mem)
	require.Equal(t, raw, readAll(t, l, 0))
	require.Greater(t, r.Segments, 4)
	require.Zero(t, r.TornBytes)
}

func TestGroupCommit(t *testing.T) {
	const n = 200
	mem := vfstest.NewMem()
	var syncs, writes atomic.Int64
	var armed atomic.Bool
	gate := make(chan struct{})
	blocked := make(chan struct{}, n)
	hook := vfs.NewHook(mem, func(op vfs.Op) error {
		if !armed.Load() || filepath.Ext(op.Name) != ".log" {
			return nil
		}
		switch {
		case op.Kind == vfs.OpSync:
			syncs.Add(1)
		case op.Kind == vfs.OpWrite && op.Offset >= 4096:
			writes.Add(1)
			blocked <- struct{}{}
			<-gate
		}
		return nil
	})
	l, _ := open(t, hook, func(c *wal.Config) { c.SegmentSize = 1 << 20 })
	armed.Store(true)
	var end record.Position
	var wg sync.WaitGroup
	for i := range n {
		at, err := l.Append(1, 0, newBatch(fmt.Sprint(i), 100))
		require.NoError(t, err)
		if i == 0 {
			<-blocked // all other appends arrive during the first write
		}
		end = at
		wg.Go(func() { require.NoError(t, l.WaitFlushed(context.Background(), at)) })
	}
	close(gate)
	wg.Wait()
	require.Equal(t, int64(2), writes.Load(), "writes for %d appends", n)
	require.LessOrEqual(t, syncs.Load(), int64(2))
	require.Equal(t, end, l.Positions().Flush)
	m := l.Metrics()
	require.Equal(t, uint64(n), m.Batches)
	require.Equal(t, uint64(2), m.Groups)
	require.Equal(t, uint64(end), m.Bytes)
}

func TestIOErrorIsPermanent(t *testing.T) {
	errDisk := errors.New("disk is broken")
	for _, kind := range []vfs.Kind{vfs.OpSync, vfs.OpWrite} {
		t.Run(string(kind), func(t *testing.T) {
			var armed atomic.Bool
			var calls atomic.Int64
			hook := vfs.NewHook(vfstest.NewMem(), func(op vfs.Op) error {
				if armed.Load() && op.Kind == kind && (kind == vfs.OpSync || op.Offset >= 4096) {
					calls.Add(1)
					return errDisk
				}
				return nil
			})
			l, _ := open(t, hook)
			at := fill(t, l, 1, 2, 100)
			signal, cancel := l.Subscribe(record.FlushChanged)
			defer cancel()
			armed.Store(true)
			end, err := l.Append(1, 0, newBatch("x", 100))
			require.NoError(t, err)
			err = l.WaitFlushed(context.Background(), end)
			require.ErrorIs(t, err, wal.ErrFailed)
			require.ErrorIs(t, err, errDisk)
			<-signal
			armed.Store(false) // the disk works again, but the log must stay failed
			_, err = l.Append(1, 0, newBatch("y", 100))
			require.ErrorIs(t, err, wal.ErrFailed)
			_, err = l.AppendRaw(sealedBatch(1, end, "y", 10))
			require.ErrorIs(t, err, wal.ErrFailed)
			require.ErrorIs(t, l.TruncateTo(0), wal.ErrFailed)
			require.ErrorIs(t, l.Err(), errDisk)
			require.Equal(t, at[2], l.Positions().Flush)
			require.ErrorIs(t, l.Close(), errDisk)
			require.Equal(t, int64(1), calls.Load(), "tried again")
		})
	}
}

// TestFlushedBatchesSurviveEachInjectedFault fails each mutating disk call in turn, and checks that all batches reported as
// flushed survive.
func TestFlushedBatchesSurviveEachInjectedFault(t *testing.T) {
	errDisk := errors.New("disk is broken")
	for nth := 1; ; nth++ {
		mem := vfstest.NewMem()
		faults := vfstest.NewFaults(mem, vfstest.Rule{Match: vfs.Op.Mutates, Nth: nth, Err: errDisk})
		cfg := wal.Config{Dir: "/data", FS: faults, SegmentSize: 4 << 10}
		l, _, err := wal.Open(cfg)
		if err != nil {
			require.ErrorIs(t, err, errDisk)
			continue
		}
		flushed := record.Position(0)
		for i := range 10 {
			end, err := l.Append(1, 0, newBatch(fmt.Sprint(i), 900))
			if err != nil || l.WaitFlushed(context.Background(), end) != nil {
				require.ErrorIs(t, l.Err(), errDisk)
				break
			}
			flushed = end
			if i == 7 {
				if err := l.TruncateTo(flushed / 8 * 3); err != nil {
					require.ErrorIs(t, err, errDisk)
					flushed = flushed / 8 * 3
					break
				}
				flushed = flushed / 8 * 3
			}
		}
		l.Close()
		after, r, err := wal.Open(wal.Config{Dir: "/data", FS: mem.Crash(uint64(nth)), SegmentSize: 4 << 10})
		require.NoError(t, err, "call %d", nth)
		require.GreaterOrEqual(t, r.Append, flushed, "call %d", nth)
		readAll(t, after, 0)
		require.NoError(t, after.Close())
		if faults.Hits() == 0 {
			require.Greater(t, nth, 50)
			return
		}
	}
}

func TestBackPressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		hook := vfs.NewHook(vfstest.NewMem(), func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && op.Offset >= 4096 && op.Length < 100<<10 { // ignore preallocation writes
				<-gate
			}
			return nil
		})
		l, _, err := wal.Open(wal.Config{Dir: "/data", FS: hook, SegmentSize: 1 << 20, QueueBytes: 64 << 10})
		require.NoError(t, err)
		accepted := 0
		go func() {
			for range 12 {
				if _, err := l.Append(1, 0, newBatch("x", 10<<10)); err != nil {
					return
				}
				accepted++
			}
		}()
		synctest.Wait()
		require.Equal(t, 6, accepted, "of 10 KiB each, with 64 KiB allowed")
		close(gate)
		synctest.Wait()
		require.Equal(t, 12, accepted)
		require.NoError(t, l.Close())
	})
}

// The active segment must be preallocated in large chunks, even if recycled spares already provide
// enough space.
func TestPreallocationUsesLargeChunks(t *testing.T) {
	batontest.Long(t, "fills four segments of 16 MiB")
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		var mu sync.Mutex
		fills, ends := 0, map[string]int64{}
		hook := vfs.NewHook(vfstest.NewMem(), func(op vfs.Op) error {
			mu.Lock()
			name := filepath.Base(op.Name)
			fresh := op.Kind == vfs.OpWrite && op.Offset >= ends[name]
			if fresh {
				ends[name] = op.Offset + op.Length
				fills++
			}
			mu.Unlock()
			if fresh && op.Offset > 4<<20 && name == "spare-3.tmp" {
				<-gate
			}
			return nil
		})
		l, _, err := wal.Open(wal.Config{Dir: "/data", FS: hook, SegmentSize: 16 << 20, ReserveBytes: 1})
		require.NoError(t, err)
		write := func(size int) {
			end, err := l.Append(1, 0, newBatch("x", size))
			require.NoError(t, err)
			require.NoError(t, l.WaitFlushed(t.Context(), end))
			synctest.Wait()
		}
		for len(l.Bases()) < 4 {
			write(1 << 20)
		}
		require.NoError(t, l.TrimTo(l.Bases()[3]))
		close(gate)
		synctest.Wait()
		mu.Lock()
		fills = 0
		mu.Unlock()
		for range 1000 {
			write(10 << 10)
		}
		mu.Lock()
		n := fills
		mu.Unlock()
		require.NoError(t, l.Close())
		require.Less(t, n, 100, "writes of zeros for 1000 appends, 10 MB")
	})
}

func TestFlushInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var syncs atomic.Int64
		hook := vfs.NewHook(vfstest.NewMem(), func(op vfs.Op) error {
			if op.Kind == vfs.OpSync {
				syncs.Add(1)
			}
			return nil
		})
		l, _, err := wal.Open(wal.Config{Dir: "/data", FS: hook, FlushInterval: time.Second})
		require.NoError(t, err)
		defer l.Close()
		before := syncs.Load()
		for i := range 98 {
			_, err := l.Append(1, 0, newBatch(fmt.Sprint(i), 10))
			require.NoError(t, err)
			synctest.Sleep(50 * time.Millisecond)
		}
		require.InDelta(t, 5, syncs.Load()-before, 0, "in 4.9 seconds")
		p := l.Positions()
		require.Greater(t, p.Written, p.Flush)
		require.NoError(t, l.Close())
		require.Equal(t, p.Append, l.Positions().Flush, "Close flushes")
	})
}

func TestSetFlushInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := open(t, vfstest.NewMem())
		defer l.Close()
		flushesAtOnce := func() bool {
			for range 3 {
				_, err := l.Append(1, 0, newBatch("m", 10))
				require.NoError(t, err)
				synctest.Wait()
			}
			return l.Positions().Flush == l.Positions().Append
		}
		l.SetFlushInterval(time.Hour)
		require.False(t, flushesAtOnce())
		l.SetFlushInterval(time.Hour)
		synctest.Wait()
		require.Less(t, l.Positions().Flush, l.Positions().Written, "the same interval does not end the wait")

		l.SetFlushInterval(0)
		synctest.Wait()
		require.Equal(t, l.Positions().Append, l.Positions().Flush)
		require.True(t, flushesAtOnce())
	})
}

func TestWaitFlushed(t *testing.T) {
	l, _ := open(t, vfstest.NewMem())
	at := fill(t, l, 1, 3, 100)
	end := at[3]
	require.NoError(t, l.WaitFlushed(context.Background(), end))
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	require.ErrorIs(t, l.WaitFlushed(ctx, end+1), context.Canceled)
	require.NoError(t, l.Close())
	require.ErrorIs(t, l.WaitFlushed(context.Background(), end+1), wal.ErrClosed)
	require.ErrorIs(t, l.Close(), wal.ErrClosed)
}

func TestSubscribe(t *testing.T) {
	l, _ := open(t, vfstest.NewMem())
	signal, cancel := l.Subscribe(record.FlushChanged)
	written, cancelWritten := l.Subscribe(record.WrittenChanged)
	defer cancelWritten()
	nothing, cancelNothing := l.Subscribe(0)
	defer cancelNothing()
	end, err := l.Append(1, 0, newBatch("a", 10))
	require.NoError(t, err)
	for l.Positions().Flush < end {
		<-signal
	}
	cancel()
	for len(signal) > 0 {
		<-signal
	}
	fill(t, l, 1, 1, 10)
	require.Empty(t, signal)
	require.NotEmpty(t, written)
	require.Empty(t, nothing, "who listens for no mark hears of failures only")
}

func TestValidate(t *testing.T) {
	for name, cfg := range map[string]wal.Config{
		"no directory":            {},
		"segment size too small":  {Dir: "/d", SegmentSize: 1},
		"negative flush interval": {Dir: "/d", FlushInterval: -1},
		"negative queue limit":    {Dir: "/d", QueueBytes: -1},
	} {
		_, _, err := wal.Open(cfg)
		require.Error(t, err, name)
	}
}

// Preallocation causes no extra syncs, and only small syncs get zero padding.
func TestSmallSyncsArePadded(t *testing.T) {
	const batches = 200
	for size, want := range map[int]struct{ least, most int }{16 << 10: {6, 13}, 64 << 10: {0, 0}} {
		var syncs, padded atomic.Int64
		mem := vfstest.NewMem()
		require.NoError(t, vfs.MkdirAll(mem, "/data"))
		l, _ := open(t, vfs.NewHook(mem, func(op vfs.Op) error {
			switch {
			case op.Kind == vfs.OpSync:
				syncs.Add(1)
			case op.Kind == vfs.OpWrite && op.Offset%4096 != 0 && (op.Offset+op.Length)%(256<<10) == 0 && op.Length < 512<<10:
				padded.Add(1)
			}
			return nil
		}), func(c *wal.Config) { c.SegmentSize = 16 << 20 })
		syncs.Store(0)
		fill(t, l, 1, batches, size)
		require.EqualValues(t, batches, syncs.Load())
		require.GreaterOrEqual(t, int(padded.Load()), want.least)
		require.LessOrEqual(t, int(padded.Load()), want.most)
	}
}
