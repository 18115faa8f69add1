package stompserver_test

import (
	"crypto/tls"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

// onEachTransport runs a test in a synctest bubble for TCP, TLS and WebSocket. The server has the
// default timeouts. A body of busyBody bytes fills the output buffer of a connection.
func onEachTransport(t *testing.T, test func(t *testing.T, s *connector.Server, connect func(headers ...string) *client)) {
	for _, transport := range []string{"TCP", "TLS", "WebSocket"} {
		memnet.Run(t, transport, func(t *testing.T) {
			port, dialer := enableTLS(t, true)
			s, address := startUnbuffered(t, port, enableWebSocket, func(c *config) { c.MaxOutput = busyBody / 4 })
			test(t, s, func(headers ...string) *client {
				c := dialRaw(t, address)
				switch transport {
				case "TLS":
					c = newClient(t, closeWithoutAlert{tls.Client(c.Socket, dialer)})
				case "WebSocket":
					c = upgrade(c).client
				}
				c.connect("1.2", headers...)
				return c
			})
		})
	}
}

const busyBody = 20 << 10

// closeWithoutAlert closes a TLS connection without close_notify.
type closeWithoutAlert struct{ *tls.Conn }

func (c closeWithoutAlert) Close() error { return c.NetConn().Close() }

// publishLarge stores n bodies of busyBody bytes, and returns the body.
func (c *client) publishLarge(queue string, n int) string {
	body := strings.Repeat("x", busyBody)
	for range n {
		c.send(queue, body, "receipt:r")
		c.wantReceipt("r")
	}
	return body
}

func TestBusyConsumerStaysConnected(t *testing.T) {
	onEachTransport(t, func(t *testing.T, _ *connector.Server, connect func(...string) *client) {
		c := connect()
		body := c.publishLarge("q", 3)
		c.frame("SUBSCRIBE", "id:1", "destination:/queue/q", "ack:auto")
		synctest.Sleep(time.Hour)
		c.wantBodies(body, body, body)
	})
}

// A handler that runs on the client's reader thread sends replies and acknowledgements while the
// next message is waiting to be written.
func TestBusyConsumerCanSendAndAcknowledge(t *testing.T) {
	onEachTransport(t, func(t *testing.T, _ *connector.Server, connect func(...string) *client) {
		c, other := connect(), connect()
		body := other.publishLarge("q", 1)
		other.subscribe("replies", "auto")
		c.frame("SUBSCRIBE", "id:1", "destination:/queue/q", "ack:client-individual")
		first := c.wantBodies(body)[0]
		other.publishLarge("q", 1)
		synctest.Wait()
		for _, reply := range numbers(1, 3) {
			c.send("replies", reply)
			other.wantBodies(reply)
		}
		c.ack(first)
		synctest.Wait() // the server must read the acknowledgement before its blocked write fails
		c.Socket.Close()
		synctest.Wait()
		other.subscribe("q", "auto")
		other.wantBodies(body)
		other.wantSilence()
	})
}

func TestHeartbeatsAreCheckedWhileOutputIsBlocked(t *testing.T) {
	onEachTransport(t, func(t *testing.T, s *connector.Server, connect func(...string) *client) {
		c := connect("heart-beat:1000,1000")
		other := connect()
		body := other.publishLarge("q", 1)
		c.frame("SUBSCRIBE", "id:1", "destination:/queue/q", "ack:client")
		for range 100 {
			synctest.Sleep(time.Second)
			c.raw("\n")
		}
		require.Equal(t, 2, s.Stats().Connections)
		synctest.Sleep(2 * time.Second)
		require.Equal(t, 1, s.Stats().Connections)
		other.subscribe("q", "client")
		require.Equal(t, "true", other.wantBodies(body)[0].Get("redelivered"))
	})
}

// The server discards input after DISCONNECT, so a client that writes before it reads is not blocked.
func TestDisconnectWaitsForBusyConsumer(t *testing.T) {
	onEachTransport(t, func(t *testing.T, _ *connector.Server, connect func(...string) *client) {
		c := connect("heart-beat:1000,0")
		body := c.publishLarge("q", 1)
		c.frame("SUBSCRIBE", "id:1", "destination:/queue/q", "ack:auto")
		synctest.Wait()
		c.frame("DISCONNECT", "receipt:bye")
		synctest.Sleep(time.Hour)
		c.raw("\n")
		c.wantBodies(body)
		c.wantReceipt("bye")
	})
}

// tcpState is a TCP state that a test sets for all connections.
type tcpState struct {
	atomic.Pointer[connector.TCPState]
}

func (s *tcpState) serve(c *config) {
	s.Store(&connector.TCPState{})
	c.TCPState = func(net.Conn) (connector.TCPState, bool) { return *s.Load(), true }
}

// Input for a closed socket would reset the connection and discard the output that the kernel holds.
func TestCloseWaitsForOutputInKernel(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var state tcpState
		s, address := startUnbuffered(t, state.serve)
		c := dialRaw(t, address)
		c.connect("1.2")
		state.Store(&connector.TCPState{Pending: true})
		c.frame("DISCONNECT")
		synctest.Sleep(10 * time.Minute)
		require.Equal(t, 1, s.Stats().Connections)
		state.Store(&connector.TCPState{})
		synctest.Sleep(time.Second)
		require.Zero(t, s.Stats().Connections)
	})
}

