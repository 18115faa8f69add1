package stompserver_test

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

// refusedAs expects a login to fail because another connection holds the client ID.
func refusedAs(t *testing.T, address, id string) {
	t.Helper()
	c := dialRaw(t, address)
	c.frame("CONNECT", "client-id:"+id)
	c.wantError("client ID " + id + " is already connected from 127.0.0.1:")
	c.wantClosed()
}

func TestClientIDIsExclusiveSessionID(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		a := dialRaw(t, address)
		require.Equal(t, "me", a.connect("1.1", "client-id:me").Get("session"))
		require.Equal(t, "you", dialRaw(t, address).connect("1.2", "client-id:you").Get("session"))
		for range 2 { // an empty client ID is not exclusive
			require.Regexp(t, `^ID:baton-\d+$`, dialRaw(t, address).connect("1.2", "client-id:").Get("session"))
		}
		refusedAs(t, address, "me")
		a.publish("q", "still there")
	})
}

// However a client disconnects, it can log in again immediately and resume its durable
// subscription.
func TestClientIDIsReleasedOnDisconnect(t *testing.T) {
	for name, leave := range map[string]func(*client){
		"DISCONNECT with a receipt": func(c *client) {
			c.frame("DISCONNECT", "receipt:d")
			c.wantReceipt("d")
		},
		"DISCONNECT without a receipt": func(c *client) { c.frame("DISCONNECT") },
		"socket closed":                func(c *client) { c.Socket.Close() },
		"TCP reset": func(c *client) {
			c.Socket.(*memnet.Conn).SetLinger(0)
			c.Socket.Close()
		},
		"protocol error": func(c *client) { c.raw("NONSENSE\n\n\x00") },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			_, address := startServer(t, brokertest.NewLog())
			for range 20 {
				c := dial(t, address, "1.2", "client-id:me")
				c.subscribeDurable("/topic/t")
				leave(c)
			}
		})
	}
}

// A reconnect does not lose the sends of the previous connection that are still being stored.
func TestReconnectKeepsPendingSends(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log, func(c *config) { c.HolderTimeout = 100 * time.Millisecond })
		c := dial(t, address, "1.2", "client-id:me")
		log.Hold()
		c.send("q", "1")
		c.frame("DISCONNECT", "receipt:d")
		synctest.Wait()
		require.EqualValues(t, 1, log.Waiting(), "the proposal")
		refusedAs(t, address, "me")
		log.Release()
		c.wantReceipt("d")
		dial(t, address, "1.2", "client-id:me")
		require.Equal(t, 1, log.Depth("q"))
	})
}

// A reconnecting client replaces its dead connection, whose unacknowledged messages are
// redelivered.
func TestReconnectReplacesDeadConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		var cut atomic.Bool // the client's host is unreachable
		var br *broker.Broker
		_, address := startServer(t, log, func(c *config) {
			c.HolderTimeout, br = 50*time.Millisecond, c.Broker
			began := time.Now()
			c.TCPState = func(net.Conn) (connector.TCPState, bool) {
				if cut.Load() {
					return connector.TCPState{Idle: time.Since(began)}, true
				}
				return connector.TCPState{}, true
			}
		})
		a := dial(t, address, "1.2", "client-id:me")
		a.subscribeDurable("/topic/t", "ack:client")
		dial(t, address, "1.2").post("/topic/t", "1")
		a.wantBodies("1")
		refusedAs(t, address, "me")
		cut.Store(true)
		b := dial(t, address, "1.2", "client-id:me")
		a.wantClosed()
		b.subscribeDurable("/topic/t", "ack:client")
		require.Equal(t, "true", b.wantBodies("1")[0].Get("redelivered"))
		require.Equal(t, 1, br.Stats().Subscriptions)
	})
}
