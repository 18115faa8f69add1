package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

func memberConfig(disk vfs.FS) store.Config {
	return store.Config{Dir: "/data", FS: disk, SegmentSize: 64 << 10, Quarantine: true, DurableCommits: true}
}

// appendText appends a batch with one text message, whose commit position is its start.
func appendText(t *testing.T, s *store.Store, size int) record.Position {
	t.Helper()
	b := record.NewBatch(size)
	enqueue(b, "q", "id", bytes.Repeat([]byte("x"), size))
	end, err := s.Log().Append(3, s.Log().Positions().Append, b)
	require.NoError(t, err)
	return end
}

// killedStore returns the disk of a killed process that had sealed epoch 3 and
// flushed n batches, and the positions at which the batches begin and end.
func killedStore(t *testing.T, n, size int) (*vfstest.Mem, []record.Position) {
	mem := vfstest.NewMem()
	s := openStore(t, memberConfig(mem))
	require.NoError(t, s.Seal(3))
	at := []record.Position{0}
	for range n {
		at = append(at, appendText(t, s, size))
	}
	require.NoError(t, s.Log().WaitFlushed(t.Context(), at[n]))
	return mem.Kill(), at
}

func segmentPaths(t *testing.T, disk vfs.FS, dir string) (paths []string) {
	infos, err := disk.List(dir)
	require.NoError(t, err)
	for _, info := range infos {
		if wal.IsSegmentName(info.Name) {
			paths = append(paths, dir+"/"+info.Name)
		}
	}
	return paths
}

func editFile(t *testing.T, disk vfs.FS, path string, edit func([]byte) []byte) {
	b, err := vfs.ReadFile(disk, path, 1<<30)
	require.NoError(t, err)
	require.NoError(t, vfs.WriteFile(disk, path, edit(b)))
}

// flipBit corrupts the log at a position.
func flipBit(t *testing.T, disk vfs.FS, at record.Position) {
	var path string
	var base record.Position
	for _, p := range segmentPaths(t, disk, "/data/log") {
		if b, _ := wal.ParseSegmentName(strings.TrimPrefix(p, "/data/log/")); b <= at {
			path, base = p, b
		}
	}
	editFile(t, disk, path, func(b []byte) []byte {
		b[wal.SegmentHeaderSize+at-base] ^= 1 << (at % 8)
		return b
	})
}

func endOf(p record.Position) record.LogEnd { return record.LogEnd{Epoch: 3, Position: p} }

func TestBitFlipAfterCrashIsRecordedAsLoss(t *testing.T) {
	killed, at := killedStore(t, 3, 30)
	for p := record.Position(0); p < at[3]; p += record.Position(batontest.Stride(7)) {
		disk := killed.Clone()
		flipBit(t, disk, p)
		single := memberConfig(disk.Clone())
		single.Quarantine = false
		_, err := store.Open(single)
		require.ErrorAs(t, err, new(*wal.CorruptionError), "a single node, byte %d", p)

		s := openStore(t, memberConfig(disk))
		require.Equal(t, record.Loss{Known: endOf(at[3]), Possible: endOf(at[3])}, s.Meta().Loss, "byte %d", p)
		require.NotEmpty(t, segmentPaths(t, disk, "/data/damaged-1"))
		require.NoError(t, s.Close())
	}
}

// The mark file may be lost, and a power loss may leave a stale one.
func TestBitFlipWithoutMarkFileIsRecordedAsLoss(t *testing.T) {
	killed, at := killedStore(t, 3, 30)
	require.NoError(t, killed.Remove("/data/"+store.MarkFile))
	for p := record.Position(0); p < at[3]; p += record.Position(batontest.Stride(7)) {
		disk := killed.Clone()
		flipBit(t, disk, p)
		s := openStore(t, memberConfig(disk))
		loss := s.Meta().Loss
		cut := s.Recovered().Log
		require.True(t, endOf(at[2]).Before(loss.Possible), "byte %d: the loss %v covers the last batch", p, loss)
		if p < at[2] { // a later batch states that this one was committed
			require.Equal(t, at[2], loss.Known.Position, "byte %d", p)
			require.NotEmpty(t, s.Recovered().Quarantined, "byte %d", p)
		} else {
			require.Zero(t, loss.Known, "byte %d", p)
			saved, err := disk.Stat(cut.TornCopy)
			require.NoError(t, err)
			require.EqualValues(t, at[3]-at[2], saved.Size)
		}
		require.NoError(t, s.Close())

		s = openStore(t, memberConfig(disk.Drop()))
		require.Equal(t, loss, s.Meta().Loss, "the loss survives a restart")
		require.NoError(t, s.Close())
	}
	flipBit(t, killed, at[1]+70)
	single := memberConfig(killed)
	single.Quarantine = false
	_, err := store.Open(single)
	require.ErrorContains(t, err, "committed position "+strconv.Itoa(int(at[2])))
}

