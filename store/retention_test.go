package store_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

// TestRetentionModel runs random workloads with acknowledgements, moves, trims, crashes and
// rebuilds.
func TestRetentionModel(t *testing.T) {
	seed := batontest.Seed(t)
	lives := 25
	if !batontest.LongEnabled() {
		lives = 10
	}
	for run := range uint64(3 / batontest.Stride(3)) {
		k := newRetentionDriver(t, seed, run)
		disk := vfstest.NewMem()
		// Background writes decide where a life ends, so continue until the run has enough trims and a duplicate.
		const minTrims = 6
		showsLittle := func() bool { return k.trims < minTrims || k.h.now.saved == 0 }
		for life := 0; life < lives || life < 4*lives && showsLittle(); life++ {
			k.where = fmt.Sprintf("seed %d run %d life %d", seed, run, life)
			var calls atomic.Int64
			dieAt := int64(20 + k.rng.IntN(400))
			hook := vfs.NewHook(disk, func(op vfs.Op) error {
				if op.Mutates() && calls.Add(1) > dieAt {
					return vfstest.ErrCrashed
				}
				return nil
			})
			s, err := store.Open(crashConfig(hook))
			if err == nil {
				k.syncWithLog(s)
				err = k.runSteps(s, 400)
			}
			if err != nil {
				requireCrash(t, err, k.where)
			}
			if k.rng.IntN(3) == 0 {
				disk = disk.Kill()
			} else {
				disk = disk.Crash(k.rng.Uint64())
			}
			if s != nil {
				s.Close()
			}
			if life%3 == 2 {
				s, err = store.Open(crashConfig(disk))
				require.NoError(t, err, k.where)
				s = k.check(disk, s)
				require.NoError(t, s.Close(), k.where)
			}
		}
		require.GreaterOrEqual(t, k.trims, minTrims, "%s: the test shows little", k.where)
		require.Positive(t, k.h.now.saved, "%s: no message was put twice", k.where)
		t.Logf("run %d: %d records, %d trims, %d duplicates, log cut at %d", run, len(k.h.ops), k.trims, k.h.now.saved, k.flushed)
	}
}

