package openwireserver_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// tenants is a cluster with these users: "shop" and "rival" send to the queue "orders", "service"
// receives from it and from topics, and "none" has no permission.
type tenants struct {
	t        *testing.T
	log      *brokertest.Log
	users    *auth.Authenticator
	path     string
	passcode string
	hash     string

	broker  *broker.Broker
	server  *connector.Server
	address string
}

func newTenants(t *testing.T) *tenants {
	c := &tenants{t: t, log: brokertest.NewLog(), path: filepath.Join(t.TempDir(), "users.yaml")}
	c.passcode, c.hash = auth.NewPasscode()
	c.writeUsers(nil)
	var err error
	c.users, err = auth.Open(c.path, nil)
	require.NoError(t, err)
	c.failOver(c.users)
	return c
}

// writeUsers writes the users file. The user "none" gets the given receive permissions.
func (c *tenants) writeUsers(receive []string) {
	var text []byte
	orders := []string{"/queue/orders", "/topic/news"}
	for _, e := range []auth.Entry{
		{Name: "shop", Send: orders},
		{Name: "rival", Send: orders},
		{Name: "service", Receive: orders},
		{Name: "none", Receive: receive},
	} {
		var err error
		e.Passcode = c.hash
		text, err = auth.Add(text, e)
		require.NoError(c.t, err)
	}
	require.NoError(c.t, os.WriteFile(c.path, text, 0o600))
}

// failOver starts a new leader. A leader without users stores subscriptions without an owner.
func (c *tenants) failOver(users *auth.Authenticator) {
	if c.server != nil {
		c.server.Close("failover")
	}
	c.broker = c.log.Broker(c.t)
	c.server, c.address = serve(c.t, c.log, func(cfg *connector.Config, _ *connector.Listener) {
		cfg.Broker, cfg.Users = c.broker, users
	})
}

// login connects a failover client with the given connection ID, which is also its client ID.
func (c *tenants) login(user, id string) *client {
	c.t.Helper()
	return dial(c.t, c.address, func(x *openwire.ConnectionInfo) {
		x.UserName = user
		x.Password = c.passcode
		x.ConnectionID.Value = id
		x.ClientID = id
		x.FaultTolerant = true
	})
}

func (c *client) createTemporary() openwire.Destination {
	c.t.Helper()
	c.mustRequest(&openwire.DestinationInfo{Destination: temporary(c, 1)})
	return temporary(c, 1)
}

func (c *client) messageWithReplyTo(to, replyTo openwire.Destination) *openwire.Message {
	m := c.message(to, "request")
	m.ReplyTo = replyTo
	return m
}

func (c *client) wantNoAdvisory() {
	c.t.Helper()
	c.mustRequest(&openwire.SessionInfo{})
	require.Empty(c.t, c.early)
}

func TestTemporaryNameBelongsToItsUser(t *testing.T) {
	for name, disconnect := range map[string]func(*tenants, *client){
		"after a failover": func(c *tenants, _ *client) { c.failOver(c.users) },
		"after a logout": func(_ *tenants, shop *client) {
			shop.mustRequest(&openwire.RemoveInfo{ObjectID: &shop.id})
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := newTenants(t)
			shop := c.login("shop", "ID:shop:1")
			replies := shop.createTemporary()
			disconnect(c, shop)
			c.login("service", "ID:early").send(replies, "kept")

			for _, user := range []string{"none", "rival", "service"} {
				for _, id := range []string{"ID:shop:1", "ID:shop"} {
					for _, kind := range []openwire.Type{openwire.ActiveMQTempQueue, openwire.ActiveMQTempTopic} {
						thief := c.login(user, id)
						thief.wantException("InvalidDestinationException", &openwire.DestinationInfo{Destination: openwire.Destination{
							Kind:         kind,
							PhysicalName: replies.PhysicalName,
						}})
						thief.mustRequest(&openwire.RemoveInfo{ObjectID: &thief.id})
					}
				}
			}
			rival := c.login("rival", "ID:rival")
			rival.wantException("SecurityException", rival.messageWithReplyTo(queue("orders"), replies))
			rival.wantException("SecurityException", rival.message(replies, "forged"))

			shop = c.login("shop", "ID:shop:1")
			from := shop.consume(shop.createTemporary(), nil)
			c.login("service", "ID:service").send(replies, "reply")
			from.want("kept", "reply")
			require.Empty(t, c.broker.Admin().DurableSubscriptions(), "a claim is not listed as a subscription")
		})
	}
}

func TestSendingToTemporaryRequiresReceivePermission(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTenants(t)
		shop := c.login("shop", "ID:shop")
		replies := shop.createTemporary()
		from := shop.consume(replies, nil)
		for _, user := range []string{"none", "rival"} {
			other := c.login(user, "ID:"+user)
			own := other.createTemporary()
			other.wantException("SecurityException", other.message(replies, "forged"))
			other.wantException("SecurityException",
				other.message(queue("temp-queue://"+own.PhysicalName+",temp-queue://"+replies.PhysicalName), "forged"))
			other.wantException("SecurityException", other.messageWithReplyTo(own, replies))
			other.listen().wantAdvisory(own, 0)
			other.wantNoAdvisory()
		}
		c.login("shop", "ID:shop2").send(replies, "same user")
		c.login("service", "ID:service").send(replies, "reply")
		from.want("same user", "reply")
	})
}

