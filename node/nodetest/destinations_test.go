package nodetest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/broker/route"
	"baton/node/nodetest"
	"baton/node/protocol/stompserver/stomptest"
)

// dialAs connects to the leader with the given client ID.
func dialAs(t *testing.T, c *nodetest.Cluster, id string) *stomptest.Conn {
	t.Helper()
	c.Healthy()
	var all []string
	for _, node := range c.IDs() {
		all = append(all, c.Stomp(node))
	}
	conn, err := stomptest.DialOn(memnet.For(t), all, "client-id:"+id)
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return conn
}

func send(t *testing.T, conn *stomptest.Conn, destination, body string, headers ...string) {
	t.Helper()
	require.NoError(t, conn.Request("SEND", body, append(headers, "destination:"+destination)...))
}

// receiveBodies acknowledges the next n messages and returns their bodies.
func receiveBodies(t *testing.T, conn *stomptest.Conn, n int) (all []string) {
	t.Helper()
	for range n {
		f := message(t, conn)
		all = append(all, string(f.Body))
		require.NoError(t, conn.Request("ACK", "", "id:"+f.Get("ack")))
	}
	return all
}

// Durable subscriptions, virtual topics, composite destinations, wildcards and group order survive
// a failover. State that belongs to a connection does not.
func TestDestinationsSurviveFailover(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		durable := []string{"id:d", "destination:/topic/a.>", "selector:n > 0", "activemq.subscriptionName:s", "ack:client-individual"}
		me := dialAs(t, c, "me")
		require.NoError(t, me.Request("SUBSCRIBE", "", durable...)) // it exists when the leader stops
		orders := []string{"id:v", "destination:/queue/Consumer.X.VirtualTopic.Orders", "ack:client-individual"}
		x := dialLeader(t, c)
		require.NoError(t, x.Request("SUBSCRIBE", "", orders...))
		x.Close()
		p := dialLeader(t, c)
		send(t, p, "/queue/ask", "question", "reply-to:/temp-queue/mine")
		for g := range 3 {
			for i := range 20 {
				send(t, p, "/queue/groups", fmt.Sprint(i), fmt.Sprint("JMSXGroupID:", g))
			}
		}
		me.Close()
		send(t, p, "/topic/a.b,/queue/w.1,/queue/w.2", "before", "n:1")
		send(t, p, "/topic/a.b", "unwanted", "n:0")
		send(t, p, "/topic/VirtualTopic.Orders", "order 1")

		leader := c.Healthy()
		c.Stop(leader)
		p = dialLeader(t, c)
		send(t, p, "/topic/a", "after", "n:2")
		send(t, p, "/topic/VirtualTopic.Orders", "order 2")

		// Durable subscription.
		me = dialAs(t, c, "me")
		require.NoError(t, me.Request("SUBSCRIBE", "", durable...))
		require.Equal(t, []string{"before", "after"}, receiveBodies(t, me, 2))
		require.NoError(t, me.Request("UNSUBSCRIBE", "", "id:d", "activemq.subscriptionName:s"))
		send(t, p, "/topic/a", "too late", "n:3")

		// Virtual topic.
		x = dialLeader(t, c)
		require.NoError(t, x.Request("SUBSCRIBE", "", orders...))
		require.Equal(t, []string{"order 1", "order 2"}, receiveBodies(t, x, 2))

		// Wildcard subscription.
		w := dialLeader(t, c)
		subscribe(t, w, "w.*")
		require.Equal(t, []string{"before", "before"}, receiveBodies(t, w, 2))
		send(t, p, "/queue/w.3", "new")
		require.Equal(t, []string{"new"}, receiveBodies(t, w, 1))

		// Message groups.
		testGroups(t, dialLeader(t, c), dialLeader(t, c))

		// Temporary queue.
		r := dialLeader(t, c)
		subscribe(t, r, "ask")
		to := message(t, r).Get("reply-to")
		send(t, r, to, "answer")
		c.Until("the reply is counted as dropped", func() string {
			if n := c.Status(c.Leader()).Clients.Dropped; n != 1 {
				return fmt.Sprint(n, " messages were dropped")
			}
			return ""
		})
		c.StartNodes(leader)
		c.Converged()
		for _, id := range c.IDs() {
			for _, q := range []string{"w.1", "w.2", "groups", "Consumer.X.VirtualTopic.Orders"} {
				c.Until(q+" is empty on "+id, func() string {
					if n := c.Queue(id, q).Depth; n > 0 {
						return fmt.Sprint(n, " messages are left")
					}
					return ""
				})
			}
		}
	})
}

