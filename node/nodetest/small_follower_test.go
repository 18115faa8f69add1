package nodetest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
)

// An unread queue and a deduplication ID retain the start of the log, while other messages are consumed at once.
func TestConsumedMessagesDoNotFillASmallerFollower(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c, orders := startWithSmallFollower(t, 3)
		leader := c.Leader()
		unread := c.Traffic("unread").Padded(orderBytes)
		unread.Send(20)
		sendWithID(t, c)
		const ordersPerRound = 8
		for range 2 * smallDiskOrders / ordersPerRound {
			orders.Send(ordersPerRound)
			orders.Drain()
			batontest.AdvanceClock(3 * time.Second)
		}
		c.Converged()
		require.Empty(t, c.Events("n3", adminapi.KindSnapshotStarted, adminapi.KindTruncated))

		batontest.AdvanceClock(5 * time.Second)
		end := c.Status(leader).Positions.Append
		batontest.AdvanceClock(10 * time.Second)
		require.Equal(t, end, c.Status(leader).Positions.Append, "compaction ends on an idle cluster")

		c.Stop(leader)
		unread.Send(1)
		unread.ExactlyOnce()
		sendWithID(t, c)
		require.EqualValues(t, 1, c.Queue(c.Leader(), "once").Depth, "the deduplication ID has not expired")
	})
}

// Moved IDs must not cause compaction, which would move them again.
func TestManyDeduplicationIDsOnASmallerFollower(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	for name, x := range map[string]struct{ unread, ids, idBytes, bodyBytes int }{
		"short IDs of small messages": {ids: 12_000, idBytes: 8, bodyBytes: 300},
		"long IDs beside a backlog":   {unread: 50, ids: 1500, idBytes: 250, bodyBytes: 800},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c, _ := startWithSmallFollower(t, 3)
			leader := c.Leader()
			c.Traffic("unread").Padded(orderBytes).Send(x.unread)
			conn := dialLeader(t, c)
			require.NoError(t, conn.Write("SUBSCRIBE", "", "destination:/queue/jobs", "id:1"))
			const perRound = 250
			body := strings.Repeat("x", x.bodyBytes)
			for round := range x.ids / perRound {
				for i := range perRound {
					id := fmt.Sprintf("baton-dedup-id:%0*d", x.idBytes, round*perRound+i)
					require.NoError(t, conn.Write("SEND", body, "destination:/queue/jobs", id))
				}
				for range perRound {
					_, err := conn.Await("MESSAGE")
					require.NoError(t, err)
				}
				batontest.AdvanceClock(time.Second)
			}

			batontest.AdvanceClock(20 * time.Second)
			end := c.Status(leader).Positions.Append
			batontest.AdvanceClock(10 * time.Second)
			require.Equal(t, end, c.Status(leader).Positions.Append, "compaction ends on an idle cluster")
			c.Converged()
			if x.unread == 0 {
				require.Empty(t, c.Events("n3", adminapi.KindSnapshotStarted, adminapi.KindTruncated))
			}
		})
	}
}
