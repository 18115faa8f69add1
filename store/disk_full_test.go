package store_test

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

// TestApplyWaitsForDiskSpace checks that Apply resumes when space is freed, and that the index then
// matches the log.
func TestApplyWaitsForDiskSpace(t *testing.T) {
	batontest.Long(t, "indexes 200,000 messages")
	mem := vfstest.NewMem()
	faults := vfstest.NewFaults(mem)
	cfg := store.Config{Dir: "/data", FS: faults}
	s := openStore(t, cfg)
	// The index buffers many messages before it writes.
	many := func(n int) []record.Position {
		at := []record.Position{s.Log().Positions().Append}
		for i := range n {
			b := record.NewBatch(1 << 16)
			for range 2000 {
				enqueue(b, "q1", "m", nil)
			}
			end, err := s.Log().Append(1, at[i], b)
			require.NoError(t, err)
			at = append(at, end)
		}
		require.NoError(t, s.Log().WaitFlushed(t.Context(), at[n]))
		return at
	}
	at := many(60)
	require.NoError(t, s.Apply(at[20], nil))

	full := make(chan struct{}, 100)
	inIndex := func(op vfs.Op) bool {
		return strings.Contains(op.Name, "/index/") && (op.Kind == vfs.OpWrite || op.Kind == vfs.OpCreate) ||
			strings.Contains(op.Name, "probe") && op.Kind == vfs.OpWrite
	}
	faults.Set(vfstest.Rule{
		Match: inIndex,
		Times: -1,
		Err:   vfs.ErrFull,
		Short: 10,
		Before: func(vfs.Op) {
			select {
			case full <- struct{}{}:
			default:
			}
		},
	})
	done := make(chan error, 1)
	go func() { done <- s.Apply(at[60], nil) }()
	for range 3 { // the failed write and two probes for space
		select {
		case <-full:
		case err := <-done:
			t.Fatalf("Apply ended on a full disk: %v", err)
		}
	}
	_, err := s.Index().Scan("q1", 0, 5)
	require.NoError(t, err, "what is there can be read")
	faults.Set()
	require.NoError(t, <-done)
	applied, _ := s.Applied()
	require.Equal(t, at[60], applied)
	require.Equal(t, rebuild(t, s, at[60]), dump(t, s))

	t.Run("Close interrupts a waiting Apply", func(t *testing.T) {
		more := many(40)
		for len(full) > 0 {
			<-full
		}
		faults.Set(vfstest.Rule{
			Match: inIndex,
			Times: -1,
			Err:   vfs.ErrFull,
			Before: func(vfs.Op) {
				select {
				case full <- struct{}{}:
				default:
				}
			},
		})
		go func() { done <- s.Apply(more[40], nil) }()
		<-full
		s.Close() // Close fails too, because the disk is still full
		require.ErrorIs(t, <-done, store.ErrClosed)
		faults.Set()
		s := openStore(t, cfg)
		require.NoError(t, s.Apply(more[40], nil))
		require.Equal(t, rebuild(t, s, more[40]), dump(t, s))
	})
}

// TestQueuesCanBeDrainedOnFullDisk checks that acknowledgements, seals and trims work on a full disk, and that
// the freed space lets the log accept messages again.
func TestQueuesCanBeDrainedOnFullDisk(t *testing.T) {
	disk := vfstest.NewDisk(vfstest.NewMem(), 48<<20)
	cfg := store.Config{Dir: "/data", FS: disk, SegmentSize: 8 << 20}
	s := openStore(t, cfg)
	send := func() error {
		b := record.NewBatch(64 << 10)
		for range 16 {
			enqueue(b, "q1", "m", make([]byte, 4096))
		}
		end, err := s.Log().Append(1, s.Log().Positions().Append, b)
		if err == nil {
			require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
			require.NoError(t, s.Apply(end, nil))
		}
		return err
	}
	sent := record.Sequence(0)
	for err := error(nil); err == nil; {
		if err = send(); err == nil {
			sent += 16
		} else {
			require.ErrorIs(t, err, wal.ErrFull)
		}
	}
	disk.SetFree(0)
	require.NoError(t, s.Seal(5), "a seal finds room")
	require.NoError(t, s.Seal(6), "and the next")

	trimmed := 0
	for from := record.Sequence(1); from <= sent; from += 16 {
		a := record.Ack{Queue: "q1"}
		for i := range record.Sequence(16) {
			a.Sequences = append(a.Sequences, from+i)
		}
		b := record.NewBatch(1 << 10)
		b.Add(record.TypeAck, a.AppendTo)
		end, err := s.Log().Append(6, s.Log().Positions().Append, b)
		require.NoError(t, err)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
		require.NoError(t, s.Apply(end, nil))
		q, _ := s.Index().Queue("q1")
		require.EqualValues(t, sent-from-15, q.Depth, "an ack takes effect at once")
		did, err := s.Trim(t.Context(), noTrimLimit)
		require.NoError(t, err)
		trimmed += did.Segments
	}
	require.NotZero(t, trimmed)
	space, end := s.Log().Subscribe(0)
	defer end()
	for s.Log().Full() {
		<-space
	}
	require.NoError(t, s.Close())
	s = openStore(t, cfg)
	require.EqualValues(t, 6, s.Meta().Sealed)
	b := record.NewBatch(1 << 10)
	enqueue(b, "q1", "m", make([]byte, 4096))
	at, err := s.Log().Append(6, 0, b)
	require.NoError(t, err, "service resumes")
	require.NoError(t, s.Log().WaitFlushed(t.Context(), at))
	require.NoError(t, s.Apply(at, nil))
	live := dump(t, s)
	require.NoError(t, s.Close())
	require.NoError(t, index.Wipe(disk, "/data/index"))
	s = openStore(t, cfg)
	require.NoError(t, s.Apply(at, nil))
	require.Equal(t, live, dump(t, s))
}

