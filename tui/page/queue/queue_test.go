package queue

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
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
	startSchedules(t, &pagetest.Queues{}).Send(open).Golden("schedules-queue")
	startSchedules(t, &pagetest.Queues{}).Golden("schedules")
}

func TestMessageScrolls(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	d.Context.Queues = &pagetest.Queues{}
	d.Send(page.OpenMsg{Item: "orders"}).RequireScrolls(page.Right, page.Left)
}

// viewRole denies requests for message bodies, as a node does for the view role.
type viewRole struct{ *pagetest.Queues }

func (v viewRole) Schedules(ctx context.Context, l adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	if l.Body > 0 {
		return adminapi.SchedulePage{}, fmt.Errorf("%w by node at n1: requires the role operate", adminapi.ErrDenied)
	}
	p, err := v.Queues.Schedules(ctx, l)
	for i := range p.Schedules {
		p.Schedules[i].Text, p.Schedules[i].Binary = "", nil
	}
	return p, err
}

func TestSchedulesWithViewRole(t *testing.T) {
	startSchedules(t, viewRole{&pagetest.Queues{}}).Golden("schedules-view-role")
}

func TestScheduleDeletionNamesTheMessage(t *testing.T) {
	view := startSchedules(t, &pagetest.Queues{}).Send("D").View()
	require.Regexp(t, `(?s)n1-1-3.*cancels all remaining deliveries.*baton schedule delete n1-1-3`, view)
}

func TestVisibleQueueReloadsWhenStale(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	queues := &pagetest.Queues{}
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
	require.Equal(t, []string{"browse orders after ", "clients orders", "clients "}, advance(time.Second, 0))
	require.Empty(t, advance(time.Minute, 0), "the queue is unchanged")
	ctx.Live.LeaderNode().Status.Clients.Revision++
	require.NotEmpty(t, advance(time.Minute, 0), "a producer may have disconnected")
	ctx.Screen = "overview"
	require.Empty(t, advance(time.Minute, 1), "a hidden queue is not reloaded")
}

func TestSelectorIsShownAboveFirstMessage(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	d.Context.Queues = &pagetest.Queues{}
	q := d.Context.Live.QueueByName("orders")
	q.Waiting = "no match"
	q.Selectors = &adminapi.QueueSelectors{}
	require.Regexp(t, `selector +region = 'eu' .*\n.*first message content-type: application/json`,
		d.Send(page.OpenMsg{Item: "orders"}).View())
}

func TestQueueListsItsProducersAndConsumers(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	d.Context.Queues = &pagetest.Queues{}
	view := d.Send(page.OpenMsg{Item: "orders"}).View()
	require.Regexp(t, `producers 1 +shop `, view)
	require.Regexp(t, `consumers 4 +billing-2, 10.0.0.9:51004 `, view)
	require.Contains(t, d.Send(page.OpenMsg{Item: "payments"}).View(), "producers 0")
}
