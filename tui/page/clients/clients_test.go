package clients

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

func start(t *testing.T, w, h int) (*pagetest.Driver, *pagetest.Queues) {
	d := pagetest.New(t, Screen, "healthy", w, h)
	queues := &pagetest.Queues{}
	d.Context.Queues = queues
	return d.Send(page.SnapshotMsg{}), queues
}

func TestGolden(t *testing.T) {
	d, _ := start(t, 80, 24)
	d.Send(page.OpenMsg{Group: "orders"}).Golden("clients")
	d, _ = start(t, 140, 40)
	d.Golden("clients")
	d.Send(page.OpenMsg{View: producerView}).Golden("risks")
	d, _ = start(t, 80, 24)
	d.Send(page.OpenMsg{}, page.Down).Golden("risks")
}

func TestLinkSelectsTheNamedClient(t *testing.T) {
	d, queues := start(t, 80, 24)
	d.Send(page.OpenMsg{Item: "10.0.0.9:51004"}, "d", "enter")
	require.Contains(t, queues.Calls, "disconnect 8 for 0s")
	d.Send(page.OpenMsg{Item: "gone"})
	require.Equal(t, "client gone is not connected", d.Context.Status.Text)
}

func TestListReloadsOnlyWhileVisible(t *testing.T) {
	d, queues := start(t, 80, 24)
	advance := func(by time.Duration) []string {
		queues.Calls, d.Context.Live.At = nil, d.Context.Live.At.Add(by)
		d.Send(page.SnapshotMsg{})
		return queues.Calls
	}
	require.Empty(t, advance(time.Second), "too early")
	require.Equal(t, []string{"clients "}, advance(time.Second))
	d.Send(page.Bottom)
	d.Context.Screen = "overview"
	require.Empty(t, advance(time.Minute))
	d.Context.Screen = Screen.Name
	advance(0)
	require.Contains(t, d.View(), "▸ billing-2", "a new visit selects the client with the most unacknowledged messages")
}

func TestFilterSelectsTheClientToDisconnect(t *testing.T) {
	d, queues := start(t, 80, 24)
	d.Send(page.FilterMsg("SHOP"), "d", "enter")
	require.NotContains(t, d.View(), "billing-2")
	require.Contains(t, queues.Calls, "disconnect 3 for 0s")
}

func TestOldListShowsItsAge(t *testing.T) {
	d, _ := start(t, 80, 24)
	require.NotContains(t, d.View(), "s old")
	d.Context.Live.At = d.Context.Live.At.Add(20 * time.Second)
	require.Contains(t, d.View(), "20s old")
}

func TestCursorDoesNotPassFromTheLinkedClientToAnother(t *testing.T) {
	d, queues := start(t, 80, 24)
	d.Send(page.OpenMsg{Item: "billing-2"})
	d.Context.Queues = &cluster{list: []adminapi.Connection{{ID: 7, Remote: "10.0.0.1:1", Name: "bystander"}}}
	d.Send("r")
	d.Context.Queues = queues
	require.Contains(t, d.View(), "no client is selected")
	d.Send(page.Down, "d", "enter")
	require.Contains(t, queues.Calls, "disconnect 7 for 0s")
}

func TestSimilarClientsHaveDifferentRows(t *testing.T) {
	const prefix = "billing-service-production-worker-"
	d, _ := startCluster(t, 80, 24, []adminapi.Connection{
		{ID: 1, Remote: "10.0.0.1:1", Name: prefix + "a"},
		{ID: 2, Remote: "10.0.0.1:2", Name: prefix + "b"},
		{ID: 3, Remote: "10.0.0.1:3", Name: "shop"},
		{ID: 4, Remote: "10.0.0.1:4", Name: "shop"},
	}...)
	require.Regexp(t, `(?s)worker-a .*worker-b .*shop 10.0.0.1:3 .*shop 10.0.0.1:4 `, d.View())
	require.Contains(t, d.Send(page.Bottom, "d").View(), "disconnect shop 10.0.0.1:4")
}

func TestOnlySlowClientsChangeTheirRow(t *testing.T) {
	first := adminapi.Connection{ID: 1, Name: "billing"}
	second := adminapi.Connection{ID: 2, Name: "shipping", Unacked: 100, UnackedMS: 6000}
	require.Negative(t, compareClients(first, second))
	second.UnackedMS = slowAck.Milliseconds()
	require.Positive(t, compareClients(first, second))
}
