// Package header classifies message headers by name, for the servers, the export and the shovel.
package header

import "strings"

// A Class is a set of rules that apply to a header. The headers of applications have none.
type Class uint16

const (
	// Reserved headers describe one frame or one delivery, or belong to Baton. No protocol stores such a header from
	// a client, and a JMS property with such a name does not become a header. A producer therefore cannot forge
	// these headers, and a consumer can copy them into a new message without effect.
	Reserved Class = 1 << iota
	// Derived headers come from the fields of a JMS message, never from its properties.
	Derived
	// Numeric headers set a numeric field in a SEND frame.
	Numeric
	// Field headers may set a field in a SEND frame, so a load cannot use them for a JMS property.
	Field
	// Scheduling headers have the prefix of ActiveMQ's scheduler.
	Scheduling
	// Shovel headers are internal to the shovel extension. An export omits them.
	Shovel
	// History headers describe earlier deliveries. A SEND frame can set them only with the shovel extension.
	History
	// NotLoaded headers are omitted when an exported message is loaded.
	NotLoaded
	// NotForwarded headers are omitted from the copy that a shovel sends.
	NotForwarded
)

// Is reports whether a header has at least one of the given classes. Names are case-sensitive.
func Is(name string, classes Class) bool { return classify(name)&classes != 0 }

// classify is the table of headers. The first row that matches applies. It is a switch, because every send uses it.
func classify(name string) Class {
	switch name {
	case "destination", "subscription", "ack", "receipt", "transaction", "baton-sent-dedup-id":
		return Reserved | NotLoaded | NotForwarded
	case "message-id", "redelivered":
		return Reserved | History | NotLoaded
	case "JMSXDeliveryCount":
		return Reserved | Field | History | NotLoaded
	case "JMSXGroupFirstForConsumer":
		return Reserved | Field | NotLoaded | NotForwarded
	case "baton-copy-id", "baton-opaque", "baton-cluster":
		return Reserved | Shovel | NotLoaded | NotForwarded
	case "baton-inherited":
		return Reserved | Shovel | History | NotLoaded
	case "content-length":
		return Derived | NotLoaded | NotForwarded
	case "content-type":
		return NotForwarded
	case "persistent", "reply-to", "original-destination":
		return Derived | Field
	case "correlation-id", "type":
		return Field
	case "priority", "timestamp":
		return Numeric | Field
	case "expires":
		return Numeric | NotLoaded
	case "amq-msg-type", "scheduledJobId":
		return NotLoaded
	}
	switch {
	case strings.HasPrefix(name, "baton-jms-"): // a producer at another broker could have forged the header
		return Reserved | Shovel | NotLoaded | NotForwarded
	case strings.HasPrefix(name, "baton-"):
		return Reserved | NotLoaded
	case strings.HasPrefix(name, "AMQ_SCHEDULED_"): // a delivered message is due, and must not be scheduled again
		return Scheduling | NotLoaded | NotForwarded
	case strings.HasPrefix(name, "AMQ_SCHEDULE"):
		return Scheduling | NotLoaded
	case strings.HasPrefix(name, "JMS"):
		return Field
	}
	return 0
}