func TestUnreachableHostIsDisconnected(t *testing.T) {
	for name, x := range map[string]struct {
		state     connector.TCPState
		connected bool
	}{
		"zero window with rare probes": {connector.TCPState{Idle: 2 * time.Minute, Pending: true, Unanswered: 1}, true},
		"short outage": {
			connector.TCPState{Idle: 59 * time.Second, Pending: true, Unanswered: 8},
			true,
		},
		"unreachable with output":    {connector.TCPState{Idle: time.Minute, Pending: true, Unanswered: 8}, false},
		"unreachable without output": {connector.TCPState{Idle: time.Minute, Unanswered: 3}, false},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			var state tcpState
			s, address := startUnbuffered(t, state.serve)
			c := dialRaw(t, address)
			c.connect("1.2")
			c.publish("q", "1")
			c.frame("SUBSCRIBE", "id:1", "destination:/queue/q", "ack:client")
			if !x.state.Pending {
				c.wantBodies("1")
			}
			synctest.Sleep(10 * time.Minute)
			require.Equal(t, 1, s.Stats().Connections)
			state.Store(&x.state)
			synctest.Sleep(time.Minute)
			require.Equal(t, x.connected, s.Stats().Connections == 1)
			if !x.connected {
				c = dialRaw(t, address)
				c.connect("1.2")
				c.subscribe("q", "client")
				c.wantBodies("1")
			}
		})
	}
}

// TCP sends no keep-alive probes to a host whose receive window is full, so that host is silent.
func TestBusyConsumerKeepsItsClientID(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var state tcpState
		_, address := startUnbuffered(t, state.serve)
		dialRaw(t, address).connect("1.2", "client-id:me")
		state.Store(&connector.TCPState{Idle: 10 * time.Second, Pending: true})
		second := dialRaw(t, address)
		second.frame("CONNECT", "accept-version:1.2", "client-id:me")
		second.wantError("already connected")
		state.Store(&connector.TCPState{Idle: 10 * time.Second, Pending: true, Unanswered: 1})
		dialRaw(t, address).connect("1.2", "client-id:me")
	})
}

// pausedConn simulates a pause of the server process during one read. The deadline then expires
// although input has arrived.
type pausedConn struct {
	net.Conn
	pause *atomic.Bool
}

