package recording_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi/history"
	"baton/tui/data"
	"baton/tui/recording"
	"baton/tui/report"
	"baton/zkclient/group"
)

func TestRecordingKeepsProblemsAndZnodes(t *testing.T) {
	snaps := sampleSnapshots(100)
	var previous *data.Snapshot
	znodes := []*data.Znodes{{Election: []group.Znode{{Name: "before"}}}, {Election: []group.Znode{{Name: "after"}}}}
	for i, s := range snaps {
		if i >= 70 {
			s.Problems = nil
		}
		s.LogProblems(previous)
		s.Znodes = znodes[i/50]
		previous = s
	}
	path := filepath.Join(t.TempDir(), "run.recording")
	write(t, path, snaps)
	rec, err := recording.Read(path)
	require.NoError(t, err)
	for _, i := range []int{99, 10, 55, 71} {
		got, err := rec.Snapshot(i)
		require.NoError(t, err)
		require.Equal(t, snaps[i].Znodes.Election, got.Znodes.Election)
		require.Len(t, got.EndedProblems(), len(snaps[i].EndedProblems()))
		require.Len(t, got.ProblemLog.Episodes, len(snaps[i].ProblemLog.Episodes))
	}

	last, err := rec.Final()
	require.NoError(t, err)
	ended := last.EndedProblems()[0]
	playback := recording.NewPlayback(rec)
	require.False(t, playback.PauseWithin(rec.Start().Add(-time.Hour), rec.Start().Add(-time.Second)))
	require.True(t, playback.PauseWithin(ended.Listed, ended.End))
	shown, err := playback.Current()
	require.NoError(t, err)
	require.WithinDuration(t, snaps[50].At, shown.At, 0)
	require.False(t, shown.Playback.Playing)
}

func TestReportOfRecordingWithoutProblemLogListsProblems(t *testing.T) {
	rec, err := recording.Read("../testdata/random-faults.recording")
	require.NoError(t, err)
	stored, err := rec.Last()
	require.NoError(t, err)
	require.Nil(t, stored.ProblemLog)

	last, err := rec.Final()
	require.NoError(t, err)
	require.Regexp(t, `(?s)problem +WARN n\d: down.*ended +n\d: `, report.New(last, rec.Events(), rec.Start()).Text())
}

func TestRecordingKeepsThePast(t *testing.T) {
	snaps := sampleSnapshots(100)
	pasts := []*history.Past{
		nil,
		{Samples: history.History{{From: 1000, To: 2000, Winner: "n1"}}, Answered: []string{"n2"}, Gaps: []history.Gap{{Leader: "n1"}}},
		{Samples: history.History{{From: 1000, To: 2000, Winner: "n1"}}, Answered: []string{"n1", "n2"}},
	}
	for i, s := range snaps {
		s.Past = pasts[i/34]
	}
	path := filepath.Join(t.TempDir(), "run.recording")
	write(t, path, snaps)
	rec, err := recording.Read(path)
	require.NoError(t, err)
	for _, i := range []int{99, 10, 55, 34, 68} {
		got, err := rec.Snapshot(i)
		require.NoError(t, err)
		require.Equal(t, snaps[i].Past, got.Past)
	}
}
