package store_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store"
	"baton/store/record"
	"baton/store/snapshot"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

const segmentSize = 4 << 10

// fixedClock returns a constant time, so that logs are comparable.
func fixedClock() time.Time { return time.UnixMicro(1700000000000000) }

// senderStore returns a store with 60 messages in two epochs, all applied except the last.
func senderStore(t testing.TB) *store.Store {
	s := openStore(t, store.Config{Dir: "/giver", FS: vfstest.NewMem(), SegmentSize: segmentSize})
	require.NoError(t, s.SetIdentity("c1", "n1"))
	fill(t, s, 1, 30)
	at := fill(t, s, 3, 30)
	require.NoError(t, s.Apply(at[29], nil))
	return s
}

// receiverDisk returns a disk whose store has a divergent log of 8 applied messages in epoch 2.
func receiverDisk(t testing.TB) (*vfstest.Mem, store.Config) {
	disk := vfstest.NewMem()
	cfg := store.Config{Dir: "/node/data", FS: disk, SegmentSize: segmentSize, Now: fixedClock}
	s := openStore(t, cfg)
	require.NoError(t, s.SetIdentity("c1", "n2"))
	require.NoError(t, s.Seal(7))
	at := fill(t, s, 2, 8)
	require.NoError(t, s.Apply(at[8], nil))
	require.NoError(t, s.Close())
	return disk, cfg
}

// copyAll transfers the missing chunks and returns their total size.
func copyAll(r *snapshot.Receiver, from *snapshot.Snapshot, chunk int) (shipped int, err error) {
	for !r.Complete() {
		part, at := r.Next()
		b, sum, err := from.Chunk(part, at, chunk)
		if err != nil {
			return shipped, err
		}
		if err := r.Write(part, at, b, sum); err != nil {
			return shipped, err
		}
		shipped += len(b)
	}
	return shipped, r.Finish(context.Background())
}

func receiveAndInstall(s *store.Store, from *snapshot.Snapshot) (shipped int, err error) {
	r, err := s.Receive(from.Manifest())
	if err != nil {
		return 0, err
	}
	defer r.Close()
	shipped, err = copyAll(r, from, 1000)
	if err != nil {
		return shipped, err
	}
	return shipped, s.Install()
}

func makeSnapshot(t testing.TB, s *store.Store) *snapshot.Snapshot {
	snap, err := s.Snapshot(context.Background())
	require.NoError(t, err)
	t.Cleanup(snap.Release)
	return snap
}

// logBytes returns the content of a store's log.
func logBytes(t testing.TB, s *store.Store) (out []byte) {
	p := s.Log().Positions()
	for at := p.Start; at < p.Append; {
		b, err := s.Log().Read(at, 1<<20)
		require.NoError(t, err)
		out, at = append(out, b...), at+record.Position(len(b))
	}
	return out
}

func TestInstall(t *testing.T) {
	from := senderStore(t)
	snap := makeSnapshot(t, from)
	disk, cfg := receiverDisk(t)
	s := openStore(t, cfg)
	before := s.Meta()
	shipped, err := receiveAndInstall(s, snap)
	require.NoError(t, err)
	require.Equal(t, int(from.Log().Positions().Append), shipped)

	check := func(s *store.Store) {
		t.Helper()
		require.Equal(t, before, s.Meta(), "META stays")
		require.Equal(t, logBytes(t, from), logBytes(t, s))
		require.Equal(t, from.Log().EpochBoundaries(), s.Log().EpochBoundaries())
		applied, chain := from.Applied()
		require.NoError(t, s.Apply(applied, nil))
		at, hash := s.Applied()
		require.Equal(t, applied, at)
		require.Equal(t, chain, hash)
		require.Equal(t, dump(t, from), dump(t, s))
	}
	check(s)
	fill(t, s, 7, 3) // the installed log accepts appends
	require.NoError(t, s.Truncate(from.Log().Positions().Append))
	require.NoError(t, s.Close())
	check(openStore(t, cfg))
	infos, err := disk.List(cfg.Dir)
	require.NoError(t, err)
	for _, info := range infos {
		require.NotContains(t, []string{"incoming", "install", "replaced"}, info.Name, "left over")
	}
}

