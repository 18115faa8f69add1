package openwireserver_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// Permissions are checked for every way of naming a destination.
func TestAuthorization(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		passcode, kept := auth.NewPasscode()
		everything := []string{"/queue/>", "/topic/>"}
		text, err := auth.Add(nil, auth.Entry{Name: "root", Passcode: kept, Send: everything, Receive: everything})
		require.NoError(t, err)
		text, err = auth.Add(text, auth.Entry{
			Name:     "u",
			Passcode: kept,
			Send:     []string{"/queue/out.>", "/topic/VirtualTopic.ok"},
			Receive:  []string{"/queue/in.*", "/topic/t.>"},
			Delete:   []string{"/queue/own.*"},
		})
		require.NoError(t, err)
		path := filepath.Join(t.TempDir(), "users.yaml")
		require.NoError(t, os.WriteFile(path, text, 0o600))
		gate, err := auth.Open(path, nil)
		require.NoError(t, err)
		log := brokertest.NewLog()
		_, address := serve(t, log, func(c *connector.Config, _ *connector.Listener) { c.Users = gate })
		root := dial(t, address, func(x *openwire.ConnectionInfo) {
			x.UserName = "root"
			x.Password = passcode
			x.ClientID = "shared"
		})
		temporary := openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: root.id.Value + ":1"}
		announce := func(d openwire.Destination, operation int8) *openwire.DestinationInfo {
			return &openwire.DestinationInfo{Destination: d, OperationType: operation}
		}
		root.mustRequest(announce(temporary, 0))
		root.consume(temporary, nil)
		root.consume(topic("t.root"), func(x *openwire.ConsumerInfo) { x.SubscriptionName = new("d") }).closeConsumer(0)
		c := dial(t, address, func(x *openwire.ConnectionInfo) { // IDs are scoped to the user
			x.UserName = "u"
			x.Password = passcode
			x.ClientID = "shared"
			x.ConnectionID = root.id
		})

		tx := openwire.TransactionID{Kind: openwire.LocalTransactionID, Value: 1, ConnectionID: c.id}
		send := func(to openwire.Destination, change func(*openwire.Message)) openwire.Command {
			m := c.message(to, "x")
			if change != nil {
				change(m)
			}
			return m
		}
		replyTo := func(d openwire.Destination) func(*openwire.Message) {
			return func(m *openwire.Message) { m.ReplyTo = d }
		}
		later := func(m *openwire.Message) {
			m.Properties = primitive.AppendMapUTF8(nil, primitive.Map{{Name: "AMQ_SCHEDULED_DELAY", Value: int64(3600000)}})
		}
		consumers := int64(100)
		receive := func(from openwire.Destination, change func(*openwire.ConsumerInfo)) openwire.Command {
			consumers++
			x := &openwire.ConsumerInfo{
				ConsumerID:  openwire.ConsumerID{ConnectionID: c.id.Value, SessionID: 1, Value: consumers},
				Destination: from,
			}
			if change != nil {
				change(x)
			}
			return x
		}
		produce := func(to openwire.Destination) openwire.Command {
			return &openwire.ProducerInfo{
				ProducerID:  openwire.ProducerID{ConnectionID: c.id.Value, SessionID: 1, Value: 1},
				Destination: to,
			}
		}
		const noSend, noReceive = "u may not send to ", "u may not receive from "
		for i, x := range []struct {
			cmd  openwire.Command
			want string // part of the exception, "" for none
		}{
			{announce(queue("own.a"), 1), ""},
			{announce(queue("in.a"), 1), "u may not delete /queue/in.a"},
			{announce(queue("own.a,out.a"), 1), "u may not delete /queue/out.a"},
			{announce(queue("own.>"), 1), "u may not delete /queue/own.>"},
			{announce(topic("own.a"), 1), "u may not delete /topic/own.a"},
			{produce(queue("out")), ""},
			{produce(openwire.Destination{}), ""}, // an anonymous producer names the destination in each message
			{produce(queue("secret")), noSend + "/queue/secret"},
			{produce(queue("out,secret")), noSend + "/queue/secret"},

			{send(queue("out"), nil), ""},
			{send(queue("out.a,topic://VirtualTopic.ok"), nil), ""},
			{send(queue("secret"), nil), noSend + "/queue/secret"},
			{send(queue(" secret"), nil), noSend + "/queue/"},
			{send(topic("out"), nil), noSend + "/topic/out"},
			{send(topic("queue://secret"), nil), noSend + "/queue/secret"},
			{send(queue("out,queue://secret"), nil), noSend + "/queue/secret"},
			{send(queue("out, queue://secret"), nil), noSend + "/queue/secret"},
			{send(topic("VirtualTopic.ok,queue://out,secret"), nil), noSend + "/topic/secret"},
			{send(queue("Consumer.a.VirtualTopic.ok"), nil), noSend + "/queue/Consumer.a.VirtualTopic.ok"},
			{send(queue("DLQ"), nil), noSend + "/queue/DLQ"},
			{send(queue("out.*"), nil), "wildcards"},
			{send(queue("secret"), func(m *openwire.Message) { m.Persistent = false }), noSend + "/queue/secret"},
			{send(queue("secret"), func(m *openwire.Message) {
				m.OriginalDestination = queue("out")
			}), noSend + "/queue/secret"},
			{send(queue("secret"), later), noSend + "/queue/secret"},
			{send(queue("out"), replyTo(queue("secret"))), noReceive + "/queue/secret"},
			{send(queue("out"), replyTo(queue("out,secret"))), noReceive + "/queue/secret"},
			{send(queue("out"), replyTo(queue("in.a"))), ""},
			{&openwire.TransactionInfo{ConnectionID: c.id, TransactionID: tx}, ""},
			{send(queue("out.transacted"), func(m *openwire.Message) { m.TransactionID = tx }), ""},
			{send(queue("secret"), func(m *openwire.Message) { m.TransactionID = tx }), noSend + "/queue/secret"},
			{
				&openwire.TransactionInfo{ConnectionID: c.id, TransactionID: tx, Operation: 2},
				"rolled back: permission denied: user " + noSend + "/queue/secret",
			},

			{receive(queue("in.a"), nil), ""},
			{receive(queue("in.*"), nil), ""},
			{receive(topic("t.>"), nil), ""},
			{receive(queue("in.>"), nil), noReceive + "/queue/in.>"},
			{receive(queue("*.a"), nil), noReceive + "/queue/*.a"},
			{receive(queue(">"), nil), noReceive + "/queue/>"},
			{receive(topic(">"), nil), noReceive + "/topic/>"},
			{receive(queue("out"), nil), noReceive + "/queue/out"},
			{receive(queue("in.a,secret"), nil), noReceive + "/queue/secret"},
			{receive(queue("in.a,topic://secret"), nil), noReceive + "/topic/secret"},
			{receive(topic("queue://secret"), nil), noReceive + "/queue/secret"},
			{receive(queue("Consumer.a.>"), nil), noReceive + "/queue/Consumer.a.>"},
			{receive(queue("DLQ"), nil), noReceive + "/queue/DLQ"},
			{receive(queue("secret"), func(x *openwire.ConsumerInfo) { x.Browser = true }), noReceive + "/queue/secret"},
			{receive(queue("secret"), func(x *openwire.ConsumerInfo) { x.Selector = "a = 'b'" }), noReceive + "/queue/secret"},
			{receive(queue("secret"), func(x *openwire.ConsumerInfo) { x.Exclusive = true }), noReceive + "/queue/secret"},
			{receive(topic("secret"), func(x *openwire.ConsumerInfo) {
				x.SubscriptionName = new("mine")
			}), noReceive + "/topic/secret"},
			{receive(topic("t.mine"), func(x *openwire.ConsumerInfo) { x.SubscriptionName = new("mine") }), ""},

			{send(temporary, nil), ""},
			{send(queue("out"), replyTo(temporary)), ""},
			{receive(temporary, nil), "only the connection that created"},
			{receive(queue("in.a,temp-queue://"+temporary.PhysicalName), nil), "only the connection that created"},
			{announce(temporary, 0), "another connection owns"},
			{announce(temporary, 1), ""}, // removing an unknown temporary destination has no effect
			{receive(temporary, nil), "only the connection that created"},
			{announce(queue("secret"), 0), ""}, // announcing a queue has no effect
			{announce(queue("secret"), 1), "u may not delete /queue/secret"},
			{&openwire.RemoveSubscriptionInfo{
				ConnectionID:     root.id,
				ClientID:         "shared",
				SubscriptionName: "d",
			}, "belongs to another user"},
			{receive(topic("t.root"), func(x *openwire.ConsumerInfo) { x.SubscriptionName = new("d") }), "belongs to another user"},
		} {
			got, refused := c.request(x.cmd).(*openwire.ExceptionResponse)
			require.Equal(t, x.want != "", refused, "%d: %#v", i, x.cmd)
			if refused {
				require.Contains(t, got.Exception.Message, x.want, "%d: %#v", i, x.cmd)
			}
		}
		queues := []string{"secret", " secret", "DLQ", "out.transacted", "in.a", "Consumer.a.VirtualTopic.ok", destination.Schedule}
		for _, q := range queues {
			require.Zero(t, log.Depth(q), "nothing was done of what was refused: %q", q)
		}
		require.Equal(t, 3, log.Depth("out"))

		raw := dialRaw(t, address)
		raw.negotiateWireFormat("5.17.2")
		require.Equal(t, "java.lang.SecurityException", raw.wantException("SecurityException", &openwire.ConnectionInfo{
			ConnectionID: raw.id,
			UserName:     "u",
			Password:     "wrong",
		}).Class)
	})
}
