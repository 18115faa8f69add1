package stompserver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
)

// A send to a composite destination is atomic.
func TestCompositeSend(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		c.listen("t", "/topic/t")
		before := log.Proposed()
		c.post("/queue/a,/topic/t , /queue/b,/queue/a", "1", "x:y")
		require.Equal(t, before+1, log.Proposed())
		c.wantFrom("/topic/t", "1")
		require.Equal(t, 1, log.Depth("a"))
		require.Equal(t, 1, log.Depth("b"))
		c.listen("a", "/queue/a")
		f := c.wantBodies("1")[0]
		require.Equal(t, "/queue/a", f.Get("destination"))
		require.Equal(t, "/queue/a,/topic/t,/queue/b", f.Get("original-destination"))
		require.Equal(t, "y", f.Get("x"))

		log.FailProposals(broker.ErrNoQuorum)
		c.frame("SEND", "destination:/queue/a,/topic/t", "receipt:r")
		c.wantError("no quorum")
		log.FailProposals(nil)
		c.wantSilence()
	})
}

func TestCompositeSubscribe(t *testing.T) {
	for _, mode := range []string{"auto", "client", "client-individual"} {
		memnet.Run(t, mode, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := startServer(t, log)
			c := dial(t, address, "1.2")
			p := dial(t, address, "1.2")
			p.publish("a", "a0")
			c.listen("1", "/queue/a,/topic/t,/queue/b,/temp-queue/x", "ack:"+mode)
			c.wantFrom("/queue/a", "a0")
			p.post("/queue/b", "b0")
			c.wantFrom("/queue/b", "b0")
			p.post("/topic/t", "t0")
			c.wantFrom("/topic/t", "t0")
			c.post("/temp-queue/x", "x0")
			f := c.wantBodies("x0")[0]
			require.Equal(t, "/temp-queue/x", f.Get("destination"))
			p.publish("a", "a1")
			last := c.wantBodies("a1")[0]
			switch mode {
			case "client": // the acknowledgement is cumulative
				c.ack(f, "receipt:a")
				c.wantReceipt("a")
				require.Equal(t, 1, log.Depth("a"))
				require.Zero(t, log.Depth("b"))
			case "client-individual":
				c.ack(last, "receipt:a")
				c.wantReceipt("a")
				require.Equal(t, 1, log.Depth("a"))
				require.Equal(t, 1, log.Depth("b"))
			default:
				eventually(t, "acks", func() bool { return log.Depth("a")+log.Depth("b") == 0 })
			}
			c.frame("UNSUBSCRIBE", "id:1", "receipt:u")
			c.wantReceipt("u")
			p.post("/queue/a,/topic/t", "later")
			c.wantSilence()
		})
	}
}

// The prefetch applies to the whole subscription, not to each queue.
func TestPrefetchSpansCompositeQueues(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		p := dial(t, address, "1.2")
		for i := range 20 {
			p.publish(fmt.Sprint("q.", i), fmt.Sprint(i, "a"), fmt.Sprint(i, "b"))
		}
		c := dial(t, address, "1.2")
		c.listen("1", "/queue/q.*", "ack:client-individual", "activemq.prefetchSize:3")
		var all []string
		for range 40 {
			f := c.want("MESSAGE")
			all = append(all, string(f.Body))
			if len(all) == 3 {
				break
			}
		}
		c.wantSilence()
		c.frame("UNSUBSCRIBE", "id:1", "receipt:u")
		c.wantReceipt("u")
		c.listen("1", "/queue/q.*", "ack:client", "activemq.prefetchSize:3")
		all = nil
		for len(all) < 40 {
			f := c.want("MESSAGE")
			all = append(all, string(f.Body))
			if len(all)%3 == 0 {
				c.ack(f)
			}
		}
		slices.Sort(all)
		require.Len(t, slices.Compact(all), 40, "everything came once")
	})
}

