package node

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/record"
	"baton/store/space"
	"baton/store/vfs/vfstest"
)

func TestEmptyLogIsNotCompacted(t *testing.T) {
	s, err := store.Open(store.Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer s.Close()
	c := compactor{Store: s, AwaitApplied: func() error { return nil }} // a proposal would panic
	require.NoError(t, c.Compact(t.Context()))
}

func TestMovesAreRateLimited(t *testing.T) {
	s, err := store.Open(store.Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer s.Close()
	synctest.Test(t, func(t *testing.T) {
		b := record.NewBatch(16)
		b.Add(record.TypeForget, record.Forget{Below: 1}.AppendTo)
		c := compactor{Store: s, Propose: func(*record.Batch) error { return nil }}
		began := time.Now()
		require.NoError(t, c.proposeMoves(t.Context(), b))
		require.Equal(t, time.Duration(b.Len())*time.Second/moveRate, time.Since(began))
	})
}

const (
	testSegmentSize    = 64 << 10
	messagesPerSegment = 10
)

func commitBatch(t *testing.T, s *store.Store, b *record.Batch) {
	end, err := s.Log().Append(1, s.Log().Positions().Append, b)
	require.NoError(t, err)
	require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
	require.NoError(t, s.Apply(end, nil))
}

// storeWithSegments returns a store with one segment for each number of live messages.
func storeWithSegments(t *testing.T, live []int) *store.Store {
	disk := vfstest.NewDisk(vfstest.NewMem(), 1<<30)
	s, err := store.Open(store.Config{Dir: "/data", FS: disk, SegmentSize: testSegmentSize})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	message := record.Enqueue{Queue: "q", Message: record.Message{Body: make([]byte, testSegmentSize/messagesPerSegment)}}
	for segment, n := range live {
		b := record.NewBatch(testSegmentSize)
		for i := range messagesPerSegment {
			b.Add(record.TypeEnqueue, message.AppendTo)
			if i >= n {
				seq := record.Sequence(segment*messagesPerSegment + i + 1)
				b.Add(record.TypeAck, record.Ack{Queue: "q", Sequences: []record.Sequence{seq}}.AppendTo)
			}
		}
		commitBatch(t, s, b)
	}
	require.Len(t, s.Log().Bases(), len(live))
	s.MeasureSpace()
	return s
}

func TestCompactionMovesOnlyASegmentThatIsWorthIt(t *testing.T) {
	dense := []int{10, 10, 10}
	sparseSegment := []int{1, 10, 10}
	sparseLog := []int{10, 0, 0, 0, 0, 0}
	for name, test := range map[string]struct {
		live         []int
		compactBytes int64
		moveBelow    record.Position
		free         int64 // 0 for a large disk
		compacted    int
	}{
		"dense log":             {live: dense},
		"sparse segment":        {live: sparseSegment, compacted: 1},
		"sparse log":            {live: sparseLog, compacted: 1},
		"short log":             {live: sparseSegment, compactBytes: 1 << 30},
		"requested":             {live: dense, compactBytes: 1 << 30, moveBelow: 1, compacted: 1},
		"last segment":          {live: []int{0, 1}, moveBelow: 1},
		"short of space":        {live: sparseLog, compactBytes: 1 << 30, free: 3 * testSegmentSize, compacted: 1},
		"no space for the copy": {live: sparseLog, free: testSegmentSize / 2},
	} {
		t.Run(name, func(t *testing.T) {
			s := storeWithSegments(t, test.live)
			if test.free > 0 {
				s.SetQuorum(space.NewQuorum([]space.Disk{{Capacity: s.Space().Log + test.free, Running: true}}, 1))
			}
			before, _ := s.Index().Queue("q")
			end := s.Log().Positions().Append
			compacted := 0
			c := compactor{
				Store:        s,
				CompactBytes: test.compactBytes,
				MoveBelow:    func() record.Position { return test.moveBelow },
				AwaitApplied: func() error { return nil },
				Propose: func(b *record.Batch) error {
					require.Less(t, compacted, test.compacted, "a further segment is copied")
					commitBatch(t, s, b)
					return nil
				},
				OnCompacted: func() { compacted++ },
				Logger:      slog.New(slog.DiscardHandler),
			}
			require.NoError(t, c.Compact(t.Context()))
			require.Equal(t, test.compacted, compacted)
			require.Equal(t, compacted > 0, s.Log().Positions().Append > end)
			after, _ := s.Index().Queue("q")
			require.Equal(t, before.Depth, after.Depth)
		})
	}
}
