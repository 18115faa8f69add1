package recording_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/tui/data"
	"baton/tui/recording"
	"baton/tui/tuitest"
)

// sampleSnapshots returns n snapshots, 250 ms apart, of a healthy cluster that then fails over.
func sampleSnapshots(n int) []*data.Snapshot {
	var out []*data.Snapshot
	for i := range n {
		s := tuitest.Healthy()
		if i >= n/2 {
			s = tuitest.FailedOver()
		}
		s.At = tuitest.At().Add(time.Duration(i) * 250 * time.Millisecond)
		s.Ledger.Sent = uint64(1000 + i)
		s.Logs, s.LogsTotal = nil, uint64(i+1)
		for j := max(0, i-5); j <= i; j++ {
			s.Logs = append(s.Logs, data.LogLine{
				Seq:    uint64(j + 1),
				At:     s.At,
				Source: "n1",
				Level:  data.LevelInfo,
				Text:   "line",
			})
		}
		s.Derive()
		out = append(out, s)
	}
	return out
}

func write(t *testing.T, path string, snaps []*data.Snapshot) {
	t.Helper()
	w, err := recording.Create(recording.Config{
		Path:    path,
		Backlog: len(snaps),
		Header:  recording.Header{Cluster: "demo", At: snaps[0].At, Launched: true},
	})
	require.NoError(t, err)
	src := recording.Tee{Source: fakeSource(snaps), To: w}
	require.NoError(t, src.Run(t.Context(), func(*data.Snapshot) {}))
	require.NoError(t, w.Close())
	require.NoError(t, w.Close(), "closing twice is no error")
}

// fakeSource publishes its snapshots without delay.
type fakeSource []*data.Snapshot

func (s fakeSource) Run(_ context.Context, publish func(*data.Snapshot)) error {
	for _, snap := range s {
		publish(snap)
	}
	return nil
}
func (s fakeSource) Do(context.Context, string, string) error { return errors.New("no") }
func (s fakeSource) Can(string) (bool, string)                { return true, "" }

func TestRecordingRoundTrip(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sub", "run.baton")
	snaps := sampleSnapshots(120)
	write(t, path, snaps)
	r, err := recording.Read(path)
	require.NoError(t, err)
	require.False(t, r.Truncated)
	require.Equal(t, len(snaps), r.Len())
	for _, i := range []int{0, 3, 119, 7, 60, 59, 41, 118} { // seek forward and backward
		got, err := r.Snapshot(i)
		require.NoError(t, err)
		want := snaps[i]
		require.True(t, want.At.Equal(got.At), "frame %d", i)
		require.Equal(t, want.Ledger, got.Ledger)
		require.Equal(t, want.Leader, got.Leader)
		require.Equal(t, want.Health, got.Health)
		require.Equal(t, len(want.Failovers), len(got.Failovers))
		require.Equal(t, data.Sanitized(want.Outages), got.Outages, "in the local time zone")
		require.Len(t, got.Nodes, 3)
		for n := range got.Nodes {
			require.Equal(t, want.Nodes[n].State, got.Nodes[n].State)
			require.Equal(t, want.Nodes[n].Status.Positions, got.Nodes[n].Status.Positions)
		}
		require.Len(t, got.Logs, i+1, "every line up to then, once")
	}
	require.Equal(t, 6+6, len(r.Events()), "the six of each state, once")
}

func TestReadAcceptsTruncatedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.baton")
	write(t, path, sampleSnapshots(90))
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, whole[:len(whole)*2/3], 0o600))
	r, err := recording.Read(path)
	require.NoError(t, err)
	require.True(t, r.Truncated)
	require.Greater(t, r.Len(), 10)
	_, err = r.Last()
	require.NoError(t, err)
}

func TestReadRejectsInvalidFiles(t *testing.T) {
	zipped := func(s string) []byte {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		_, err := z.Write([]byte(s))
		require.NoError(t, err)
		require.NoError(t, z.Close())
		return b.Bytes()
	}
	header := `{"format":"baton recording","version":9,"cluster":"c","at":"2026-01-01T00:00:00Z"}` + "\n"
	for name, c := range map[string]struct {
		content []byte
		want    error
	}{
		"not gzip data":                   {[]byte("hello"), recording.ErrFormat},
		"empty file":                      {nil, recording.ErrFormat},
		"JSON without a recording header": {zipped(`{"a":1}` + "\n"), recording.ErrFormat},
		"lower version":                   {zipped(`{"format":"baton recording","version":1}` + "\n"), recording.ErrVersion},
		"unsupported version":             {zipped(`{"format":"baton recording","version":99}` + "\n"), recording.ErrVersion},
		"header without frames":           {zipped(header), recording.ErrEmpty},
		"corrupt frame in the middle":     {zipped(header + `{"t":0,"key":true}` + "\nnonsense\n" + `{"t":1}` + "\n"), recording.ErrFormat},
		"first frame is not a key frame":  {zipped(header + `{"t":0}` + "\n" + `{"t":1}` + "\n"), recording.ErrFormat},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "f")
			require.NoError(t, os.WriteFile(path, c.content, 0o600))
			_, err := recording.Read(path)
			require.ErrorIs(t, err, c.want)
		})
	}
}

func TestCreateDoesNotOverwrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.baton")
	require.NoError(t, os.WriteFile(path, []byte("mine"), 0o600))
	_, err := recording.Create(recording.Config{Path: path})
	require.ErrorIs(t, err, os.ErrExist)
}

func TestRotationKeepsNewestFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, frames = 128 << 10, 600
		dir := t.TempDir()
		path := filepath.Join(dir, "run.baton")
		w, err := recording.Create(recording.Config{
			Path:     path,
			BytesMax: limit,
			Header:   recording.Header{At: tuitest.At()},
			OnEnd:    func(err error) { t.Error(err) },
		})
		require.NoError(t, err)
		for i, s := range sampleSnapshots(frames) {
			w.Record(s)
			synctest.Sleep(250 * time.Millisecond)
			st, err := os.Stat(path)
			require.NoError(t, err)
			require.Less(t, st.Size(), int64(limit*2/3))
			if i%200 == 199 {
				_, err = recording.Read(path)
				require.NoError(t, err, "the file is readable while it is written")
			}
		}
		require.NoError(t, w.Close())
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Len(t, files, 1)

		r, err := recording.Read(path)
		require.NoError(t, err)
		require.True(t, r.Header.Rotated)
		require.False(t, r.Truncated)
		require.Greater(t, r.Len(), 20)
		for _, i := range []int{0, r.Len() - 1} {
			s, err := r.Snapshot(i)
			require.NoError(t, err)
			require.EqualValues(t, 1000+frames-r.Len()+i, s.Ledger.Sent)
			require.Len(t, s.Nodes, 3)
		}
	})
}

func TestRotationDoesNotReplaceAnotherFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "run.baton")
		w, err := recording.Create(recording.Config{
			Path:     path,
			BytesMax: 16 << 10,
			Header:   recording.Header{At: tuitest.At()},
		})
		require.NoError(t, err)
		require.NoError(t, os.Rename(path, path+".saved"))
		require.NoError(t, os.WriteFile(path, []byte("another session"), 0o600))
		for _, s := range sampleSnapshots(50) {
			w.Record(s)
			synctest.Sleep(250 * time.Millisecond)
		}
		require.ErrorContains(t, w.Close(), "another file")
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, "another session", string(text))
		_, err = recording.Read(path + ".saved")
		require.NoError(t, err)
	})
}

func TestHugeQueueListDoesNotStopRecording(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.baton")
	s := tuitest.Healthy()
	s.Queues = make([]data.QueueRow, 17_000)
	for i := range s.Queues {
		s.Queues[i].Name = fmt.Sprintf("%01000d", i)
		s.Queues[i].Depth = uint64(i)
	}
	write(t, path, []*data.Snapshot{s})
	r, err := recording.Read(path)
	require.NoError(t, err)
	last, err := r.Last()
	require.NoError(t, err)
	require.EqualValues(t, 16_999, last.Queues[len(last.Queues)-1].Depth)
}

func TestPlayer(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.baton")
	write(t, path, sampleSnapshots(100))
	r, err := recording.Read(path)
	require.NoError(t, err)
	p := recording.NewPlayer(r)
	ctx, cancel := context.WithCancel(t.Context())
	got := make(chan data.PlaybackStatus, 1000)
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx, func(s *data.Snapshot) { got <- *s.Playback }) }()
	wait := func(what string, ok func(data.PlaybackStatus) bool) {
		t.Helper()
		for deadline := time.After(time.Minute); ; {
			select {
			case s := <-got:
				if ok(s) {
					return
				}
			case <-deadline:
				t.Fatal("never: " + what)
			}
		}
	}
	wait("plays", func(s data.PlaybackStatus) bool { return s.Playing && s.Frame >= 1 })
	p.Control(func(f *recording.Playback) { f.Step(5) })
	wait("steps and holds", func(s data.PlaybackStatus) bool { return !s.Playing && s.Frame >= 6 })
	p.Control(func(f *recording.Playback) { f.Seek(time.Hour) })
	wait("the end", func(s data.PlaybackStatus) bool { return s.Frame == 99 })
	p.Control(func(f *recording.Playback) { f.StepEvent(-1) })
	wait("the frame with the failover's events", func(s data.PlaybackStatus) bool { return s.Frame == 50 })
	p.Control(func(f *recording.Playback) { f.Skip(-time.Second) })
	wait("a second back", func(s data.PlaybackStatus) bool { return s.Frame == 46 })
	for range 10 {
		p.Control(func(f *recording.Playback) { f.StepSpeed(1) })
	}
	p.Control((*recording.Playback).Toggle)
	wait("plays to the end and holds", func(s data.PlaybackStatus) bool {
		return s.Frame == 99 && !s.Playing && s.Speed == 30
	})
	p.Control((*recording.Playback).Toggle)
	wait("begins anew", func(s data.PlaybackStatus) bool { return s.Frame < 99 && s.Playing })
	ok, why := p.Can(data.ActionKill)
	require.False(t, ok)
	require.NotEmpty(t, why)
	require.ErrorIs(t, p.Do(ctx, data.ActionKill, "n1"), data.ErrUnsupported)
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled)
}