func TestWildcardSubscribe(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		p := dial(t, address, "1.2")
		p.publish("orders.eu", "before")
		for _, version := range []string{"1.0", "1.1", "1.2"} {
			t.Log(version)
			c := dial(t, address, version)
			c.listen("1", "/queue/orders.>,/queue/orders.eu", "ack:client-individual")
			if version == "1.0" {
				f := c.wantBodies("before")[0]
				require.Equal(t, "/queue/orders.eu", f.Get("destination"))
				c.frame("ACK", "message-id:"+f.Get("message-id"), "receipt:a")
				c.wantReceipt("a")
			}
			name := "orders.new.v" + version[2:]
			p.publish(name, "1") // this creates a new queue
			f := c.wantBodies("1")[0]
			require.Equal(t, "/queue/"+name, f.Get("destination"))
			p.publish("other", version)
			c.wantSilence()
			if version == "1.2" {
				c.ack(f, "receipt:a")
			} else {
				c.frame("ACK", "subscription:1", "message-id:"+f.Get("message-id"), "receipt:a")
			}
			c.wantReceipt("a")
			c.Socket.Close()
		}
		require.Zero(t, log.Depth("orders.eu"))
		require.Equal(t, 3, log.Depth("other"))
	})
}

// A rollback restores the messages of a wildcard consumer to the unacknowledged state.
func TestWildcardTransaction(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		c.publish("a.1", "1")
		c.publish("a.2", "2")
		c.listen("1", "/queue/a.*", "ack:client", "activemq.prefetchSize:2")
		c.want("MESSAGE")
		second := c.want("MESSAGE")
		for _, end := range []string{"ABORT", "COMMIT"} {
			c.frame("BEGIN", "transaction:t")
			c.ack(second, "transaction:t")
			c.frame(end, "transaction:t", "receipt:"+end)
			c.wantReceipt(end)
		}
		require.Zero(t, log.Depth("a.1")+log.Depth("a.2"))
	})
}

// A wildcard consumer does not prevent the removal of unused queues.
func TestWildcardDoesNotRetainUnusedQueues(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		var b *broker.Broker
		_, address := startServer(t, log, func(c *config) { b = c.Broker })
		c := dial(t, address, "1.2")
		c.listen("1", "/queue/>")
		for range 3 {
			o := dial(t, address, "1.2")
			o.listen("1", "/queue/brief.x")
			synctest.Wait()
			require.EqualValues(t, 1, len(b.Admin().Snapshot()), "the queue is there")
			o.frame("UNSUBSCRIBE", "id:1", "receipt:u")
			o.wantReceipt("u")
			synctest.Wait()
			require.Zero(t, len(b.Admin().Snapshot()), "the queue is gone")
		}
		o := dial(t, address, "1.2")
		o.publish("brief.x", "1")
		c.wantFrom("/queue/brief.x", "1")
	})
}

// Copies of a message share its ID. Each ACK with that ID acknowledges one copy, also in a
// transaction.
func TestEachAckSettlesOneCopy(t *testing.T) {
	for _, version := range []string{"1.0", "1.1"} {
		for _, transaction := range []string{"", "tx"} {
			for _, order := range []string{"xyxy", "xyyx", "xxyy"} {
				memnet.Run(t, version+transaction+order, func(t *testing.T) {
					log := brokertest.NewLog()
					_, address := startServer(t, log)
					c := dial(t, address, version)
					ack := []string{"receipt:a"}
					if version == "1.0" { // one subscription for each queue
						c.frame("SUBSCRIBE", "destination:/queue/a", "ack:client-individual")
						c.frame("SUBSCRIBE", "destination:/queue/b", "ack:client-individual")
					} else {
						c.frame("SUBSCRIBE", "id:1", "destination:/queue/a,/queue/b", "ack:client-individual")
						ack = append(ack, "subscription:1")
					}
					if transaction != "" {
						c.frame("BEGIN", "transaction:tx")
						ack = append(ack, "transaction:tx")
					}
					c.post("/queue/a,/queue/b", "x")
					c.post("/queue/a,/queue/b", "y")
					ids := map[string]string{}
					for range 4 {
						f := c.want("MESSAGE")
						ids[string(f.Body)] = f.Get("message-id")
					}
					for body := range strings.SplitSeq(order, "") {
						c.frame("ACK", append(ack, "message-id:"+ids[body])...)
						c.wantReceipt("a")
					}
					if transaction != "" {
						c.frame("COMMIT", "transaction:tx", "receipt:c")
						c.wantReceipt("c")
					}
					require.Zero(t, log.Depth("a")+log.Depth("b"))
				})
			}
		}
	}
}