func TestReceiveResumesInterruptedTransfer(t *testing.T) {
	from := senderStore(t)
	snap := makeSnapshot(t, from)
	disk, cfg := receiverDisk(t)
	s := openStore(t, cfg)
	r, err := s.Receive(snap.Manifest())
	require.NoError(t, err)
	half := 0
	for half < int(snap.Manifest().End)/2 {
		part, at := r.Next()
		b, sum, err := snap.Chunk(part, at, 1000)
		require.NoError(t, err)
		require.NoError(t, r.Write(part, at, b, sum))
		half += len(b)
	}
	t.Run("resumes after the sender's log has grown", func(t *testing.T) {
		require.NoError(t, r.Close())
		fill(t, from, 3, 5)
		r, err = s.Receive(makeSnapshot(t, from).Manifest())
		require.NoError(t, err)
		_, at := r.Next()
		require.EqualValues(t, half, at)
	})
	t.Run("resumes after a receiver restart", func(t *testing.T) {
		require.NoError(t, r.Close())
		require.NoError(t, s.Close())
		disk = disk.Crash(1)
		cfg.FS = disk
		s = openStore(t, cfg)
		require.EqualValues(t, 2, s.Log().Positions().Epoch, "the old log is in use meanwhile")
		shipped, err := receiveAndInstall(s, snap)
		require.NoError(t, err)
		require.Equal(t, int(snap.Manifest().End)-half, shipped)
	})
	t.Run("starts over for a snapshot of a diverged log", func(t *testing.T) {
		other := openStore(t, store.Config{Dir: "/other", FS: vfstest.NewMem(), SegmentSize: segmentSize})
		require.NoError(t, other.SetIdentity("c1", "n3"))
		fill(t, other, 4, 40)
		snap := makeSnapshot(t, other)
		r, err := s.Receive(snap.Manifest())
		require.NoError(t, err)
		part, at := r.Next()
		b, sum, err := snap.Chunk(part, at, 1000)
		require.NoError(t, err)
		require.NoError(t, r.Write(part, at, b, sum))
		require.NoError(t, r.Close())
		r, err = s.Receive(makeSnapshot(t, from).Manifest())
		require.NoError(t, err)
		_, at = r.Next()
		require.Zero(t, at)
		require.NoError(t, r.Close())
	})
}

func TestReceiveRejectsInvalidSnapshots(t *testing.T) {
	from := senderStore(t)
	snap := makeSnapshot(t, from)
	_, cfg := receiverDisk(t)
	s := openStore(t, cfg)
	foreign := snap.Manifest()
	foreign.ClusterID = "c2"
	_, err := s.Receive(foreign)
	require.ErrorIs(t, err, snapshot.ErrForeign)

	r, err := s.Receive(snap.Manifest())
	require.NoError(t, err)
	b, sum, err := snap.Chunk(snapshot.PartLog, 0, 1000)
	require.NoError(t, err)
	bad := append([]byte(nil), b...)
	bad[70] ^= 1
	for name, write := range map[string]func() error{
		"a flipped bit": func() error { return r.Write(snapshot.PartLog, 0, bad, sum) },
		"flipped bit with a matching chunk checksum": func() error {
			return r.Write(snapshot.PartLog, 0, bad, sha256.Sum256(bad))
		},
		"wrong position":      func() error { return r.Write(snapshot.PartLog, record.Position(len(b)), b, sum) },
		"wrong snapshot part": func() error { return r.Write(snapshot.PartTrim, 0, b, sum) },
		"truncated batch":     func() error { return r.Write(snapshot.PartLog, 0, b[:100], sha256.Sum256(b[:100])) },
		"empty chunk":         func() error { return r.Write(snapshot.PartLog, 0, nil, sha256.Sum256(nil)) },
	} {
		require.ErrorIs(t, write(), snapshot.ErrChunk, name)
	}
	require.ErrorIs(t, r.Finish(context.Background()), snapshot.ErrIncomplete)
	require.NoError(t, r.Write(snapshot.PartLog, 0, b, sum), "what was refused left no trace")
	require.NoError(t, r.Close())
	require.ErrorIs(t, s.Install(), snapshot.ErrIncomplete)
	require.Equal(t, uint64(2), uint64(s.Log().Positions().Epoch), "and is as it was")

	t.Run("log hash differs from the manifest", func(t *testing.T) {
		_, cfg := receiverDisk(t)
		s := openStore(t, cfg)
		m := snap.Manifest()
		m.Chain++
		r, err := s.Receive(m)
		require.NoError(t, err)
		_, err = copyAll(r, snap, 1000)
		require.ErrorIs(t, err, snapshot.ErrDiffers)
		require.NoError(t, r.Close())
	})
	t.Run("reading a released snapshot fails", func(t *testing.T) {
		snap.Release()
		snap.Release()
		_, _, err := snap.Chunk(snapshot.PartLog, 0, 1000)
		require.ErrorIs(t, err, snapshot.ErrReleased)
	})
}

