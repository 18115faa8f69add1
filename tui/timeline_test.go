package tui

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/pkg/textfmt"
	"baton/tui/data"
	"baton/tui/recording"
	"baton/tui/tuitest"
)

// timelineOf returns the rows of the timeline on a screen, without its bottom border. It returns nil if there is none.
func timelineOf(screen string) []string {
	rows := strings.Split(screen, "\n")
	bottom := slices.IndexFunc(rows, func(row string) bool { return strings.HasPrefix(row, "╰") })
	if !strings.HasPrefix(rows[1], "╭─ sends") {
		return nil
	}
	return rows[1:bottom]
}

var (
	nodeLane     = regexp.MustCompile(`^│.. n\d `)
	servingLabel = regexp.MustCompile(` leader (of epoch \d+ )?`)
)

// timelineViews returns the timeline of a frame at two sizes, each with both zoom levels.
func (f *frame) timelineViews() (views [][]string) {
	press(f.model, "1")
	for _, size := range [][2]int{{80, 24}, {140, 40}} {
		f.model.setSize(size[0], size[1])
		for range 2 {
			press(f.model, "z")
			if rows := timelineOf(f.model.View()); rows != nil {
				views = append(views, rows)
			}
		}
	}
	return views
}

func checkOneLeaderPerColumn(f *frame) (compared int, err error) {
	for _, rows := range f.timelineViews() {
		serving := map[int]bool{}
		for _, row := range rows {
			if !nodeLane.MatchString(row) {
				continue
			}
			row = servingLabel.ReplaceAllStringFunc(row, func(label string) string { return strings.Repeat("█", len(label)) })
			for x, r := range []rune(row) {
				if r != '█' {
					continue
				}
				compared++
				if serving[x] {
					return compared, fmt.Errorf("see column %d:\n%s", x, strings.Join(rows, "\n"))
				}
				serving[x] = true
			}
		}
	}
	return compared, nil
}

func checkNewestOutageIsLabeled(f *frame) (compared int, err error) {
	o := f.snap.LastOutage()
	if o == nil || o.Ongoing || o.DurationUnknown() {
		return 0, nil
	}
	for _, rows := range f.timelineViews() {
		compared++
		if !strings.Contains(rows[0], " "+textfmt.Duration(o.Duration)+" ") {
			return compared, fmt.Errorf("the outage lasted %v:\n%s", o.Duration, strings.Join(rows, "\n"))
		}
	}
	return compared, nil
}

// randomRun returns the snapshots of a cluster that changes between faulty states at random times. The console
// sometimes misses a few seconds.
func randomRun(rng *rand.Rand, length int) (run []*data.Snapshot) {
	var states []*data.Snapshot
	for _, name := range []string{"healthy", "catching-up", "failover", "failed-over", "no-quorum", "zk-down", "paused", "partitioned"} {
		states = append(states, tuitest.MustState(name))
	}
	state := states[0]
	previous := &data.Snapshot{At: tuitest.At()}
	for range length {
		if rng.IntN(20) == 0 {
			state = states[rng.IntN(len(states))]
		}
		s := *state
		s.At = previous.At.Add(time.Duration(100+rng.IntN(200)) * time.Millisecond)
		observed := previous
		if rng.IntN(300) == 0 {
			s.At = s.At.Add(5 * time.Second)
			observed = nil
		}
		s.Nodes = slices.Clone(s.Nodes)
		s.Queues = slices.Clone(s.Queues)
		s.Queues[3].Depth = rng.Uint64N(5000)
		s.QueuesAt = s.At
		s.Derive()
		s.History = previous.History.Append(data.NewSample(observed, &s))
		previous = &s
		run = append(run, previous)
	}
	return run
}

