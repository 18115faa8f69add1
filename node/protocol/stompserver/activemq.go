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
func adaptFrame(f *stomp.Frame) {
	switch f.Command {
	case stomp.CmdSubscribe, "SUB":
		f.Command = stomp.CmdSubscribe
		adaptSubscribe(f)
	case stomp.CmdUnsubscribe, "UNSUB":
		f.Command = stomp.CmdUnsubscribe
		f.Headers = slices.DeleteFunc(f.Headers, hasNoEffect)
	case stomp.CmdSend:
		adaptSend(f)
	}

	// Normalize the header values that any command can have.
	for i := range f.Headers {
		h := &f.Headers[i]
		switch h.Name {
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
	"JMSCorrelationID": jms.HeaderCorrelation,
	"JMSDeliveryMode":  jms.HeaderPersistent,
	"JMSExpiration":    "expires",
	"JMSPriority":      "priority",
	"JMSRedelivered":   "redelivered",
	"JMSReplyTo":       replyTo,
	"JMSTimestamp":     "timestamp",
	"JMSType":          jms.HeaderType,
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
		isNonPersistent := value == "1" || strings.EqualFold(value, "NON_PERSISTENT") // DeliveryMode.NON_PERSISTENT is 1
		return strconv.FormatBool(!isNonPersistent)
	case replyTo:
		return jms.Destination{Kind: jms.Queue, Name: value}.Text()
	}
	return value
}

// adaptSubscribe normalizes the names of the activemq.* headers, whose first letter may be upper
// case. It removes the headers that have no effect.
func adaptSubscribe(f *stomp.Frame) {
	for i, h := range f.Headers {
		if option, ok := strings.CutPrefix(h.Name, "activemq."); ok && option != "" {
			f.Headers[i].Name = "activemq." + strings.ToLower(option[:1]) + option[1:]
		}
	}
	f.Headers = slices.DeleteFunc(f.Headers, hasNoEffect)
}

// hasNoEffect reports whether a subscription header leaves ActiveMQ's default unchanged, although
// Baton would apply or reject it.
func hasNoEffect(h stomp.Header) bool {
	var err error
	value := strings.TrimSpace(h.Value)
	switch h.Name {
	case "no-local", "durable-subscription-name": // headers of other brokers
		return true
	case "activemq.noLocal", "activemq.dispatchAsync", "activemq.exclusive", "activemq.browser", "browser":
		return !strings.EqualFold(value, "true")
	case "ack":
		_, err = parseAckMode(value)
	case "activemq.maximumPendingMessageLimit":
		_, err = strconv.ParseUint(value, 10, 31) // a non-negative Java int
	case "activemq.prefetchSize":
		_, err = strconv.ParseInt(value, 10, 32)
	case "activemq.priority":
		_, err = strconv.ParseInt(value, 10, 8)
	}
	return err != nil // an invalid value leaves the default unchanged
}
