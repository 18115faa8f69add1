package retention

import (
	"bytes"
	"log/slog"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/internal/snapshots"
	"baton/store"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

const segmentSize = 4 << 10

// openConsumedLog returns a store with about 20 segments, whose messages are all acknowledged.
func openConsumedLog(t *testing.T) *store.Store {
	s, err := store.Open(store.Config{Dir: "/data", FS: vfstest.NewMem(), SegmentSize: segmentSize})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	for seq := range record.Sequence(80) {
		b := record.NewBatch(0)
		b.Add(record.TypeEnqueue, record.Enqueue{Queue: "q", Message: record.Message{Body: bytes.Repeat([]byte("x"), 1000)}}.AppendTo)
		b.Add(record.TypeAck, record.Ack{Queue: "q", Sequences: []record.Sequence{seq + 1}}.AppendTo)
		end, err := s.Log().Append(1, s.Log().Positions().Append, b)
		require.NoError(t, err)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
		require.NoError(t, s.Apply(end, nil))
	}
	return s
}

func TestTrimKeepsTheLogThatAFollowerOrASnapshotNeeds(t *testing.T) {
	const (
		caughtUp = math.MaxInt64
		wholeLog = 1 << 20
	)
	const (
		noTransfer = iota
		running
		finished
	)
	for name, test := range map[string]struct {
		leading     bool
		slowest     record.Position
		retainBytes int64
		transfer    int
		trims       bool
	}{
		"follower":                           {false, 0, wholeLog, noTransfer, true},
		"leader":                             {true, caughtUp, wholeLog, noTransfer, true},
		"lagging follower":                   {true, 1, wholeLog, noTransfer, false},
		"running transfer":                   {true, caughtUp, wholeLog, running, false},
		"slow transfer":                      {true, caughtUp, segmentSize, running, true},
		"finished transfer":                  {true, caughtUp, wholeLog, finished, true},
		"finished transfer of a past leader": {false, 0, wholeLog, finished, true},
		"follower behind after its transfer": {true, 10 * segmentSize, wholeLog, finished, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := openConsumedLog(t)
			service := snapshots.New(s)
			defer service.ReleaseFinished()
			if test.transfer != noTransfer {
				snapshot, err := service.Snapshot(t.Context())
				require.NoError(t, err)
				if test.transfer == finished {
					snapshot.Release()
				} else {
					defer snapshot.Release()
				}
			}
			result, err := New(Config{
				Store:               s,
				Snapshots:           service,
				SegmentSize:         segmentSize,
				RetainBytes:         test.retainBytes,
				MinFollowerPosition: func() (record.Position, bool) { return test.slowest, test.leading },
				Logger:              slog.New(slog.DiscardHandler),
			}).trim(t.Context())
			require.NoError(t, err)
			require.Equal(t, test.trims, result.Segments > 0)
		})
	}
}
