package openwireserver_test

import (
	"strings"
	"testing"
	"time"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

func TestReconnectedSubscriberHearsOfDroppedBacklog(t *testing.T) {
	for _, x := range []struct {
		name         string
		from         openwire.Destination
		writeTimeout time.Duration
		topicMemory  int64
		pause        time.Duration
		isTold       bool
	}{
		{"missed heartbeats", topic("t"), 0, 64 << 20, 2 * time.Minute, true},
		{"write timeout", topic("t"), time.Second, 64 << 20, 5 * time.Second, true},
		{"unread error", topic("t"), 0, 1 << 20, 11 * time.Minute, true},
		{"idle topic", topic("other"), 0, 64 << 20, 2 * time.Minute, false},
		{"queue", queue("t"), time.Second, 64 << 20, 5 * time.Second, false},
	} {
		memnet.Run(t, x.name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := serve(t, log, func(c *connector.Config, _ *connector.Listener) {
				c.WriteTimeout = x.writeTimeout
				c.Broker = log.Broker(t, func(c *broker.Config) { c.MemoryBytes = x.topicMemory })
			})
			paused, producer := dial(t, address, nil), dial(t, address, nil)
			paused.consume(x.from, nil)
			text := strings.Repeat("x", 100_000)
			for range 50 {
				producer.send(topic("t"), text)
				producer.send(queue("t"), text)
			}
			advanceClock(x.pause)

			returned := dial(t, address, asReconnect(paused))
			if x.isTold {
				returned.wantConnectionError("may have missed messages")
			}
			returned.wantNoFrames()
			dial(t, address, asReconnect(paused)).wantNoFrames()
		})
	}
}
