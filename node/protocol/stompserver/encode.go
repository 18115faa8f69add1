package stompserver

import (
	"bytes"
	"strconv"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/protocol/connector"
	"baton/node/protocol/stomp"
)

// deliveryCount is JMS's name for how often a message was delivered, this time
// included, as far as it counts.
const deliveryCount = "JMSXDeliveryCount"

// consumer is a subscription as its connection knows it.
type consumer struct {
	connector.Consumer        // its ID is "" in STOMP 1.0 if the client gave none
	number             uint64 // on this connection, part of ack ids
	places             []destination.Destination
	version            stomp.Version
	prefix             []byte // of its MESSAGE frames: command and subscription
	from               []byte // destination header, if a delivery says no other
	own                *ownNames
	shovel             bool // its connection uses the shovel extension
	sub                *broker.Subscription
	// durable is the name of its durable subscription, "" if it has none.
	durable string
}

// newConsumer returns a consumer of the connection, without its subscription.
// Messages that do not say where they come from are from the first of places.
func (c *conn) newConsumer(id string, places []destination.Destination) *consumer {
	c.lastSub++
	prefix := stomp.AppendCommand(nil, stomp.CmdMessage)
	if id != "" {
		prefix = stomp.AppendHeader(prefix, c.v(), "subscription", id)
	}
	co := &consumer{
		number: c.lastSub, places: places, version: c.v(), prefix: prefix, own: &c.own, shovel: c.shovel,
		from: stomp.AppendHeader(nil, c.v(), "destination", places[0].String()),
	}
	co.Consumer = connector.Consumer{ID: id, Append: co.appendMessage}
	return co
}

// appendMessage appends a MESSAGE frame: the broker's headers, which come
// first and so count, then those of the producer. The broker has put the
// destination first among them if the message was published to a topic.
func (c *consumer) appendMessage(b []byte, d *broker.Delivery) []byte {
	v := c.version
	b = append(b, c.prefix...)
	if d.End {
		b = append(b, c.from...)
		return stomp.AppendBody(append(b, "message-id:0\nbrowser:end\n"...), nil)
	}
	m := jms.Plain(d.Message)
	switch {
	case len(m.Headers) > 0 && m.Headers[0].Name == "destination":
	case d.Destination != "":
		b = stomp.AppendHeader(b, v, "destination", d.Destination)
	default:
		b = append(b, c.from...)
	}
	b = stomp.AppendHeader(b, v, "message-id", m.ID)
	if v == stomp.V12 && d.Subscription.Mode() != broker.Auto {
		b = append(b, "ack:"...)
		b = strconv.AppendUint(b, c.number, 10)
		b = append(b, '-')
		b = strconv.AppendUint(b, d.Tag, 10)
		b = append(b, '\n')
	}
	if c.shovel {
		b = appendShovelHeaders(b, v, d)
	}
	if d.Redelivered || d.Inherited {
		b = append(b, "redelivered:true\n"...)
	}
	if d.Redeliveries > 0 {
		b = stomp.AppendNumber(b, deliveryCount, int64(d.Redeliveries)+1)
	}
	b = stomp.AppendNumber(b, "expires", m.Deadline)
	if m.DedupID != "" {
		b = stomp.AppendHeader(b, v, DedupHeader, m.DedupID)
	}
	if d.First {
		b = append(b, "JMSXGroupFirstForConsumer:true\n"...)
	}
	b = stomp.AppendNumber(b, "priority", int64(m.Priority))
	b = stomp.AppendNumber(b, "timestamp", m.Timestamp)
	if m.Transient {
		b = append(b, "persistent:false\n"...)
	}
	sized := false
	for i := range m.Headers {
		h := &m.Headers[i]
		switch h.Name {
		case contentLength:
			sized = true
		case jms.HeaderRedelivered: // part of d.Redelivered and d.Inherited
		case replyTo:
			b = stomp.AppendHeader(b, v, h.Name, c.own.of(h.Value))
		default:
			b = stomp.AppendHeader(b, v, h.Name, h.Value)
		}
	}
	if sized || bytes.IndexByte(m.Body, 0) >= 0 {
		b = stomp.AppendNumber(b, contentLength, int64(len(m.Body)))
	}
	return stomp.AppendBody(b, m.Body)
}

func appendReceipt(b []byte, v stomp.Version, id string) []byte {
	b = stomp.AppendCommand(b, stomp.CmdReceipt)
	b = stomp.AppendHeader(b, v, "receipt-id", id)
	return stomp.AppendBody(b, nil)
}

func appendError(b []byte, v stomp.Version, text, receipt string) []byte {
	return appendRefusal(b, v, &refusal{text: text}, receipt)
}

// appendRefusal appends an ERROR frame. It names the versions that the server
// speaks to a client that speaks none of them, as the specification demands.
func appendRefusal(b []byte, v stomp.Version, no *refusal, receipt string) []byte {
	f := stomp.Frame{
		Command: stomp.CmdError,
		Headers: []stomp.Header{{Name: "message", Value: no.text}, {Name: "content-type", Value: "text/plain"}},
		Body:    []byte(no.text),
	}
	if no.inDoubt {
		f.Headers = append(f.Headers, stomp.Header{Name: OutcomeHeader, Value: OutcomeInDoubt})
	}
	if no.versions != "" {
		f.Headers = append(f.Headers, stomp.Header{Name: "version", Value: no.versions})
	}
	if receipt != "" {
		f.Headers = append(f.Headers, stomp.Header{Name: "receipt-id", Value: receipt})
	}
	return stomp.AppendFrame(b, v, &f)
}
