package snapshot_test

import (
	"crypto/sha256"
	"io/fs"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/snapshot"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

const testStart = 100000

// testSnapshot returns a snapshot of a trimmed log with equal batches in one epoch. trim is the content of START.
func testSnapshot(t *testing.T, start record.Position, batches int, trim string) *snapshot.Snapshot {
	boundaries := []record.EpochBoundary{{Epoch: 3}}
	now := func() time.Time { return time.UnixMilli(1) }
	cfg := wal.Config{Dir: "/sender", FS: vfstest.NewMem(), Start: start, Boundaries: boundaries, SegmentSize: 4096, Now: now}
	log, _, err := wal.Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	for range batches {
		b := record.NewBatch(0)
		b.Add(record.TypeEnqueue, record.Enqueue{Queue: "q"}.AppendTo)
		_, err := log.Append(3, 0, b)
		require.NoError(t, err)
	}
	end := log.Positions().Append
	require.NoError(t, log.WaitFlushed(t.Context(), end))
	m := snapshot.Manifest{ClusterID: "c", Start: start, End: end, Epoch: 3, Check: start, Boundaries: boundaries}
	snap, err := snapshot.New(m, log, snapshot.TrimFiles{Start: []byte(trim), Base: []byte("base")}, noPin{})
	require.NoError(t, err)
	return snap
}

func openReceiver(t *testing.T, disk *vfstest.Mem, m snapshot.Manifest) *snapshot.Receiver {
	r, err := snapshot.Receive(wal.Config{Dir: "/receiver", FS: disk, SegmentSize: 4096}, m)
	require.NoError(t, err)
	t.Cleanup(func() { r.Close() })
	return r
}

// copyChunks writes chunks until the receiver is complete or returns an error.
func copyChunks(t *testing.T, r *snapshot.Receiver, snap *snapshot.Snapshot) error {
	for !r.Complete() {
		part, at := r.Next()
		b, sum, err := snap.Chunk(part, at, 1000)
		require.NoError(t, err)
		if err := r.Write(part, at, b, sum); err != nil {
			return err
		}
	}
	return nil
}

// diskWithAttempt returns a disk that has received a snapshot without installing it.
func diskWithAttempt(t *testing.T, snap *snapshot.Snapshot) *vfstest.Mem {
	disk := vfstest.NewMem()
	r := openReceiver(t, disk, snap.Manifest())
	require.NoError(t, copyChunks(t, r, snap))
	require.NoError(t, r.Finish(t.Context()))
	return disk
}

func TestReceiveKeepsOnlyWhatBelongsToTheSnapshot(t *testing.T) {
	first := testSnapshot(t, testStart, 4, "trim 1")
	for name, test := range map[string]struct {
		next *snapshot.Snapshot
		part snapshot.Part
		at   record.Position
	}{
		"longer log":       {testSnapshot(t, testStart, 5, "trim 1"), snapshot.PartLog, first.Manifest().End},
		"shorter log":      {testSnapshot(t, testStart, 3, "trim 1"), snapshot.PartTrim, 0},
		"earlier start":    {testSnapshot(t, testStart-1, 5, "trim 1"), snapshot.PartTrim, 0},
		"other trim files": {testSnapshot(t, testStart, 4, "trim 2"), snapshot.PartTrim, 0},
	} {
		t.Run(name, func(t *testing.T) {
			disk := diskWithAttempt(t, first)
			m := test.next.Manifest()
			r := openReceiver(t, disk, m)
			part, at := r.Next()
			require.Equal(t, test.part, part)
			require.Equal(t, test.at, at)
			require.ErrorIs(t, r.Finish(t.Context()), snapshot.ErrIncomplete)
			require.NoError(t, copyChunks(t, r, test.next))
			require.NoError(t, r.Finish(t.Context()))

			log, _, err := wal.Open(wal.Config{Dir: "/receiver", Name: snapshot.IncomingDir, FS: disk, Start: m.Start})
			require.NoError(t, err)
			defer log.Close()
			require.Equal(t, m.Start, log.Positions().Start)
			require.Equal(t, m.End, log.Positions().Append)
		})
	}
}

func TestReceiveRefusesDataThatContradictsTheManifest(t *testing.T) {
	snap := testSnapshot(t, testStart, 4, "trim")
	for name, test := range map[string]struct {
		edit func(*snapshot.Manifest)
		want string
	}{
		"longer log":        {func(m *snapshot.Manifest) { m.End-- }, "but the snapshot ends at"},
		"later epoch":       {func(m *snapshot.Manifest) { m.Epoch-- }, "but the snapshot ends at"},
		"longer trim files": {func(m *snapshot.Manifest) { m.TrimSize-- }, "trim metadata is longer"},
		"other trim files":  {func(m *snapshot.Manifest) { m.TrimSum = sha256.Sum256(nil) }, "checksum mismatch in the trim metadata"},
	} {
		m := snap.Manifest()
		test.edit(&m)
		require.ErrorContains(t, copyChunks(t, openReceiver(t, vfstest.NewMem(), m), snap), test.want, name)
	}

	r := openReceiver(t, vfstest.NewMem(), snap.Manifest())
	b, sum, err := snap.Chunk(snapshot.PartTrim, 0, 2)
	require.NoError(t, err)
	require.ErrorIs(t, r.Write(snapshot.PartTrim, 0, b, sha256.Sum256(nil)), snapshot.ErrChunk)
	require.ErrorContains(t, r.Write(snapshot.PartLog, 0, b, sum), "expected part")
	require.NoError(t, r.Write(snapshot.PartTrim, 0, b, sum))
}

func TestEarlierAttemptIsRemovedOnlyIfTheSnapshotCannotFit(t *testing.T) {
	const incoming = "/receiver/" + snapshot.IncomingDir
	snap := testSnapshot(t, testStart, 4, "trim")
	m := snap.Manifest()
	require.NoError(t, snapshot.CheckSize(vfstest.NewMem(), "/receiver", m, int64(m.End-m.Start)))

	disk := diskWithAttempt(t, snap)
	require.NoError(t, snapshot.CheckSize(disk, "/receiver", m, 0))
	_, err := disk.Stat(incoming)
	require.NoError(t, err)

	m.End += 1 << 30
	require.ErrorIs(t, snapshot.CheckSize(disk, "/receiver", m, 1<<20), snapshot.ErrTooLarge)
	_, err = disk.Stat(incoming)
	require.ErrorIs(t, err, fs.ErrNotExist)
}