// TestRetentionCrashPoints crashes a small workload with shared bodies, a compaction and three trims
// at each mutating disk call.
func TestRetentionCrashPoints(t *testing.T) {
	seed := batontest.Seed(t)
	script := func(k *retentionDriver, s *store.Store) error {
		steps := []func() error{
			func() error { return k.add(s, []op{{queue: "q0", seq: 1}, {queue: "q1", seq: 1}}, nil) },
		}
		for i := range record.Sequence(24) {
			steps = append(steps, func() error {
				return k.add(s, []op{{queue: "q1", seq: i + 2}, {queue: "q1", acks: []record.Sequence{i + 1}}}, nil)
			}, func() error { return s.Apply(s.Log().Positions().Written, nil) })
		}
		// Send two IDs twice each, across a segment boundary. Delete one empty queue, and try to
		// delete one that has a message.
		for at, ops := range map[int][]op{
			2: {{queue: "q2", seq: 1, id: "a"}, {queue: "q0", counts: []record.Redelivered{{Sequence: 1, Count: 3}}}},
			4: fanOut("", "q0", "q3", "q4", "q5"),
			8: fanOut("s", "q3", "q4"),
			// "s" is a duplicate.
			20: slices.Concat(fanOut("s", "q4", "q6"), fanOut("t", "q5", "q6"), []op{{queue: "q3", acks: []record.Sequence{2}}}),
			24: {
				{queue: "q4", counts: []record.Redelivered{{Sequence: 1, Count: 2}}},
				{queue: "q5", acks: []record.Sequence{1}},
			},
			12: {{queue: "q2", seq: 1, id: "a"}, {queue: "q2", seq: 1, id: "b"}, {queue: "q0", deletes: true}},
			38: {
				{queue: "q2", acks: []record.Sequence{1, 2}},
				{queue: "q2", deletes: true},
				{queue: "q2", seq: 1, id: "b"},
			},
			44: {{queue: "q2", seq: 1, id: "c"}, {queue: "q2", seq: 1, id: "a"}},
		} {
			step := steps[at]
			steps[at] = func() error {
				if err := k.add(s, ops, nil); err != nil {
					return err
				}
				return step()
			}
		}
		flush := func() error {
			end := s.Log().Positions().Append
			err := s.Log().WaitFlushed(context.Background(), end)
			if err == nil {
				k.flushed = end
				err = s.Apply(end, nil)
			}
			return err
		}
		trim := func() error {
			_, err := s.Trim(context.Background(), noTrimLimit)
			return err
		}
		moveAll := func() error {
			// Acknowledge a message, one of three references, and both references to another body
			// before their moves.
			return k.compact(s, store.Segment{To: noTrimLimit}, []op{
				{queue: "q1", acks: []record.Sequence{25}},
				{queue: "q3", acks: []record.Sequence{1}},
				{queue: "q5", acks: []record.Sequence{2}},
				{queue: "q6", acks: []record.Sequence{1}},
			})
		}
		forget := func() error {
			return k.add(s, []op{{below: s.Log().Positions().Append - 700}}, nil)
		}
		steps = append(steps, flush, trim, moveAll, flush, trim, forget, flush, trim, flush)
		for _, step := range steps {
			if err := step(); err != nil {
				return err
			}
		}
		return nil
	}
	points, trimmed := 0, 0
	for dieAt := int64(0); ; dieAt += int64(batontest.Stride(7)) {
		k := newRetentionDriver(t, seed, 1)
		k.where = fmt.Sprintf("seed %d, dies before call %d", seed, dieAt)
		disk := vfstest.NewMem()
		var calls atomic.Int64
		hook := vfs.NewHook(disk, func(op vfs.Op) error {
			if op.Mutates() && calls.Add(1) > dieAt {
				return vfstest.ErrCrashed
			}
			return nil
		})
		s, err := store.Open(crashConfig(hook))
		if err == nil {
			err = script(k, s)
		}
		finished := err == nil
		if err != nil {
			requireCrash(t, err, k.where)
		} else if s.Log().Positions().Start > 0 {
			trimmed++
		}
		if dieAt%2 == 0 {
			disk = disk.Crash(seed + uint64(dieAt))
		} else {
			disk = disk.Kill()
		}
		if s != nil {
			s.Close()
		}
		s, err = store.Open(crashConfig(disk))
		require.NoError(t, err, k.where)
		s = k.check(disk, s)
		k.checkSpaceIsFreed(s)
		require.NoError(t, s.Close())
		if finished {
			require.Equal(t, 2, k.movedBodies, "the third body has one reference and becomes a plain move")
			break
		}
		points++
	}
	require.Equal(t, 1, trimmed, "the whole script trims")
	t.Logf("%d crash points", points)
}

// TestTrimOnFullDisk checks that a trim succeeds even if there is no free space for START.
func TestTrimOnFullDisk(t *testing.T) {
	var full atomic.Bool
	mem := vfstest.NewMem()
	hook := vfs.NewHook(mem, func(op vfs.Op) error {
		if op.Kind == vfs.OpRemove {
			full.Store(false)
		}
		if full.Load() && (op.Kind == vfs.OpCreate || op.Kind == vfs.OpWrite) {
			return syscall.ENOSPC
		}
		return nil
	})
	s := openStore(t, crashConfig(hook))
	k := newRetentionDriver(t, 1, 1)
	for i := range record.Sequence(60) {
		require.NoError(t, k.add(s, []op{{queue: "q", seq: i + 1}, {queue: "q", acks: []record.Sequence{i + 1}}}, nil))
	}
	end := s.Log().Positions().Append
	require.NoError(t, s.Log().WaitFlushed(context.Background(), end))
	require.NoError(t, s.Apply(end, nil))
	full.Store(true)
	did, err := s.Trim(context.Background(), noTrimLimit)
	require.NoError(t, err)
	require.Greater(t, did.Segments, 2)
	require.NoError(t, s.Close())
	k.where = "full disk"
	s, err = store.Open(crashConfig(mem))
	require.NoError(t, err)
	require.NoError(t, k.check(mem, s).Close())
}