// The recording omits some snapshots, as a busy console does, and loses its start in a rotation.
func TestLiveFrozenAndRecordedTimelinesAgree(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	run := slices.DeleteFunc(randomRun(rng, 1500), func(*data.Snapshot) bool { return rng.IntN(10) == 0 })
	path := filepath.Join(t.TempDir(), "run.recording")
	header := recording.Header{At: run[0].At, Launched: true}
	w, err := recording.Create(recording.Config{Path: path, Header: header, Backlog: len(run), BytesMax: 200 << 10})
	require.NoError(t, err)
	for _, s := range run {
		w.Record(s)
	}
	require.NoError(t, w.Close())
	rec, err := recording.Read(path)
	require.NoError(t, err)
	require.True(t, rec.Header.Rotated)
	run = run[len(run)-rec.Len():]

	for range 40 / batontest.Stride(5) {
		i := rng.IntN(len(run) - 1)
		keys := []string{"z"}[:rng.IntN(2)]
		width, height := 80+rng.IntN(120), 24+rng.IntN(30)
		show := func(s *data.Snapshot) *Model {
			return startModel(Config{Theme: plain(), Launched: true}, s, width, height, keys...)
		}
		m := show(run[i])
		live := strings.Join(timelineOf(m.View()), "\n")
		require.NotEmpty(t, live)

		press(m, " ")
		m.Update(snapshotMsg{snap: run[i+1]})
		withoutCursor := strings.NewReplacer("▸", " ").Replace
		require.Equal(t, withoutCursor(live), withoutCursor(strings.Join(timelineOf(m.View()), "\n")), "frozen at frame %d", i)

		recorded, err := rec.Snapshot(i)
		require.NoError(t, err)
		require.Equal(t, live, strings.Join(timelineOf(show(recorded).View()), "\n"), "recorded frame %d", i)
	}
}

// runWithManyQueues returns the last snapshot of a cluster with 200 queues of a constant depth, and the queue payments.
// The depths of payments are one second apart.
func runWithManyQueues(constant uint64, payments []float64) *data.Snapshot {
	previous := tuitest.MustState("healthy")
	previous.History = nil
	previous.Queues = nil
	for i := range 200 {
		previous.Queues = append(previous.Queues, data.QueueRow{Queue: adminapi.Queue{Name: fmt.Sprint("audit", i), Depth: constant}})
	}
	for i, depth := range payments {
		s := *previous
		s.At = s.At.Add(time.Second)
		s.QueuesAt = s.At
		s.Queues = append(s.Queues[:200:200], data.QueueRow{
			Queue: adminapi.Queue{Name: "payments", Depth: uint64(depth)},
			Trend: payments[max(0, i-data.TrendLength) : i+1],
		})
		s.History = s.History.Append(data.NewSample(previous, &s))
		previous = &s
	}
	return previous
}

func TestTimelinePrefersQueuesThatChanged(t *testing.T) {
	for _, constant := range []uint64{0, 1_000_000} {
		view := func(depths []float64, secondsLater int, keys ...string) string {
			depths = append(depths, slices.Repeat(depths[len(depths)-1:], secondsLater)...)
			return startModel(Config{Theme: plain()}, runWithManyQueues(constant, depths), 80, 24, keys...).View()
		}
		require.Regexp(t, "payments.*▆", view([]float64{0, 1000}, 20), "a step, on the scale of its own lane")
		require.Regexp(t, "payments.*▆ max 1 000", view([]float64{0, 1000, 0}, 20))
		require.NotContains(t, view([]float64{0, 1000, 0}, 55), "payments", "the change has left the axis")
		require.Regexp(t, "payments.*▆", view([]float64{0, 1000, 0}, 4000, "z"), "merged samples keep the change")
	}
}

func TestTimelineNamesThePausedConsumerOnce(t *testing.T) {
	s := tuitest.MustState("healthy")
	s.Queues = []data.QueueRow{*s.QueueByName("payments")}
	s.Queues[0].OutRate = 0
	s.Ledger.PausedQueue = "payments"
	s.History = history.History{data.NewSample(nil, s)}
	view := startModel(configFor(plain(), s), s, 80, 24).View()
	require.Contains(t, view, "the demo paused the payments consumer")
	require.Equal(t, 1, strings.Count(view, "pause"))

	s.Queues[0].OutRate = 150
	require.NotContains(t, startModel(configFor(plain(), s), s, 80, 24).View(), "pause", "the consumer works again")
}