// TestInstallCrash crashes at each mutating call while a snapshot is received and installed. The
// directory must then hold the complete old or new log with a matching index, and a retry must
// succeed.
func TestInstallCrash(t *testing.T) {
	from := senderStore(t)
	snap := makeSnapshot(t, from)
	newLog := logBytes(t, from)
	_, cfg := receiverDisk(t)
	oldLog := logBytes(t, openStore(t, cfg))
	outcomes := []int{0, 0}
	points := 0
	for dieAt, done := 1, false; !done; dieAt += batontest.Stride(7) {
		for outcome := range 4 / batontest.Stride(2) {
			where := fmt.Sprintf("call %d outcome %d", dieAt, outcome)
			disk, cfg := receiverDisk(t)
			var calls atomic.Int64
			var dead atomic.Bool
			cfg.FS = vfs.NewHook(disk, func(op vfs.Op) error {
				if op.Mutates() && calls.Add(1) >= int64(dieAt) {
					dead.Store(true)
					return vfstest.ErrCrashed
				}
				return nil
			})
			s, err := store.Open(cfg)
			if err == nil {
				_, err = receiveAndInstall(s, snap)
			}
			if err == nil {
				err = s.Close()
			}
			if !dead.Load() {
				require.NoError(t, err, where)
				done = true
				break
			}
			require.Error(t, err, where)
			points++
			if outcome == 0 {
				disk = disk.Kill()
			} else {
				disk = disk.Crash(uint64(dieAt*10 + outcome))
			}
			if s != nil {
				s.Close()
			}
			outcomes[afterCrash(t, where, disk, oldLog, newLog, snap)]++
		}
	}
	t.Logf("%d crashes: %d left the old log, %d the new one", points, outcomes[0], outcomes[1])
	require.Positive(t, outcomes[0])
	require.Positive(t, outcomes[1])
}

// afterCrash verifies the recovered store. It returns 0 if the store has the old log and 1 if it
// has the new one.
func afterCrash(t *testing.T, where string, disk *vfstest.Mem, oldLog, newLog []byte, snap *snapshot.Snapshot) int {
	t.Helper()
	s, err := store.Open(store.Config{Dir: "/node/data", FS: disk, SegmentSize: segmentSize})
	require.NoError(t, err, where)
	defer s.Close()
	m := s.Meta()
	require.Equal(t, []any{"c1", "n2", record.Epoch(7)}, []any{m.ClusterID, m.Node, m.Sealed}, where)
	require.False(t, s.Recovered().LogLost, where)
	which, want := 0, oldLog
	if got := s.Log().Positions().Append; got != record.Position(len(oldLog)) {
		which, want = 1, newLog
	}
	require.Equal(t, want, logBytes(t, s), where)
	applied, _ := s.Applied()
	require.Equal(t, rebuild(t, s, applied), dump(t, s), where)
	_, err = receiveAndInstall(s, snap)
	require.NoError(t, err, where)
	require.Equal(t, newLog, logBytes(t, s), where)
	require.NoError(t, s.Apply(snap.Manifest().End, nil), where)
	return which
}

func TestRefusedSnapshotDoesNotReplaceTheLog(t *testing.T) {
	s := openOnDisk(t)
	require.NoError(t, s.SetIdentity("c1", "n2"))
	fill(t, s, 2, 3)
	before := logBytes(t, s)
	require.ErrorIs(t, s.Install(), snapshot.ErrIncomplete)

	snap := makeSnapshot(t, senderStore(t))
	r, err := s.Receive(snap.Manifest())
	require.NoError(t, err)
	_, err = copyAll(r, snap, 1000)
	require.NoError(t, err)
	s.MeasureSpace()
	huge := snap.Manifest()
	huge.End += 1 << 30
	_, err = s.Receive(huge)
	require.ErrorIs(t, err, snapshot.ErrTooLarge)
	require.ErrorIs(t, s.Install(), snapshot.ErrIncomplete, "the earlier snapshot was removed")
	require.Equal(t, before, logBytes(t, s))
}