// The mark file lags after a power loss. The segment must then show the loss itself.
func TestCorruptionAboveStaleMarkIsRecordedAsLoss(t *testing.T) {
	mem := vfstest.NewMem()
	s := openStore(t, memberConfig(mem))
	require.NoError(t, s.Seal(3))
	marked := appendText(t, s, 30)
	require.NoError(t, s.Log().WaitFlushed(t.Context(), marked))
	stale, err := vfs.ReadFile(mem, "/data/"+store.MarkFile, 100)
	require.NoError(t, err)
	appendText(t, s, 30)
	last := appendText(t, s, 30)
	b := record.NewBatch(2000)
	enqueue(b, "q", "zeros", make([]byte, 2000))
	end, err := s.Log().Append(3, last, b)
	require.NoError(t, err)
	require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
	killed := mem.Kill()
	require.NoError(t, vfs.WriteFile(killed, "/data/"+store.MarkFile, stale))
	path := segmentPaths(t, killed, "/data/log")[0]
	editFile(t, killed, path, func(b []byte) []byte {
		clear(b[3072:wal.SegmentHeaderSize])
		return b // its flush marks lag too
	})
	requireLoss := func(disk *vfstest.Mem, what string, p record.Position) {
		s := openStore(t, memberConfig(disk))
		require.True(t, endOf(last).Before(s.Meta().Loss.Possible), "%s at %d", what, p)
		require.NoError(t, s.Close())
	}
	for _, p := range []record.Position{marked + 1, marked + 60, last - 1, last + 10, last + 1000, end - 1} {
		disk := killed.Clone()
		editFile(t, disk, path, func(b []byte) []byte { return b[:wal.SegmentHeaderSize+p] })
		requireLoss(disk, "truncated", p)
		disk = killed.Clone()
		flipBit(t, disk, p)
		requireLoss(disk, "bit flipped", p)
	}
}

func TestProcessCrashRecordsNoLoss(t *testing.T) {
	mem := vfstest.NewMem()
	kills := make(chan *vfstest.Mem, 1000)
	cfg := memberConfig(mem)
	cfg.SegmentSize = 4 << 10
	var armed atomic.Bool
	cfg.FS = vfs.NewHook(mem, func(op vfs.Op) error {
		if armed.Load() && op.Mutates() {
			kills <- mem.Clone()
		}
		return nil
	})
	s := openStore(t, cfg)
	require.NoError(t, s.Seal(3))
	armed.Store(true)
	for range 4 { // the second batch of each pair rolls the segment
		appendText(t, s, 1000)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), appendText(t, s, 3000)))
	}
	armed.Store(false)
	for i := range len(kills) {
		cfg.FS = (<-kills).Kill()
		s := openStore(t, cfg)
		require.Zero(t, s.Meta().Loss, "call %d", i)
		require.NoError(t, s.Close())
	}
}

func TestMarkFileOfIdleLogSurvivesPowerLoss(t *testing.T) {
	mem := vfstest.NewMem()
	s := openStore(t, memberConfig(mem))
	end := appendText(t, s, 30)
	require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
	require.Eventually(t, func() bool {
		b, err := vfs.ReadFile(mem.Clone().Drop(), "/data/"+store.MarkFile, 100)
		return err == nil && wal.ParseMarkFile(b) == endOf(end)
	}, time.Minute, 10*time.Millisecond)
}

