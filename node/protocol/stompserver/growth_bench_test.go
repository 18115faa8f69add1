package stompserver_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver/stomptest"
)

// Each benchmark in this file runs one messaging pattern at a small and a large size. The cost per
// operation should be about the same at both sizes.

// pattern is a broker with an in-memory log, and one connection that both sends and receives.
type pattern struct {
	b       *testing.B
	log     *brokertest.Log
	address string
	conn    *stomptest.Conn
}

// benchSizes runs the benchmark once for each size, each time on a new broker.
func benchSizes(b *testing.B, small, large int, run func(b *testing.B, p *pattern, size int)) {
	for _, size := range []int{small, large} {
		b.Run(strconv.Itoa(size), func(b *testing.B) {
			p := &pattern{b: b, log: brokertest.NewLog()}
			_, p.address = startServer(b, p.log)
			p.conn = p.dial()
			run(b, p, size)
		})
	}
}

func (p *pattern) dial(headers ...string) *stomptest.Conn {
	c, err := stomptest.Dial([]string{p.address}, headers...)
	require.NoError(p.b, err)
	p.b.Cleanup(c.Close)
	return c
}

// request sends a frame and waits for its receipt.
func (p *pattern) request(command, body string, headers ...string) {
	require.NoError(p.b, p.conn.Request(command, body, headers...))
}

// subscribe adds a consumer to the queue q.
func (p *pattern) subscribe(id string, headers ...string) {
	p.request(stomp.CmdSubscribe, "", append(headers, "destination:/queue/q", "id:"+id)...)
}

// send sends a message to the queue q.
func (p *pattern) send(headers ...string) {
	p.request(stomp.CmdSend, "x", append(headers, "destination:/queue/q")...)
}

// deliver sends a message to the queue q and waits until a consumer receives a message.
func (p *pattern) deliver(headers ...string) {
	p.send(headers...)
	_, err := p.conn.Next()
	require.NoError(p.b, err)
}

// BenchmarkGrowthFanOut publishes 16 KiB messages to offline durable subscriptions. It reports the
// bytes written to the log.
func BenchmarkGrowthFanOut(b *testing.B) {
	benchSizes(b, 1, 200, func(b *testing.B, p *pattern, subscriptions int) {
		for i := range subscriptions {
			c := p.dial("client-id:" + strconv.Itoa(i))
			require.NoError(b, c.Request(stomp.CmdSubscribe, "", "destination:/topic/t", "id:1", "activemq.subscriptionName:s"))
			require.NoError(b, c.Request(stomp.CmdDisconnect, ""))
		}
		before := len(p.log.Raw())
		body := strings.Repeat("x", 16<<10)
		for b.Loop() {
			p.request(stomp.CmdSend, body, "destination:/topic/t")
		}
		written := 0
		for _, batch := range p.log.Raw()[before:] {
			written += len(batch)
		}
		b.ReportMetric(float64(written)/float64(b.N), "log-bytes/op")
	})
}

// BenchmarkGrowthReply fetches each reply by its correlation ID, behind unclaimed replies.
func BenchmarkGrowthReply(b *testing.B) {
	benchSizes(b, 100, 20_000, func(b *testing.B, p *pattern, unclaimed int) {
		for i := range unclaimed {
			p.send("correlation-id:old" + strconv.Itoa(i))
		}
		fetch := func(id string) {
			p.subscribe(id, "selector:JMSCorrelationID = '"+id+"'")
			p.deliver("correlation-id:" + id)
			p.request(stomp.CmdUnsubscribe, "", "id:"+id)
		}
		fetch("first") // builds the selector index
		for i := 0; b.Loop(); i++ {
			fetch(strconv.Itoa(i))
		}
	})
}

// BenchmarkGrowthSelectors delivers messages to consumers that each select one tenant.
func BenchmarkGrowthSelectors(b *testing.B) {
	const stride = 7919 // a prime stride visits the tenants out of order
	benchSizes(b, 5, 500, func(b *testing.B, p *pattern, consumers int) {
		for i := range consumers {
			p.subscribe(strconv.Itoa(i), fmt.Sprintf("selector:tenant = 't%d'", i))
		}
		for i := 0; b.Loop(); i++ {
			p.deliver("tenant:t" + strconv.Itoa(i*stride%consumers))
		}
	})
}

// BenchmarkGrowthGroups delivers the messages of many groups to eight consumers.
func BenchmarkGrowthGroups(b *testing.B) {
	benchSizes(b, 10, 10_000, func(b *testing.B, p *pattern, groups int) {
		for i := range 8 {
			p.subscribe(strconv.Itoa(i))
		}
		for i := range groups {
			p.deliver("JMSXGroupID:" + strconv.Itoa(i))
		}
		for i := 0; b.Loop(); i++ {
			p.deliver("JMSXGroupID:" + strconv.Itoa(i%groups))
		}
	})
}

// BenchmarkGrowthScheduled delivers messages with a delay of 1 ms, while other messages are scheduled
// for the next day. The result includes the delay.
func BenchmarkGrowthScheduled(b *testing.B) {
	day := int((24 * time.Hour).Milliseconds())
	benchSizes(b, 100, 200_000, func(b *testing.B, p *pattern, scheduled int) {
		for i := range scheduled {
			p.send("AMQ_SCHEDULED_DELAY:" + strconv.Itoa(day+i))
		}
		p.subscribe("1")
		for b.Loop() {
			p.deliver("AMQ_SCHEDULED_DELAY:1")
		}
	})
}
