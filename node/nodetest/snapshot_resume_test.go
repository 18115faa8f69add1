package nodetest_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/demo/tcpproxy"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/nodetest"
)

// The link is cut and the follower is stopped during a snapshot transfer, while the log grows and
// is eligible for retention.
func TestSnapshotTransferResumes(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		const size = 100 * segment // of the snapshot, and a little more
		c := nodetest.Start(t, nodetest.Config{
			Links: true,
			Edit: func(cfg *node.Config) {
				fastRetention(cfg)
				cfg.RetainBytes, cfg.CompactBytes = 60*segment, 1<<30
			},
		})
		leader := c.Healthy()
		away := c.Followers(leader)[0]
		c.Stop(away)
		c.Wipe(away)
		fillAndConsume(t, c, "q", 80*segment) // more than is retained
		awaitLogBelow(c, 64*segment)
		fillLog(t, c, "kept", 40*segment)
		link := c.Link(away, leader)
		link.Throttle(float64(size) / 5) // five seconds for all of it
		before := link.State().Bytes
		c.StartNodes(away)

		var done uint64
		c.Until("a third of the snapshot is there", func() string {
			for _, f := range c.Status(leader).Followers {
				if f.Node == away && f.CatchUp != nil {
					done = f.CatchUp.Done - f.CatchUp.From
					if done > size/3 {
						return ""
					}
				}
			}
			return fmt.Sprintf("%d bytes are", done)
		})
		link.Partition(tcpproxy.PartitionReset)
		c.AwaitEvent(leader, adminapi.KindSnapshotFinished, func(e nodetest.Event) bool {
			return contains(e.Text, "will be retried")
		})
		c.Stop(away)
		fillAndConsume(t, c, "kept", segment) // now all of it could go but 60 segments
		fillAndConsume(t, c, "q", 8*segment)
		link.Throttle(0)
		link.Heal()
		c.StartNodes(away)
		c.AwaitEvent(away, adminapi.KindSnapshotFinished, nil)
		c.Converged()
		started := c.Events(away, adminapi.KindSnapshotStarted)
		require.Len(t, started, 2)
		number := func(e nodetest.Event, field string) uint64 {
			n, err := strconv.ParseUint(e.Fields[field], 10, 64)
			require.NoError(t, err)
			return n
		}
		first, second := started[0], started[1]
		require.Equal(t, first.Fields["start"], first.Fields["at"])
		require.Equal(t, first.Fields["start"], second.Fields["start"], "the leader kept it")
		require.GreaterOrEqual(t, number(second, "at"), number(first, "start")+done, "what was there is kept")
		whole := number(second, "end") - number(second, "start")
		require.Less(t, link.State().Bytes-before, whole+whole/5, "nothing was sent twice")
		require.Equal(t, leader, c.Leader())
	})
}
