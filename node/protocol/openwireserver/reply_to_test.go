package openwireserver_test

import (
	"testing"

	"baton/cmd/batontest/memnet"
	"baton/node/protocol/openwire"
)

// The broker removes one scheme when it stores the address, and the next one when it gets the reply.
func TestReplyAddressWithNestedSchemeIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		shop := newTenants(t).login("shop", "ID:shop")
		for _, name := range []string{"temp-queue://queue://payroll", "a,temp-topic:// topic://payroll"} {
			replyTo := openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: name}
			shop.wantException("InvalidDestinationException", shop.messageWithReplyTo(queue("orders"), replyTo))
		}
	})
}

// As in ActiveMQ, the spaces around the parts of a composite destination do not belong to the names.
func TestCompositeDestinationWithSpaces(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTenants(t)
		shop := c.login("shop", "ID:shop")
		shop.mustRequest(shop.messageWithReplyTo(queue("topic://news, orders"), queue("topic://news, orders")))
		c.login("service", "ID:service").consume(queue("orders"), nil).want("request")
	})
}
