package stompserver_test

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

// lateConn is a connection whose Write returns only after Close while hold is set.
type lateConn struct {
	net.Conn
	hold *atomic.Bool
	free chan struct{} // closed by Close
}

func (c *lateConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if c.hold.Load() {
		<-c.free
	}
	return n, err
}

func (c *lateConn) Close() error {
	close(c.free)
	return c.Conn.Close()
}

// In auto mode, a message that the client could read is not redelivered, even if the write had not
// returned yet.
func TestAutoAckDoesNotRedeliverWrittenMessages(t *testing.T) {
	for name, leave := range map[string]func(*client){
		"UNSUBSCRIBE":    func(c *client) { c.frame("UNSUBSCRIBE", "id:s-q") },
		"DISCONNECT":     func(c *client) { c.frame("DISCONNECT") },
		"protocol error": func(c *client) { c.frame("NONSENSE") },
		"socket closed":  func(c *client) { c.Socket.Close() },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			var hold atomic.Bool
			_, address := startUnbuffered(t, wrapConns(func(nc net.Conn) net.Conn {
				return &lateConn{Conn: nc, hold: &hold, free: make(chan struct{})}
			}))
			p := dialRaw(t, address)
			c := dialRaw(t, address)
			next := dialRaw(t, address)
			for _, x := range []*client{p, c, next} {
				x.connect("1.2")
			}
			c.subscribe("q", "auto", "activemq.prefetchSize:1")
			synctest.Wait()
			hold.Store(true)
			p.send("q", "1")
			p.send("q", "2")
			c.wantBodies("1")
			leave(c)
			synctest.Wait()
			hold.Store(false)
			next.subscribe("q", "auto")
			next.wantBodies("2")
		})
	}
}

// When a consumer leaves, its buffered messages go to another consumer as first deliveries. No
// message is duplicated, and other subscriptions on the connection are unaffected.
func TestUnsubscribeRequeuesBufferedMessages(t *testing.T) {
	const messages = 60
	for _, x := range []struct {
		mode string
		size int
	}{{"auto", 10_000}, {"client", 10_000}, {"auto", connector.DetachMin}, {"client", connector.DetachMin}} {
		mode, size := x.mode, x.size
		memnet.Run(t, fmt.Sprint(mode, size), func(t *testing.T) {
			_, address := startUnbuffered(t)
			p := dialRaw(t, address)
			c := dialRaw(t, address)
			next := dialRaw(t, address)
			for _, x := range []*client{p, c, next} {
				x.connect("1.2")
			}
			fill := strings.Repeat("x", size)
			for i := range messages {
				for _, queue := range []string{"a", "b"} {
					p.send(queue, fmt.Sprintf("%02d", i)+fill, "receipt:r")
					p.wantReceipt("r")
				}
			}
			c.frame("SUBSCRIBE", "id:a", "destination:/queue/a", "ack:"+mode)
			c.frame("SUBSCRIBE", "id:b", "destination:/queue/b", "ack:"+mode)
			synctest.Wait() // c has read nothing
			c.frame("UNSUBSCRIBE", "id:a", "receipt:left")
			synctest.Wait()
			got := map[string]int{}
			for receipts := 0; receipts == 0 || got["b"] < messages; {
				f, err := c.Next()
				require.NoError(t, err)
				if f.Command == "RECEIPT" {
					receipts++
					continue
				}
				require.Equal(t, "MESSAGE", f.Command)
				require.Equal(t, fmt.Sprintf("%02d", got[f.Get("subscription")]), string(f.Body[:2]))
				require.Len(t, f.Body, len(fill)+2)
				got[f.Get("subscription")]++
			}
			require.Less(t, got["a"], messages)
			first := got["a"]
			if mode == "client" {
				first = 0
			}
			next.subscribe("a", mode)
			for i := first; i < messages; i++ {
				f := next.want("MESSAGE")
				require.Equal(t, fmt.Sprintf("%02d", i), string(f.Body[:2]))
				require.True(t, mode == "client" || f.Get("redelivered") == "")
			}
			next.wantSilence()
		})
	}
}

// A failed auto-mode consumer loses only the messages in its own host's receive buffer, and not a
// full server send buffer.
func TestAutoAckLossIsBounded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const messages = 20_000
		log := brokertest.NewLog()
		var b *broker.Broker
		_, address := startServer(t, log, func(c *config) { b = c.Broker })
		p := dial(t, address, "1.2")
		body := strings.Repeat("x", 256)
		for range messages {
			p.send("q", body)
		}
		p.frame("DISCONNECT", "receipt:all")
		p.wantReceipt("all")
		c := dial(t, address, "1.2")
		c.subscribe("q", "auto")
		for range 5 {
			c.want("MESSAGE")
		}
		depth, same := 0, 0
		eventually(t, "it takes no more", func() bool {
			if now := log.Depth("q"); now != depth {
				depth, same = now, 0
			}
			same++
			return same > 50
		})
		require.NoError(t, c.Socket.(*memnet.Conn).SetLinger(0))
		c.Socket.Close()
		synctest.Wait()
		require.Zero(t, b.Stats().Subscriptions, "it is gone")
		require.Greater(t, log.Depth("q"), messages-1000)
	})
}
