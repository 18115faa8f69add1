package stompserver_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

// subscribeDurable subscribes to a topic with the durable name "sub".
func (c *client) subscribeDurable(destination string, headers ...string) {
	c.t.Helper()
	c.listen("d", destination, append([]string{"activemq.subscriptionName:sub"}, headers...)...)
}

func (c *client) leave() {
	c.t.Helper()
	c.frame("DISCONNECT", "receipt:bye")
	c.wantReceipt("bye")
	c.wantClosed()
}

func TestDurableSubscription(t *testing.T) {
	for _, version := range []string{"1.0", "1.1", "1.2"} {
		memnet.Run(t, version, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := startServer(t, log)
			c := dial(t, address, version, "client-id:me")
			p := dial(t, address, "1.2")
			p.post("/topic/a.b", "too early")
			c.subscribeDurable("/topic/a.>")
			p.post("/topic/a.b", "1")
			f := c.wantBodies("1")[0]
			require.Equal(t, "/topic/a.b", f.Get("destination"))
			eventually(t, "its ack", func() bool { return log.Queues()[0].Depth == 0 })
			c.leave()
			p.post("/topic/a", "2", "x:y")
			p.post("/topic/other", "not for it")
			p.post("/topic/a.c", "3", "priority:9")

			// The subscription survives a failover.
			_, address = startServer(t, log)
			c, p = dial(t, address, version, "client-id:me"), dial(t, address, "1.2")
			proposed := log.Proposed()
			c.subscribeDurable("/topic/a.>", "ack:client-individual")
			require.Equal(t, proposed, log.Proposed(), "nothing is written for a subscription that is there")
			c.wantFrom("/topic/a.c", "3")
			f = c.wantBodies("2")[0]
			require.Equal(t, "y", f.Get("x"))
			c.leave() // unacknowledged messages are redelivered

			c = dial(t, address, version, "client-id:me")
			c.subscribeDurable("/topic/a.>")
			c.wantBodies("3", "2")
			c.frame("UNSUBSCRIBE", "id:d", "activemq.subscriptionName:sub", "receipt:u")
			c.wantReceipt("u")
			p.post("/topic/a", "4")
			synctest.Wait()
			require.Zero(t, len(log.Queues()), "its queue is deleted")
			c.subscribeDurable("/topic/a.>")
			c.wantSilence()
		})
	}
}

func TestDurableSubscriptionHasOneConsumer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		a := dial(t, address, "1.2", "client-id:me")
		p := dial(t, address, "1.2")
		other := dial(t, address, "1.2", "client-id:other")
		a.subscribeDurable("/topic/t")
		other.subscribeDurable("/topic/t")
		a.frame("SUBSCRIBE", "id:1", "destination:/topic/t", "activemq.subscriptionName:sub", "receipt:r")
		require.Equal(t, "r", a.wantError("is in use").Get("receipt-id"))
		a.frame("UNSUBSCRIBE", "id:1", "activemq.subscriptionName:sub")
		a.wantError("is in use")
		p.post("/topic/t", "1")
		a.wantBodies("1")
		other.wantBodies("1")
		eventually(t, "acks", func() bool { return log.Queues()[0].Depth+log.Queues()[1].Depth == 0 })
		a.frame("UNSUBSCRIBE", "id:d", "receipt:u")
		a.wantReceipt("u")
		p.post("/topic/t", "2")
		a.subscribeDurable("/topic/t")
		a.wantBodies("2")
		a.leave()
		a = dial(t, address, "1.2", "client-id:me")
		a.frame("UNSUBSCRIBE", "activemq.subscriptionName:sub", "id:d", "receipt:u")
		a.wantReceipt("u")
		a.frame("UNSUBSCRIBE", "activemq.subscriptionName:sub", "id:d", "receipt:u")
		a.wantError("no durable subscription")
	})
}

// Changing the topic or selector of a durable subscription discards its messages.
func TestDurableSubscriptionChanges(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		p := dial(t, address, "1.2")
		for i, change := range [][]string{
			{"/topic/t"},
			{"/topic/t", "selector:n > 1"},
			{"/topic/u", "selector:n > 1"},
			{"/topic/u", "activemq.noLocal:true", "selector:n > 1"},
		} {
			c := dial(t, address, "1.2", "client-id:me")
			c.subscribeDurable(change[0], change[1:]...)
			c.wantSilence()
			p.post(change[0], fmt.Sprint("low", i), "n:1")
			p.post(change[0], fmt.Sprint("high", i), "n:2")
			if i == 0 {
				c.wantBodies("low0")
			}
			c.wantBodies(fmt.Sprint("high", i))
			if i == 3 {
				c.post(change[0], "own", "n:3")
				c.wantSilence()
			}
			c.leave()
			p.post(change[0], fmt.Sprint("left", i), "n:2")
		}
		synctest.Wait()
		require.EqualValues(t, 1, len(log.Queues()), "the old queues are deleted")
		c := dial(t, address, "1.2", "client-id:me")
		c.subscribeDurable("/topic/u", "activemq.noLocal:true", "selector:n > 1")
		c.wantBodies("left3")
	})
}

