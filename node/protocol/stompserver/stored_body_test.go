package stompserver_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/stomp"
)

// withOutputForFour limits the output memory to about four messages of fillQueue.
func withOutputForFour(c *config) {
	c.OutputMemory = 4 * budgetMessage
	c.Limits.Body = budgetMessage
}

// work processes batches of messages without reading meanwhile. It reports each body, and then the error that ends it.
func (c *client) work(mode string, batch int, busy time.Duration, results chan<- string) {
	err := c.Write(stomp.CmdSubscribe, "", "id:1", "destination:/queue/q", "ack:"+mode)
	for n := 1; err == nil; n++ {
		var f *stomp.Frame
		f, err = c.Read(24 * time.Hour)
		if err != nil {
			break
		}
		results <- string(f.Body)
		if n%batch != 0 {
			continue
		}
		select {
		case <-time.After(busy):
		case <-c.t.Context().Done():
			return
		}
		if mode != "auto" {
			c.Socket.SetWriteDeadline(time.Time{})
			err = c.Write(stomp.CmdAck, "", "id:"+f.Get("ack"))
		}
	}
	results <- err.Error()
}

// Workers receive each job once and intact, however long they work and whenever they acknowledge.
func TestRandomBusyWorkersShareTheOutputMemory(t *testing.T) {
	const workers, jobs = 20, 100
	seed := batontest.Seed(t)
	for i, transport := range []string{"TCP", "TLS", "WebSocket"} {
		memnet.Run(t, transport, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			port, dialer := enableTLS(t, true)
			s, address := startUnbuffered(t, port, enableWebSocket, withOutputForFour)
			producer := dial(t, address, "1.2")
			pending := map[string]bool{}
			for range jobs {
				word := fmt.Sprintf("%016x,", random.Uint64())
				body := strings.Repeat(word, 1+random.IntN(budgetMessage/len(word)))
				pending[body] = true
				producer.send("q", body, fmt.Sprint("priority:", random.IntN(10)), "receipt:r")
				producer.wantReceipt("r")
			}

			results := make(chan string, jobs+workers)
			for range workers {
				c := dialRaw(t, address)
				switch transport {
				case "TLS":
					c = newClient(t, closeWithoutAlert{tls.Client(c.Socket, dialer)})
				case "WebSocket":
					c = upgrade(c).client
				}
				c.connect("1.2")
				mode := []string{"auto", "client"}[random.IntN(2)]
				go c.work(mode, 1+random.IntN(3), time.Duration(random.IntN(60_000))*time.Millisecond, results)
			}
			for len(pending) > 0 {
				result := <-results
				require.True(t, pending[result], "not a pending job: %.60s", result)
				delete(pending, result)
			}
			synctest.Wait()
			require.Equal(t, workers+1, s.Stats().Connections)
			require.Zero(t, s.Stats().OutputBytes)
		})
	}
}

// A blocked TLS write does not return, so it must not refer to the body.
func TestUnloadedBodiesLeaveTheHeap(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const slow = 40
		port, dialer := enableTLS(t, true)
		s, address := startUnbuffered(t, port, withOutputForFour)
		fillQueue(t, address, "q", 2*slow)
		var clients []*client
		for range slow {
			c := newClient(t, closeWithoutAlert{tls.Client(dialRaw(t, address).Socket, dialer)})
			c.connect("1.2")
			clients = append(clients, c)
		}
		heap := batontest.MeasureHeap(t)
		for _, c := range clients {
			c.consume("q")
		}
		synctest.Sleep(time.Minute)
		require.Equal(t, slow, s.Stats().Connections)
		require.Zero(t, s.Stats().OutputWaiting)
		heap.RequireGrowthBelow(slow*budgetMessage/2, "stalled consumers")
	})
}

func TestFailedReloadRequeuesTheMessage(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const slow = 10
		log := brokertest.NewLog()
		_, address := startUnbuffered(t, withOutputForFour, func(c *config) { c.Broker = log.Broker(t) })
		var clients []*client
		for i := range slow {
			queue := fmt.Sprint("q", i)
			clients = append(clients, dial(t, address, "1.2"))
			clients[i].send(queue, strings.Repeat(queue, budgetMessage/len(queue))) // equal bodies would share memory
			clients[i].consume(queue)
		}
		synctest.Sleep(time.Minute)

		log.FailReads(errors.New("input/output error"), nil)
		failed := slices.IndexFunc(clients, func(c *client) bool { // some clients still have their bodies
			_, err := c.Read(patience)
			return err != nil
		})
		require.NotEqual(t, -1, failed)
		log.FailReads(nil, nil)
		c := dial(t, address, "1.2")
		c.consume(fmt.Sprint("q", failed))
		require.Empty(t, c.want("MESSAGE").Get("JMSXDeliveryCount"))
	})
}

// The messages of a non-durable subscriber are not in the log, so only a disconnect frees their memory.
func TestStalledSubscribersAreEvictedUnderMemoryPressure(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const slow = 12
		s, address := startUnbuffered(t, withOutputForFour)
		for i := range slow {
			topic := fmt.Sprint("/topic/", i)
			c := dial(t, address, "1.2")
			c.frame("SUBSCRIBE", "id:1", "destination:"+topic)
			c.raw("SEND\ndestination:" + topic + "\n\n" + strings.Repeat("x", budgetMessage) + "\x00")
		}
		fillQueue(t, address, "q", 3)
		synctest.Sleep(20 * time.Second)
		require.Zero(t, s.Stats().OutputWaiting)

		dial(t, address, "1.2").consumeAll(t, "q", 3)
		require.Less(t, s.Stats().Connections, slow)
	})
}
