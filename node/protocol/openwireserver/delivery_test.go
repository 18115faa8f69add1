package openwireserver_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/store/record"
)

func begin(c *client, number int64) openwire.TransactionID {
	id := openwire.TransactionID{Kind: openwire.LocalTransactionID, Value: number, ConnectionID: c.id}
	c.write(&openwire.TransactionInfo{ConnectionID: c.id, TransactionID: id})
	return id
}

// Values of TransactionInfo.Operation.
const (
	prepare  = 1
	onePhase = 2
	commit   = 3
	rollback = 4
	recovery = 5
	end      = 7
)

func finish(c *client, id openwire.TransactionID, operation int8) openwire.Command {
	return c.request(&openwire.TransactionInfo{ConnectionID: c.id, TransactionID: id, Operation: operation})
}

func TestTransactions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log)
		c := dial(t, address, nil)
		c.send(queue("in"), "1", "2", "3")
		co := c.consume(queue("in"), nil)
		got := co.want("1", "2", "3")

		for _, operation := range []int8{rollback, onePhase} {
			tx := begin(c, int64(operation))
			m := c.message(queue("out"), "answer")
			m.TransactionID = tx
			c.write(m)
			co.ack(standard, got[0], got[2], func(a *openwire.MessageAck) { a.TransactionID = tx })
			require.Equal(t, 3, log.Depth("in"))
			require.IsType(t, &openwire.Response{}, finish(c, tx, operation))
		}
		require.Zero(t, log.Depth("in"))
		require.Equal(t, 1, log.Depth("out"), "that of the commit")
		require.Empty(t, c.early, "what was rolled back stays with the client, which delivers it again by itself")

		c.wantException("JMSException", &openwire.TransactionInfo{
			TransactionID: openwire.TransactionID{Kind: openwire.LocalTransactionID, Value: 99, ConnectionID: c.id},
			Operation:     onePhase,
		})

		tx := begin(c, 9)
		bad := c.message(queue("a.*"), "to a pattern")
		bad.TransactionID = tx
		c.write(bad)
		c.wantException("TransactionRolledBackException", &openwire.TransactionInfo{TransactionID: tx, Operation: onePhase})
		require.Empty(t, c.early, "only the commit reports the failure")
	})
}

func TestOversizedMessageIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog(), func(c *connector.Config, _ *connector.Listener) { c.BodyMax = 1000 })
		c := dial(t, address, nil)
		m := c.message(queue("q"), string(make([]byte, 2<<20)))
		c.mustRequest(&openwire.ProducerInfo{ProducerID: m.ProducerID, WindowSize: 5000})
		m.TransactionID = begin(c, 1)
		c.write(m)
		require.GreaterOrEqual(t, int(c.next().(*openwire.ProducerAck).Size), 1024+len(m.Content))
		c.wantException("TransactionRolledBackException", &openwire.TransactionInfo{
			TransactionID: m.TransactionID,
			Operation:     onePhase,
		})
	})
}

func TestRefusedSendsAreRecorded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, c := serveAndDial(t)
		for range 6 {
			c.wantException("InvalidDestinationException", c.message(queue("a.*"), "x"))
			synctest.Sleep(2 * time.Second)
		}
		x := s.Symptoms()[0]
		require.Equal(t, []string{"sends", "cannot use the destination"}, []string{x.Operation, x.Details})
	})
}

func TestPoisonAckDeadLetters(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log)
		c := dial(t, address, nil)
		c.send(queue("q"), "1", "2", "3", "4")
		co := c.consume(queue("q"), nil)
		got := co.want("1", "2", "3", "4")
		co.ack(poison, got[0], got[1], func(a *openwire.MessageAck) {
			a.PoisonCause = openwire.Throwable{
				Class:   "java.lang.Throwable",
				Message: "Delivery[2] exceeds redelivery policy limit",
			}
		})
		co.ack(expired, nil, got[3], nil)
		require.Eventually(t, func() bool { return log.Depth("q") == 1 }, patience, time.Millisecond, "the third is at work")
		dead := c.consume(queue("DLQ"), nil).want("1", "2")
		for _, d := range dead {
			properties, err := primitive.ParseMap(d.Message.Properties)
			require.NoError(t, err)
			require.Contains(t, properties.Get("dlqDeliveryFailureCause"),
				"java.lang.Throwable: Delivery[2] exceeds redelivery policy limit")
			require.Equal(t, queue("q"), d.Message.OriginalDestination)
		}
		require.Equal(t, got[0].Message.MessageID.String(), dead[0].Message.MessageID.String())
	})
}

// A message that the application received counts as a failed delivery if the connection breaks.
func TestRedeliveryCounter(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		c.send(queue("q"), "1", "2")
		for n := range int32(4) {
			co := c.consume(queue("q"), nil)
			got := co.want("1", "2")
			require.Equal(t, []int32{n, 0}, []int32{got[0].RedeliveryCounter, got[1].RedeliveryCounter})
			co.closeConsumer(got[0].Message.MessageID.BrokerSequenceID)
		}
	})
}