// TestIndexUsesReserveOnFullDisk checks that the index uses its reserve on a full disk, and that the
// reserve is refilled later.
func TestIndexUsesReserveOnFullDisk(t *testing.T) {
	batontest.Long(t, "indexes 120,000 messages")
	const reserve = 8 << 20
	disk := vfstest.NewDisk(vfstest.NewMem(), 1<<30)
	s := openStore(t, store.Config{Dir: "/data", FS: disk, SegmentSize: 2 * reserve})
	path := filepath.Join("/data", "reserve-index")
	var at []record.Position
	for range 60 { // the index buffers the last of these messages
		b := record.NewBatch(1 << 20)
		for range 2000 {
			enqueue(b, "q1", "m", make([]byte, 200))
		}
		end, err := s.Log().Append(1, 0, b)
		require.NoError(t, err)
		at = append(at, end)
	}
	end := at[59]
	require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
	require.NoError(t, s.Apply(at[39], nil), "more than a segment")
	require.Eventually(t, func() bool {
		info, err := disk.Stat(path)
		return err == nil && info.Size == reserve
	}, time.Minute, time.Millisecond)
	disk.SetFree(0)
	require.NoError(t, s.Apply(end, nil))
	require.True(t, s.Log().Full(), "the log leaves to the index what there is")
	info, err := disk.Stat(path)
	require.True(t, err != nil || info.Size < reserve, "the index has used the reserve")
	space, unsubscribe := s.Log().Subscribe(0)
	defer unsubscribe()
	disk.SetFree(64 << 20)
	for s.Log().Full() {
		<-space
	}
	info, err = disk.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, reserve, info.Size)
	require.Equal(t, rebuild(t, s, end), dump(t, s))
}

// TestOpenOnAFullDisk checks that the reserve covers the writes needed to open the index.
func TestOpenOnAFullDisk(t *testing.T) {
	disk := vfstest.NewDisk(vfstest.NewMem(), 1<<30)
	cfg := store.Config{Dir: "/data", FS: disk}
	s := openStore(t, cfg)
	b := record.NewBatch(100)
	enqueue(b, "q1", "m", nil)
	end, err := s.Log().Append(1, 0, b)
	require.NoError(t, err)
	require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
	require.NoError(t, s.Apply(end, nil))
	require.NoError(t, s.Close())
	disk.SetFree(0)
	s = openStore(t, cfg)
	require.NoError(t, s.Apply(end, nil))
	q, _ := s.Index().Queue("q1")
	require.EqualValues(t, 1, q.Depth)
}

// The space can run out at any of the small writes that open the index.
func TestOpenWithLittleFreeSpace(t *testing.T) {
	for free := int64(1); free < 300; free += 8 {
		disk := vfstest.NewDisk(vfstest.NewMem(), 1<<30)
		cfg := store.Config{Dir: "/data", FS: disk, SegmentSize: 256 << 10}
		require.NoError(t, openStore(t, cfg).Close())
		disk.SetFree(free)
		s, err := store.Open(cfg)
		require.NoError(t, err, "%d free bytes", free)
		require.NoError(t, s.Close())
	}
}

// TestOpenLeavesReleasedReserveToIndex restarts a store that has released its index reserve. The log
// must not allocate the remaining space, however long the rest of Open takes.
func TestOpenLeavesReleasedReserveToIndex(t *testing.T) {
	disk := vfstest.NewDisk(vfstest.NewMem(), 1<<30)
	faults := vfstest.NewFaults(disk)
	synctest.Test(t, func(t *testing.T) {
		cfg := store.Config{Dir: "/data", FS: faults}
		s := openStore(t, cfg)
		synctest.Wait()
		disk.SetFree(0)
		b := record.NewBatch(1 << 20)
		enqueue(b, "q1", "m", make([]byte, 900<<10)) // uses most of the preallocated space
		end, err := s.Log().Append(1, 0, b)
		require.NoError(t, err)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
		require.NoError(t, s.Close())

		require.NoError(t, disk.Remove("/data/reserve-index"))
		disk.SetFree(512 << 10)
		listsLog := func(op vfs.Op) bool { return op.Kind == vfs.OpList && op.Name == "/data/log" }
		faults.Set(vfstest.Rule{Match: listsLog, Times: -1, Before: func(vfs.Op) { synctest.Wait() }})
		s = openStore(t, cfg)
		require.True(t, s.Log().Full())
		require.NoError(t, s.Close())
		synctest.Sleep(time.Minute) // a goroutine of goleveldb outlives Close
	})
}

