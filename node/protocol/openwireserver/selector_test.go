package openwireserver_test

import (
	"testing"

	"baton/cmd/batontest/memnet"
	"baton/node/protocol/openwire"
)

func TestSelectDeadLettersByOrigin(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := dial(t, serveBoth(t, 0).openwire, nil)
		c.send(queue("DLQ"), "sent directly")
		c.send(queue("q"), "rejected")
		co := c.consume(queue("q"), nil)
		co.ack(poison, nil, co.want("rejected")[0], nil)
		c.consume(queue("DLQ"), func(x *openwire.ConsumerInfo) {
			x.Selector = "JMSDestination = 'queue://q'"
		}).want("rejected")
	})
}

func TestNoLocalOnQueue(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := serveBoth(t, 0)
		for name, selector := range map[string]string{"a": "", "b": "JMSPriority = 1 OR JMSPriority = 4"} {
			c := dial(t, s.openwire, func(x *openwire.ConnectionInfo) { x.ConnectionID.Value = "ID:it's_" + name })
			other := dial(t, s.openwire, func(x *openwire.ConnectionInfo) { x.ConnectionID.Value = "ID:it's-" + name })
			c.send(queue(name), "own")
			other.send(queue(name), "foreign")
			c.consume(queue(name), func(x *openwire.ConsumerInfo) {
				x.NoLocal, x.Selector = true, selector
			}).want("foreign")
		}
	})
}
