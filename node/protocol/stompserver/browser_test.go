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
)

// wantEnd expects the last frame of a browser.
func (c *client) wantEnd() {
	c.t.Helper()
	f := c.want("MESSAGE")
	require.Equal(c.t, "end", f.Get("browser"), "%v", f.Headers)
	require.Equal(c.t, "/queue/q", f.Get("destination"))
	require.Empty(c.t, f.Body)
}

func TestBrowser(t *testing.T) {
	for _, version := range []string{"1.1", "1.2"} {
		for _, mode := range []string{"auto", "client", "client-individual"} {
			memnet.Run(t, version+" "+mode, func(t *testing.T) {
				log := brokertest.NewLog()
				_, address := startServer(t, log)
				p := dial(t, address, "1.2")
				p.publish("q", "1", "2", "3")
				p.post("/queue/q", "high", "priority:9", "color:red")
				holder := dial(t, address, "1.2")
				holder.subscribe("q", "client-individual", "activemq.prefetchSize:2")
				holder.wantBodies("high", "1") // a browser also sees unacknowledged messages
				proposed := log.Proposed()
				c := dial(t, address, version)
				c.listen("b", "/queue/q", "browser:true", "ack:"+mode, "activemq.prefetchSize:1")
				got := c.wantBodies("high", "1", "2", "3")
				require.Equal(t, "b", got[0].Get("subscription"))
				c.wantEnd()
				if mode != "auto" { // a browser's acknowledgements have no effect
					if version == "1.2" {
						c.ack(got[3], "receipt:a")
					} else {
						c.frame("ACK", "subscription:b", "message-id:"+got[3].Get("message-id"), "receipt:a")
					}
					c.wantReceipt("a")
				}
				p.publish("q", "4")
				c.wantSilence()
				c.frame("UNSUBSCRIBE", "id:b", "receipt:u")
				c.wantReceipt("u")
				c.listen("b", "/queue/q", "browser:true", "selector:color = 'red'")
				c.wantBodies("high")
				c.wantEnd()
				require.Equal(t, proposed+1, log.Proposed())
				require.Equal(t, 4, log.Depth("q"))
			})
		}
	}
}

func TestBrowseEmptyQueue(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		c.listen("b", "/queue/q", "browser:true")
		c.wantEnd()
		require.Empty(t, log.Queues())
		old := dial(t, address, "1.0")
		old.frame("SUBSCRIBE", "destination:/queue/q", "browser:true")
		old.wantError("requires STOMP 1.1")
	})
}

// A browser of a long queue applies backpressure to a slow client, and ends when the client
// disconnects.
func TestBrowseLongQueue(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		var b *broker.Broker
		_, address := startServer(t, log, func(c *config) { c.MaxOutput, b = 1000, c.Broker })
		p := dial(t, address, "1.2")
		body := strings.Repeat("x", 3000)
		const depth = 2000
		for range depth {
			p.raw("SEND\ndestination:/queue/q\n\n" + body + "\x00")
		}
		p.leave()
		c := dial(t, address, "1.2")
		gone := dial(t, address, "1.2")
		c.listen("b", "/queue/q", "browser:true")
		gone.listen("b", "/queue/q", "browser:true")
		gone.want("MESSAGE")
		gone.Socket.Close()
		require.Equal(t, depth, log.Depth("q"))
		for i := range depth {
			f := c.want("MESSAGE")
			require.Equal(t, body, string(f.Body), fmt.Sprint(i))
		}
		c.wantEnd()
		c.leave()
		synctest.Wait()
		require.Zero(t, b.Stats().Subscriptions, "both are gone")
		require.Equal(t, depth, log.Depth("q"))
	})
}

func TestBrowseCompositeDestination(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		c := dial(t, address, "1.2")
		c.publish("q", "1")
		c.publish("r.a", "2")
		c.listen("b", "/queue/q,/queue/r.*,/queue/r.a", "browser:true")
		require.Equal(t, "/queue/r.a", c.wantBodies("1", "2")[1].Get("destination"))
		c.wantEnd()
	})
}
