package stompserver_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

// largeBody is so large that, at the minimum rate, it takes most of a minute.
const largeBody = 3 << 20

// serveLarge runs a server that has memory for two large bodies at a time.
func serveLarge(t *testing.T) (*connector.Server, string) {
	return startUnbuffered(t, func(cfg *config) {
		cfg.BodyMemory, cfg.Limits.Body = 4*largeBody, largeBody
	})
}

func largeHead(receipt string, sized bool) string {
	head := "SEND\ndestination:/queue/q\nreceipt:" + receipt + "\n"
	if sized {
		head += fmt.Sprintf("content-length:%d\n", largeBody)
	}
	return head + "\n"
}

// nextWithin reads a frame.
func (c *client) nextWithin(t *testing.T, d time.Duration) (command, what string) {
	t.Helper()
	c.Socket.SetReadDeadline(time.Now().Add(d))
	f, err := c.Decoder.Next()
	require.NoError(t, err)
	return f.Command, f.Get("receipt-id") + f.Get("message")
}

// sendSlowly sends one byte at a time until the connection ends.
func (c *client) sendSlowly(every time.Duration, bytes int) {
	c.Socket.SetWriteDeadline(time.Time{})
	for {
		if _, err := c.Socket.Write(make([]byte, bytes)); err != nil {
			return
		}
		batontest.AdvanceClock(every)
	}
}

// Large bodies that exceed the body memory together are received one after another.
func TestLargeBodiesWaitForMemory(t *testing.T) {
	for name, sized := range map[string]bool{"with content-length": true, "without content-length": false} {
		memnet.Run(t, name, func(t *testing.T) {
			s, address := serveLarge(t)
			body := bytes.Repeat([]byte("x"), largeBody)
			var clients sync.WaitGroup
			for i := range 10 {
				c := dialRaw(t, address)
				c.connect("1.2")
				clients.Go(func() {
					c.Socket.SetWriteDeadline(time.Time{})
					io.WriteString(c.Socket, largeHead("r", sized))
					for at := 0; at < len(body); at += 16 << 10 {
						c.Socket.Write(body[at : at+16<<10])
						batontest.AdvanceClock(time.Millisecond)
					}
					io.WriteString(c.Socket, "\x00")
					c.Socket.SetReadDeadline(time.Now().Add(time.Minute))
					f, err := c.Decoder.Next()
					if err != nil || f.Command != "RECEIPT" {
						t.Errorf("client %d: %v %v", i, f, err)
					}
				})
			}
			most := int64(0)
			done := make(chan struct{})
			go func() {
				clients.Wait()
				close(done)
			}()
			for open := true; open; {
				select {
				case <-done:
					open = false
				case <-time.After(5 * time.Millisecond):
					most = max(most, s.Stats().BodyBytes)
				}
			}
			synctest.Wait() // the memory is released shortly after the receipt
			bound := int64(4 * largeBody)
			if !sized {
				bound += connector.BodyCopies * largeBody // one growing body may exceed the budget
			}
			require.LessOrEqual(t, most, bound)
			require.Greater(t, most, int64(largeBody))
			require.Zero(t, s.Stats().BodyBytes)
		})
	}
}

// A slow sender of a large body is disconnected only when another client needs its memory.
func TestSlowUploadIsEvictedUnderMemoryPressure(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := serveLarge(t)
		var slow []*client
		for range 2 {
			c := dialRaw(t, address)
			c.connect("1.2")
			c.raw(largeHead("slow", true))
			go c.sendSlowly(500*time.Millisecond, 1)
			slow = append(slow, c)
		}
		synctest.Sleep(5 * time.Minute)
		require.EqualValues(t, 4*largeBody, s.Stats().BodyBytes)
		c := dialRaw(t, address)
		c.connect("1.2")
		began := time.Now()
		c.Socket.SetWriteDeadline(time.Time{})
		c.raw(largeHead("fast", true) + strings.Repeat("x", largeBody) + "\x00")
		command, what := c.nextWithin(t, time.Minute)
		require.Equal(t, []string{"RECEIPT", "fast"}, []string{command, what})
		require.LessOrEqual(t, time.Since(began), 2*time.Second)
		// At least one of them was disconnected.
		told := make(chan string, len(slow))
		for _, c := range slow {
			go func() {
				c.Socket.SetReadDeadline(time.Now().Add(time.Minute))
				f, err := c.Decoder.Next()
				if err != nil {
					told <- ""
					return
				}
				told <- f.Get("message")
			}()
		}
		var why string
		for range slow {
			why += <-told
		}
		require.Contains(t, why, "bytes per second while other clients waited")
		for _, c := range slow {
			c.Socket.Close()
		}
		synctest.Sleep(time.Second)
		require.Zero(t, s.Stats().BodyBytes)
	})
}

// A wait for body memory lasts until the earlier bodies are complete, or until the leadership ends. Small
// messages do not wait.
func TestBodyMemoryWaitHasNoTimeLimit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := serveLarge(t)
		ask := func(receipt string) *client {
			c := dialRaw(t, address)
			c.connect("1.2")
			c.raw(largeHead(receipt, true))
			return c
		}
		for range 2 { // slow, but above the minimum rate
			go ask("busy").sendSlowly(100*time.Millisecond, 7<<10)
		}
		synctest.Wait()
		began := time.Now()
		late, last := ask("late"), ask("last")
		synctest.Wait()
		require.Equal(t, 2, s.Stats().BodyWaiting)
		small := dialRaw(t, address)
		small.connect("1.2")
		small.publish("q", "small")
		for _, c := range []*client{late, last} {
			c.Socket.SetWriteDeadline(time.Time{})
			go io.WriteString(c.Socket, strings.Repeat("x", largeBody)+"\x00")
		}
		for _, c := range []*client{late, last} {
			command, _ := c.nextWithin(t, time.Minute)
			require.Equal(t, "RECEIPT", command)
		}
		require.Greater(t, time.Since(began), 40*time.Second)
		for range 3 {
			ask("until the leadership ends")
			synctest.Wait()
		}
		require.Equal(t, 1, s.Stats().BodyWaiting)
		s.Abort("end of test")
		synctest.Wait()
		synctest.Sleep(time.Second) // let the slow senders notice the closed sockets
		require.Equal(t, connector.Stats{}, connector.Stats{
			BodyBytes:   s.Stats().BodyBytes,
			BodyWaiting: s.Stats().BodyWaiting,
		})
	})
}

// The client reads only after it has written the whole frame, so the server must not reset the
// connection earlier.
func TestOversizedFrameIsRejectedWithItsReceiptID(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		c := dial(t, address, "1.2")
		const head = "SEND\ndestination:/queue/q\nreceipt:r\ncontent-length:40000000\n\n"
		_, err := c.Socket.Write([]byte(head + strings.Repeat("x", 40_000_000) + "\x00"))
		require.NoError(t, err)
		f := c.want("ERROR")
		require.Equal(t, "r", f.Get("receipt-id"))
		require.Contains(t, f.Get("message"), "the limit is set by --max-body")
	})
}
