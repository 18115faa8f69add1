package openwireserver_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/jms"
	"baton/node/broker/jms/primitive"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver"
	"baton/store/record"
)

// A conditions value is a list of selectors, each of which tests one value that a reader has received.
type conditions []string

// add appends the condition that a property has a value. A nil value means that it is missing.
func (c *conditions) add(name string, value any) {
	test := fmt.Sprintf("= %v", value)
	switch v := value.(type) {
	case nil:
		test = "IS NULL"
	case string:
		test = "= '" + strings.ReplaceAll(v, "'", "''") + "'"
	case float32:
		test = fmt.Sprintf("= %v", float64(v)) // Java widens a float in a comparison
	}
	*c = append(*c, `"`+name+`" `+test)
}

func optionalText(s *string) any {
	if s == nil {
		return nil
	}
	return *s
}

// javaDestination returns the result of toString in ActiveMQ's Java client.
func javaDestination(d openwire.Destination) any {
	switch {
	case d.Kind == 0:
		return nil
	case strings.Contains(d.PhysicalName, ","):
		return d.PhysicalName
	}
	return d.String()
}

// javaMessageID returns the result of getJMSMessageID in ActiveMQ's Java client.
func javaMessageID(id openwire.MessageID) string {
	if id.TextView != "" && !strings.HasPrefix(id.TextView, "ID:") {
		return "ID:" + id.TextView
	}
	return id.String()
}

func deliveryMode(persistent bool) string {
	if persistent {
		return "PERSISTENT"
	}
	return "NON_PERSISTENT"
}

// jmsConditions returns the conditions for the values that a JMS application sees.
func jmsConditions(t *testing.T, m *openwire.Message) (c conditions) {
	c.add("JMSMessageID", javaMessageID(m.MessageID))
	c.add("JMSCorrelationID", optionalText(m.CorrelationID))
	c.add("JMSType", optionalText(m.JmsType))
	c.add("JMSTimestamp", m.Timestamp)
	c.add("JMSExpiration", m.Expiration)
	c.add("JMSPriority", m.Priority)
	c.add("JMSDeliveryMode", deliveryMode(m.Persistent))
	c.add("JMSDestination", javaDestination(cmp.Or(m.OriginalDestination, m.Destination)))
	c.add("JMSReplyTo", javaDestination(m.ReplyTo))
	c.add("JMSRedelivered", m.RedeliveryCounter > 0)
	c.add("JMSXDeliveryCount", m.RedeliveryCounter+1)
	c.add("JMSXGroupID", optionalText(m.GroupID))
	c.add("JMSXGroupSeq", m.GroupSequence)
	c.add("JMSActiveMQBrokerInTime", m.BrokerInTime)
	if m.Properties != nil {
		properties, err := primitive.ParseMap(m.Properties)
		require.NoError(t, err)
		for _, e := range properties {
			c.add(e.Name, e.Value)
		}
	}
	return c
}

// headerConditions returns the conditions for the headers that a STOMP client or an operator sees.
func headerConditions(headers []stomp.Header) (c conditions) {
	fields := map[string]string{
		"message-id":     "JMSMessageID",
		"correlation-id": "JMSCorrelationID",
		"type":           "JMSType",
		"timestamp":      "JMSTimestamp",
		"expires":        "JMSExpiration",
		"priority":       "JMSPriority",
		"redelivered":    "JMSRedelivered",
	}
	for _, h := range headers {
		switch h.Name {
		case "subscription", "ack", "browser", "content-length", "destination", "original-destination", "reply-to":
			// These describe the frame, or have another notation in a selector.
		case "persistent":
			c.add("JMSDeliveryMode", deliveryMode(h.Value == "true"))
		case "JMSXGroupSeq":
			if h.Value != "first" { // a selector sees the integer that JMS clients see
				c.add(h.Name, h.Value)
			}
		default:
			c.add(cmp.Or(fields[h.Name], h.Name), h.Value)
		}
	}
	return c
}

// A valueTest has a broker, and sends messages with random headers and properties to it.
type valueTest struct {
	*mixedServer
	rng *rand.Rand
	jms *client
}