// A delivered acknowledgement extends the prefetch, so a batch can exceed it.
func TestDeliveredAckExtendsPrefetch(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		c.send(queue("q"), "1", "2", "3", "4", "5", "6", "7")
		co := c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 2 })
		co.want("1", "2")
		var last *openwire.MessageDispatch
		for _, text := range []string{"3", "4", "5"} {
			co.ack(delivered, nil, &openwire.MessageDispatch{Message: &openwire.Message{}}, nil)
			last = co.want(text)[0]
		}
		co.ack(standard, nil, last, func(a *openwire.MessageAck) { a.MessageCount = 5 })
		co.want("6", "7")
		c.write(&openwire.ConsumerControl{ConsumerID: co.info.ConsumerID, Prefetch: 3})
		c.send(queue("q"), "8", "9")
		co.want("8")
		c.wantNoFrames()
	})
}

// After the Java client has rejected several messages, it reports no deliveries until it has received as
// many new ones.
func TestRejectedBatchKeepsPrefetchExtension(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := serveAndDial(t)
		c.send(queue("q"), "1", "2", "3", "4", "5", "6", "7")
		co := c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 1 })
		var batch []*openwire.MessageDispatch
		for i, text := range []string{"1", "2", "3"} {
			batch = append(batch, co.want(text)...)
			co.ack(delivered, nil, batch[i], nil)
		}
		co.ack(poison, batch[0], batch[2], func(a *openwire.MessageAck) { a.MessageCount = 3 })
		co.want("4", "5", "6")
		c.wantNoFrames()
	})
}

func TestPull(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		co := c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 0 })
		pull := func(timeout int64) {
			c.write(&openwire.MessagePull{ConsumerID: co.info.ConsumerID, Destination: queue("q"), Timeout: timeout})
		}
		for _, timeout := range []int64{-1, 1} {
			pull(timeout)
			require.Nil(t, co.dispatched().Message, "after %d ms", timeout)
		}
		c.send(queue("q"), "1", "2", "3")
		pull(-1)
		co.want("1")
		pull(60_000)
		co.want("2")
		c.consume(queue("q"), nil).want("3")
		pull(0)
		c.send(queue("other"), "x")
		require.Empty(t, c.early, "it waits for ever")
	})
}

func TestBrowser(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		c.mustRequest(&openwire.DestinationInfo{Destination: temporary(c, 1)})
		for _, q := range []openwire.Destination{queue("q"), temporary(c, 1)} {
			c.send(q, "1", "2")
			co := c.consume(q, func(x *openwire.ConsumerInfo) { x.Browser = true })
			got := co.want("1", "2")
			require.Nil(t, co.dispatched().Message)
			co.ack(standard, got[0], got[1], nil)
			c.consume(q, nil).want("1", "2")
		}
	})
}

func TestProducerWindow(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log)
		c := dial(t, address, nil)
		m := c.message(queue("q"), "text")
		c.mustRequest(&openwire.ProducerInfo{ProducerID: m.ProducerID, Destination: queue("q"), WindowSize: 5000})
		c.write(m)
		require.EqualValues(t, 1024+8, c.next().(*openwire.ProducerAck).Size)

		log.FailProposals(record.ErrRefused)      // a temporary refusal would make the send wait
		for _, to := range []string{"q", "a.*"} { // a refused message also frees its window space
			c.write(c.message(queue(to), "text"))
			require.ElementsMatch(t, []openwire.Type{
				(&openwire.ProducerAck{}).Type(),
				(&openwire.ConnectionError{}).Type(),
			}, []openwire.Type{c.next().Type(), c.next().Type()})
		}
	})
}

// A browser respects its prefetch, because a queue can exceed the client's memory.
func TestBrowserRespectsPrefetch(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := serveAndDial(t)
		c.send(queue("q"), "1", "2", "3", "4")
		co := c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.Browser, x.PrefetchSize = true, 2 })
		got := co.want("1", "2")
		c.wantNoFrames()
		co.ack(delivered, nil, got[0], nil)
		co.want("3")
		c.wantNoFrames()
		co.ack(standard, nil, got[1], nil)
		co.want("4")
		require.Nil(t, co.dispatched().Message)
	})
}

// A pull consumer receives only the messages that it requests. Others would be withheld from the
// remaining consumers.
func TestPullConsumerGetsNoPrefetchExtension(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := serveAndDial(t)
		c.send(queue("q"), "1", "2")
		co := c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 0 })
		c.write(&openwire.MessagePull{ConsumerID: co.info.ConsumerID})
		got := co.want("1")[0]
		for _, kind := range []int8{delivered, delivered, standard} { // repeated, as after a session recovery
			co.ack(kind, nil, got, nil)
			c.wantNoFrames()
		}
	})
}

// A body that is written to the socket without a copy arrives intact, between other messages.
func TestLargeBodiesArriveIntact(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		texts := []string{"first", strings.Repeat("ab", connector.DetachMin), strings.Repeat("cde", 200_000), "last"}
		c.send(queue("q"), texts...)
		c.consume(queue("q"), nil).want(texts...)
	})
}
