package stompserver_test

import (
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
	"baton/store/space"
)

// serveFullQueues runs a server with ActiveMQ's policy, in which a queue holds one message.
func serveFullQueues(t *testing.T, change func(*broker.Config)) (*connector.Server, string) {
	like, err := policy.Like("activemq")
	require.NoError(t, err)
	like.Limits.Messages = 1
	b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
		c.Policies = policy.Table{}.WithFallback(like)
		change(c)
	})
	return startUnbuffered(t, func(cfg *config) {
		cfg.Broker = b
		cfg.BodyMemory = 2 * largeBody
		cfg.Limits.Body = largeBody
	})
}

// writeInBackground writes frames for as long as the server takes to read them, and then calls done.
func (c *client) writeInBackground(frames string, done func()) {
	c.Socket.SetDeadline(time.Time{})
	go func() {
		io.WriteString(c.Socket, frames)
		done()
	}()
}

// numberedSends returns n SEND frames without receipts. Their header "n" counts from 0.
func numberedSends(n, bodyBytes int) string {
	var frames strings.Builder
	for i := range n {
		frames.WriteString("SEND\ndestination:/queue/q\nn:" + strconv.Itoa(i))
		frames.WriteString("\ncontent-length:" + strconv.Itoa(bodyBytes) + "\n\n")
		frames.WriteString(strings.Repeat("x", bodyBytes) + "\x00")
	}
	return frames.String()
}

// wantNumbered consumes the messages of numberedSends on a new connection.
func wantNumbered(t *testing.T, address string, n int) {
	t.Helper()
	c := dialRaw(t, address)
	c.connect("1.2")
	c.subscribe("q", "client-individual")
	for i := range n {
		f := c.want("MESSAGE")
		require.Equal(t, strconv.Itoa(i), f.Get("n"))
		c.ack(f)
	}
}

// Sends without receipts wait for a full queue, whatever the producer does meanwhile.
func TestWaitingSendsOutliveTheirConnection(t *testing.T) {
	for name, c := range map[string]struct {
		inFlight int
		last     string // frame after the sends
	}{
		"close":                     {inFlight: 100},
		"DISCONNECT":                {inFlight: 100, last: "DISCONNECT\nreceipt:r\n\n\x00"},
		"close while reading stops": {inFlight: 2},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			_, address := serveFullQueues(t, func(cfg *broker.Config) { cfg.InFlight = c.inFlight })
			p := dialRaw(t, address)
			p.connect("1.2", "heart-beat:1000,1000")
			p.writeInBackground(numberedSends(10, 1)+c.last, func() { p.Socket.Close() })
			synctest.Sleep(10 * time.Minute)
			wantNumbered(t, address, 10)
		})
	}
}

// The server sends heartbeats to a connection that it does not read, and expects none from it.
func TestHeartbeatsWhileReadingStops(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serveFullQueues(t, func(cfg *broker.Config) { cfg.InFlight = 2 })
		p := dialRaw(t, address)
		p.connect("1.2", "heart-beat:1000,1000")
		p.writeInBackground(numberedSends(100, 1000), func() {})
		beats := make([]byte, 120)
		_, err := io.ReadFull(p.Socket, beats)
		require.NoError(t, err)
		require.Equal(t, strings.Repeat("\n", len(beats)), string(beats))
		wantNumbered(t, address, 100)
	})
}

// A heartbeat makes the host of a closed client discard its untransmitted sends. Only a consumer must be probed.
func TestFormerConsumerIsNotProbed(t *testing.T) {
	for name, unsubscribes := range map[string]bool{"consumer": false, "former consumer": true} {
		memnet.Run(t, name, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
				c.Space = func() space.State { return space.State{Exhausted: true} }
				c.InFlight = 2
			})
			b.CheckDisk()
			_, address := startUnbuffered(t, new(tcpState).serve, func(cfg *config) { cfg.Broker = b })
			p := dialRaw(t, address)
			p.connect("1.2")
			p.subscribe("in", "client-individual")
			if unsubscribes {
				p.frame("UNSUBSCRIBE", "id:s-in", "receipt:r")
				p.wantReceipt("r")
			}
			p.writeInBackground(numberedSends(10, 1), func() {})
			p.Socket.SetReadDeadline(time.Now().Add(time.Minute))
			_, err := p.Socket.Read(make([]byte, 1))
			if unsubscribes {
				require.ErrorIs(t, err, os.ErrDeadlineExceeded)
			} else {
				require.NoError(t, err)
			}
		})
	}
}

