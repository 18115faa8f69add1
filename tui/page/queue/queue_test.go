package queue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "list", "healthy")
	start := func(w, h int) *pagetest.Driver {
		d := pagetest.New(t, Screen, "healthy", w, h)
		d.Context.Queues = &pagetest.Queues{}
		return d
	}
	open := page.OpenMsg{Item: "orders"}
	start(80, 24).Send(open).Golden("json")
	start(140, 40).Send(open).Golden("json")
	start(80, 24).Send(open, page.Down, page.Down).Golden("binary")
	start(140, 40).Send(open, " ", page.Down, " ").Golden("marked")
	start(80, 24).Send(open, "t").Golden("trace")
	start(80, 24).Send(open, "T").Golden("schedules-queue")
	start(80, 24).Send("T").Golden("schedules")
}

func TestVisibleQueueReloadsWhenStale(t *testing.T) {
	d, queues := pagetest.New(t, Screen, "healthy", 80, 24), &pagetest.Queues{}
	ctx := d.Context
	ctx.Queues = queues
	d.Send(page.OpenMsg{Item: "orders"})
	advance := func(by time.Duration, enqueued uint64) []string {
		queues.Calls, ctx.Live.At = nil, ctx.Live.At.Add(by)
		ctx.Live.QueueByName("orders").Enqueued += enqueued
		d.Send(page.SnapshotMsg{})
		return queues.Calls
	}
	require.Empty(t, advance(time.Second, 1), "too early")
	require.Equal(t, []string{"browse orders after "}, advance(time.Second, 0))
	require.Empty(t, advance(time.Minute, 0), "the queue is unchanged")
	ctx.Screen = "overview"
	require.Empty(t, advance(time.Minute, 1), "a hidden queue is not reloaded")
}
