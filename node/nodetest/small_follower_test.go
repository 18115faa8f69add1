package nodetest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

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
			synctest.Sleep(3 * time.Second)
		}
		c.Converged()
		require.Empty(t, c.Events("n3", adminapi.KindSnapshotStarted, adminapi.KindTruncated))

		synctest.Sleep(5 * time.Second)
		end := c.Status(leader).Positions.Append
		synctest.Sleep(10 * time.Second)
		require.Equal(t, end, c.Status(leader).Positions.Append, "compaction ends on an idle cluster")

		c.Stop(leader)
		unread.Send(1)
		unread.ExactlyOnce()
		sendWithID(t, c)
		require.EqualValues(t, 1, c.Queue(c.Leader(), "once").Depth, "the deduplication ID has not expired")
	})
}

func TestIDsOfSmallMessagesDoNotFillASmallerFollower(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c, _ := startWithSmallFollower(t, 3)
		conn := dialLeader(t, c)
		require.NoError(t, conn.Write("SUBSCRIBE", "", "destination:/queue/jobs", "id:1"))
		const rounds, perRound = 48, 250
		body := strings.Repeat("x", 300)
		for round := range rounds {
			for i := range perRound {
				id := fmt.Sprintf("baton-dedup-id:%08d", round*perRound+i)
				require.NoError(t, conn.Write("SEND", body, "destination:/queue/jobs", id))
			}
			for range perRound {
				_, err := conn.Await("MESSAGE")
				require.NoError(t, err)
			}
			synctest.Sleep(time.Second)
		}
		c.Converged()
		require.Empty(t, c.Events("n3", adminapi.KindSnapshotStarted, adminapi.KindTruncated))
	})
}
