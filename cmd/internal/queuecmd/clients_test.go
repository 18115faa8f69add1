package queuecmd

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/client"
)

func (n *testNode) awaitClients(names string) {
	n.t.Helper()
	n.await("the clients are: "+names, func() bool { return n.clients() == names })
}

// blocked returns the client IDs of the active blocks.
func (n *testNode) blocked() string {
	list, err := n.admin.Blocks(n.t.Context())
	require.NoError(n.t, err)
	return joinFields(list, func(b adminapi.Block) string { return b.ClientID })
}

func TestDisconnectClosesOnlyItsSelection(t *testing.T) {
	n := startNode(t)
	for _, id := range []string{"a1", "a2", "b1", "b2"} {
		n.connect(client.Config{ClientID: id, Login: id[:1]})
	}
	n.run("client disconnect absent", cli.ExitFailure, "is not connected")
	n.run("client disconnect --user a --host 192.0.2.1", cli.ExitFailure, `no connection of user "a" from 192.0.2.1`)
	require.NotContains(t, n.run("client disconnect b1", cli.ExitOK, "disconnected"), "block")
	n.awaitClients("producer a1 a2 b2")

	late := func() { n.connect(client.Config{ClientID: "a3", Login: "a"}) }
	n.answer("y", late, "client disconnect --user a --host 127.0.0.1", cli.ExitOK, "[y/N] 2 connections closed\n")
	n.awaitClients("producer b2 a3")
	require.Empty(t, n.blocked())
}

func TestUnblockLiftsOnlyItsSelection(t *testing.T) {
	n := startNode(t)
	for _, id := range []string{"a1", "a2", "b1", "b2"} {
		n.connect(client.Config{ClientID: id, Login: id[:1]})
	}
	n.run("client disconnect b1 --keep-out 1m", cli.ExitOK, "The block lasts 1m0s")
	n.run("client disconnect --user a --keep-out 1m", cli.ExitOK, "2 connections closed", "The block lasts 1m0s")
	n.run("client disconnect b2 --keep-out 1m", cli.ExitOK)
	for _, args := range []string{"", "b1 --user a", "--user a --host localhost"} {
		n.run("client unblock "+args, cli.ExitUsage)
	}
	n.run("client unblock absent", cli.ExitFailure, "no active block")
	n.run("client unblock --user c", cli.ExitFailure, "there is no block")
	require.ElementsMatch(t, []string{"a1", "a2", "b1", "b2"}, strings.Fields(n.blocked()))

	n.run("client unblock b2", cli.ExitOK, "lifted the block on")
	n.run("client unblock --user a", cli.ExitOK, "lifted 2 blocks")
	require.Equal(t, "b1", n.blocked())
	n.override("DELETE /v1/blocks/", failWith(http.StatusForbidden, adminapi.CodeForbidden))
	n.run("client unblock b1", cli.ExitFailure, "injected")
}

func TestDisconnectReportsAConnectionThatItHasNotClosed(t *testing.T) {
	n := startNode(t)
	n.connect(client.Config{ClientID: "a1", Login: "a"})
	n.override("DELETE /v1/clients/", failWith(http.StatusNotFound, adminapi.CodeNotFound))
	n.run("client disconnect a1", cli.ExitFailure, "injected")
	n.run("client disconnect --user a", cli.ExitOK, "0 connections closed\nAlready ended:")
	require.NotContains(t, n.run("client disconnect --user a --keep-out 1m", cli.ExitFailure, "may not be blocked"), "The block lasts")
	n.override("DELETE /v1/clients/", failWith(http.StatusForbidden, adminapi.CodeForbidden))
	require.NotContains(t, n.run("client disconnect --user a", cli.ExitFailure, "injected"), "unconfirmed")
	n.override("DELETE /v1/clients/", failWith(http.StatusServiceUnavailable, adminapi.CodeInDoubt))
	n.run("client disconnect --user a", cli.ExitFailure, "Unconfirmed:", "is unconfirmed")
}

func TestQuestionCountsTheOtherConnectionsThatABlockCovers(t *testing.T) {
	n := startNode(t)
	n.override("GET /v1/clients", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `[{"id":1,"client_id":"app","remote":"10.0.0.1:1"},{"id":2,"client_id":"app","remote":"10.0.0.2:1"}]`)
	})
	n.run("client disconnect --host 10.0.0.1 --keep-out 1m --dry-run", cli.ExitOK, "1 other connection will stay open")
}

func TestNumberPrecedesTheNameOfAConnectionOrBlock(t *testing.T) {
	connections := []adminapi.Connection{
		{ID: 1, ClientID: "2"}, {ID: 2, Name: "a"}, {ID: 3, ClientID: "a"}, {ID: 4, Name: "b"}, {ID: 5, Name: "b"},
	}
	for name, id := range map[string]uint64{"2": 2, "a": 3} {
		found, err := findConnection(connections, name)
		require.NoError(t, err)
		require.Equal(t, id, found.ID, name)
	}
	_, err := findConnection(connections, "b")
	require.ErrorContains(t, err, "matches the connections 4, 5")

	blocks := []adminapi.Block{{ID: 1, Name: "2"}, {ID: 2, Name: "b"}, {ID: 3, Name: "b"}}
	for i := range blocks {
		found, err := findBlock(blocks, fmt.Sprint(blocks[i].ID))
		require.NoError(t, err)
		require.Equal(t, blocks[i:i+1], found)
	}
	_, err = findBlock(blocks, "b")
	require.ErrorContains(t, err, "matches 2 blocks")
}