func TestTornWriteIsNotRecordedAsDefiniteLoss(t *testing.T) {
	for seed := range uint64(200 / batontest.Stride(10)) {
		mem := vfstest.NewMem()
		var hold atomic.Bool
		stopped := make(chan struct{}, 1)
		release := make(chan struct{})
		s := openStore(t, memberConfig(vfs.NewHook(mem, func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && strings.Contains(op.Name, ".log") && hold.CompareAndSwap(true, false) {
				stopped <- struct{}{}
				<-release
			}
			return nil
		})))
		require.NoError(t, s.Seal(3))
		flushed := appendText(t, s, 700)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), flushed))
		hold.Store(true)
		appendText(t, s, 3000)
		<-stopped
		garbled := seed%2 == 1
		disk := map[bool]func(uint64) *vfstest.Mem{false: mem.Crash, true: mem.Tear}[garbled](seed)
		close(release)
		s.Close()

		s = openStore(t, memberConfig(disk))
		require.Empty(t, s.Recovered().Quarantined, "seed %d", seed)
		require.GreaterOrEqual(t, s.Log().Positions().Append, flushed)
		require.Zero(t, s.Meta().Loss.Known, "seed %d", seed)
		if !garbled {
			require.Zero(t, s.Meta().Loss, "seed %d: an unwritten sector identifies a torn write", seed)
		}
		require.NoError(t, s.Close())
	}
}

func TestLostSegmentIsRecordedAsLoss(t *testing.T) {
	killed, at := killedStore(t, 200, 1000)
	paths := segmentPaths(t, killed, "/data/log")
	end := endOf(at[200])
	require.Len(t, paths, 4)
	unknown := endOf(record.UnknownPosition)
	for name, c := range map[string]struct {
		harm func(disk vfs.FS) error
		want record.Loss
	}{
		"first segment missing":  {func(d vfs.FS) error { return d.Remove(paths[0]) }, record.Loss{Known: end, Possible: end}},
		"middle segment missing": {func(d vfs.FS) error { return d.Remove(paths[1]) }, record.Loss{Known: end, Possible: end}},
		"last segment missing":   {func(d vfs.FS) error { return d.Remove(paths[3]) }, record.Loss{Known: end, Possible: unknown}},
		"last segment and mark file missing": {func(d vfs.FS) error {
			return errors.Join(d.Remove(paths[3]), d.Remove("/data/"+store.MarkFile))
		},
			record.Loss{Known: unknown, Possible: unknown}},
		"last batch missing": {func(d vfs.FS) error {
			editFile(t, d, paths[3], func(b []byte) []byte { return b[:bytes.LastIndex(b, []byte("BTN1"))] })
			return nil
		}, record.Loss{Known: end, Possible: unknown}},
	} {
		t.Run(name, func(t *testing.T) {
			disk := killed.Clone()
			require.NoError(t, c.harm(disk))
			s := openStore(t, memberConfig(disk))
			require.Equal(t, c.want, s.Meta().Loss)
			require.Zero(t, s.Log().Positions().Append)
		})
	}
}

func TestUnknownFilesAreIgnored(t *testing.T) {
	disk, at := killedStore(t, 5, 30)
	for _, dir := range []string{"/data", "/data/log", "/data/index"} {
		require.NoError(t, vfs.MkdirAll(disk, dir+"/@eaDir"))
		for _, name := range []string{".DS_Store", "0000000000000000.log.bak", "@eaDir/thumbnail"} {
			require.NoError(t, vfs.WriteFile(disk, dir+"/"+name, []byte("x")))
		}
	}
	s := openStore(t, memberConfig(disk))
	require.Equal(t, at[5], s.Log().Positions().Append)
	require.Zero(t, s.Meta().Loss)
	require.NoError(t, s.Clear(), "they do not prevent replacing the log and the index")
}

