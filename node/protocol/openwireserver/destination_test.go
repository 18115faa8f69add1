package openwireserver_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// listen creates an advisory consumer for temporary destinations.
func (c *client) listen() *consumer {
	return c.consume(topic("ActiveMQ.Advisory.TempQueue,ActiveMQ.Advisory.TempTopic"), func(x *openwire.ConsumerInfo) {
		x.ConsumerID.SessionID = -1
	})
}

func (co *consumer) wantAdvisory(d openwire.Destination, operation int8) {
	co.c.t.Helper()
	m := co.dispatched()
	require.Equal(co.c.t, "ActiveMQ.Advisory.TempQueue", m.Destination.PhysicalName)
	info := m.Message.DataStructure.(*openwire.DestinationInfo)
	require.Equal(co.c.t, d, info.Destination)
	require.Equal(co.c.t, operation, info.OperationType)
}

func TestRequestAndReply(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		asks := dial(t, address, nil)
		answers := dial(t, address, nil)
		reply := temporary(asks, 1)
		second := temporary(asks, 2)
		asks.mustRequest(&openwire.DestinationInfo{ConnectionID: asks.id, Destination: reply})
		news := answers.listen()
		requests := answers.consume(queue("requests"), nil)
		news.wantAdvisory(reply, 0)

		asks.mustRequest(&openwire.DestinationInfo{ConnectionID: asks.id, Destination: second})
		m := asks.message(queue("requests"), "question")
		m.ReplyTo = second
		asks.mustRequest(m)
		news.wantAdvisory(second, 0)
		require.Equal(t, second, requests.want("question")[0].Message.ReplyTo, "and no sooner")

		co := asks.consume(second, nil)
		answers.send(second, "answer")
		require.Equal(t, second, co.want("answer")[0].Destination)
		answers.wantException("InvalidDestinationException", &openwire.ConsumerInfo{
			ConsumerID:   openwire.ConsumerID{ConnectionID: answers.id.Value, Value: 99},
			Destination:  second,
			PrefetchSize: 1,
		})

		asks.mustRequest(&openwire.DestinationInfo{ConnectionID: asks.id, Destination: second, OperationType: 1})
		asks.nc.Close()
		news.wantAdvisory(reply, 1)
		answers.wantNoAdvisory() // an unacknowledged request names the second queue
		requests.closeConsumer(0)
		synctest.Sleep(12 * time.Second)
		news.wantAdvisory(second, 1)
	})
}

func TestDurableSubscriptions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		named := func(x *openwire.ConnectionInfo) { x.ClientID = "me" }
		selective := func(x *openwire.ConsumerInfo) {
			x.SubscriptionName = new("d")
			x.Selector = "JMSPriority = 4"
			x.NoLocal = true
		}
		c := dial(t, address, named)
		p := dial(t, address, nil)
		co := c.consume(topic("t"), selective)
		c.wantException("InvalidDestinationException", &openwire.RemoveSubscriptionInfo{SubscriptionName: "d"})
		co.closeConsumer(0)
		c.send(topic("t"), "own")
		p.send(topic("t"), "other's")
		c.mustRequest(&openwire.RemoveInfo{ObjectID: &c.id})

		c = dial(t, address, named)
		co = c.consume(topic("t"), selective)
		require.Equal(t, topic("t"), co.want("other's")[0].Destination)
		co.closeConsumer(0)
		c.mustRequest(&openwire.RemoveSubscriptionInfo{SubscriptionName: "d"})
		c.wantException("InvalidDestinationException", &openwire.RemoveSubscriptionInfo{SubscriptionName: "d"})
	})
}

func TestQueueConsumerIgnoresSubscriptionName(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		c.send(queue("q"), "x")
		c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.SubscriptionName = new("d") }).want("x")
	})
}

func TestEmptyPartsOfCompositeAreIgnored(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		c.send(queue(",a, ,b,"), "x")
		c.consume(queue("b,"), nil).want("x")
	})
}

func TestCompositesAndPatterns(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		onTopics := c.consume(topic("w.>"), nil)
		onQueues := c.consume(queue("m.*,other"), nil)
		c.send(queue("m.1,topic://w.a"), "x")
		seen := map[string]openwire.Destination{}
		for range 2 {
			d := c.next().(*openwire.MessageDispatch)
			seen[d.ConsumerID.String()] = d.Destination
			require.Equal(t, queue("m.1,topic://w.a"), d.Message.OriginalDestination)
		}
		require.Equal(t, map[string]openwire.Destination{
			onTopics.info.ConsumerID.String(): topic("w.a"),
			onQueues.info.ConsumerID.String(): queue("m.1"),
		}, seen)
	})
}

// An application's advisory consumer does not displace the client's own.
func TestMultipleAdvisoryConsumers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		own := c.listen()
		queues := c.consume(topic("ActiveMQ.Advisory.TempQueue"), nil)
		c.consume(topic("ActiveMQ.Advisory.TempTopic"), nil)
		c.mustRequest(&openwire.DestinationInfo{Destination: temporary(c, 1)})
		var receivers []openwire.ConsumerID
		for range 2 { // two consumers receive in any order
			d := c.next().(*openwire.MessageDispatch)
			require.Equal(t, temporary(c, 1), d.Message.DataStructure.(*openwire.DestinationInfo).Destination)
			receivers = append(receivers, d.ConsumerID)
		}
		require.ElementsMatch(t, []openwire.ConsumerID{own.info.ConsumerID, queues.info.ConsumerID}, receivers)
		queues.closeConsumer(0)
		c.mustRequest(&openwire.DestinationInfo{Destination: temporary(c, 2)})
		own.wantAdvisory(temporary(c, 2), 0)
		c.wantNoFrames()
	})
}

