package e2e

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/client"
)

func TestAttachedConsoleReportsClientImpact(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := launch(t, nil)
	leader := leaderOf(t, c)
	dialSTOMP(t, client.Config{Addresses: c.StompAddresses(), ClientID: "all-nodes"})
	dialSTOMP(t, client.Config{Addresses: []string{stompOf(t, c, leader)}, Name: "one-node", HeartBeat: -1})
	list := baton(t, "", "client", "list", "--endpoints", c.AdminAddresses()[leader])
	require.Regexp(t, `"one-node".* no-heartbeats\n(?s:.*)Remedy: Set heart-beat`, list.stdout, list.stderr)

	source := attachSource(t, c)
	await(t, "the console has the leader's events and lists", func() bool {
		s := source.Snapshot() // the clients are polled before the queues
		return !s.QueuesAt.IsZero() && slices.ContainsFunc(s.Events, func(e adminapi.Event) bool {
			return e.Kind == adminapi.KindServing
		})
	})

	require.NoError(t, c.Do(within(t), "kill", leader))
	await(t, "one client has returned", func() bool {
		r := source.Snapshot().LastFailover()
		return r != nil && r.Clients != nil && r.Clients.Returned > 0
	})
	clients := source.Snapshot().LastFailover().Clients.Clients
	require.Len(t, clients, 2)
	require.Equal(t, []any{"one-node", false, true}, []any{clients[0].Name, clients[0].Returned, clients[0].Uncertain})
	require.Equal(t, []any{"all-nodes", true, false}, []any{clients[1].Name, clients[1].Returned, clients[1].Uncertain})
}
