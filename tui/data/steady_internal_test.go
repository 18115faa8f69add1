package data

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
)

func TestQueueFiguresAreStillUnderSteadyTraffic(t *testing.T) {
	r := rand.New(rand.NewPCG(batontest.Seed(t), 1))
	var log queueLog
	now := time.Unix(1000, 0)
	sent := uint64(0)
	poll := func(q adminapi.Queue) QueueRow {
		now = now.Add(500 * time.Millisecond)
		q.Name = "orders"
		q.Consumers = 1
		log.observe(&adminapi.Status{Node: "n1", Epoch: 1}, now, []adminapi.Queue{q})
		return log.rows[0]
	}
	type figures struct {
		depth, bytes uint64
		pending      int
		in, out      float64
	}
	var last figures
	changes := 0
	for i := range 40 { // 150 messages a second, of which up to two are in the queue
		sent += 75
		depth := r.Uint64N(3)
		row := poll(adminapi.Queue{
			Enqueued: sent,
			Consumed: sent - depth,
			Depth:    depth,
			Unacked:  int(depth),
			Bytes:    300 * depth,
		})
		got := figures{row.Depth, row.Bytes, row.Unacked, row.InRate, row.OutRate}
		if i > 4 && got != last {
			changes++
		}
		last = got
	}
	require.LessOrEqual(t, changes, 4)
	require.InDelta(t, 150, last.in, 0)

	for depth := range uint64(5) {
		row := poll(adminapi.Queue{Enqueued: sent, Consumed: sent, Depth: depth, OldestMS: 1000})
		require.Equal(t, depth, row.Depth, "a real backlog is exact")
	}
}

func TestSteadyRateFollowsRealChanges(t *testing.T) {
	var s Steady
	start := time.Unix(1000, 0)
	for _, step := range []struct {
		second     time.Duration
		rate, want float64
	}{
		{0, -1, -1},
		{1, 298, 300},
		{2, 281, 300},
		{3, 303, 300},
		{7, 281, 300},
		{8, 281, 280}, // a small change has lasted
		{9, 604, 600},
		{10, 0, 0},
		{11, 0.333, 0.33},
	} {
		require.InDelta(t, step.want, s.Rate(start.Add(step.second*time.Second), step.rate), 0, "second %d", step.second)
	}
}

func TestLatencyIgnoresOnlyJitter(t *testing.T) {
	var s Steady
	now := time.Unix(1000, 0)
	var shown []float64
	for _, ms := range []float64{0, 1.2, 3.4, 0.9, 40, 44, 0} {
		now = now.Add(250 * time.Millisecond)
		shown = append(shown, s.Latency(now, ms))
	}
	require.Equal(t, []float64{0, 2, 2, 2, 40, 40, 0}, shown)
}