// A user without receive permissions can answer a message from its own temporary queue.
func TestReceiverOfReplyMayAnswerIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTenants(t)
		shop := c.login("shop", "ID:shop")
		service := c.login("service", "ID:service")
		replies := shop.createTemporary()
		answers := service.createTemporary()
		advisories := shop.listen()
		advisories.wantAdvisory(replies, 0)
		shop.wantException("SecurityException", shop.message(answers, "too early"))

		service.mustRequest(service.messageWithReplyTo(replies, answers))
		advisories.wantAdvisory(answers, 0)
		shop.send(answers, "answer")
		service.consume(answers, nil).want("answer")

		shop.consume(replies, nil).dispatched()
		service.mustRequest(&openwire.RemoveInfo{ObjectID: &service.id})
		shop.send(answers, "the invitation outlasts the queue")
	})
}

func TestNewReceivePermissionAnnouncesTemporaries(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTenants(t)
		replies := c.login("shop", "ID:shop").createTemporary()
		late := c.login("none", "ID:late")
		advisories := late.listen()
		late.wantNoAdvisory()

		c.writeUsers([]string{"/queue/orders"})
		_, err := c.users.Reload()
		require.NoError(t, err)
		c.server.RefreshUsers()
		advisories.wantAdvisory(replies, 0)
		late.send(replies, "reply")
	})
}

func TestDeduplicationIsPerUser(t *testing.T) {
	for name, x := range map[string]struct {
		send  func(*client)
		queue string
	}{
		"plain": {func(c *client) { c.send(queue("orders"), "x") }, "orders"},
		"transacted": {func(c *client) {
			m := c.message(queue("orders"), "x")
			m.TransactionID = begin(c, 1)
			c.write(m)
			require.IsType(c.t, &openwire.Response{}, finish(c, m.TransactionID, onePhase))
		}, "orders"},
		"XA": {func(c *client) {
			c.sendInXA(queue("orders"), "x")
			require.IsType(c.t, &openwire.IntegerResponse{}, finish(c, branch, prepare))
			require.IsType(c.t, &openwire.IntegerResponse{}, finish(c, branch, commit))
		}, "orders"},
		"scheduled": {func(c *client) {
			m := c.message(queue("orders"), "x")
			m.Properties = primitive.AppendMapUTF8(nil, primitive.Map{{Name: "AMQ_SCHEDULED_DELAY", Value: int64(3600000)}})
			c.mustRequest(m)
		}, "\x03schedule"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := newTenants(t)
			x.send(c.login("rival", "ID:same"))
			x.send(c.login("shop", "ID:same"))
			require.Equal(t, 2, c.log.Depth(x.queue))
			c.failOver(c.users)
			x.send(c.login("shop", "ID:same"))
			require.Equal(t, 2, c.log.Depth(x.queue), "a resend is deduplicated")
		})
	}
}

func TestXATransactionIDsArePerUser(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTenants(t)
		for _, user := range []string{"rival", "shop"} {
			x := c.login(user, "ID:"+user)
			x.sendInXA(queue("orders"), user)
			require.IsType(t, &openwire.IntegerResponse{}, finish(x, branch, prepare))
		}
		c.failOver(c.users)
		shop := c.login("shop", "ID:shop")
		require.Equal(t, []openwire.Structure{&branch}, finish(shop, openwire.TransactionID{}, recovery).(*openwire.DataArrayResponse).Data)

		admin := c.broker.Admin()
		require.ErrorContains(t, admin.DecidePrepared(t.Context(), "0:67:62", false), "several users")
		list := admin.Prepared()
		require.ElementsMatch(t, []string{"0:67:62@rival", "0:67:62@shop"}, []string{list[0].ID, list[1].ID})
		require.NoError(t, admin.DecidePrepared(t.Context(), "0:67:62@rival", false))
		require.IsType(t, &openwire.IntegerResponse{}, finish(shop, branch, commit))
		c.login("service", "ID:service").consume(queue("orders"), nil).want("shop")
		require.Equal(t, 1, c.log.Depth("orders"))
	})
}

func TestDurableSubscriptionWithoutOwnerRequiresPermission(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTenants(t)
		c.failOver(nil)
		c.login("", "ID:app").consume(topic("news"), func(x *openwire.ConsumerInfo) { x.SubscriptionName = new("d") })
		c.failOver(c.users)
		remove := &openwire.RemoveSubscriptionInfo{SubscriptionName: "d"}
		c.login("none", "ID:app").wantException("SecurityException", remove)
		c.login("service", "ID:app").mustRequest(remove)
	})
}

func TestNoLocalIgnoresClientIDOfAnotherUser(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTenants(t)
		from := c.login("service", "ID:same").consume(topic("news"), func(x *openwire.ConsumerInfo) {
			x.SubscriptionName, x.NoLocal = new("d"), true
		})
		c.login("shop", "ID:same").send(topic("news"), "same client ID")
		c.login("shop", "ID:other").send(topic("news"), "last")
		from.want("same client ID", "last")
	})
}

// The acknowledged message is gone, and another user's message has the same ID.
func TestLateAckKeepsMessageOfAnotherUser(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTenants(t)
		c.login("rival", "ID:same").send(queue("orders"), "rival")
		slow := c.login("service", "ID:slow").consume(queue("orders"), nil).want("rival")[0]
		c.failOver(c.users)
		other := c.login("service", "ID:other").consume(queue("orders"), nil)
		other.ack(standard, nil, other.want("rival")[0], nil)
		other.closeConsumer(0)
		c.login("shop", "ID:same").send(queue("orders"), "shop")

		reconnected := dial(t, c.address, func(x *openwire.ConnectionInfo) {
			x.UserName = "service"
			x.Password = c.passcode
			x.FaultTolerant = true
			x.FailoverReconnect = true
		})
		reconnected.consume(queue("orders"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 0 }).ack(standard, slow, slow, nil)
		require.Equal(t, 1, c.log.Depth("orders"))
	})
}
