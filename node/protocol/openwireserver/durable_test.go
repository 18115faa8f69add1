package openwireserver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/protocol/openwire"
)

func TestEmptySubscriptionNameIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := dial(t, serveBoth(t, 0).openwire, func(x *openwire.ConnectionInfo) { x.ClientID = "me" })
		unnamed := &openwire.ConsumerInfo{Destination: topic("t"), SubscriptionName: new("")}
		refusal := c.wantException("InvalidDestinationException", unnamed)
		require.Contains(t, refusal.Message, "is empty")
		c.wantException("InvalidDestinationException", &openwire.RemoveSubscriptionInfo{})
		c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.SubscriptionName = new("") })
	})
}
