package nodetest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/nodetest"
)

func adminOf(c *nodetest.Cluster, id string) *adminapi.Client {
	return &adminapi.Client{Address: c.Status(id).Addresses[listener.Admin], HTTP: c.HTTP(adminapi.HTTPConfig{})}
}

func depths(t *testing.T, cl *adminapi.Client) map[string]uint64 {
	t.Helper()
	list, err := cl.Queues(context.Background())
	require.NoError(t, err)
	out := map[string]uint64{}
	for _, q := range list {
		out[q.Name] = q.Depth
	}
	return out
}

// Admin operations on messages are replicated and survive a failover.
func TestAdminOperationsSurviveFailover(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		leader := c.Leader()
		cl := adminOf(c, leader)
		nine := uint8(9)
		for i := range 600 {
			m := adminapi.Publish{Text: fmt.Sprint(i), DedupID: fmt.Sprint(i / 2)}
			if i >= 590 {
				m.Priority, m.DedupID = &nine, ""
			}
			_, err := cl.Publish(c.RequestContext(), "in/all", m)
			require.NoError(t, err)
		}
		require.Equal(t, map[string]uint64{"in/all": 305}, depths(t, cl), "each second one was a duplicate")
		page, err := cl.Browse(c.RequestContext(), "in/all", adminapi.Browse{Limit: 12})
		require.NoError(t, err)
		require.Equal(t, []string{"590", "599", "0", "2"}, []string{
			page.Messages[0].Text,
			page.Messages[9].Text,
			page.Messages[10].Text,
			page.Messages[11].Text,
		})
		p, err := cl.MoveMessages(c.RequestContext(), "in/all", adminapi.Move{
			To:   "out",
			Refs: []string{page.Messages[0].Ref, page.Messages[11].Ref},
		}, nil)
		require.NoError(t, err)
		require.EqualValues(t, 2, p.Done)
		require.ErrorContains(t, cl.DeleteQueue(c.RequestContext(), "in/all"), "purge it first")
		p, err = cl.Purge(c.RequestContext(), "in/all", nil)
		require.NoError(t, err)
		require.EqualValues(t, 303, p.Done)
		require.NoError(t, cl.DeleteQueue(c.RequestContext(), "in/all"))
		require.Equal(t, map[string]uint64{"out": 2}, depths(t, cl))

		follower := c.Followers(leader)[0]
		_, err = adminOf(c, follower).Browse(c.RequestContext(), "out", adminapi.Browse{})
		require.ErrorContains(t, err, "send the request to the leader, "+leader)
		require.NoError(t, cl.PauseQueue(c.RequestContext(), "out", true))
		c.Converged()
		c.Stop(leader)
		next := c.Leader()
		list, err := adminOf(c, next).Queues(c.RequestContext())
		require.NoError(t, err)
		require.True(t, list[len(list)-1].Paused, "what is paused stays so")
		require.Equal(t, map[string]uint64{"out": 2}, depths(t, adminOf(c, next)))
		_, err = adminOf(c, next).Publish(c.RequestContext(), "in/all", adminapi.Publish{Text: "again", DedupID: "7"})
		require.NoError(t, err)
		require.Zero(t, depths(t, adminOf(c, next))["in/all"], "the id is remembered by the next leader, too")
		page, err = adminOf(c, next).Browse(c.RequestContext(), "out", adminapi.Browse{})
		require.NoError(t, err)
		require.Equal(t, []string{"590", "2"}, []string{page.Messages[0].Text, page.Messages[1].Text})
	})
}

// Deduplication IDs retain no more log than their limits allow.
func TestDeduplicationIDsExpire(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: fastRetention})
		cl := adminOf(c, c.Leader())
		put := func(id string) uint64 {
			_, err := cl.Publish(c.RequestContext(), "q", adminapi.Publish{Text: strings.Repeat("x", 1000), DedupID: id})
			require.NoError(t, err)
			return depths(t, cl)["q"]
		}
		require.EqualValues(t, 1, put("first"))
		require.EqualValues(t, 1, put("first"))
		for i := range 10 * segment / 1000 {
			put(fmt.Sprint(i))
		}
		_, err := cl.Purge(c.RequestContext(), "q", nil)
		require.NoError(t, err)
		awaitLogBelow(c, 6*segment) // segments: 1 for IDs, 2 for followers, 2 partial, and concurrent sends
		require.EqualValues(t, 1, put("first"), "it is forgotten")
		c.Converged()
	})
}

// A stored destination header would become the original destination of a moved message. A retry
// would then bypass the routes of that destination.
func TestPublishDoesNotStoreDestinationHeader(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Nodes: 1})
		cl := adminOf(c, c.Healthy())
		_, err := cl.Publish(t.Context(), "a", adminapi.Publish{
			Text:    "x",
			Headers: []adminapi.Header{{Name: "destination", Value: "/queue/orders"}},
		})
		require.NoError(t, err)
		_, err = cl.MoveMessages(t.Context(), "a", adminapi.Move{To: "b", All: true}, nil)
		require.NoError(t, err)
		page, err := cl.Browse(t.Context(), "b", adminapi.Browse{})
		require.NoError(t, err)
		require.Empty(t, page.Messages[0].Header("original-destination"))
	})
}

func TestDeduplicationIDExpiresByAge(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		const window = time.Second
		c := nodetest.Start(t, nodetest.Config{Nodes: 1, Edit: func(cfg *node.Config) {
			cfg.DedupWindow = window
			cfg.RetentionInterval = 5 * time.Millisecond
		}})
		cl := adminOf(c, c.Leader())
		began := time.Now().Truncate(time.Millisecond) // the log stores milliseconds
		c.Until("a resend is stored as a duplicate", func() string {
			_, err := cl.Publish(c.RequestContext(), "q", adminapi.Publish{Text: "x", DedupID: "id"})
			require.NoError(t, err)
			if depths(t, cl)["q"] < 2 {
				return "the ID is retained"
			}
			return ""
		})
		require.GreaterOrEqual(t, time.Since(began), window)
	})
}