// A broken connection returns its unacknowledged messages, although the server has stopped reading it.
func TestBrokenWaitingConnectionReturnsItsMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serveFullQueues(t, func(cfg *broker.Config) { cfg.InFlight = 2 })
		p := dialRaw(t, address)
		p.connect("1.2", "heart-beat:0,1000")
		p.subscribe("q", "client-individual")
		p.raw(numberedSends(4, 1))
		p.want("MESSAGE")
		synctest.Wait()
		p.Socket.Close()
		synctest.Sleep(time.Minute)
		wantNumbered(t, address, 4)
	})
}

// A connection that has used up its own budget for waiting sends holds no body memory.
func TestWaitingConnectionLeavesBodyMemoryToOthers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := serveFullQueues(t, func(*broker.Config) {})
		p := dialRaw(t, address)
		p.connect("1.2")
		p.writeInBackground(numberedSends(8, largeBody), func() {})
		synctest.Sleep(time.Minute)
		require.Zero(t, s.Stats().BodyBytes)
		wantNumbered(t, address, 8)
	})
}

// Beyond the memory for waiting sends, a large body is not read. It leaves the body memory to other queues.
func TestLargeSendWaitsBeforeItsBodyIsRead(t *testing.T) {
	for _, sized := range []bool{true, false} {
		memnet.Test(t, func(t *testing.T) {
			s, address := serveFullQueues(t, func(cfg *broker.Config) { cfg.WaitingBytes = 1 })
			first, second := dialRaw(t, address), dialRaw(t, address)
			first.connect("1.2")
			second.connect("1.2")
			first.writeInBackground(numberedSends(2, largeBody), func() {})
			synctest.Wait()
			require.Zero(t, s.Stats().BodyBytes)
			other := strings.Replace(largeHead("r", sized), "/queue/q", "/queue/other", 1)
			second.writeInBackground(other+strings.Repeat("x", largeBody)+"\x00", func() {})
			second.wantReceipt("r")
			wantNumbered(t, address, 2)
		})
	}
}

// A closed connection releases its client ID and its place, although its send waits.
func TestClosedWaitingConnectionReleasesItsPlace(t *testing.T) {
	for name, last := range map[string]string{
		"close":                   "",
		"DISCONNECT":              "DISCONNECT\n\n\x00",
		"DISCONNECT with receipt": "DISCONNECT\nreceipt:r\n\n\x00",
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s, address := serveFullQueues(t, func(*broker.Config) {})
			p := dialRaw(t, address)
			p.connect("1.2", "client-id:billing")
			p.raw(numberedSends(3, 1) + last)
			p.Socket.Close()
			dialRaw(t, address).connect("1.2", "client-id:billing")
			synctest.Sleep(2 * time.Second)
			require.Equal(t, 1, s.Stats().Connections)
			wantNumbered(t, address, 3)
		})
	}
}

// Waiting producers leave a tenth of the connections to consumers.
func TestWaitingProducersLeavePlacesForConsumers(t *testing.T) {
	for name, limit := range map[string]func(*config){
		"--max-connections":             func(cfg *config) { cfg.MaxConnections = 10 },
		"--max-connections-per-address": func(cfg *config) { cfg.MaxConnectionsPerAddress = 10 },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
				limits := policy.Limits{Messages: 1, Wait: policy.Unlimited}
				c.Policies = brokertest.Policies(func(p *policy.Policy) { p.Limits = limits })
			})
			_, address := startUnbuffered(t, func(cfg *config) {
				cfg.Broker = b
				limit(cfg)
			})
			for i := range 9 {
				p := dialRaw(t, address)
				p.connect("1.2")
				if i == 0 {
					p.publish("q", "fills the queue")
				}
				p.send("q", "waits")
				synctest.Wait()
			}
			refused := dialRaw(t, address)
			refused.connect("1.2")
			refused.send("q", "refused", "receipt:r")
			require.Contains(t, refused.want("ERROR").Get("message"), "the limit is set by "+name)
			synctest.Sleep(10 * time.Second)
			dialRaw(t, address).connect("1.2")
		})
	}
}

func TestSendWithoutReceiptIsDiscardedAfterTheDefaultWait(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) {
			c.Policies = brokertest.Policies(func(p *policy.Policy) { p.Limits.Messages = 1 })
		})
		_, address := startUnbuffered(t, func(cfg *config) { cfg.Broker = b })
		p := dialRaw(t, address)
		p.connect("1.2")
		p.publish("q", "fills the queue")

		began := time.Now()
		p.send("q", "discarded")
		f, err := p.Read(time.Minute)
		require.NoError(t, err)
		require.Equal(t, 30*time.Second, time.Since(began))
		require.Equal(t, "ERROR", f.Command)
		require.Contains(t, f.Get("message"), `queue "q" is full`)
		synctest.Wait()
		require.Zero(t, b.Stats().WaitingSends)
		require.Equal(t, 1, log.Depth("q"))
	})
}
