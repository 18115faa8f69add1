package stompserver

import (
	"slices"
	"strconv"
	"strings"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/protocol/stomp"
)

// adaptFrame rewrites a frame that was written for ActiveMQ, so that the handlers give it the meaning
// that it has in ActiveMQ Classic 5.17. See [Config.LikeActiveMQ].
func (c *conn) adaptFrame(f *stomp.Frame) {
	switch f.Command {
	case "SUB":
		f.Command = stomp.CmdSubscribe
	case "UNSUB":
		f.Command = stomp.CmdUnsubscribe
	case stomp.CmdSend:
		adaptSend(f)
	}
	for i := range f.Headers {
		switch h := &f.Headers[i]; h.Name {
		case "destination":
			// Options such as consumer.exclusive have no effect, because only the JMS client reads them.
			h.Value = destination.Normalize(h.Value)
		case "expires", "timestamp":
			if n, _ := strconv.ParseInt(h.Value, 10, 64); n < 0 {
				h.Value = "0" // a message with a negative expiration time never expires
			}
		case replyTo:
			if destination.HasPrefix(h.Value) { // ActiveMQ delivers any other value unchanged
				h.Value = destination.Normalize(h.Value)
			}
		}
	}
}

// jmsHeaders maps the JMS names of message fields to STOMP headers.
var jmsHeaders = map[string]string{
	"JMSCorrelationID": jms.HeaderCorrelation, "JMSDeliveryMode": jms.HeaderPersistent, "JMSExpiration": "expires", "JMSPriority": "priority",
	"JMSRedelivered": "redelivered", "JMSReplyTo": replyTo, "JMSTimestamp": "timestamp", "JMSType": jms.HeaderType,
}

// adaptSend replaces the JMS names of message fields. They take precedence over the STOMP headers.
func adaptSend(f *stomp.Frame) {
	var fields []stomp.Header
	for i, h := range f.Headers {
		if name, ok := jmsHeaders[h.Name]; ok {
			f.Headers[i].Name = name
			fields = append(fields, stomp.Header{Name: name, Value: stompValue(name, h.Value)})
		}
	}
	f.Headers = slices.Insert(f.Headers, 0, fields...) // only the first occurrence of a header is used
}

// stompValue converts the value of a JMS field to the value of its STOMP header.
func stompValue(header, value string) string {
	switch header {
	case jms.HeaderPersistent:
		return strconv.FormatBool(value != "1" && !strings.EqualFold(value, "NON_PERSISTENT"))
	case replyTo:
		return jms.Destination{Kind: jms.Queue, Name: value}.Text()
	}
	return value
}