// testGroups checks that each of three groups of twenty messages goes to one consumer, in order.
func testGroups(t *testing.T, consumers ...*stomptest.Conn) {
	type delivery struct {
		consumer    int
		group, body string
	}
	all := make(chan delivery, 60)
	for i, conn := range consumers {
		subscribe(t, conn, "groups", "activemq.prefetchSize:3")
		go func() {
			// A delivery counts only after the receipt of its ACK, because the test then closes conn.
			var unconfirmed []delivery
			for {
				f, err := conn.Next()
				if err != nil {
					return
				}
				if f.Command == "RECEIPT" && len(unconfirmed) > 0 {
					all <- unconfirmed[0]
					unconfirmed = unconfirmed[1:]
				}
				if f.Command != "MESSAGE" {
					continue
				}
				unconfirmed = append(unconfirmed, delivery{i, f.Get("JMSXGroupID"), string(f.Body)})
				if conn.Write("ACK", "", "id:"+f.Get("ack"), "receipt:asked") != nil {
					return
				}
			}
		}()
	}
	owner, next := map[string]int{}, map[string]int{}
	for range 60 {
		var d delivery
		select {
		case d = <-all:
		case <-time.After(nodetest.WaitTimeout):
			t.Fatalf("deliveries stopped at %v", next)
		}
		if _, ok := owner[d.group]; !ok {
			owner[d.group] = d.consumer
		}
		require.Equal(t, owner[d.group], d.consumer, "group %s", d.group)
		require.Equal(t, fmt.Sprint(next[d.group]), d.body, "group %s", d.group)
		next[d.group]++
	}
	require.Len(t, owner, 3)
}

func TestSelectorAwareGroupSurvivesFailover(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		checkSelectorAwareGroup(t, func(c *nodetest.Cluster) { c.Stop(c.Healthy()) })
	})
}

// An isolated leader disconnects its consumers, and its proposals commit when it has a quorum again.
// It must not propose the removal of their selectors.
func TestSelectorAwareGroupSurvivesSuspension(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		checkSelectorAwareGroup(t, func(c *nodetest.Cluster) {
			leader := c.Healthy()
			followers := c.Followers(leader)
			c.StopZooKeeper()
			c.Stop(followers...)
			c.AwaitEvent(leader, adminapi.KindNoQuorum, func(e nodetest.Event) bool {
				return contains(e.Text, "is isolated")
			})
			c.StartZooKeeper()
			c.StartNodes(followers...)
		})
	})
}

// checkSelectorAwareGroup checks that a group keeps the messages for a consumer that an outage has
// disconnected.
func checkSelectorAwareGroup(t *testing.T, outage func(*nodetest.Cluster)) {
	routes, err := route.Parse([]byte(`routes: [{from: /topic/vt.>, to: ["/queue/P.*.{name}"], selector-aware: true}]`))
	require.NoError(t, err)
	c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) { cfg.Routes = routes }})
	group := []string{"id:g", "destination:/queue/P.g.vt.a", "ack:client-individual"}
	require.NoError(t, dialLeader(t, c).Request("SUBSCRIBE", "", append(group, "selector:color = 'red'")...))

	outage(c)
	p := dialLeader(t, c)
	send(t, p, "/topic/vt.a", "blue", "color:blue")
	send(t, p, "/topic/vt.a", "red", "color:red")
	send(t, p, "/queue/P.g.vt.a", "end")
	require.NoError(t, p.Request("SUBSCRIBE", "", group...))
	require.Equal(t, []string{"red", "end"}, receiveBodies(t, p, 2))
}