func TestDurableSubscriptionSurvivesChangeOfSelectorPrefix(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		c := dial(t, address, "1.2", "client-id:me")
		c.subscribeDurable("/topic/t", "selector:n > 1")
		c.leave()
		dial(t, address, "1.2").post("/topic/t", "kept", "n:2")
		c = dial(t, address, "1.2", "client-id:me")
		c.subscribeDurable("/topic/t", `selector:convert_string_expressions\cn > 1`)
		c.wantBodies("kept")
	})
}

func TestCompositeDurableSubscription(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const topics = "/topic/a,/topic/b.*,/topic/*.c"
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2", "client-id:me")
		c.subscribeDurable(topics)
		c.leave()

		var b *broker.Broker
		_, address = startServer(t, log, func(c *config) { b = c.Broker }) // a new leader loads the subscription
		c = dial(t, address, "1.2", "client-id:me")
		for _, name := range []string{"b.c", "other", "a", "b.x"} {
			c.post("/topic/"+name, name)
		}
		c.subscribeDurable(topics)
		require.Equal(t, "/topic/a", c.wantBodies("b.c", "a", "b.x")[1].Get("destination"))
		require.Equal(t, topics, b.Admin().DurableSubscriptions()[0].Destination)
		for _, topic := range b.Admin().Topics() {
			require.NotContains(t, topic.Name, ",")
		}
	})
}

func TestDurableRefusals(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2", "client-id:me")
		nobody := dial(t, address, "1.2")
		for _, x := range []struct {
			c            *client
			headers, why string
		}{
			{nobody, "/topic/t", "requires a client ID"},
			{c, "/queue/q", "requires topics"},
			{c, "/topic/t,/queue/u", "requires topics"},
			{c, "/temp-topic/t", "requires topics"},
			{c, "/topic/t,/topic/" + strings.Repeat("x", destination.NameMax), "limit 1024"},
		} {
			x.c.frame("SUBSCRIBE", "id:1", "destination:"+x.headers, "activemq.subscriptionName:s", "receipt:r")
			require.Equal(t, "r", x.c.wantError(x.why).Get("receipt-id"))
		}
		c.frame("SUBSCRIBE", "id:1", "destination:/topic/t", "activemq.subscriptionName: ")
		c.wantError("is empty")
		c.frame("SUBSCRIBE", "id:1", "destination:/topic/t", "activemq.subscriptionName:a\\nb")
		c.wantError("control character")
		log.FailProposals(broker.ErrNoQuorum)
		c.frame("SUBSCRIBE", "id:1", "destination:/topic/t", "activemq.subscriptionName:s", "receipt:r")
		require.Equal(t, "r", c.wantError("no quorum").Get("receipt-id"))
		log.FailProposals(nil)
		c.subscribeDurable("/topic/t") // the client can retry
	})
}

// A transaction stores its messages for durable subscriptions and queues in one batch.
func TestDurableInTransaction(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2", "client-id:me")
		p := dial(t, address, "1.2")
		c.subscribeDurable("/topic/t", "ack:client")
		p.frame("BEGIN", "transaction:x")
		p.raw("SEND\ndestination:/topic/t,/queue/q\ntransaction:x\n\n1\x00")
		c.wantSilence()
		before := log.Proposed()
		p.frame("COMMIT", "transaction:x", "receipt:c")
		p.wantReceipt("c")
		require.Equal(t, before+1, log.Proposed())
		require.Equal(t, "/topic/t,/queue/q", c.wantBodies("1")[0].Get("original-destination"))
		require.Equal(t, 1, log.Depth("q"))

		// A message that commits after the subscription was deleted is eventually removed.
		p.frame("BEGIN", "transaction:y")
		p.raw("SEND\ndestination:/topic/t\ntransaction:y\n\n2\x00")
		p.wantSilence()
		c.frame("UNSUBSCRIBE", "id:d", "activemq.subscriptionName:sub", "receipt:u")
		c.wantReceipt("u")
		synctest.Wait()
		require.EqualValues(t, 1, len(log.Queues()), "its queue is deleted")
		p.frame("COMMIT", "transaction:y", "receipt:c")
		p.wantReceipt("c")
		synctest.Wait()
		require.EqualValues(t, 1, len(log.Queues()), "its queue is deleted again")
	})
}

// If a leader fails while it deletes a durable subscription, the next leader removes the remaining
// queue.
func TestAbandonedQueuesAreRemoved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		s, address := startServer(t, log)
		c := dial(t, address, "1.2", "client-id:me")
		c.subscribeDurable("/topic/t", "ack:client", "activemq.prefetchSize:1")
		for i := range 5 {
			c.post("/topic/t", fmt.Sprint(i), fmt.Sprint("priority:", i))
		}
		c.frame("UNSUBSCRIBE", "id:d", "receipt:u")
		for {
			f, err := c.Next()
			require.NoError(t, err)
			if f.Command == "RECEIPT" {
				break
			}
		}
		require.Len(t, log.Queues(), 5)
		log.Hold()
		c.frame("UNSUBSCRIBE", "id:d", "activemq.subscriptionName:sub", "receipt:u")
		synctest.Wait()
		require.EqualValues(t, 1, log.Waiting(), "the proposal")
		log.Commit(1) // commit only the unsubscribe record
		c.wantReceipt("u")
		s.Close("the leader dies")
		for log.Fail(1, broker.ErrClosed) {
		}
		require.Len(t, log.Queues(), 5)
		log.Release()
		_, address = startServer(t, log)
		synctest.Wait()
		require.Zero(t, len(log.Queues()), "its queues are deleted")
		c = dial(t, address, "1.2", "client-id:me")
		c.subscribeDurable("/topic/t")
		c.wantSilence()
	})
}

