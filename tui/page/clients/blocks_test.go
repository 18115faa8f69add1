package clients

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/page"
)

func TestQuestionNamesTheScopeOfABlock(t *testing.T) {
	d, _ := startCluster(t, 80, 24,
		adminapi.Connection{ID: 1, Remote: "10.0.0.1:1", Login: "app", Subscriptions: 1},
		adminapi.Connection{ID: 2, Remote: "10.0.0.1:2", Login: "app"},
		adminapi.Connection{ID: 3, Remote: "10.0.0.1:3", Login: "app", ClientID: "own-id"},
		adminapi.Connection{ID: 4, Remote: "10.0.0.2:4", Login: "app"},
	)
	view := d.Send(page.OpenMsg{Group: "orders"}, "d").View() // the producers are not listed
	require.Contains(t, strings.Join(strings.Fields(strings.ReplaceAll(view, "│", "")), " "),
		`all clients from host 10.0.0.1 with login "app", no name and no client ID. That scope has 2 connections. 1 other connection`)
}

func TestClientsPointToTheBlocks(t *testing.T) {
	d, c := startCluster(t, 80, 24)
	c.Blocked = []adminapi.Block{{ID: 1, Remote: "10.0.0.1:1", Login: "app"}, {ID: 2, ClientID: "shop"}}
	require.Contains(t, d.Send("r").View(), "! 2 blocks (press b): all clients from host 10.0.0.1")
}

func TestClientsAreListedIfTheBlocksAreNot(t *testing.T) {
	d, c := startCluster(t, 80, 24, leakingClients()...)
	c.Err = adminapi.ErrDenied
	require.Regexp(t, `(?s)cannot list blocks.*billing`, d.Send("r").View())
}
