package stompserver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
)

// An exceeded limit gets an ERROR that names the setting, and the connection stays open.
func TestAdvisoryConsumerLimitIsReported(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log, func(c *config) {
			c.Broker.Close()
			c.Broker = log.Broker(t, func(b *broker.Config) { b.Watchers = 1 })
		})
		c := dial(t, address, "1.2")
		c.listen("1", "/topic/ActiveMQ.Advisory.Topic")
		c.frame("SUBSCRIBE", "id:2", "destination:/topic/ActiveMQ.Advisory.Topic", "receipt:r")
		require.Contains(t, c.wantError("r").Get("message"), "the limit is set by --max-advisory-consumers")
		c.publish("q", "still connected")
	})
}