// Dead letters of a durable subscription name their topic, and follow the topic's policy.
func TestDurableSubscriptionDeadLetters(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log, func(c *config) {
			c.Broker.Close()
			c.Broker = log.Broker(t, func(b *broker.Config) {
				p := policy.Default()
				p.Redelivery.Nack = policy.NackDeadLetter
				b.Policies = policy.Table{{Match: destination.Destination{Kind: destination.Topic, Name: "t"}, Policy: p}}
			})
		})
		c := dial(t, address, "1.2", "client-id:me")
		p := dial(t, address, "1.2")
		c.subscribeDurable("/topic/t", "ack:client-individual")
		p.post("/topic/t", "1")
		c.frame("NACK", "id:"+c.wantBodies("1")[0].Get("ack"))
		p.listen("dlq", "/queue/DLQ")
		f := p.wantBodies("1")[0]
		require.Equal(t, "/queue/DLQ", f.Get("destination"))
		require.Equal(t, "/topic/t", f.Get("original-destination"))
	})
}

// Each consumer group of a virtual topic receives every message once, including those published
// while it was offline.
func TestVirtualTopic(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		p := dial(t, address, "1.2")
		p.post("/topic/VirtualTopic.Orders", "before")
		a1 := dial(t, address, "1.2")
		a2 := dial(t, address, "1.2")
		b := dial(t, address, "1.2")
		a1.listen("1", "/queue/Consumer.A.VirtualTopic.Orders")
		a2.listen("1", "/queue/Consumer.A.VirtualTopic.Orders")
		b.listen("1", "/queue/Consumer.B.VirtualTopic.Orders,/topic/VirtualTopic.>")
		a1.wantSilence() // both subscriptions are now active
		a2.wantSilence()
		p.post("/topic/VirtualTopic.Orders", "1")
		p.post("/topic/VirtualTopic.Orders", "2")
		require.Equal(t, "/topic/VirtualTopic.Orders", a1.wantBodies("1")[0].Get("original-destination"))
		a2.wantFrom("/queue/Consumer.A.VirtualTopic.Orders", "2")
		for range 4 {
			b.want("MESSAGE")
		}
		eventually(t, "acks", func() bool {
			return log.Depth("Consumer.A.VirtualTopic.Orders")+log.Depth("Consumer.B.VirtualTopic.Orders") == 0
		})
		for _, c := range []*client{a1, a2, b} {
			c.leave()
		}
		_, address = startServer(t, log) // after a failover
		p = dial(t, address, "1.2")
		p.post("/topic/VirtualTopic.Orders", "3")
		require.Equal(t, 1, log.Depth("Consumer.A.VirtualTopic.Orders"))
		require.Equal(t, 1, log.Depth("Consumer.B.VirtualTopic.Orders"))
		require.Zero(t, log.Depth("VirtualTopic.Orders"))
	})
}

func TestVirtualTopicWildcards(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		p := dial(t, address, "1.2")
		c.listen("1", "/queue/Consumer.A.VirtualTopic.x.>")
		p.post("/topic/VirtualTopic.x.first", "0")
		f := c.wantBodies("0")[0]
		require.Equal(t, "/queue/Consumer.A.VirtualTopic.x.>", f.Get("destination"))
		require.Equal(t, "/topic/VirtualTopic.x.first", f.Get("original-destination"))
		c.leave()
		c = dial(t, address, "1.2")
		c.listen("1", "/queue/Consumer.A.VirtualTopic.x.*,/queue/Consumer.A.VirtualTopic.x.y,/queue/Consumer.*.VirtualTopic.x.y")
		c.leave()

		_, address = startServer(t, log) // after a failover
		p = dial(t, address, "1.2")
		p.post("/queue/Consumer.B.VirtualTopic.x.y", "moved here")
		for _, topic := range []string{"x.y", "x.z", "other"} {
			p.post("/topic/VirtualTopic."+topic, "1")
		}
		for queue, n := range map[string]int{
			"A.VirtualTopic.x.y":   1,
			"A.VirtualTopic.x.*":   2,
			"A.VirtualTopic.x.z":   0,
			"A.VirtualTopic.other": 0,
			"B.VirtualTopic.x.y":   2,
			"*.VirtualTopic.x.y":   1,
		} {
			require.Equal(t, n, log.Depth("Consumer."+queue), queue)
		}
	})
}