func newValueTest(t *testing.T, seed uint64) *valueTest {
	text := "destinations: [{match: /topic/limited, expiry: {max: 1h}}, {match: /queue/q, expiry: {max: 1h}}]"
	rules, err := policy.Parse([]byte(text), policy.Default())
	require.NoError(t, err)
	b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.Policies = rules })
	s := &mixedServer{t: t, admin: b.Admin()}
	_, s.openwire = serve(t, nil, func(c *connector.Config, _ *connector.Listener) { c.Broker = b })
	_, s.stomp = serve(t, nil, func(c *connector.Config, l *connector.Listener) {
		c.Broker = b
		l.Protocol = stompserver.New(stompserver.Config{})
	})
	return &valueTest{s, rand.New(rand.NewPCG(seed, 0)), dial(t, s.openwire, nil)}
}

func pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

func (v *valueTest) text() string {
	return pick(v.rng, "", "a", "it's", "007", "1.0", "true", " b ", "ä€")
}

// headers returns random headers in the form NAME:VALUE.
func (v *valueTest) headers() (list []string) {
	for _, h := range []string{
		"correlation-id:" + v.text(),
		"type:" + v.text(),
		"color:" + v.text(),
		"order-type:" + v.text(),
		"JMSXGroupSeq:" + pick(v.rng, "1", " 2", "007", "first"),
		"reply-to:" + pick(v.rng, "/queue/r", "/topic/r", "/queue/r,/topic/s", "/queue/r?a=b", "r"),
	} {
		if v.rng.IntN(4) > 0 {
			list = append(list, h)
		}
	}
	return list
}

func (v *valueTest) sendSTOMP(to string, more ...string) {
	headers := append(v.headers(), "destination:"+to, "priority:"+pick(v.rng, "-1", "4", "12"))
	headers = append(headers, pick(v.rng, "persistent:true", "baton-dedup-id:key", "timestamp:5"))
	require.NoError(v.t, v.dialSTOMP().Request(stomp.CmdSend, "text", append(headers, more...)...))
}

func (v *valueTest) sendJMS(to openwire.Destination, more ...primitive.Entry) {
	m := v.jms.message(to, "text")
	m.MessageID.TextView = pick(v.rng, "", "ID:foreign", "foreign")
	m.CorrelationID = pick(v.rng, nil, new(v.text()))
	m.JmsType = pick(v.rng, nil, new(v.text()))
	m.ReplyTo = pick(v.rng, openwire.Destination{}, queue("r"), topic("r"), queue("r,topic://s"))
	m.Priority = pick[int8](v.rng, -1, 4, 12)
	m.GroupSequence = v.rng.Int32N(3)
	m.Properties = primitive.AppendMapUTF8(nil, append(primitive.Map{
		{Name: "text", Value: v.text()},
		{Name: "number", Value: pick[any](v.rng, int8(1), int16(-2), int32(3), int64(1)<<60)},
		{Name: "fraction", Value: pick[any](v.rng, float32(0.1), 0.1, 1e10)},
		{Name: "flag", Value: v.rng.IntN(2) == 0},
		{Name: pick(v.rng, "redelivered", "original-destination", "reply-to", "persistent"), Value: "property"},
	}, more...))
	v.jms.mustRequest(m)
}

// browse returns the messages that a JMS browser receives.
func (v *valueTest) browse(from openwire.Destination, selector string) (list []*openwire.Message) {
	co := v.jms.consume(from, func(x *openwire.ConsumerInfo) {
		x.Browser = true
		x.Selector = selector
	})
	for d := co.dispatched(); d.Message != nil; d = co.dispatched() {
		list = append(list, d.Message)
	}
	co.closeConsumer(0)
	return list
}

// browseSTOMP returns the headers of the messages that a STOMP browser receives.
func (v *valueTest) browseSTOMP(queue, selector string) (list [][]stomp.Header) {
	c := v.dialSTOMP()
	defer c.Close()
	f := receiveSTOMP(v.t, c, queue, "browser:true", "selector:"+strings.ReplaceAll(selector, ":", `\c`))
	for f.Get("browser") != "end" {
		var headers []stomp.Header
		for _, h := range f.Headers {
			headers = append(headers, stomp.Header{Name: strings.Clone(h.Name), Value: strings.Clone(h.Value)})
		}
		list = append(list, headers)
		var err error
		f, err = c.Await(stomp.CmdMessage)
		require.NoError(v.t, err)
	}
	return list
}