func TestUnusableMetaIsRebuiltWithNewIncarnation(t *testing.T) {
	var backup bytes.Buffer
	_, err := makeSnapshot(t, senderStore(t)).WriteTo(&backup)
	require.NoError(t, err)
	intact := vfstest.NewMem()
	before, err := store.Restore(t.Context(), memberConfig(intact), "n1", &backup)
	require.NoError(t, err)
	want := openStore(t, memberConfig(intact.Clone()))
	for name, harm := range map[string]func(vfs.FS){
		"missing META": func(d vfs.FS) { require.NoError(t, d.Remove("/data/META")) },
		"empty META":   func(d vfs.FS) { editFile(t, d, "/data/META", func([]byte) []byte { return nil }) },
		"corrupt META": func(d vfs.FS) {
			editFile(t, d, "/data/META", func(b []byte) []byte {
				b[70] ^= 3
				return b
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := intact.Clone()
			harm(disk)
			s := openStore(t, memberConfig(disk))
			require.NotEmpty(t, s.Recovered().MetaLost)
			m := s.Meta()
			require.NotEqual(t, before.Incarnation, m.Incarnation)
			require.Equal(t, before.ClusterID, m.ClusterID)
			require.Equal(t, want.Log().Positions().Epoch, m.Sealed)
			require.Equal(t, listMessages(t, want), listMessages(t, s))
			require.Equal(t, m, openStore(t, memberConfig(disk.Drop())).Meta())
		})
	}
}

// A node with a stale META has lost its later seals, so it must not vote as the same incarnation.
func TestMetaOlderThanTheLogCountsAsLost(t *testing.T) {
	disk := vfstest.NewMem()
	s := openStore(t, memberConfig(disk))
	require.NoError(t, errors.Join(s.SetIdentity("c1", "n1"), s.Seal(1)))
	stale, err := vfs.ReadFile(disk, "/data/META", 1000)
	require.NoError(t, err)
	require.NoError(t, s.Seal(3))
	end := appendText(t, s, 30)
	before := s.Meta()
	require.NoError(t, errors.Join(s.Close(), vfs.WriteFile(disk, "/data/META", stale)))

	s = openStore(t, memberConfig(disk))
	require.NotEqual(t, before.Incarnation, s.Meta().Incarnation)
	require.Equal(t, before.Sealed, s.Meta().Sealed)
	require.Equal(t, before.ClusterID, s.Meta().ClusterID)
	require.Equal(t, end, s.Log().Positions().Append)
}

func TestSalvageKeepsTheIntactPrefix(t *testing.T) {
	disk, at := killedStore(t, 200, 1000)
	for _, p := range []record.Position{at[20] + 9, at[90] + 500, at[150] + 100, at[150] + 200} { // only the last two share a batch
		flipBit(t, disk, p)
	}
	editFile(t, disk, segmentPaths(t, disk, "/data/log")[0], func(b []byte) []byte {
		b[0] ^= 3
		return b
	})
	s := openStore(t, memberConfig(disk))
	c, err := s.Salvage(t.Context())
	require.NoError(t, err)
	require.NotZero(t, c.CommitTime)
	require.Equal(t, store.LogCopy{Name: "damaged-1", Usable: endOf(at[150]), End: endOf(at[200]), CommitTime: c.CommitTime}, c)
	require.NoError(t, s.Apply(at[150], nil))
	require.EqualValues(t, 150, s.Index().Queues()[0].Depth)
	require.Len(t, segmentPaths(t, disk, "/data/damaged-1"), 4)

	s = openStore(t, memberConfig(disk.Drop()))
	require.Equal(t, at[150], s.Log().Positions().Append)
	require.Equal(t, endOf(at[200]), s.Meta().Loss.Known, "only the caller accepts the loss")
}

func TestRepairQuarantinesInvalidTail(t *testing.T) {
	disk, at := killedStore(t, 3, 30)
	require.NoError(t, disk.Remove("/data/"+store.MarkFile))
	flipBit(t, disk, at[2]+80)
	kept, err := store.Repair(t.Context(), memberConfig(disk))
	require.NoError(t, err)
	require.Equal(t, endOf(at[3]), kept.Usable)
}

func TestSalvageOfTrimmedLog(t *testing.T) {
	s := trimmedStore(t)
	want := dump(t, s)
	end := s.Log().Positions().Append
	_, err := s.Quarantine(true)
	require.NoError(t, err)
	require.Empty(t, s.Index().Queues())
	_, err = s.Salvage(t.Context())
	require.NoError(t, err)
	require.NoError(t, s.Apply(end, nil))
	require.Equal(t, want, dump(t, s))
}

// Whenever a quarantine is interrupted, the disk must not come back as the same
// incarnation with a shorter log and no recorded loss.
func TestCrashDuringQuarantine(t *testing.T) {
	killed, at := killedStore(t, 5, 30)
	incarnation := openStore(t, memberConfig(killed.Clone())).Meta().Incarnation
	for _, marked := range []bool{true, false} {
		disk := killed.Clone()
		flipBit(t, disk, at[2]+70)
		if !marked {
			require.NoError(t, disk.Remove("/data/"+store.MarkFile))
			require.NoError(t, disk.SyncDir("/data"))
		}
		crashes := make(chan *vfstest.Mem, 1000)
		s := openStore(t, memberConfig(vfs.NewHook(disk, func(op vfs.Op) error {
			if op.Mutates() {
				crashes <- disk.Clone()
			}
			return nil
		})))
		require.NoError(t, s.Close())
		require.Greater(t, len(crashes), 10)
		for i := range len(crashes) {
			crashed := <-crashes
			if i%batontest.Stride(5) != 0 {
				continue
			}
			for _, d := range []*vfstest.Mem{crashed.Clone().Kill(), crashed.Crash(uint64(i))} {
				s := openStore(t, memberConfig(d))
				m := s.Meta()
				where := fmt.Sprintf("call %d, mark file: %v", i, marked)
				require.Equal(t, incarnation, m.Incarnation, where)
				require.Equal(t, endOf(at[5]), m.Loss.Possible, where)
				require.NoError(t, s.Close())
			}
		}
	}
}

func TestVerifyFilesOfAnOpenStore(t *testing.T) {
	const dir, startCopy = "/trimmed", "/trimmed/log/" + wal.StartCopyFile
	disk := vfstest.NewMem()
	s := trimmedStoreOn(t, disk)
	start := wal.StartPath(dir)
	base := wal.BasePath(dir, s.Log().Positions().Start)
	segment := segmentPaths(t, disk, dir+"/log")[0]
	readFile := func(path string) []byte {
		b, err := vfs.ReadFile(disk, path, 1<<20)
		require.NoError(t, err)
		return b
	}
	flipBits := func(path string, mask byte) {
		f, err := disk.Open(path)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte{readFile(path)[9] ^ mask}, 9)
		require.NoError(t, errors.Join(err, f.Close()))
	}
	requireRepair := func(path string, harm func()) {
		want := readFile(path)
		harm()
		require.NoError(t, s.VerifyFiles(), path)
		require.Equal(t, want, readFile(path), path)
	}
	for _, path := range []string{dir + "/META", dir + "/" + store.MarkFile, start, startCopy, base, segment} {
		requireRepair(path, func() {
			flipBits(path, 1)
			require.Equal(t, []store.FlippedBit{{File: path, Offset: 9}}, store.FindFlippedBits(disk, dir))
		})
	}
	for _, path := range []string{start, startCopy, base} {
		requireRepair(path, func() { flipBits(path, 3) })
		requireRepair(path, func() { require.NoError(t, disk.Remove(path)) })
	}

	require.NoError(t, disk.Remove(startCopy))
	for _, path := range []string{start, base, segment} {
		flipBits(path, 3)
		require.ErrorAs(t, s.VerifyFiles(), new(*wal.CorruptionError), "corrupt %s", path)
		flipBits(path, 3)
		require.NoError(t, disk.Rename(path, path+".moved"))
		require.ErrorAs(t, s.VerifyFiles(), new(*wal.CorruptionError), "missing %s", path)
		require.NoError(t, disk.Rename(path+".moved", path))
	}
}

