package openwireserver_test

import (
	"testing"

	"baton/node/protocol/openwire"
)

func TestSelectDeadLettersByOrigin(t *testing.T) {
	c := dial(t, serveBoth(t, 0).openwire, nil)
	c.send(queue("DLQ"), "sent directly")
	c.send(queue("q"), "rejected")
	co := c.consume(queue("q"), nil)
	co.ack(poison, nil, co.want("rejected")[0], nil)
	c.consume(queue("DLQ"), func(x *openwire.ConsumerInfo) { x.Selector = "JMSDestination = 'queue://q'" }).want("rejected")
}
