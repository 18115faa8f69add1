package stompserver_test

import (
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
)

// serveFullQueues runs a server with ActiveMQ's policy, in which a queue holds one message.
func serveFullQueues(t *testing.T, change func(*broker.Config)) (*connector.Server, *pipeListener) {
	like, err := policy.Like("activemq")
	require.NoError(t, err)
	like.Limits.Messages = 1
	b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
		c.Policies = policy.Table{}.WithFallback(like)
		change(c)
	})
	return serveOnPipes(t, func(cfg *config) {
		cfg.Broker = b
		cfg.BodyMemory = 2 * largeBody
		cfg.Limits.Body = largeBody
		cfg.UnlimitedBodyWait = true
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
func wantNumbered(t *testing.T, l *pipeListener, n int) {
	t.Helper()
	c := l.dial(t)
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
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, l := serveFullQueues(t, func(cfg *broker.Config) { cfg.InFlight = c.inFlight })
				p := l.dial(t)
				p.connect("1.2", "heart-beat:1000,1000")
				p.writeInBackground(numberedSends(10, 1)+c.last, func() { p.Socket.Close() })
				batontest.AdvanceClock(10 * time.Minute)
				wantNumbered(t, l, 10)
			})
		})
	}
}

// The server sends heartbeats to a connection that it does not read, and expects none from it.
func TestHeartbeatsWhileReadingStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l := serveFullQueues(t, func(cfg *broker.Config) { cfg.InFlight = 2 })
		p := l.dial(t)
		p.connect("1.2", "heart-beat:1000,1000")
		p.writeInBackground(numberedSends(100, 1000), func() {})
		beats := make([]byte, 120)
		_, err := io.ReadFull(p.Socket, beats)
		require.NoError(t, err)
		require.Equal(t, strings.Repeat("\n", len(beats)), string(beats))
		wantNumbered(t, l, 100)
	})
}

// A broken connection returns its unacknowledged messages, although the server has stopped reading it.
func TestBrokenWaitingConnectionReturnsItsMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l := serveFullQueues(t, func(cfg *broker.Config) { cfg.InFlight = 2 })
		p := l.dial(t)
		p.connect("1.2", "heart-beat:0,1000")
		p.subscribe("q", "client-individual")
		p.raw(numberedSends(4, 1))
		p.want("MESSAGE")
		synctest.Wait()
		p.Socket.Close()
		batontest.AdvanceClock(time.Minute)
		wantNumbered(t, l, 4)
	})
}

// A connection that has used up its own budget for waiting sends holds no body memory.
func TestWaitingConnectionLeavesBodyMemoryToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serveFullQueues(t, func(*broker.Config) {})
		p := l.dial(t)
		p.connect("1.2")
		p.writeInBackground(numberedSends(8, largeBody), func() {})
		batontest.AdvanceClock(time.Minute)
		require.Zero(t, s.Stats().BodyBytes)
		wantNumbered(t, l, 8)
	})
}

// Beyond the budget of all connections, large bodies wait for memory without a time limit.
func TestLargeBodiesWaitBehindWaitingSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serveFullQueues(t, func(cfg *broker.Config) { cfg.WaitingBytes = largeBody / 2 })
		first, second := l.dial(t), l.dial(t)
		first.connect("1.2")
		second.connect("1.2")
		first.writeInBackground(numberedSends(2, largeBody), func() {})
		synctest.Wait()
		other := strings.Replace(largeHead("r", true), "/queue/q", "/queue/other", 1)
		second.writeInBackground(other+strings.Repeat("x", largeBody)+"\x00", func() {})
		batontest.AdvanceClock(10 * time.Minute)
		require.Equal(t, 1, s.Stats().BodyWaiting)
		wantNumbered(t, l, 2)
		second.wantReceipt("r")
	})
}

// A body without content-length gets its memory in several steps, and waits for each of them.
func TestUnsizedBodyWaitsForMoreMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l := serveFullQueues(t, func(cfg *broker.Config) { cfg.WaitingBytes = 1 })
		first, second := l.dial(t), l.dial(t)
		first.connect("1.2")
		second.connect("1.2")
		first.writeInBackground(numberedSends(2, largeBody*2/3), func() {})
		synctest.Wait()
		other := strings.Replace(largeHead("r", false), "/queue/q", "/queue/other", 1)
		second.writeInBackground(other+strings.Repeat("x", largeBody/2)+"\x00", func() {})
		batontest.AdvanceClock(10 * time.Minute)
		wantNumbered(t, l, 2)
		second.wantReceipt("r")
	})
}
