package nodetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/nodetest"
)

// All links have a round trip of 600 ms, including those to ZooKeeper.
func TestSlowLinksWithDefaultTimeouts(t *testing.T) {
	for _, protocol := range []string{"plaintext", "TLS"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			memnet.Test(t, func(t *testing.T) { testSlowLinks(t, protocol == "TLS") })
		})
	}
}

func testSlowLinks(t *testing.T, secure bool) {
	_, dirs := issueNodeCertificates(t)
	c := nodetest.New(t, nodetest.Config{Edit: func(cfg *node.Config) {
		cfg.ElectionTimeout = 0
		if secure {
			cfg.TLS = dirs[cfg.ID]
			cfg.Plain = []string{"stomp"}
		}
	}})
	memnet.NetworkOf(t).SetLink("127.0.0.1", "127.0.0.1", memnet.Link{Latency: 300 * time.Millisecond})
	c.StartNodes(c.IDs()...)
	first := c.Healthy()
	orders := c.Traffic("orders")
	orders.Send(3)
	epoch := c.Status(first).Epoch
	lostAtStart := map[string]int{first: c.CountLogLines(first, "quorum lost")} // no probe precedes the first election

	second := c.Followers(first)[1]
	require.NoError(t, c.Transfer(first, second))
	require.Equal(t, second, c.Healthy())

	c.Stop(second)
	orders.Send(3)
	c.StartNodes(second)
	leader := c.Healthy()
	c.Converged()

	synctest.Sleep(5 * time.Second)
	for range 50 {
		synctest.Sleep(200 * time.Millisecond)
		for _, id := range c.IDs() {
			require.Empty(t, c.Status(id).BrokenPaths)
		}
	}
	for _, id := range c.IDs() {
		require.Zero(t, c.CountLogLines(id, "leader cannot serve"))
		require.Equal(t, lostAtStart[id], c.CountLogLines(id, "quorum lost"))
		require.Zero(t, c.CountLogLines(id, "cannot close component"))
	}
	require.Equal(t, epoch+2, c.Status(leader).Epoch, "each change of the leader needs one election")
	orders.ExactlyOnce()
}
