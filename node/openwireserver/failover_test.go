package openwireserver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/openwire"
)

// again is what a failover client says on a new socket.
func again(c *client) func(*openwire.ConnectionInfo) {
	return func(x *openwire.ConnectionInfo) {
		x.ConnectionID, x.ClientID, x.FaultTolerant, x.FailoverReconnect = c.id, c.id.Value+"-client", true, true
	}
}

func TestMessagesThatComeAgain(t *testing.T) {
	log := brokertest.NewLog()
	_, address := serve(t, log)
	c := dial(t, address, func(x *openwire.ConnectionInfo) { x.FaultTolerant = true })
	m, transient := c.message(queue("q"), "1"), c.message(queue("q"), "2")
	transient.Persistent = false
	for range 2 {
		c.ask(m)
		c.ask(transient)
		c = dial(t, address, again(c))
	}
	require.Equal(t, 2, log.Depth("q"))
}

// A client is back before the server knows that its socket is dead.
func TestTheSameConnectionOnAnotherSocket(t *testing.T) {
	_, address := serve(t, brokertest.NewLog())
	old := dial(t, address, nil)
	old.ask(&openwire.DestinationInfo{ConnectionID: old.id, Destination: temporary(old, 1)})
	durable := func(x *openwire.ConsumerInfo) { x.SubscriptionName = "d" }
	old.consume(topic("t"), durable)
	old.consume(queue("q"), nil)

	c := dialRaw(t, address)
	c.greet("5.17.2")
	c.refused("InvalidClientIDException", &openwire.ConnectionInfo{ConnectionID: c.id, ClientID: old.id.Value + "-client"})
	c.closed()

	c = dial(t, address, again(old))
	old.closed()
	c.ask(&openwire.DestinationInfo{ConnectionID: c.id, Destination: temporary(c, 1)})
	co := c.consume(topic("t"), durable)
	c.send(topic("t"), "1")
	co.want("1")
	p := dial(t, address, nil)
	p.send(queue("q"), "2")
	c.consume(queue("q"), nil).want("2")
}

// A listener was at work while its leader died, and acknowledges on the new socket.
func TestLateAcknowledgement(t *testing.T) {
	log := brokertest.NewLog()
	_, address := serve(t, log)
	c := dial(t, address, nil)
	c.send(queue("q"), "1", "2", "3")
	got := c.consume(queue("q"), nil).want("1", "2", "3")
	c.nc.Close()

	c = dial(t, address, again(c))
	co := c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 0 })
	co.ack(standard, got[1], got[1], nil)
	require.Equal(t, 2, log.Depth("q"))
	co.ack(standard, got[1], got[1], nil)
	require.Equal(t, 2, log.Depth("q"), "it is gone, which is no error")
	c.tell(&openwire.ConsumerControl{ConsumerID: co.info.ConsumerID, Prefetch: 10})
	rest := co.want("1", "3")
	require.EqualValues(t, 1, rest[0].RedeliveryCounter)
	co.ack(poison, nil, rest[0], func(a *openwire.MessageAck) {
		a.PoisonCause.Message = "Suppressing duplicate delivery on connection, consumer ID:x"
	})
	require.Equal(t, 1, log.Depth("q"))
	require.Zero(t, log.Depth("DLQ"), "the application has had it")
}

// A client keeps what it had from the old leader, and acknowledges that when it has come again.
func TestTransactionThroughAFailover(t *testing.T) {
	for name, from := range map[string]openwire.Destination{"a queue": queue("in"), "several": queue("in,other")} {
		t.Run(name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := serve(t, log)
			c := dial(t, address, nil)
			c.send(queue("in"), "0", "1", "2", "3")
			old := c.consume(from, nil)
			got := old.want("0", "1", "2", "3")
			old.ack(standard, nil, got[0], nil)
			c.nc.Close()

			c = dial(t, address, again(c))
			co := c.consume(from, func(x *openwire.ConsumerInfo) { x.PrefetchSize = 0 })
			consumed := func(number int64) openwire.TransactionID {
				tx := begin(c, number)
				m := c.message(queue("out"), "made of it")
				m.TransactionID = tx
				c.tell(m)
				co.ack(standard, got[1], got[3], func(a *openwire.MessageAck) { a.TransactionID = tx })
				return tx
			}
			c.refused("TransactionRolledBackException", &openwire.TransactionInfo{TransactionID: consumed(1), Operation: onePhase})
			require.Zero(t, log.Depth("out"), "others may get the messages")
			c.tell(&openwire.ConsumerControl{ConsumerID: co.info.ConsumerID, Prefetch: 10})
			co.want("1", "2", "3")
			require.IsType(t, &openwire.Response{}, finish(c, consumed(2), onePhase))
			require.Zero(t, log.Depth("in"))
			require.Equal(t, 1, log.Depth("out"))
		})
	}
}

// What a client sends after a failover for no reason is not answered, and does no harm.
func TestSlipsOfAFailover(t *testing.T) {
	_, address := serve(t, brokertest.NewLog())
	c := dialRaw(t, address)
	c.greet("5.17.2")
	c.tell(&openwire.ConnectionControl{FaultTolerant: true})
	c.ask(&openwire.ConnectionInfo{ConnectionID: c.id, ClientID: "x", FailoverReconnect: true})
	c.tell(&openwire.Response{})
	c.tell(&openwire.KeepAliveInfo{})
	c.ask(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: c.id.Value, Value: -1}})
	c.ask(&openwire.MessageAck{ConsumerID: openwire.ConsumerID{ConnectionID: "gone"}, AckType: standard})
	require.Empty(t, c.early)
}

func temporary(c *client, number int) openwire.Destination {
	return openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: c.id.Value + ":" + string(rune('0'+number))}
}