func (v *valueTest) browseAdmin(queue, selector string) []adminapi.Message {
	page, err := v.admin.Browse(queue, adminapi.Browse{Limit: 10, Selector: selector})
	require.NoError(v.t, err)
	return page.Messages
}

// pull returns the message that a new JMS consumer receives at once, or nil. The message returns to its
// destination as one that no application has seen.
func (v *valueTest) pull(from openwire.Destination, durable, selector string) *openwire.Message {
	co := v.jms.consume(from, func(x *openwire.ConsumerInfo) {
		x.PrefetchSize = 0
		if durable != "" {
			x.SubscriptionName = &durable
		}
		x.Selector = selector
	})
	v.jms.write(&openwire.MessagePull{ConsumerID: co.info.ConsumerID, Destination: from, Timeout: -1})
	m := co.dispatched().Message
	co.closeConsumer(-1)
	return m
}

// await waits until a queue has a message.
func (v *valueTest) await(name string) {
	require.Eventually(v.t, func() bool {
		page, _ := v.admin.Browse(name, adminapi.Browse{Limit: 1}) // the queue may not exist yet
		return len(page.Messages) > 0
	}, patience, time.Millisecond)
}

// checkJMSReaders verifies that JMS browsers and consumers find the only message of a queue by each value.
func (v *valueTest) checkJMSReaders(from openwire.Destination) {
	for _, c := range jmsConditions(v.t, v.browse(from, "")[0]) {
		require.Len(v.t, v.browse(from, c), 1, "JMS browser: %s", c)
		require.Empty(v.t, v.browse(from, "NOT ("+c+")"), "JMS browser: NOT %s", c)
	}
	synctest.Wait() // browsers see a scheduled message shortly before its queue can deliver it
	for _, c := range jmsConditions(v.t, v.pull(from, "", "")) {
		require.NotNil(v.t, v.pull(from, "", c), "JMS consumer: %s", c)
	}
}

// checkReaders verifies that every kind of reader finds the only message of a queue by each value.
func (v *valueTest) checkReaders(name string) {
	v.await(name)
	v.checkJMSReaders(queue(name))
	for _, c := range headerConditions(v.browseSTOMP(name, "")[0]) {
		require.Len(v.t, v.browseSTOMP(name, c), 1, "STOMP: %s", c)
	}
	m := v.browseAdmin(name, "")[0]
	require.Equal(v.t, javaMessageID(v.browse(queue(name), "")[0].MessageID), m.ID, "all readers see one ID")
	headers := []stomp.Header{
		{Name: "message-id", Value: m.ID},
		{Name: "priority", Value: strconv.Itoa(int(m.Priority))},
	}
	for _, h := range m.Headers {
		headers = append(headers, stomp.Header(h))
	}
	for _, c := range headerConditions(headers) {
		require.Len(v.t, v.browseAdmin(name, c), 1, "admin API: %s", c)
	}
}

// valueOrigins are the ways in which a message gets into a queue. Each function stores one message, and
// returns the name of its queue.
var valueOrigins = map[string]func(v *valueTest, send func(queue string)) string{
	"sent": func(_ *valueTest, send func(string)) string {
		send("q")
		return "q"
	},
	"sent to a composite destination": func(_ *valueTest, send func(string)) string {
		send("q,other")
		return "q"
	},
	"returned by a consumer": func(v *valueTest, send func(string)) string {
		send("q")
		c := v.dialSTOMP()
		receiveSTOMP(v.t, c, "q", "ack:client")
		require.NoError(v.t, c.Request(stomp.CmdUnsubscribe, "", "id:q"))
		return "q"
	},
	"dead letter": func(v *valueTest, send func(string)) string {
		send("q")
		co := v.jms.consume(queue("q"), nil)
		co.ack(poison, nil, co.dispatched(), func(a *openwire.MessageAck) { a.PoisonCause.Message = "it's bad" })
		return "DLQ"
	},
	"moved after a delivery": func(v *valueTest, send func(string)) string {
		send("q")
		co := v.jms.consume(queue("q"), nil)
		co.closeConsumer(co.dispatched().Message.MessageID.BrokerSequenceID)
		_, err := v.admin.Move(context.Background(), "q", "moved", nil, nil)
		require.NoError(v.t, err)
		return "moved"
	},
}