// A producer that disables timestamps can still set an expiration time.
func TestScheduledMessageWithoutTimestampKeepsItsTimeToLive(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		m := c.message(queue("q"), "delayed")
		m.Timestamp = 0
		m.Expiration = time.Now().Add(time.Hour).UnixMilli()
		m.Properties = primitive.AppendMapUTF8(nil, primitive.Map{{Name: "AMQ_SCHEDULED_DELAY", Value: int64(1)}})
		c.mustRequest(m)
		got := c.consume(queue("q"), nil).want("delayed")[0].Message
		require.WithinDuration(t, time.UnixMilli(m.Expiration), time.UnixMilli(got.Expiration), 10*time.Minute)
	})
}

func TestSchedulerManagement(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		send := func(to openwire.Destination, text string, properties ...primitive.Entry) {
			m := c.message(to, text)
			m.ReplyTo, m.Properties = queue("list"), primitive.AppendMapUTF8(nil, properties)
			m.JmsType = new("order")
			c.mustRequest(m)
		}
		manage := func(action string, more ...primitive.Entry) {
			send(topic("ActiveMQ.Scheduler.Management"), "", append(more, primitive.Entry{Name: "AMQ_SCHEDULER_ACTION", Value: action})...)
		}
		send(queue("q"), "first", primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(1e7)})
		send(queue("q"), "second", primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(2e7)})
		list := c.consume(queue("list"), nil)
		manage("BROWSE")
		listed := list.want("first", "second")[0].Message
		require.Equal(t, "Advisory", *listed.JmsType)
		job, err := primitive.ParseMap(listed.Properties)
		require.NoError(t, err)
		manage("REMOVE", primitive.Entry{Name: "scheduledJobId", Value: job.Get("scheduledJobId")})
		manage("BROWSE")
		list.want("second")
	})
}

// An application's advisory consumer is subject to its prefetch, and gets a DestinationInfo.
func TestQueueAdvisories(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		c.consume(queue("a"), nil)
		c.consume(queue("b"), nil)
		co := c.consume(topic("ActiveMQ.Advisory.>"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 1 })
		for _, name := range []string{"a", "b"} {
			d := co.dispatched()
			require.Equal(t, topic("ActiveMQ.Advisory.Queue"), d.Destination)
			require.Equal(t, openwire.ActiveMQMessage, d.Message.Kind)
			require.Equal(t, &openwire.DestinationInfo{Destination: queue(name)}, d.Message.DataStructure)
			c.wantNoAdvisory()
			c.mustRequest(&openwire.MessageAck{
				ConsumerID:    co.info.ConsumerID,
				AckType:       2,
				MessageCount:  1,
				LastMessageID: d.Message.MessageID,
			})
		}
	})
}

func TestProducerKeepsTopicUntilItCloses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		_, address := serve(t, log, func(c *connector.Config, _ *connector.Listener) { c.Broker = b })
		c := dial(t, address, nil)
		producer := func(session, number int64) openwire.ProducerID {
			return openwire.ProducerID{ConnectionID: c.id.Value, SessionID: session, Value: number}
		}
		for _, id := range []openwire.ProducerID{producer(1, 1), producer(1, 1), producer(1, 2), producer(2, 1), producer(3, 1)} {
			c.mustRequest(&openwire.ProducerInfo{ProducerID: id, Destination: topic(fmt.Sprint("session", id.SessionID))})
		}
		require.Len(t, b.Admin().Topics(), 3)
		c.mustRequest(&openwire.RemoveInfo{ObjectID: &openwire.SessionID{ConnectionID: c.id.Value, Value: 1}})
		c.mustRequest(&openwire.RemoveInfo{ObjectID: new(producer(2, 1))})
		topics := b.Admin().Topics()
		require.Len(t, topics, 1)
		require.Equal(t, "session3", topics[0].Name)
		c.nc.Close()
		require.Eventually(t, func() bool { return len(b.Admin().Topics()) == 0 }, time.Minute, time.Millisecond)
	})
}

// The expected results were observed on ActiveMQ 5.17.
func TestDestroyDestination(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log)
		c := dial(t, address, nil)
		destroy := func(d openwire.Destination) openwire.Command {
			return &openwire.DestinationInfo{Destination: d, OperationType: 1}
		}
		c.send(queue("a.b"), "1", "2")
		for _, d := range []openwire.Destination{queue("missing"), topic("missing"), queue("a.>"), queue("a.b,c"), topic("a.b")} {
			c.mustRequest(destroy(d))
		}
		for _, name := range []string{"a.b", "a.*"} {
			co := c.consume(queue(name), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 0 })
			c.wantException("JMSException", destroy(queue("a.b")))
			co.closeConsumer(0)
		}
		require.Equal(t, 2, log.Depth("a.b"))
		c.mustRequest(destroy(queue("a.b")))
		require.Empty(t, log.Queues())

		c.send(topic("t.a"), "creates the topic")
		co := c.consume(topic("t.*"), nil)
		c.wantException("JMSException", destroy(topic("t.a")))
		c.mustRequest(destroy(topic("t.missing")))
		co.closeConsumer(0)
		c.mustRequest(destroy(topic("t.a")))
	})
}

func TestCreatedConsumerQueueCollectsMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := serveAndDial(t)
		c.mustRequest(&openwire.DestinationInfo{Destination: queue("Consumer.A.VirtualTopic.t")})
		c.send(openwire.Destination{Kind: openwire.ActiveMQTopic, PhysicalName: "VirtualTopic.t"}, "1")
		c.consume(queue("Consumer.A.VirtualTopic.t"), nil).want("1")
	})
}

func TestQueueIsNeverReadAsATopic(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		x := c.wantException("InvalidDestinationException", c.message(queue("topic://a"), "x"))
		require.Contains(t, x.Message, "createTopic")
	})
}