// TestBaseFileLeavesSpaceToSealEpoch checks that base files use only part of the META reserve, so that
// a seal still succeeds on a full disk.
func TestBaseFileLeavesSpaceToSealEpoch(t *testing.T) {
	disk := vfstest.NewDisk(vfstest.NewMem(), 64<<20)
	full := false
	fs := vfs.NewHook(disk, func(op vfs.Op) error {
		// The disk becomes full when the first base file is created.
		if op.Kind == vfs.OpCreate && strings.Contains(op.Name, ".base") && !full {
			full = true
			disk.SetFree(0)
		}
		return nil
	})
	s := openStore(t, store.Config{Dir: "/data", FS: fs, SegmentSize: 2 << 20})
	for !full {
		b := record.NewBatch(64 << 10)
		enqueue(b, "q1", "m", make([]byte, 60<<10))
		end, err := s.Log().Append(1, s.Log().Positions().Append, b)
		require.NoError(t, err)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
		require.NoError(t, s.Apply(end, nil))
	}
	disk.SetFree(0) // another process used the remaining space
	require.NoError(t, s.Seal(5))
	require.NoError(t, s.Close())
}

// A base file can be large, so the store releases its part of the META reserve at once.
func TestBaseFileIsRetriedOnceOnFullDisk(t *testing.T) {
	attempts := 0
	fs := vfs.NewHook(vfstest.NewMem(), func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.Contains(op.Name, ".base") {
			attempts++
			return vfs.ErrFull
		}
		return nil
	})
	s := openStore(t, store.Config{Dir: "/data", FS: fs, SegmentSize: 2 << 20})
	for attempts == 0 {
		b := record.NewBatch(64 << 10)
		enqueue(b, "q1", "m", make([]byte, 60<<10))
		end, err := s.Log().Append(1, s.Log().Positions().Append, b)
		require.NoError(t, err)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
		require.NoError(t, s.Apply(end, nil))
	}
	require.Equal(t, 2, attempts)
}

// The index or another process can take all space that a seal leaves free.
func TestSealsSucceedWhileReleasedSpaceIsTaken(t *testing.T) {
	disk := vfstest.NewDisk(vfstest.NewMem(), 64<<20)
	s := openStore(t, store.Config{Dir: "/data", FS: disk, SegmentSize: 2 << 20})
	for epoch := range record.Epoch(32) {
		disk.SetFree(0)
		require.NoError(t, s.Seal(epoch+1))
	}
	require.NoError(t, s.Close())
}

// A seal on a full disk can remove the META reserve even if it cannot shrink that file.
func TestSealRemovesAReserveThatCannotShrink(t *testing.T) {
	disk := vfstest.NewDisk(vfstest.NewMem(), 64<<20)
	fs := vfs.NewHook(disk, func(op vfs.Op) error {
		if op.Kind == vfs.OpTruncate && strings.HasSuffix(op.Name, "reserve-meta") {
			return vfs.ErrFull
		}
		return nil
	})
	s := openStore(t, store.Config{Dir: "/data", FS: fs, SegmentSize: 2 << 20})
	disk.SetFree(0)
	require.NoError(t, s.Seal(1))
	require.NoError(t, s.Close())
}

// Opening the index writes a new manifest, and goleveldb reports a failure of that write only as text.
func TestOpenOnFullDisk(t *testing.T) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	cfg := store.Config{Dir: "/data", FS: faults}
	require.NoError(t, openStore(t, cfg).Close())
	writesManifest := func(op vfs.Op) bool { return op.Kind == vfs.OpWrite && strings.Contains(op.Name, "MANIFEST") }

	faults.Set(vfstest.Rule{Match: writesManifest, Times: 1, Err: vfs.ErrFull})
	require.NoError(t, openStore(t, cfg).Close(), "the reserve provides the space")

	faults.Set(vfstest.Rule{Match: writesManifest, Times: -1, Err: vfs.ErrFull})
	_, err := store.Open(cfg)
	require.ErrorIs(t, err, vfs.ErrFull)
	require.ErrorContains(t, err, "enlarge the volume")

	faults.Set()
	require.Empty(t, openStore(t, cfg).Recovered().IndexRebuilt)
}
