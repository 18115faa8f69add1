package nodetest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/nodetest"
)

func TestSTOMPMessagesAreNonPersistentInActiveMQMode(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Nodes: 1, Edit: func(cfg *node.Config) { cfg.Like = "activemq" }})
		conn := dialLeader(t, c)
		send(t, conn, "/queue/kept", "unmarked")
		for _, headers := range [][]string{nil, {"persistent:false"}, {"persistent:true"}} {
			send(t, conn, "/queue/replies", "late", append(headers, "expires:"+unixMilli(50*time.Millisecond))...)
		}
		c.Until("the replies expire", func() string {
			if c.Queue("n1", "replies").Expired < 3 {
				return "not all replies have expired"
			}
			return ""
		})
		c.StopAll()
		c.StartNodes("n1")

		conn = dialLeader(t, c)
		require.EqualValues(t, 1, c.Queue("n1", "ActiveMQ.DLQ").Depth, "only the persistent reply is dead-lettered")
		subscribe(t, conn, "kept", "selector:JMSDeliveryMode = 'NON_PERSISTENT'")
		m := message(t, conn)
		require.Equal(t, "unmarked", string(m.Body), "a non-persistent message survives a restart")
		require.Empty(t, m.Get("persistent"))
	})
}