func TestTrimRetainsNeededSegments(t *testing.T) {
	mem := vfstest.NewMem()
	s := openStore(t, crashConfig(mem))
	ctx := context.Background()
	k := newRetentionDriver(t, 1, 1)
	for i := range record.Sequence(60) {
		require.NoError(t, k.add(s, []op{{queue: "q", seq: i + 1}}, nil))
	}
	end := s.Log().Positions().Append
	did, err := s.Trim(ctx, noTrimLimit)
	require.NoError(t, err)
	require.Equal(t, did.From, did.To, "nothing is applied")
	require.NoError(t, s.Log().WaitFlushed(ctx, end))
	require.NoError(t, s.Apply(end, nil))
	did, err = s.Trim(ctx, noTrimLimit)
	require.NoError(t, err)
	require.Equal(t, did.From, did.To, "everything is live")

	var acks []record.Sequence
	for i := range record.Sequence(59) {
		acks = append(acks, i+1)
	}
	require.NoError(t, k.add(s, []op{{queue: "q", acks: acks}}, nil))
	end = s.Log().Positions().Append
	require.NoError(t, s.Log().WaitFlushed(ctx, end))
	require.NoError(t, s.Apply(end, nil))
	bases := s.Log().Bases()
	before, err := s.DiskBytes()
	require.NoError(t, err)
	did, err = s.Trim(ctx, bases[2]+1)
	require.NoError(t, err)
	require.Equal(t, bases[2], did.To, "never above the limit")
	require.Equal(t, 2, did.Segments)
	_, err = s.Log().Read(0, 1)
	require.ErrorIs(t, err, wal.ErrBelowStart)
	did, err = s.Trim(ctx, noTrimLimit)
	require.NoError(t, err)
	front, ok, err := s.OldestLiveSegment()
	require.NoError(t, err)
	oldest, _ := s.Index().OldestLive()
	if ok { // otherwise the live message is in the active segment
		require.Equal(t, did.To, front.From, "the segment of the live message is the first")
	}
	require.LessOrEqual(t, did.To, oldest)
	after, err := s.DiskBytes()
	require.NoError(t, err)
	require.Less(t, after, before)
	require.GreaterOrEqual(t, s.Checkpoint(), did.To)
	k.where = "after trims"
	k.compare(s)

	t.Run("truncation below the last trim's applied position fails", func(t *testing.T) {
		require.ErrorIs(t, s.Truncate(did.To), store.ErrTrimmed)
		k.compare(s)
	})
	require.NoError(t, s.Close())
	for name, harm := range map[string]func(mem *vfstest.Mem) error{
		"missing base file": func(mem *vfstest.Mem) error { return mem.Remove(wal.BasePath("/node/data", did.To)) },
		"corrupt base file": func(mem *vfstest.Mem) error {
			return vfs.WriteFile(mem, wal.BasePath("/node/data", did.To), []byte("BTNBASE1 nonsense"))
		},
		"missing START": func(mem *vfstest.Mem) error { return mem.Remove(wal.StartPath("/node/data")) },
		"corrupt START": func(mem *vfstest.Mem) error {
			return vfs.WriteFile(mem, wal.StartPath("/node/data"), []byte("x"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := mem.Kill()
			require.NoError(t, index.Wipe(mem, "/node/data/index"))
			require.NoError(t, harm(mem))
			k.compare(openStore(t, crashConfig(mem.Clone())))

			require.NoError(t, mem.Remove("/node/data/log/"+wal.StartCopyFile))
			_, err := store.Open(crashConfig(mem))
			var damage *wal.CorruptionError
			require.ErrorAs(t, err, &damage)
			require.NotEmpty(t, damage.Remedy)
		})
	}
	t.Run("missing log directory", func(t *testing.T) {
		mem := mem.Kill()
		infos, err := mem.List("/node/data/log")
		require.NoError(t, err)
		for _, info := range infos {
			if wal.IsSegmentName(info.Name) {
				require.NoError(t, mem.Remove("/node/data/log/"+info.Name))
			}
		}
		s := openStore(t, crashConfig(mem))
		require.True(t, s.Recovered().LogLost)
		require.Zero(t, s.Log().Positions().Start)
		at := fill(t, s, 1, 30)
		require.NoError(t, s.Apply(at[30], nil))
	})
}

// TestCompactionMovesOldLiveMessage checks that one unacknowledged message does not retain the later
// log. It writes as many small segments as 100 GB would fill at the default size. BATON_PASS sets
// another number of bytes.
func TestCompactionMovesOldLiveMessage(t *testing.T) {
	const segment, body, batch = 64 << 10, 8 << 10, 3
	through := int64(100e9 / wal.DefaultSegmentSize * segment)
	if s := os.Getenv("BATON_PASS"); s != "" {
		var err error
		through, err = strconv.ParseInt(s, 10, 64)
		require.NoError(t, err)
	} else if !batontest.LongEnabled() {
		through /= 8
	}
	fs := vfstest.NewMem()
	s := openStore(t, store.Config{Dir: "/node/data", FS: fs, SegmentSize: segment})
	ctx := context.Background()
	applyAll := func() {
		end := s.Log().Positions().Append
		require.NoError(t, s.Log().WaitFlushed(ctx, end))
		require.NoError(t, s.Apply(end, nil))
	}
	add := func(fill func(b *record.Batch)) {
		b := record.NewBatch(batch * body)
		fill(b)
		_, err := s.Log().Append(1, s.Log().Positions().Flush, b)
		require.NoError(t, err)
		applyAll()
	}
	add(func(b *record.Batch) { enqueue(b, "stuck", "stuck-1", nil) })
	most := int64(0)
	mostLog := int64(0)
	seq := record.Sequence(0)
	for int64(s.Log().Positions().Append) < through {
		add(func(b *record.Batch) {
			acks := record.Ack{Queue: "q"}
			for range batch {
				seq++
				enqueue(b, "q", fmt.Sprintf("q-%d", seq), make([]byte, body))
				acks.Sequences = append(acks.Sequences, seq)
			}
			b.Add(record.TypeAck, acks.AppendTo)
		})
		if front, ok, err := s.OldestLiveSegment(); ok {
			require.NoError(t, err)
			add(func(b *record.Batch) {
				require.NoError(t, s.ScanLive(front.From, front.To, func(l index.Live, e record.Enqueue) error {
					b.Add(record.TypeMove, record.Move{Sequence: l.Sequence, From: l.Position, Enqueue: e}.AppendTo)
					return nil
				}))
			})
		}
		_, err := s.Trim(ctx, noTrimLimit)
		require.NoError(t, err)
		size, err := s.DiskBytes()
		require.NoError(t, err)
		most = max(most, size)
		size, err = vfs.DiskBytes(fs, "/node/data/log")
		require.NoError(t, err)
		mostLog = max(mostLog, size)
	}
	require.Less(t, mostLog, int64(8*segment), "%d bytes passed", through)
	require.Less(t, most, mostLog+2<<20, "index and reserves")
	t.Logf("%d segments, %d bytes passed; the directory had %d at the most, %d of it log", through/segment, through, most, mostLog)
	entries, err := s.Index().Scan("stuck", 0, 2)
	require.NoError(t, err)
	require.Len(t, entries, 1)
	m, err := s.Enqueued(entries[0].Position)
	require.NoError(t, err)
	require.Equal(t, "stuck-1", m.Message.ID)
}
