package history_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi/history"
)

// randomSample returns a sample of some of five nodes, of which at most one serves clients.
func randomSample(rng *rand.Rand, ms int64) history.Sample {
	s := history.Sample{From: ms, To: ms, Sends: rng.Uint64N(100), SendsMS: 250}
	leader := rng.IntN(5)
	for i := range 5 {
		activity := history.Activity(rng.IntN(int(history.Down) + 1))
		n := history.NodeSample{ID: fmt.Sprint("n", i), Activity: activity, Behind: rng.Uint64N(1 << 30)}
		if i == leader {
			n.Activity = history.Serving
		} else if n.Activity == history.Serving {
			continue
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}

func countServing(s history.Sample) int {
	return len(slices.DeleteFunc(slices.Clone(s.Nodes), func(n history.NodeSample) bool { return n.Activity != history.Serving }))
}

// A history of any age is bounded, keeps its start and its totals, and has at most one serving leader in any column.
// Its last 100 seconds are the same as without merging.
func TestHistoryOfRandomSamples(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	start := time.Date(2026, 5, 14, 12, 0, 0, 0, time.UTC).UnixMilli()
	var h, unmerged history.History
	var sends uint64
	now := start
	for i := range 30_000 {
		s := randomSample(rng, now)
		s.Nodes = append(s.Nodes, history.NodeSample{ID: "always", Activity: history.Following, Behind: rng.Uint64N(1 << 30)})
		h = h.Append(s)
		unmerged = append(unmerged, s)
		sends += s.Sends
		require.LessOrEqual(t, len(h), 1024)
		now += 1 + rng.Int64N(400)
		if rng.IntN(5000) == 0 {
			now += rng.Int64N(30 * 24 * 3600 * 1000)
		}
		if i%1000 != 0 {
			continue
		}

		want := unmerged.Columns(99, 1000)
		for x, c := range h.Columns(99, 1000) {
			if c.From > h.End()-100_000 { // an older sample may be merged
				require.Equal(t, want[x].Sends, c.Sends)
				require.Equal(t, want[x].Node("always"), c.Node("always"))
			}
		}
		for _, c := range h.Columns(100, 1+rng.Int64N(1<<rng.IntN(30))) {
			require.LessOrEqual(t, countServing(c), 1)
		}
	}
	require.Equal(t, start, h[0].From)
	for _, s := range h {
		sends -= s.Sends
	}
	require.Zero(t, sends)
}

func TestColumnsLeaveUnobservedTimeBlank(t *testing.T) {
	var h history.History
	h = h.Append(history.Sample{From: 11_000, To: 11_000})
	h = h.Append(history.Sample{From: 13_000, To: 13_000})
	h = h.Append(history.Sample{From: 16_000, To: 16_000, AfterGap: true})
	var observed []bool
	for _, c := range h.Columns(7, 1000) {
		observed = append(observed, c.Observed())
	}
	require.Equal(t, []bool{false, true, true, true, false, false, true}, observed)
}

func TestHistoryRemainsAfterSmallStepsOfTheClock(t *testing.T) {
	var h history.History
	now := int64(60_000)
	for range 20 {
		for range 12 {
			now += 250
			h = h.Append(history.Sample{From: now, To: now})
		}
		require.Equal(t, now, h.End())
		now -= 2000
	}
	require.EqualValues(t, 60_250, h[0].From)
}

func TestHistoryStartsAgainAfterTheClockIsSetBack(t *testing.T) {
	h := history.History{{From: 60_000, To: 60_000}}
	require.Equal(t, h, h.Append(history.Sample{From: 59_500, To: 59_500}))
	require.Equal(t, history.History{{From: 5000, To: 5000}}, h.Append(history.Sample{From: 5000, To: 5000}))
}

func TestHistoryCoversOnlyObservedTimes(t *testing.T) {
	serving := []history.NodeSample{{Activity: history.Serving}}
	h := history.History{
		{From: 10, To: 10, Nodes: serving, AfterGap: true},
		{From: 20, To: 20, Nodes: []history.NodeSample{{Activity: history.Silent}}},
		{From: 30, To: 30, Nodes: serving},
		{From: 40, To: 40, Nodes: serving, AfterGap: true},
	}
	for ms, want := range map[int64]bool{5: false, 15: true, 25: false, 35: false, 45: true} {
		require.Equal(t, want, h.Covers(time.UnixMilli(ms)), ms)
	}
}

func TestStepBackKeepsTheEarlierSamples(t *testing.T) {
	h := history.History{{From: 1000, To: 1000}, {From: 60_000, To: 60_000}}
	require.Equal(t, history.History{h[0], {From: 5000, To: 5000, AfterGap: true}}, h.Append(history.Sample{From: 5000, To: 5000}))
	require.EqualValues(t, 60_000, h.End(), "snapshots share the samples")
}

func TestMergedSampleKeepsALargeConstantBacklog(t *testing.T) {
	h := history.History{{From: 1, To: 1, Queues: []history.QueueSample{{Name: "backlog", Depth: 9000, Low: 9000}}}, {From: 2, To: 2}}
	for i := range uint64(history.QueuesMax) {
		h[1].Queues = append(h[1].Queues, history.QueueSample{Name: fmt.Sprint(i), Depth: 100 + i, Low: 5 * i})
	}
	merged := h.Columns(1, 1000)[0]
	require.Len(t, merged.Queues, history.QueuesMax)
	for name, want := range map[string]bool{"backlog": true, "0": true, "19": true, "10": false} {
		_, has := merged.Queue(name)
		require.Equal(t, want, has, name)
	}
}
