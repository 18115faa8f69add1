package clients

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

// cluster is a leader with the given connections.
type cluster struct {
	pagetest.Queues
	list []adminapi.Connection
}

func (c *cluster) Connections(_ context.Context, queue string) ([]adminapi.Connection, error) {
	return slices.DeleteFunc(slices.Clone(c.list), func(c adminapi.Connection) bool { return queue != "" && c.Subscriptions == 0 }), nil
}

func startCluster(t *testing.T, w, h int, list ...adminapi.Connection) (*pagetest.Driver, *cluster) {
	d := pagetest.New(t, Screen, "healthy", w, h)
	c := &cluster{list: list}
	c.Lists = c
	d.Context.Queues = c
	return d.Send(page.SnapshotMsg{}), c
}

func leakingClients() []adminapi.Connection {
	return []adminapi.Connection{
		{ID: 1, Remote: "10.0.0.1:1", Login: "billing", Unacked: 7, UnackedMS: 2000, Delivered: 7, Subscriptions: 1},
		{ID: 2, Remote: "10.0.0.1:2", Login: "shop", Sent: 9, SendRate: 30},
		{ID: 3, Remote: "[2001:db8::2]:3", Login: "shop", Name: "leak"},
		{ID: 4, Remote: "[2001:db8::2]:4", Login: "shop", Name: "leak"},
		{ID: 5, Remote: "[2001:db8::2]:5"},
	}
}

func TestGroupsShowTotals(t *testing.T) {
	d, _ := startCluster(t, 80, 24, leakingClients()...)
	d.Send("o").Golden("logins")
	require.Regexp(t, `(?s)▸ 2001:db8::2 +3 +0 .* 10.0.0.1 +2 +7 `, d.Send("o").View())
	require.Contains(t, d.Send("o").View(), "5 listed")
	require.Contains(t, d.Send(page.OpenMsg{View: "host"}).View(), "5 in 2 groups")
}

func TestGroupOpensAndCloses(t *testing.T) {
	d, c := startCluster(t, 80, 24, leakingClients()...)
	view := d.Send("o", "o", page.Down, "enter").View()
	require.Contains(t, view, "clients of host 10.0.0.1")
	require.Contains(t, view, "2 listed")
	require.NotContains(t, view, "leak")
	c.list = c.list[1:]
	require.Contains(t, d.Send("r").View(), "no client is selected", "the selected member has left")
	require.Contains(t, d.Send("esc").View(), "▸ 10.0.0.1 ")
}

func TestGroupDisconnectsOnlyItsListedConnections(t *testing.T) {
	d, c := startCluster(t, 80, 24, leakingClients()...)
	require.Contains(t, d.Send("o", page.FilterMsg("leak"), "d", "enter").View(), `disconnect 2 connections of user "shop"`)
	c.list = append(c.list, adminapi.Connection{ID: 6, Remote: "10.0.0.2:6", Login: "shop", Name: "leak"})
	d.Context.Live.At = d.Context.Live.At.Add(time.Minute)
	d.Send(page.SnapshotMsg{}, "y")
	require.Equal(t, []string{"disconnect 3 for 0s", "disconnect 4 for 0s"}, c.Calls)
}

func TestGroupReportsAPartialDisconnection(t *testing.T) {
	d, c := startCluster(t, 80, 24, leakingClients()...)
	c.Intercept = func(r *http.Request) error {
		if r.URL.Path == "/v1/clients/4" {
			return errors.New("no leader")
		}
		return nil
	}
	d.Send("o", "d", "enter", "y")
	require.Regexp(t, `disconnected 1 of 3 connections.*no leader.*unknown: 1 connection.*Not attempted: 1 connection`, c.Actions[0])
	c.Intercept = nil
	d.Send("d")
	c.list = c.list[:3]
	d.Send("enter", "y")
	require.Regexp(t, `disconnected 2 of 3 connections.*already ended, and may reconnect: 1 connection`, c.Actions[1])
}

func TestSort(t *testing.T) {
	d, _ := startCluster(t, 80, 24, leakingClients()...)
	for _, want := range []string{"UNACKED▼.*▸ billing", "OLDEST▼.*▸ billing", "RECV/s▼", "SEND/s▼.*▸ shop", "IDLE▼", `CLIENT▲.*▸ \[2001`} {
		require.Regexp(t, "(?s)"+arrows(d).Replace(want), d.Send(page.SortMsg{}).View())
	}
	require.Contains(t, d.Send(page.SortMsg{Reverse: true}).View(), "▸ shop")
	require.Equal(t, "sorted by name, Z first", d.Context.Status.Text)
	require.Contains(t, d.Send(page.Bottom, page.Up, page.SortMsg{Reverse: true}).View(), "▸ billing", "the cursor moves with its client")
	require.Regexp(t, `(?s)\(no login\) .*billing .*shop `, d.Send("o").View(), "the order applies to groups")
}

func TestIdleTime(t *testing.T) {
	const hour = int64(3_600_000)
	d, _ := startCluster(t, 80, 24,
		adminapi.Connection{ID: 1, Name: "busy", Login: "shop", IdleMS: new(int64(900))},
		adminapi.Connection{ID: 2, Name: "nightly", Login: "shop", IdleMS: new(3 * hour)},
		adminapi.Connection{ID: 3, Name: "silent", Login: "bank", IdleMS: new(5 * hour), IdleAtLeast: true},
		adminapi.Connection{ID: 4, Name: "unreported", Login: "old"},
	)
	for !strings.Contains(d.Context.Status.Text, "idle time") {
		d.Send(page.SortMsg{})
	}
	require.Regexp(t, `silent .* >5h00m .*\n.*nightly .* 3h00m .*\n.*busy .* active .*\n.*unreported .* unknown`, d.View())
	require.Contains(t, d.View(), "idle at least 5h00m")
	require.Regexp(t, `bank .* >5h00m .*\n.*shop .* active `, d.Send("o").View(), "a group is as active as its busiest member")
}

// arrows replaces triangles with the theme's symbols for the sort direction.
func arrows(d *pagetest.Driver) *strings.Replacer {
	glyphs := d.Context.Theme.Glyphs
	return strings.NewReplacer("▼", glyphs.Falling, "▲", glyphs.Rising)
}
