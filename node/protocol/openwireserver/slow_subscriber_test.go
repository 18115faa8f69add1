package openwireserver_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

func serveWithSlowPolicy(t *testing.T, slow policy.SlowSubscriber) (*broker.Broker, string) {
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) {
		c.MemoryBytes, c.Policies = 100_000, brokertest.Policies(func(p *policy.Policy) { p.SlowSubscriber = slow })
	})
	_, address := serve(t, log, func(c *connector.Config, _ *connector.Listener) { c.Broker = b })
	return b, address
}

// A DUPS_OK_ACKNOWLEDGE consumer acknowledges after half of its prefetch. Its
// unacknowledged messages must not fill the backlog before that.
func TestDeliveredTopicMessagesDoNotBlockProducers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b, address := serveWithSlowPolicy(t, policy.SlowSubscriber{Action: policy.Block, Timeout: time.Second})
		c := dial(t, address, nil)
		p := dial(t, address, nil)
		co := c.consume(topic("t"), nil)
		text := strings.Repeat("x", 10_000)
		var all []*openwire.MessageDispatch
		for range 50 {
			p.send(topic("t"), text)
			all = append(all, co.want(text)...)
		}
		co.ack(2, all[0], all[24], nil)
		co.closeConsumer(0)
		require.Zero(t, b.Stats().MemoryBytes)
		require.Zero(t, b.Stats().Dropped)
	})
}

func TestTimedOutTopicSendThrows(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serveWithSlowPolicy(t, policy.SlowSubscriber{
			Action:   policy.Block,
			Messages: 1,
			Timeout:  time.Millisecond,
		})
		c := dial(t, address, nil)
		p := dial(t, address, nil)
		c.consume(topic("t"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 1 })
		p.send(topic("t"), "0", "1")
		p.wantException("ResourceAllocationException", p.message(topic("t"), "2"))
	})
}
