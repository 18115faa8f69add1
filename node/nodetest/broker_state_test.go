package nodetest_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/nodetest"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver/stomptest"
)

// dialLeader connects to the leader, and closes the connection when the test ends.
func dialLeader(t *testing.T, c *nodetest.Cluster) *stomptest.Conn {
	t.Helper()
	c.Healthy()
	var all []string
	for _, id := range c.IDs() {
		all = append(all, c.Stomp(id))
	}
	conn, err := stomptest.DialOn(memnet.For(t), all)
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return conn
}

func subscribe(t *testing.T, conn *stomptest.Conn, queue string, headers ...string) {
	t.Helper()
	require.NoError(t, conn.Request("SUBSCRIBE", "", append([]string{
		"id:" + queue,
		"destination:/queue/" + queue,
		"ack:client-individual",
	}, headers...)...))
}

func message(t *testing.T, conn *stomptest.Conn) *stomp.Frame {
	t.Helper()
	f, err := conn.Next()
	require.NoError(t, err)
	require.Equal(t, "MESSAGE", f.Command, f.Get("message"))
	return f
}

func unixMilli(d time.Duration) string {
	return strconv.FormatInt(time.Now().Add(d).UnixMilli(), 10)
}

// Redelivery counts, scheduled messages, deduplication IDs and dead letters are in the log, so they
// survive a failover.
func TestBrokerStateSurvivesFailover(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		conn := dialLeader(t, c)
		for _, id := range []string{"a", "b"} {
			require.NoError(t, conn.Request("SEND", id, "destination:/queue/ids", "baton-dedup-id:"+id))
		}
		const scheduled = 40
		for i := range scheduled { // due before, during and after the failover
			delay := fmt.Sprintf("AMQ_SCHEDULED_DELAY:%d", 100+i*50)
			require.NoError(t, conn.Request("SEND", fmt.Sprint(i), "destination:/queue/later", delay))
		}
		require.NoError(t, conn.Request("SEND", "x", "destination:/queue/returned", "priority:7"))
		require.NoError(t, conn.Request("SEND", "short", "destination:/queue/short", "expires:"+unixMilli(2*time.Second)))
		subscribe(t, conn, "returned")
		require.NoError(t, conn.Request("NACK", "", "id:"+message(t, conn).Get("ack")))
		again := message(t, conn)
		require.Equal(t, "2", again.Get("JMSXDeliveryCount"))
		require.NoError(t, conn.Request("NACK", "", "id:"+again.Get("ack")))
		conn.Close()
		// Redelivery counts are written asynchronously. This receipt shows that the count is committed.
		conn = dialLeader(t, c)
		subscribe(t, conn, "returned")
		require.Equal(t, "3", message(t, conn).Get("JMSXDeliveryCount"))
		require.NoError(t, conn.Request("SEND", "marker", "destination:/queue/marker"))

		leader := c.Healthy()
		c.Stop(leader)
		next := dialLeader(t, c)

		// Redelivery counts.
		subscribe(t, next, "returned")
		f := message(t, next)
		require.Equal(t, []string{"x", "true", "7"}, []string{string(f.Body), f.Get("redelivered"), f.Get("priority")})
		require.Equal(t, "3", f.Get("JMSXDeliveryCount"), "the old leader's end does not count")
		require.NoError(t, next.Request("ACK", "", "id:"+f.Get("ack")))

		// Deduplication IDs.
		for _, id := range []string{"a", "b", "c"} {
			require.NoError(t, next.Request("SEND", id, "destination:/queue/ids", "baton-dedup-id:"+id))
		}
		require.NoError(t, next.Request("SEND", "last", "destination:/queue/ids"))
		c.Until("the queue has what was sent", func() string {
			if q := c.Queue(c.Leader(), "ids"); q.Enqueued != 4 {
				return fmt.Sprint(q.Enqueued, " of 4")
			}
			return ""
		})

		// Scheduled messages.
		subscribe(t, next, "later")
		seen := map[string]int{}
		for range scheduled {
			f := message(t, next)
			seen[string(f.Body)]++
			require.NoError(t, next.Request("ACK", "", "id:"+f.Get("ack")))
		}
		require.Len(t, seen, scheduled, "each once")
		require.EqualValues(t, scheduled, c.Queue(c.Leader(), "later").Enqueued)

		// Message expiry.
		subscribe(t, next, "DLQ")
		f = message(t, next)
		require.Equal(t, []string{"short", "/queue/short"}, []string{string(f.Body), f.Get("original-destination")})
		c.StartNodes(leader)
		c.Converged()
		for _, id := range c.IDs() {
			require.EqualValues(t, 1, c.Queue(id, "DLQ").Depth, id)
		}
	})
}
