package stompserver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/stompserver/stomptest"
)

// The default configuration has the behaviour that ActiveMQ clients rely on.
func TestActiveMQConformance(t *testing.T) {
	for _, file := range []string{stomptest.Plain, stomptest.Consumers} {
		stomptest.RunInVirtualTime(t, stomptest.Baton, file, func(t *testing.T) string {
			_, address := startServer(t, brokertest.NewLog())
			return address
		})
	}
}

// The compatibility setting reproduces further ActiveMQ behaviour.
func TestActiveMQCompatibilityMode(t *testing.T) {
	like, err := policy.Like("activemq")
	require.NoError(t, err)
	for _, file := range []string{stomptest.Plain, stomptest.Consumers, stomptest.Compatibility} {
		stomptest.RunInVirtualTime(t, stomptest.BatonLikeActiveMQ, file, func(t *testing.T) string {
			log := brokertest.NewLog()
			_, address := startServer(t, log, func(c *config) {
				c.LikeActiveMQ = true
				c.Broker.Close()
				c.Broker = log.Broker(t, func(b *broker.Config) { b.Policies = policy.Table(nil).WithFallback(like) })
			})
			return address
		})
	}
}

// Client libraries select their ActiveMQ features by the server header.
func TestServerHeaderInActiveMQMode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog(), func(c *config) { c.LikeActiveMQ = true })
		f := dialRaw(t, address).connect("1.2")
		require.Equal(t, "ActiveMQ-compatible baton", f.Get("server"))
	})
}
