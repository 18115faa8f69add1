package topics

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func start(t *testing.T, queues *pagetest.Queues, w, h int) *pagetest.Driver {
	d := pagetest.New(t, Screen, "healthy", w, h)
	d.Context.Queues = queues
	return d
}

func TestGolden(t *testing.T) {
	start(t, &pagetest.Queues{}, 80, 24).Send(page.SnapshotMsg{}).Golden("dropping")
	start(t, &pagetest.Queues{}, 140, 40).Send(page.SnapshotMsg{}).Golden("dropping")
}

func TestLastDropUsesTheClockOfTheLeader(t *testing.T) {
	d := start(t, &pagetest.Queues{}, 80, 24).Send(page.SnapshotMsg{})
	require.Contains(t, d.View(), "Last drop 1m07 ago")
	leader := d.Context.Live.LeaderNode()
	leader.Status.Now = leader.SeenAt.Add(10 * time.Minute)
	require.Contains(t, d.View(), "Last drop 11m")
}

func TestLinkSelectsTopic(t *testing.T) {
	d := start(t, &pagetest.Queues{}, 80, 24).Send(page.OpenMsg{Item: "news"})
	require.Contains(t, d.View(), "subscriptions of news")
}

func TestFailedReloadKeepsStaleList(t *testing.T) {
	queues := &pagetest.Queues{}
	d := start(t, queues, 80, 24).Send(page.SnapshotMsg{})
	queues.Err = errors.New("no leader")
	require.Contains(t, d.Send("r").View(), "Cannot update the list: no leader")
	require.Contains(t, d.View(), "prices.eur")
}

func TestOldListShowsItsAge(t *testing.T) {
	d := start(t, &pagetest.Queues{}, 80, 24).Send(page.SnapshotMsg{})
	require.NotContains(t, d.View(), "s old")
	d.Context.Live.At = d.Context.Live.At.Add(20 * time.Second)
	require.Contains(t, d.View(), "20s old")
}
