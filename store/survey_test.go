package store_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// The log has one message a minute: two in epoch 1, and three in epoch 2.
func TestSurveysDateTheBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := store.Config{Dir: "/data", FS: vfstest.NewMem()}
		t.Cleanup(func() { synctest.Sleep(time.Minute) }) // LevelDB ends a goroutine after its close
		s := openStore(t, cfg)
		require.NoError(t, s.Seal(2))
		var ends []record.Position
		var times []time.Time
		for _, epoch := range []record.Epoch{1, 1, 2, 2, 2} {
			times = append(times, time.Now())
			ends = append(ends, fill(t, s, epoch, 1)[1])
			synctest.Sleep(time.Minute)
		}

		committed, err := s.CommitTime(t.Context())
		require.NoError(t, err)
		require.Zero(t, committed)
		require.NoError(t, s.Apply(ends[1], nil))
		committed, err = s.CommitTime(t.Context())
		require.NoError(t, err)
		require.WithinDuration(t, times[1], committed, 0, "the later batches are not committed")

		_, err = s.Quarantine(false)
		require.NoError(t, err)
		survey, err := store.SurveyLog(t.Context(), cfg, "damaged-1")
		require.NoError(t, err)
		require.WithinDuration(t, times[3], survey.CommitTime, 0, "no batch commits the last one")

		for kept, want := range map[record.LogEnd]int{
			{Epoch: 1, Position: ends[0]}: 4,
			{Epoch: 1, Position: ends[4]}: 3, // an isolated leader has continued epoch 1
			{Epoch: 2, Position: ends[3]}: 1,
		} {
			newer, err := store.SurveyNewer(t.Context(), cfg, "damaged-1", kept)
			require.NoError(t, err)
			require.EqualValues(t, want, newer.Count, kept)
			require.WithinDuration(t, times[len(times)-want], newer.First, 0)
			require.WithinDuration(t, times[4], newer.Last, 0)
			require.False(t, newer.Trimmed)
		}
	})
}
