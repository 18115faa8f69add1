package nodetest_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/health"
	"baton/node/nodetest"
	"baton/store/vfs"
)

// addSubscriptions creates n offline durable subscriptions to /topic/t.
func addSubscriptions(t *testing.T, c *nodetest.Cluster, n int) {
	conn := dialAs(t, c, "app")
	for i := range n {
		require.NoError(t, conn.Request("SUBSCRIBE", "", "destination:/topic/t", fmt.Sprint("id:", i),
			fmt.Sprint("activemq.subscriptionName:", i)))
	}
	require.NoError(t, conn.Request("DISCONNECT", ""))
}

func indexWrites(op vfs.Op) bool {
	return op.Mutates() && filepath.Base(filepath.Dir(op.Name)) == "index"
}

// Producers cannot run ahead of the leader's index. A follower with a slow index stops appending, and the
// other nodes continue without it.
func TestUnappliedWorkIsBounded(t *testing.T) {
	// Real time: the stalled disk blocks the holder of a mutex, which stops a virtual clock.
	skipUnlessLong(t)
	const subscriptions, referenceBytes = 500, 30
	for role, mostCopies := range map[string]uint64{"leader": 100_000, "follower": 250_000} {
		t.Run(role, func(t *testing.T) {
			disks := &stallableDisks{}
			messages := int(mostCopies+200_000) / subscriptions
			c := nodetest.Start(t, nodetest.Config{Edit: disks.edit})
			slow := c.Healthy()
			if role == "follower" {
				slow = c.Followers(slow)[0]
			}
			addSubscriptions(t, c, subscriptions)
			release := disks.stall(slow, indexWrites)
			defer release()
			conn := dialLeader(t, c)
			sent := make(chan error, 1)
			go func() {
				var err error
				for i := 0; i < messages && err == nil; i++ {
					err = conn.Request("SEND", "x", "destination:/topic/t")
				}
				sent <- err
			}()
			c.Until("the producer is blocked or done", func() string {
				if s := c.Status(slow); len(sent) == 0 && (role == "follower" || s.ApplyLagMS < 1500) {
					return "it is still sending"
				}
				return ""
			})
			p := c.Status(slow).Positions
			require.Less(t, p.Append-p.Applied, mostCopies*referenceBytes)
			release()
			require.NoError(t, <-sent)
			c.Converged()
		})
	}
}

// References fill the log, but neither expire deduplication IDs nor make the IDs retain the log. Other
// traffic shortens the window, and the status says so.
func TestFanOutKeepsDeduplicationWindow(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			fastRetention(cfg)
			cfg.DedupCount, cfg.DedupBytes = 200, 4*segment
			// This raises Config.ResendTime, so that an expiry by count is too early at any send rate.
			cfg.QuorumTimeout = node.DefaultDedupWindow
		}})
		leader := c.Healthy()
		addSubscriptions(t, c, 100)
		conn := dialLeader(t, c)
		pay := func() uint64 {
			send(t, conn, "/queue/payments", "x", "baton-dedup-id:payment")
			_, err := adminOf(c, leader).Browse(t.Context(), "payments", adminapi.Browse{}) // waits for the index
			require.NoError(t, err)
			return c.Queue(leader, "payments").Depth
		}
		pay()
		first := c.Status(leader).Positions.Append
		for i := range 100 {
			send(t, conn, "/topic/t", "x", fmt.Sprint("baton-dedup-id:", i))
		}
		for i := range 100 {
			require.NoError(t, adminOf(c, leader).Unsubscribe(t.Context(), "app", fmt.Sprint(i), 0))
		}
		c.Until("the first send is trimmed", func() string {
			if start := c.Status(leader).Positions.Start; start < first {
				return fmt.Sprint("the log starts at ", start)
			}
			return ""
		})
		require.EqualValues(t, 1, pay())
		require.Nil(t, c.Status(leader).ShortDedupWindow)

		// An ID that was moved expires later, so the number of sends until the first expiry varies.
		sent := 0
		c.Until("the status reports the short window", func() string {
			for range 50 {
				send(t, conn, "/queue/other", "x", fmt.Sprint("baton-dedup-id:", sent))
				sent++
			}
			s := c.Status(leader)
			if slices.ContainsFunc(health.FindLocal(&s), func(p health.Problem) bool {
				return p.Kind == health.DedupWindowShort && strings.Contains(p.Remedy, "--dedup-count")
			}) {
				return ""
			}
			return "it does not"
		})
		c.Converged()
	})
}
