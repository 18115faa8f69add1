package store_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

// A segmentedLog has messages in the queue q, each of which fills a segment.
type segmentedLog struct {
	*store.Store
	t      *testing.T
	disk   vfs.FS
	starts []record.Position // of the batch of each message
}

// newSegmentedLog stores one message for each deduplication ID, which may be empty.
func newSegmentedLog(t *testing.T, dedupIDs ...string) *segmentedLog {
	cfg := crashConfig(vfstest.NewMem())
	l := &segmentedLog{Store: openStore(t, cfg), t: t, disk: cfg.FS}
	for _, id := range dedupIDs {
		l.starts = append(l.starts, l.Log().Positions().Append)
		m := record.Message{DedupID: id, Body: bytes.Repeat([]byte("x"), int(cfg.SegmentSize))}
		l.add(record.TypeEnqueue, record.Enqueue{Queue: "q", Message: m}.AppendTo)
	}
	require.Equal(t, l.starts, l.Log().Bases())
	return l
}

func (l *segmentedLog) add(typ record.Type, encode func([]byte) []byte) {
	b := record.NewBatch(0)
	b.Add(typ, encode)
	end, err := l.Log().Append(1, l.Log().Positions().Append, b)
	require.NoError(l.t, err)
	require.NoError(l.t, l.Log().WaitFlushed(l.t.Context(), end))
	require.NoError(l.t, l.Apply(end, nil))
}

func (l *segmentedLog) ack(seqs ...record.Sequence) {
	l.add(record.TypeAck, record.Ack{Queue: "q", Sequences: seqs}.AppendTo)
}

func TestTrimStopsAtTheOldestMessageOrDedupID(t *testing.T) {
	for name, test := range map[string]struct {
		dedupIDs   []string
		firstKept  int
		mayCompact bool
	}{
		"message":    {[]string{"", "", "", ""}, 2, true},
		"earlier ID": {[]string{"", "id", "", ""}, 1, false},
		"later ID":   {[]string{"", "", "", "id"}, 2, true},
	} {
		t.Run(name, func(t *testing.T) {
			l := newSegmentedLog(t, test.dedupIDs...)
			l.ack(1, 2, 4)
			segment, mayCompact, err := l.OldestLiveSegment()
			require.NoError(t, err)
			require.Equal(t, store.Segment{From: l.starts[2], To: l.starts[3]}, segment)
			require.Equal(t, test.mayCompact, mayCompact)
			limit, err := l.TrimLimit()
			require.NoError(t, err)
			require.GreaterOrEqual(t, limit, l.starts[test.firstKept])
			require.Less(t, limit, l.starts[test.firstKept+1])
			result, err := l.Trim(t.Context(), noTrimLimit)
			require.NoError(t, err)
			require.Equal(t, store.TrimResult{To: l.starts[test.firstKept], Segments: test.firstKept}, result)
		})
	}
}

func TestCompactionFindsOnlyTheLiveMessagesOfItsRange(t *testing.T) {
	l := newSegmentedLog(t, "", "", "", "", "")
	l.ack(3)
	var found []record.Sequence
	require.NoError(t, l.ScanLive(l.starts[1]-1, l.starts[4], func(live index.Live, _ record.Enqueue) error {
		found = append(found, live.Sequence)
		return nil
	}))
	require.Equal(t, []record.Sequence{2, 4}, found)

	l.ack(1, 2, 4, 5)
	_, mayCompact, err := l.OldestLiveSegment()
	require.NoError(t, err)
	require.False(t, mayCompact)
	_, err = l.Trim(t.Context(), noTrimLimit)
	require.NoError(t, err)
	require.NoError(t, l.BuildMoves(store.Segment{To: l.starts[1]}, nil), "a trim can overtake a compaction")
}

// An index rebuild starts from the base file of the first segment.
func TestTrimStopsAtASegmentWithABaseFile(t *testing.T) {
	l := newSegmentedLog(t, "", "", "")
	l.ack(1, 2)
	require.NoError(t, l.disk.Remove(wal.BasePath("/node/data", l.starts[2])))
	result, err := l.Trim(t.Context(), noTrimLimit)
	require.NoError(t, err)
	require.Equal(t, l.starts[1], result.To)
}

func TestCompactionIgnoresASkippedBatch(t *testing.T) {
	l := newSkipLog(t, 1<<20)
	skip := l.addBadBatch(t, false)
	l.add(t, func(b *record.Batch) { enqueue(b, "q0", "kept", nil) })
	l.addSkipRecord(t, skip)
	require.NoError(t, l.s.Apply(noTrimLimit, nil))
	var ids []string
	require.NoError(t, l.s.ScanLive(0, noTrimLimit, func(_ index.Live, e record.Enqueue) error {
		ids = append(ids, e.Message.ID)
		return nil
	}))
	require.Equal(t, []string{"kept"}, ids)
}

// A replay does not yet know all no-op records of the previous trim, so a new START would lose them.
func TestTrimWaitsForTheEndOfAReplay(t *testing.T) {
	l := newSegmentedLog(t, "", "", "")
	l.ack(1, 2)
	acked := l.Log().Positions().Append
	l.add(record.TypeEnqueue, record.Enqueue{Queue: "q"}.AppendTo)
	_, err := l.Trim(t.Context(), l.starts[1])
	require.NoError(t, err)

	replaying := openStore(t, crashConfig(vfstest.NewMem()))
	_, err = receiveAndInstall(replaying, makeSnapshot(t, l.Store))
	require.NoError(t, err)
	require.NoError(t, replaying.Apply(acked, nil))
	result, err := replaying.Trim(t.Context(), noTrimLimit)
	require.NoError(t, err)
	require.Equal(t, store.TrimResult{From: l.starts[1], To: l.starts[1]}, result)

	require.NoError(t, replaying.Apply(l.Log().Positions().Append, nil))
	result, err = replaying.Trim(t.Context(), noTrimLimit)
	require.NoError(t, err)
	require.Equal(t, l.starts[2], result.To)
}

func TestTrimKeepsTheLogOfEveryOpenSnapshot(t *testing.T) {
	l := newSegmentedLog(t, "", "", "")
	l.ack(1, 2)
	first := makeSnapshot(t, l.Store)
	makeSnapshot(t, l.Store).Release()
	result, err := l.Trim(t.Context(), noTrimLimit)
	require.NoError(t, err)
	require.Zero(t, result.To)

	first.Release()
	result, err = l.Trim(t.Context(), noTrimLimit)
	require.NoError(t, err)
	require.Equal(t, l.starts[2], result.To)
}
