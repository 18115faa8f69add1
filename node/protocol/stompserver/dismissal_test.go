package stompserver_test

import (
	"crypto/tls"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

// A dismissalTest has a subscriber that has stopped reading, and whose backlog was dropped.
type dismissalTest struct {
	server  *connector.Server
	address string
	slow    *client
	other   *client
}

func newDismissalTest(t *testing.T, transport string) *dismissalTest {
	log := brokertest.NewLog()
	withTLS, dialer := enableTLS(t, true)
	x := &dismissalTest{}
	x.server, x.address = startServer(t, log, withTLS, enableWebSocket, func(c *config) {
		c.Broker.Close()
		c.Broker = log.Broker(t, func(c *broker.Config) { c.MemoryBytes = 1 << 20 })
	})
	x.slow = dialRaw(t, x.address)
	switch transport {
	case "TLS":
		x.slow = newClient(t, tls.Client(x.slow.Socket, dialer))
	case "WebSocket":
		x.slow = upgrade(x.slow).client
	}
	x.slow.connect("1.2", "client-id:slow", "heart-beat:1000,0")
	x.slow.listen("1", "/topic/t")
	x.slow.listen("2", "/queue/work", "ack:client")
	x.other = dial(t, x.address, "1.2")
	x.other.publish("work", "job")
	for range 400 {
		x.other.post("/topic/t", strings.Repeat("x", 20_000))
	}
	return x
}

func TestPausedSubscriberReadsWhyItWasDisconnected(t *testing.T) {
	for _, transport := range []string{"TCP", "TLS", "WebSocket"} {
		t.Run(transport, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				x := newDismissalTest(t, transport)
				synctest.Sleep(time.Second)
				dial(t, x.address, "1.2", "client-id:slow")
				x.other.listen("1", "/queue/work")
				x.other.wantBodies("job")

				synctest.Sleep(9 * time.Minute)
				x.slow.send("work", "sent before the error was read")
				x.other.wantBodies("sent before the error was read")
				for {
					f, err := x.slow.Read(patience)
					require.NoError(t, err)
					if f.Command == "ERROR" {
						require.Contains(t, f.Get("message"), "--memory, share topics")
						break
					}
				}
				x.slow.wantClosed()
			})
		})
	}
}

func TestDismissedConnectionEnds(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *dismissalTest){
		"the timeout expires": func(*testing.T, *dismissalTest) { synctest.Sleep(10 * time.Minute) },
		"the client closes":   func(_ *testing.T, x *dismissalTest) { x.slow.Socket.Close() },
		"an operator disconnects": func(t *testing.T, x *dismissalTest) {
			require.NoError(t, x.server.Disconnect(x.server.Connections("")[0].ID, 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				x := newDismissalTest(t, "TCP")
				synctest.Sleep(time.Second)
				require.Equal(t, 2, x.server.Stats().Connections)
				end(t, x)
				synctest.Sleep(time.Second)
				require.Equal(t, 1, x.server.Stats().Connections)
			})
		})
	}
}

func TestDismissalReturnsTheInputOfAnOpenTransaction(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log, func(c *config) {
			c.Broker.Close()
			c.Broker = log.Broker(t, func(c *broker.Config) { c.MemoryBytes = 1 << 20 })
		})
		slow, other := dial(t, address, "1.2"), dial(t, address, "1.2")
		slow.listen("1", "/topic/t")
		slow.listen("2", "/queue/work", "ack:client")
		other.publish("work", "job")
		for _, tx := range []string{"worker", "producer"} {
			slow.frame("BEGIN", "transaction:"+tx)
			slow.send("out", tx, "transaction:"+tx)
		}
		slow.ack(slow.wantBodies("job")[0], "transaction:worker")
		for range 400 {
			other.post("/topic/t", strings.Repeat("x", 20_000))
		}
		synctest.Sleep(time.Second)
		other.listen("1", "/queue/work")
		other.wantBodies("job")

		slow.frame("COMMIT", "transaction:producer")
		slow.frame("COMMIT", "transaction:worker")
		synctest.Sleep(time.Second)
		require.Equal(t, 1, log.Depth("out"), "only the transaction without an acknowledgement can commit")
	})
}
