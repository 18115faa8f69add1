package stompserver_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
)

// A closed connection retains no memory, whatever its client did.
func TestClosedConnectionsRetainNoMemory(t *testing.T) {
	// Real time: it measures the heap, which would include the in-memory network.
	batontest.Exhaustive(t, "opens 9,000 connections, and measures the process's heap")
	const times, most = 150, 4 << 10 // a leaked connection takes at least 20 KiB
	for name, frames := range map[string][]string{
		"refused by a full queue": {"SEND destination:/queue/full receipt:end"},
		"refused in a transaction": {
			"BEGIN transaction:t",
			"SEND destination:/queue/full transaction:t",
			"COMMIT transaction:t receipt:end",
		},
		"transaction left open":      {"BEGIN transaction:t", "SEND destination:/queue/x transaction:t receipt:end"},
		"consumer":                   {"SUBSCRIBE id:1 destination:/queue/none-%d receipt:end"},
		"second consumer of a queue": {"SUBSCRIBE id:1 destination:/queue/full ack:client receipt:end"},
		"acknowledged in a transaction": {
			"SUBSCRIBE id:1 destination:/queue/full ack:client",
			"BEGIN transaction:t",
			"SUBSCRIBE id:2 destination:/queue/none-%d receipt:end",
		},
		"wildcards": {
			"SUBSCRIBE id:1 destination:/queue/> ack:client",
			"SUBSCRIBE id:2 destination:/topic/> receipt:end",
		},
		"composite": {"SUBSCRIBE id:1 destination:/queue/full,/queue/none-%d,/topic/a ack:client receipt:end"},
		"selector":  {"SUBSCRIBE id:1 destination:/queue/full selector:a=1 receipt:end"},
		"exclusive": {"SUBSCRIBE id:1 destination:/queue/full activemq.exclusive:true receipt:end"},
		"browser":   {"SUBSCRIBE id:1 destination:/queue/full browser:true receipt:end"},
		"temporary destinations": {
			"SUBSCRIBE id:1 destination:/temp-queue/a",
			"SEND destination:/temp-queue/a",
			"SUBSCRIBE id:2 destination:/temp-topic/b",
			"SEND destination:/temp-topic/b receipt:end",
		},
		"topic": {
			"SUBSCRIBE id:1 destination:/topic/a",
			"SEND destination:/topic/a",
			"SEND destination:/topic/none-%d receipt:end",
		},
		"unsubscribed consumer": {
			"SUBSCRIBE id:1 destination:/topic/a",
			"UNSUBSCRIBE id:1",
			"SUBSCRIBE id:2 destination:/queue/>",
			"UNSUBSCRIBE id:2 receipt:end",
		},
		"refused subscription": {"SUBSCRIBE id:1 destination:/queue/none-%d selector:(( receipt:end"},
	} {
		for _, polite := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, graceful=%v", name, polite), func(t *testing.T) {
				log := brokertest.NewLog()
				s, address := startServer(t, log, func(c *config) {
					c.Broker.Close()
					c.Broker = log.Broker(t, func(b *broker.Config) {
						b.Policies = brokertest.Policies(func(p *policy.Policy) {
							p.Limits.Messages, p.Redelivery.Max = 1, -1
							p.Limits.Wait = time.Millisecond
						})
					})
				})
				dial(t, address, "1.2").publish("full", "x")
				var heap batontest.Heap
				for i := range 2 * times {
					if i == times {
						eventually(t, "connections end", func() bool { return s.Stats().Connections == 1 })
						heap = batontest.MeasureHeap(t)
					}
					visit(t, address, i, frames, polite)
				}
				eventually(t, "connections end", func() bool { return s.Stats().Connections == 1 })
				heap.RequireGrowthBelow(times*most, "closed connections")
			})
		}
	}
}

// visit connects, sends frames, waits for the last response and disconnects.
func visit(t *testing.T, address string, i int, frames []string, polite bool) {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer nc.Close()
	io.WriteString(nc, "CONNECT\naccept-version:1.2\nhost:x\n\n\x00")
	for _, f := range frames {
		if strings.Contains(f, "%d") {
			f = fmt.Sprintf(f, i)
		}
		io.WriteString(nc, strings.ReplaceAll(f, " ", "\n")+"\n\n\x00")
	}
	if polite {
		io.WriteString(nc, "DISCONNECT\nreceipt:bye\n\n\x00")
	}
	last := []byte("receipt-id:end")
	if polite {
		last = []byte("receipt-id:bye")
	}
	var got []byte
	for b := make([]byte, 4096); !bytes.Contains(got, last); {
		n, err := nc.Read(b)
		require.NoError(t, err, "%s", got)
		got = append(got, b[:n]...)
	}
}
