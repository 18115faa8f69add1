package openwireserver_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
	"baton/node/protocol/stomp"
)

// brokerHeaders are the headers that instruct the broker or describe a delivery, with the values that
// a producer gives them.
var brokerHeaders = []stomp.Header{
	{Name: "baton-dedup-id", Value: "key"},
	{Name: "baton-sent-dedup-id", Value: "forged"},
	{Name: "baton-copy-id", Value: "forged"},
	{Name: "baton-unfiltered", Value: "forged"},
	{Name: "baton-unrouted", Value: "forged"},
	{Name: "_AMQ_DUPL_ID", Value: "key"},
	{Name: "AMQ_SCHEDULED_DELAY", Value: "1"},
	{Name: "scheduledJobId", Value: "job"},
	{Name: "JMSXGroupFirstForConsumer", Value: "forged"},
	{Name: "JMSXDeliveryCount", Value: "forged"},
	{Name: "message-id", Value: "forged"},
	{Name: "ack", Value: "forged"},
	{Name: "subscription", Value: "forged"},
	{Name: "redelivered", Value: "forged"},
	{Name: "original-destination", Value: "forged"},
}

// jmsOnlyProperties are ordinary properties in JMS, but a STOMP producer cannot send them.
var jmsOnlyProperties = []stomp.Header{
	{Name: "priority", Value: "high"},
	{Name: "timestamp", Value: "today"},
	{Name: "expires", Value: "never"},
	{Name: "transaction", Value: "forged"},
	{Name: "receipt", Value: "forged"},
	{Name: "AMQ_SCHEDULER_ACTION", Value: "REMOVEALL"},
}

// A copyTest passes one job through workers that send it back with everything that they have received.
type copyTest struct {
	*mixedServer
	rng *rand.Rand
}

func (x *copyTest) sample(headers []stomp.Header) []stomp.Header {
	return slices.DeleteFunc(slices.Clone(headers), func(stomp.Header) bool { return x.rng.IntN(2) == 0 })
}

func headerLines(headers []stomp.Header) (lines []string) {
	for _, h := range headers {
		lines = append(lines, h.Name+":"+strings.ReplaceAll(h.Value, ":", `\c`))
	}
	return lines
}

func (x *copyTest) dialJMS() *client {
	return dial(x.t, x.openwire, func(info *openwire.ConnectionInfo) { info.FaultTolerant = true })
}

// produce sends the job with random headers over a random protocol.
func (x *copyTest) produce() {
	headers := append(x.sample(brokerHeaders), stomp.Header{Name: "order", Value: "17"})
	if x.rng.IntN(2) == 0 {
		require.NoError(x.t, x.dialSTOMP().Request(stomp.CmdSend, "job", append(headerLines(headers), "destination:/queue/q")...))
		return
	}
	var properties primitive.Map
	for _, h := range append(headers, x.sample(jmsOnlyProperties)...) {
		properties = append(properties, primitive.Entry{Name: h.Name, Value: h.Value})
	}
	c := x.dialJMS()
	m := c.message(queue("q"), "job")
	m.Properties = primitive.AppendMapUTF8(nil, properties)
	c.mustRequest(m)
}

// copyOverSTOMP receives a message, sends it back the given number of times, and acknowledges it.
func (x *copyTest) copyOverSTOMP(copies int, delayed bool) (id string) {
	c := x.dialSTOMP()
	f := receiveSTOMP(x.t, c, "q", "ack:client-individual", "activemq.prefetchSize:1")
	require.Equal(x.t, "17", f.Get("order"))
	for _, h := range f.Headers {
		require.NotEqual(x.t, "forged", h.Value, h.Name)
	}
	headers := headerLines(f.Headers)
	if delayed {
		headers = append(headers, "AMQ_SCHEDULED_DELAY:1")
	}
	id = strings.Clone(f.Get("message-id"))
	require.NoError(x.t, c.Request(stomp.CmdAck, "", "id:"+f.Get("ack")))
	require.NoError(x.t, c.Request(stomp.CmdUnsubscribe, "", "id:q"))
	for range copies {
		require.NoError(x.t, c.Request(stomp.CmdSend, "job", headers...))
	}
	return id
}

// copyOverJMS is like copyOverSTOMP. As the Java client does, it changes only the IDs of the received object.
func (x *copyTest) copyOverJMS(copies int, delayed bool) (id string) {
	c := x.dialJMS()
	co := c.consume(queue("q"), func(info *openwire.ConsumerInfo) { info.PrefetchSize = 1 })
	d := co.dispatched()
	properties, err := primitive.ParseMap(d.Message.Properties)
	require.NoError(x.t, err)
	require.Equal(x.t, "17", properties.Get("order"))
	if delayed {
		properties = append(properties, primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(1)})
	}
	co.ack(individual, nil, d, nil)
	co.closeConsumer(d.Message.MessageID.BrokerSequenceID)
	for range copies {
		m := *d.Message
		fresh := c.message(queue("q"), "")
		m.MessageID = fresh.MessageID
		m.ProducerID = fresh.ProducerID
		m.Properties = primitive.AppendMapUTF8(nil, properties)
		c.mustRequest(&m)
	}
	return d.Message.MessageID.String()
}

// Each send with everything that a consumer has received stores exactly one new message.
func TestCopiedHeadersAreHarmless(t *testing.T) {
	seed := batontest.Seed(t)
	for round := range uint64(40) {
		memnet.Run(t, fmt.Sprint(round), func(t *testing.T) {
			x := &copyTest{serveBoth(t, 0), rand.New(rand.NewPCG(seed, round))}
			x.produce()
			seen := map[string]bool{}
			depth := 1
			for range 3 {
				x.awaitDepth(depth)
				copies := 1 + x.rng.IntN(2)
				delayed := x.rng.IntN(3) == 0
				id := pick(x.rng, x.copyOverSTOMP, x.copyOverJMS)(copies, delayed)
				require.False(t, seen[id], "each copy has its own ID")
				seen[id] = true
				depth += copies - 1
			}
			x.awaitDepth(depth)
		})
	}
}

// awaitDepth waits until the queue has the given number of messages.
func (x *copyTest) awaitDepth(depth int) {
	require.Eventually(x.t, func() bool {
		page, _ := x.admin.Browse("q", adminapi.Browse{Limit: 10}) // the queue may not exist yet
		return len(page.Messages) == depth
	}, patience, time.Millisecond)
}
