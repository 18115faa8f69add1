package stompserver_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/protocol/connector"
)

const (
	budgetMessage = 256 << 10
	budgetMemory  = 16 << 20
)

// serveBudget runs a server with a small output budget.
func serveBudget(t *testing.T) (*connector.Server, string) {
	return startUnbuffered(t, func(cfg *config) {
		cfg.OutputMemory = budgetMemory
		cfg.Limits.Body = budgetMessage
	})
}

// fillQueue sends large messages whose bodies start with their number.
func fillQueue(t *testing.T, address, queue string, n int) {
	p := dialRaw(t, address)
	p.connect("1.2")
	p.Socket.SetWriteDeadline(time.Time{})
	fill := strings.Repeat("x", budgetMessage-3)
	for i := range n {
		p.send(queue, fmt.Sprintf("%03d", i)+fill, "receipt:r")
		p.wantReceipt("r")
	}
	p.Socket.Close()
}

// consume subscribes without reading the messages.
func (c *client) consume(queue string) {
	c.frame("SUBSCRIBE", "id:1", "destination:/queue/"+queue, "ack:client-individual", "activemq.prefetchSize:1000")
}

// consumeAll reads and acknowledges n messages of fillQueue.
func (c *client) consumeAll(t *testing.T, queue string, n int) {
	t.Helper()
	c.consume(queue)
	for i := range n {
		f := c.want("MESSAGE")
		require.Equal(t, fmt.Sprintf("%03d", i), string(f.Body[:3]))
		c.frame("ACK", "id:"+f.Get("ack"), fmt.Sprintf("receipt:ack-%d", i))
		for answered := false; !answered; { // the receipt arrives among further messages
			f, err := c.Read(patience)
			require.NoError(t, err)
			answered = f.Command == "RECEIPT"
			if !answered {
				c.Pending = append(c.Pending, f)
			}
		}
	}
}

// Stalled consumers hold at most half of the output budget plus one message each. A consumer that
// reads is not delayed, and no client is disconnected.
func TestStalledConsumersUseBoundedMemory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := serveBudget(t)
		const slow = 40
		fillQueue(t, address, "slow", 4*slow)
		fillQueue(t, address, "fast", 50)
		heap := batontest.MeasureHeap(t)
		var all []*client
		for range slow {
			c := dialRaw(t, address)
			c.connect("1.2")
			c.consume("slow")
			all = append(all, c)
		}
		synctest.Wait()
		heap.RequireGrowthBelow(budgetMemory*3/2, "stalled consumers") // 36 MiB without a budget
		require.LessOrEqual(t, s.Stats().OutputBytes, int64(budgetMemory))
		require.Greater(t, s.Stats().OutputBytes, int64(budgetMemory/2))
		require.Zero(t, s.Stats().OutputWaiting)

		began := time.Now()
		fast := dialRaw(t, address)
		fast.connect("1.2")
		fast.consumeAll(t, "fast", 50)
		require.Less(t, time.Since(began), time.Second)
		require.Equal(t, slow+1, s.Stats().Connections)

		// The stalled consumers receive the remaining messages when they read again.
		got := make(chan string, 16*slow)
		for _, c := range all { // the distribution among the consumers is unspecified
			go func() {
				for f, err := c.Read(patience); err == nil; f, err = c.Read(patience) {
					got <- string(f.Body[:3])
				}
			}()
		}
		seen := map[string]bool{}
		for len(seen) < 4*slow {
			number := <-got
			require.False(t, seen[number], "%s again", number)
			seen[number] = true
		}
		for _, c := range all {
			c.Socket.Close()
		}
		fast.Socket.Close()
		synctest.Wait()
		require.Zero(t, s.Stats().OutputBytes)
	})
}

// If stalled consumers use the whole output budget, the server unloads their messages for a consumer that reads.
func TestStalledConsumersReleaseMemoryUnderPressure(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := serveBudget(t)
		const slow = 300
		fillQueue(t, address, "slow", slow)
		fillQueue(t, address, "fast", 50)
		heap := batontest.MeasureHeap(t)
		for range slow {
			c := dialRaw(t, address)
			c.connect("1.2")
			c.consume("slow")
		}
		synctest.Wait()
		heap.RequireGrowthBelow(budgetMemory*3/2, "stalled consumers") // 73 MiB without a budget
		require.LessOrEqual(t, s.Stats().OutputBytes, int64(budgetMemory))
		require.Positive(t, s.Stats().OutputWaiting)

		// Other clients still get receipts while the budget is exhausted.
		c := dialRaw(t, address)
		c.connect("1.2")
		c.consume("fast")
		c.publish("other", "small")
		c.frame("SEND", "receipt:wrong")
		require.Equal(t, "wrong", c.wantError("Destination").Get("receipt-id"))
		c.Socket.Close()

		began := time.Now()
		fast := dialRaw(t, address)
		fast.connect("1.2")
		fast.consumeAll(t, "fast", 50)
		require.Less(t, time.Since(began), time.Minute)
		require.Equal(t, slow+1, s.Stats().Connections)
	})
}

// Connections that wait to write the same large message share its body in memory, and use the
// output budget once.
func TestPendingOutputSharesLargeBody(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startUnbuffered(t)
		var all []*client
		for range 30 {
			c := dialRaw(t, address)
			c.connect("1.2")
			c.frame("SUBSCRIBE", "id:1", "destination:/topic/t", "receipt:r")
			c.wantReceipt("r")
			all = append(all, c)
		}
		p := dialRaw(t, address)
		body := strings.Repeat("0123456789", 100_000)
		p.connect("1.2")
		heap := batontest.MeasureHeap(t)
		p.raw("SEND\ndestination:/topic/t\nreceipt:r\n\n" + body + "\x00")
		p.wantReceipt("r")
		synctest.Wait()
		heap.RequireGrowthBelow(int64(10*len(body)), "30 pending copies")
		require.InDelta(t, len(body), s.Stats().OutputBytes, 16<<10)
		for _, c := range all {
			require.True(t, string(c.want("MESSAGE").Body) == body)
		}
	})
}