func TestSelectorsMatchReceivedValues(t *testing.T) {
	seed := batontest.Seed(t)
	run := func(name string, f func(*valueTest)) {
		for i := range uint64(4 / batontest.Stride(4)) {
			memnet.Run(t, name, func(t *testing.T) { f(newValueTest(t, seed+i)) })
		}
	}
	for name, origin := range valueOrigins {
		run("STOMP, "+name, func(v *valueTest) {
			v.checkReaders(origin(v, func(to string) {
				v.sendSTOMP(jms.Destination{Kind: jms.Queue, Name: to}.Text())
			}))
		})
		run("JMS, "+name, func(v *valueTest) {
			v.checkReaders(origin(v, func(to string) { v.sendJMS(queue(to)) }))
		})
	}
	run("admin API", func(v *valueTest) {
		var m record.Message
		for _, h := range v.headers() {
			name, value, _ := strings.Cut(h, ":")
			m.Headers = append(m.Headers, record.HeaderField{Name: name, Value: value})
		}
		_, err := v.admin.Publish(context.Background(), "q", m)
		require.NoError(v.t, err)
		v.checkReaders("q")
	})
	run("scheduled", func(v *valueTest) {
		v.sendSTOMP("/queue/q", "AMQ_SCHEDULED_DELAY:1")
		v.checkReaders("q")
	})
	run("recurring", func(v *valueTest) {
		v.sendJMS(queue("q"),
			primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(1)},
			primitive.Entry{Name: "AMQ_SCHEDULED_PERIOD", Value: int64(3600_000)},
			primitive.Entry{Name: "AMQ_SCHEDULED_REPEAT", Value: int32(1)})
		v.checkReaders("q")
	})
	run("virtual topic", func(v *valueTest) {
		v.pull(queue("Consumer.A.VirtualTopic.t"), "", "")
		v.sendSTOMP("/topic/VirtualTopic.t")
		v.checkReaders("Consumer.A.VirtualTopic.t")
	})
	run("migrated", func(v *valueTest) {
		c := v.dialSTOMP(stomp.HeaderShovel + ":true")
		id := pick(v.rng, "17", `ID\ca`)
		headers := append(v.headers(), "destination:/queue/q", "redelivered:true", "message-id:"+id)
		require.NoError(v.t, c.Request(stomp.CmdSend, "text", headers...))
		v.checkReaders("q")
	})
	run("temporary queue", func(v *valueTest) {
		to := temporary(v.jms, 1)
		v.jms.mustRequest(&openwire.DestinationInfo{Destination: to})
		v.sendJMS(to)
		v.checkJMSReaders(to)
	})
}

// The broker evaluates these selectors when the message is sent, so they cannot be built from its values.
func TestTopicSelectorsMatchDeliveredValues(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		v := newValueTest(t, 1)
		const expires = "JMSExpiration > 0 AND JMSMessageID LIKE 'ID:%' AND JMSDestination = 'topic://limited'"
		v.pull(topic("limited"), "durable", expires)
		v.sendSTOMP("/topic/limited")
		require.NotNil(t, v.pull(topic("limited"), "durable", expires), "the policy has set an expiration time")

		to := temporary(v.jms, 1)
		to.Kind = openwire.ActiveMQTempTopic
		v.jms.mustRequest(&openwire.DestinationInfo{Destination: to})
		co := v.jms.consume(to, func(x *openwire.ConsumerInfo) {
			x.Selector = "JMSDestination = '" + to.String() + "' OR JMSPriority = 0"
		})
		v.jms.send(to, "selected by its destination")
		last := v.jms.message(to, "last")
		last.Priority = 0
		v.jms.mustRequest(last)
		co.want("selected by its destination", "last")
	})
}