// Any input must yield either an error or a recording whose frames can be displayed.
func FuzzRead(f *testing.F) {
	header := `{"format":"baton recording","version":9,"cluster":"c","at":"2026-01-01T00:00:00Z"}` + "\n"
	f.Add(header +
		`{"t":0,"key":true,"parts":{"node/n1":{"ID":"n1"},"tree":{},"counts":{}}}` + "\n" +
		`{"t":5,"parts":{"node/n1":null}}` + "\n")
	f.Add(header +
		`{"t":0,"key":true,"parts":{"queues":[{"name":"q"}],"failovers":[{}],"lesson":{"Steps":[{}]}},` +
		`"events":[{"node":"\u001b[2J"}]}` + "\n")
	f.Fuzz(func(t *testing.T, lines string) {
		if len(lines) > 64<<10 {
			return
		}
		path := filepath.Join(t.TempDir(), "f")
		var b bytes.Buffer
		z, err := gzip.NewWriterLevel(&b, gzip.NoCompression) // compression would dominate the run time
		require.NoError(t, err)
		_, _ = z.Write([]byte(lines))
		require.NoError(t, z.Close())
		require.NoError(t, os.WriteFile(path, b.Bytes(), 0o600))
		r, err := recording.Read(path)
		if err != nil {
			return
		}
		for i := range min(r.Len(), 5) {
			if s, err := r.Snapshot(i); err == nil {
				require.NotNil(t, s)
				require.NotContains(t, s.Cluster, "\x1b")
			}
		}
	})
}

func TestRecordingKeepsClientImpact(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.baton")
	snaps := sampleSnapshots(6)
	want := tuitest.ClientImpact().Failovers
	snaps[4].Failovers, snaps[5].Failovers = want, want
	write(t, path, snaps)
	r, err := recording.Read(path)
	require.NoError(t, err)
	last, err := r.Last()
	require.NoError(t, err)
	require.Equal(t, want[1].Clients, last.Failovers[1].Clients)
}

func TestFramesShowOnlyTheEventsAndLogsOfTheirCluster(t *testing.T) {
	demo := sampleSnapshots(2)
	ownCluster := func(text string, begun time.Time) *data.Snapshot {
		s := tuitest.MessageHeld()
		s.Lesson.Begun = begun
		s.Events, s.EventsTotal = s.Events[:1], 1
		s.Events[0].Text = text
		s.Logs, s.LogsTotal = []data.LogLine{{Seq: 1, Text: text}}, 1
		return s
	}
	snaps := []*data.Snapshot{demo[0], ownCluster("first", demo[0].At), ownCluster("second", demo[1].At), demo[1]}
	path := filepath.Join(t.TempDir(), "run.baton")
	write(t, path, snaps)
	r, err := recording.Read(path)
	require.NoError(t, err)
	for i, want := range snaps {
		got, err := r.Snapshot(i)
		require.NoError(t, err)
		require.Len(t, got.Events, len(want.Events), "frame %d", i)
		require.Equal(t, want.Events[0].Text, got.Events[0].Text)
		require.Len(t, got.Logs, len(want.Logs), "frame %d", i)
		require.Equal(t, want.Logs[0].Text, got.Logs[0].Text)
		require.Equal(t, want.Message(), got.Message())
	}
	require.Len(t, r.Events(), len(demo[1].Events))
}

func TestRecordingEndsWithTheFinalTotals(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.recording")
	snaps := sampleSnapshots(2)
	w, err := recording.Create(recording.Config{Path: path, Header: recording.Header{At: snaps[0].At}})
	require.NoError(t, err)
	w.Record(snaps[0])
	totals := data.Ledger{OK: true, Sent: 5000, Confirmed: 5000, Received: 5000}
	w.RecordTotals(totals)
	require.NoError(t, w.Close())

	r, err := recording.Read(path)
	require.NoError(t, err)
	last, err := r.Last()
	require.NoError(t, err)
	require.Equal(t, totals, last.Ledger)
}

func TestRecordingContinuesAfterTheClockIsSetBack(t *testing.T) {
	const interval = 250 * time.Millisecond
	for step, want := range map[time.Duration]time.Duration{
		2 * time.Second: 39*interval - 2*time.Second, // the frames follow the clock
		time.Hour:       38 * interval,               // only the interval of the step is missing
	} {
		path := filepath.Join(t.TempDir(), "run.baton")
		snaps := sampleSnapshots(40)
		for _, s := range snaps[10:] {
			s.At = s.At.Add(-step)
		}
		write(t, path, snaps)
		r, err := recording.Read(path)
		require.NoError(t, err)
		require.Equal(t, want, r.Time(r.Len()-1), "step of %v", step)
	}
}
