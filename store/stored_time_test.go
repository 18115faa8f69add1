package store_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// storedTimes returns Entry.Stored of the messages in the queues.
func storedTimes(t *testing.T, s *store.Store, queues ...string) (times []int64) {
	t.Helper()
	for _, name := range queues {
		entries, err := s.Index().Scan(name, 0, 100)
		require.NoError(t, err)
		for _, e := range entries {
			times = append(times, e.Stored)
		}
	}
	return times
}

// reopenWithoutIndex closes a store, removes its index, and applies the whole log again.
func reopenWithoutIndex(t *testing.T, s *store.Store, cfg store.Config) *store.Store {
	t.Helper()
	require.NoError(t, s.Close())
	require.NoError(t, index.Wipe(cfg.FS, cfg.Dir+"/index"))
	s = openStore(t, cfg)
	flushAndApply(t, s)
	return s
}

// inVirtualTime runs a test of a store with a virtual clock.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { synctest.Sleep(time.Minute) }) // a goroutine of goleveldb outlives Close
		test(t)
	})
}

// sendAt stores a message with the given timestamp in the queue "plain".
func sendAt(t *testing.T, s *store.Store, timestamp int64) {
	t.Helper()
	b := record.NewBatch(0)
	b.Add(record.TypeEnqueue, record.Enqueue{Queue: "plain", Message: record.Message{ID: "i", Timestamp: timestamp}}.AppendTo)
	commitBatch(t, s, b)
}

func TestStoredTimeSurvivesCompactionAndRebuild(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		cfg := crashConfig(vfstest.NewMem())
		s := openStore(t, cfg)
		var want []int64
		for _, timestamp := range []int64{0, 1700000000, 1 << 50} {
			want = append(want, time.Now().UnixMilli())
			sendAt(t, s, timestamp)
			synctest.Sleep(time.Minute)
		}
		want = append(want, time.Now().UnixMilli(), time.Now().UnixMilli())
		publish(t, s, make([]byte, cfg.SegmentSize), 2)
		for range 2 {
			synctest.Sleep(time.Hour)
			compactAll(t, s)
			require.Equal(t, want, storedTimes(t, s, "plain", "q0", "q1"))
			s = reopenWithoutIndex(t, s, cfg)
			require.Equal(t, want, storedTimes(t, s, "plain", "q0", "q1"))
			require.Empty(t, s.Index().Notes())
		}
	})
}

// An earlier build writes moves without their times.
func TestStoredTimeOfMovesWithoutTimes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		synctest.Sleep(20 * 365 * 24 * time.Hour) // the virtual clock starts before the earliest plausible timestamp
		cfg := crashConfig(vfstest.NewMem())
		s := openStore(t, cfg)
		sent := time.Now().UnixMilli()
		for _, timestamp := range []int64{0, sent / 1000, 1 << 50, sent - 5} {
			sendAt(t, s, timestamp)
		}
		publish(t, s, make([]byte, cfg.SegmentSize), 0)
		synctest.Sleep(time.Hour)

		moved := time.Now().UnixMilli()
		moves := record.NewBatch(0)
		require.NoError(t, s.ScanLive(0, noTrimLimit, func(l index.Live, e record.Enqueue) error {
			moves.Add(record.TypeMove, record.Move{Sequence: l.Sequence, From: l.Position, Enqueue: e}.AppendTo)
			return nil
		}))
		commitBatch(t, s, moves)
		_, err := s.Trim(t.Context(), noTrimLimit)
		require.NoError(t, err)
		require.Equal(t, []int64{sent, sent, sent, sent}, storedTimes(t, s, "plain"))
		s = reopenWithoutIndex(t, s, cfg)
		require.Equal(t, []int64{moved, moved, moved, sent - 5}, storedTimes(t, s, "plain"))
	})
}