func (c pausedConn) Read(p []byte) (int, error) {
	if c.pause.Swap(false) {
		batontest.AdvanceClock(5 * time.Second)
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Read(p)
}

func TestServerPauseIsNotAMissedHeartbeat(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var pause atomic.Bool
		_, address := startUnbuffered(t, wrapConns(func(nc net.Conn) net.Conn { return pausedConn{nc, &pause} }))
		c := dialRaw(t, address)
		c.connect("1.2", "heart-beat:1000,0")
		synctest.Wait()
		pause.Store(true)
		c.raw("\n")
		c.publish("q", "1")
	})
}

func TestClientMustReadBeforeLogin(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startUnbuffered(t)
		dialRaw(t, address).frame("NONSENSE")
		synctest.Sleep(31 * time.Second)
		require.Zero(t, s.Stats().Connections)
	})
}

// requestReceipts sends frames with large receipt IDs until the server stops reading.
func (c *client) requestReceipts() {
	frame := "ABORT\nreceipt:" + strings.Repeat("r", 8000) + "\n\n\x00"
	for err := error(nil); err == nil; {
		c.Socket.SetWriteDeadline(time.Now().Add(time.Millisecond))
		_, err = io.WriteString(c.Socket, frame)
	}
}

func TestUnreadReceiptsOfAllClientsAreBounded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const memory, clients = 1 << 20, 10
		s, address := startUnbuffered(t, func(c *config) { c.OutputMemory, c.Limits.Body = memory, memory/2 })
		for range clients {
			c := dialRaw(t, address)
			c.connect("1.2")
			c.requestReceipts()
		}
		require.Less(t, s.Stats().OutputBytes, int64(memory+clients*16<<10))
	})
}

// A client whose input is not read cannot keep body memory that others wait for.
func TestClientThatDoesNotReadReleasesBodyMemory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const size = 100 << 10
		s, address := startUnbuffered(t, func(c *config) {
			c.MaxOutput = 16
			c.Limits.Body = size
			c.BodyMemory = 2 * size
		})
		stalled, other := dialRaw(t, address), dialRaw(t, address)
		stalled.connect("1.2")
		other.connect("1.2")
		stalled.raw("ABORT\n\n\x00SEND\ndestination:/queue/q\ncontent-length:102400\n\nx")
		synctest.Wait()
		require.Positive(t, s.Stats().BodyBytes)
		other.send("q", strings.Repeat("x", size), "content-length:102400", "receipt:r")
		other.wantReceipt("r")
	})
}

// The kernel reports a client that does not read as pending, but not as unanswered.
func TestTCPStateOfBusyClient(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		sockets := make(chan net.Conn, 1)
		_, address := startServer(t, brokertest.NewLog(), func(c *config) {
			c.Admit = func(nc net.Conn) error {
				sockets <- nc
				return nil
			}
		})
		c, socket, read := dial(t, address, "1.2"), <-sockets, connector.Config{}.WithDefaults().TCPState
		if _, known := read(socket); !known {
			t.Skip("this platform does not report the TCP state")
		}
		body := c.publishLarge("q", 100)
		c.subscribe("q", "client")
		eventually(t, "output is pending", func() bool {
			s, _ := read(socket)
			return s.Pending && s.Unanswered == 0
		})
		for range 100 {
			c.wantBodies(body)
		}
		eventually(t, "no output is pending", func() bool {
			s, _ := read(socket)
			return !s.Pending
		})
	})
}

// Frames that need no response do not postpone the server's heartbeats.
func TestBusyProducerReceivesHeartbeats(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serveFullQueues(t, func(*broker.Config) {})
		p := dialRaw(t, address)
		p.connect("1.2", "heart-beat:0,1000")
		for range 5 {
			for range 10 {
				p.raw("SEND\ndestination:/topic/events\n\nx\x00")
				synctest.Sleep(100 * time.Millisecond)
			}
			require.NoError(t, p.Socket.SetReadDeadline(time.Now().Add(time.Millisecond)))
			beat := make([]byte, 1)
			_, err := p.Socket.Read(beat)
			require.NoError(t, err)
			require.Equal(t, "\n", string(beat))
		}
	})
}
