package stompserver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/stompserver/stomptest"
)

// The default configuration has the behaviour that ActiveMQ clients rely on.
func TestActiveMQConformance(t *testing.T) {
	batontest.Long(t, "waits for frames that must not arrive")
	t.Parallel()
	_, address := startServer(t, brokertest.NewLog())
	stomptest.Run(t, stomptest.Baton, address, stomptest.Plain)
	stomptest.Run(t, stomptest.Baton, address, stomptest.Consumers)
}

// The compatibility setting reproduces further ActiveMQ behaviour.
func TestActiveMQCompatibilityMode(t *testing.T) {
	batontest.Long(t, "waits for frames that must not arrive")
	t.Parallel()
	log := brokertest.NewLog()
	_, address := startServer(t, log, func(c *config) {
		c.LikeActiveMQ = true
		c.Broker.Close()
		c.Broker = log.Broker(t, func(b *broker.Config) {
			like, err := policy.Like("activemq")
			require.NoError(t, err)
			b.Policies = policy.Table(nil).WithFallback(like)
		})
	})
	for _, file := range []string{stomptest.Plain, stomptest.Consumers, stomptest.Compatibility} {
		stomptest.Run(t, stomptest.BatonLikeActiveMQ, address, file)
	}
}

// Client libraries select their ActiveMQ features by the server header.
func TestServerHeaderInActiveMQMode(t *testing.T) {
	_, address := startServer(t, brokertest.NewLog(), func(c *config) { c.LikeActiveMQ = true })
	f := dialRaw(t, address).connect("1.2")
	require.Equal(t, "ActiveMQ-compatible baton", f.Get("server"))
}