// A batch with an unwritten sector looks like a torn write, but a later batch states that it was committed.
func TestTornCommittedBatchIsCutOnlyIfAPeerHasACopy(t *testing.T) {
	const sector, flushMarks = 512, 3072 // flushMarks is an offset in the segment header
	killed, at := killedStore(t, 3, 3000)
	require.NoError(t, killed.Remove("/data/"+store.MarkFile))
	path := segmentPaths(t, killed, "/data/log")[0]
	editFile(t, killed, path, func(b []byte) []byte {
		clear(b[flushMarks:wal.SegmentHeaderSize])
		return b
	})
	flipped := killed.Clone()
	flipBit(t, flipped, at[1]+1000)
	editFile(t, killed, path, func(b []byte) []byte {
		start := wal.SegmentHeaderSize + (at[1]+1000)/sector*sector
		clear(b[start : start+sector])
		return b
	})

	single := memberConfig(killed.Clone())
	single.Quarantine = false
	before := vfstest.Content(t, single.FS, path)
	_, err := store.Open(single)
	require.ErrorAs(t, err, new(*wal.CorruptionError))
	require.True(t, before == vfstest.Content(t, single.FS, path), "the log was changed")

	member := openStore(t, memberConfig(killed.Clone()))
	require.Empty(t, member.Recovered().Quarantined)
	require.Equal(t, at[1], member.Log().Positions().Append)
	require.Equal(t, endOf(at[2]), member.Meta().Loss.Known)

	single.FS, single.DurableCommits = killed, false // a commit then does not imply a flush
	require.Zero(t, openStore(t, single).Meta().Loss.Known)

	require.NotEmpty(t, openStore(t, memberConfig(flipped)).Recovered().Quarantined, "a corrupt batch is no torn write")
}
