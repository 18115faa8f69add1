package stompserver_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/stomp"
)

func TestPrefetchAndMessageSizeByPolicy(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		address := startWith(t, log, func(p *policy.Policy) { p.Prefetch, p.Limits.MessageSize = 2, 10 })
		c := dial(t, address, "1.2")
		c.publish("q", numbers(1, 5)...)
		c.send("q", strings.Repeat("x", 11), "receipt:r")
		f := c.wantError("the body has 11 bytes; the limit for /queue/q is 10")
		require.Equal(t, "r", f.Get("receipt-id"))
		c.send("a,/queue/q", strings.Repeat("x", 11))
		c.wantError("the limit for /queue/a is 10")
		c.subscribe("q", "client-individual")
		c.wantBodies("1", "2")
		c.wantSilence()
		d := dial(t, address, "1.2")
		d.subscribe("q", "client-individual", "activemq.prefetchSize:3")
		d.wantBodies("3", "4", "5")
	})
}

// A send to a full queue blocks, while acknowledgements on the same connection proceed. After the
// timeout the producer gets an ERROR and stays connected.
func TestFullQueue(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startUnbuffered(t, func(c *config) {
			c.Broker.Close()
			c.Broker = log.Broker(t, func(b *broker.Config) {
				b.Policies = brokertest.Policies(func(p *policy.Policy) {
					p.Limits = policy.Limits{Messages: 2, Wait: 20 * time.Second}
				})
			})
		})
		c := dialRaw(t, address)
		c.connect("1.2")
		c.publish("q", "1", "2")
		c.subscribe("q", "client-individual", "activemq.prefetchSize:1")
		f := c.wantBodies("1")[0]
		for i := 3; i < 50; i++ {
			c.send("q", fmt.Sprint(i), fmt.Sprint("receipt:", i))
			c.ack(f)
			f = c.wantBoth(fmt.Sprint(i))
			require.Equal(t, fmt.Sprint(i-1), string(f.Body))
		}
		c = dialRaw(t, address) // a producer that receives nothing stays connected after a refusal
		c.connect("1.2")
		began := time.Now()
		c.send("q", "no room", "receipt:late")
		c.send("other", "behind it", "receipt:other")
		patient := func() *stomp.Frame {
			c.Socket.SetReadDeadline(time.Now().Add(time.Minute))
			f, err := c.Decoder.Next()
			require.NoError(t, err)
			return f
		}
		e := patient()
		require.Equal(t, []string{"ERROR", "late"}, []string{e.Command, e.Get("receipt-id")})
		require.Contains(t, e.Get("message"), `queue "q" is full (2 messages, limit 2)`)
		require.Equal(t, 20*time.Second, time.Since(began))
		c.wantReceipt("other")
		c.send("q", "last", "receipt:last")
		c.frame("DISCONNECT", "receipt:bye") // DISCONNECT waits for the blocked send
		e = patient()
		require.Equal(t, []string{"ERROR", "last"}, []string{e.Command, e.Get("receipt-id")})
		c.wantReceipt("bye")
		require.Equal(t, 2, log.Depth("q"))
	})
}

// A blocked send is stored when the queue has space, even if its connection was lost.
func TestBlockedSendSurvivesConnectionLoss(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startUnbuffered(t, func(c *config) {
			c.Broker.Close()
			c.Broker = log.Broker(t, func(b *broker.Config) {
				b.Policies = brokertest.Policies(func(p *policy.Policy) {
					p.Limits = policy.Limits{Messages: 1, Wait: time.Minute}
				})
			})
		})
		c := dialRaw(t, address)
		c.connect("1.2")
		c.publish("q", "1")
		c.subscribe("q", "client-individual", "activemq.prefetchSize:1")
		c.wantBodies("1") // unacknowledged on the connection that will be lost
		c.send("q", "2")
		c.send("q", "3")
		synctest.Wait()
		c.Socket.Close()
		synctest.Wait() // the broker returns message 1 before the next consumer subscribes
		d := dialRaw(t, address)
		d.connect("1.2")
		d.subscribe("q", "client-individual", "activemq.prefetchSize:1")
		for _, want := range []string{"1", "2", "3"} {
			d.ack(d.wantBodies(want)[0])
		}
		d.frame("DISCONNECT", "receipt:bye")
		d.wantReceipt("bye")
		require.Zero(t, log.Depth("q"))
	})
}
