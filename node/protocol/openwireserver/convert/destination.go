package convert

import (
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/protocol/openwire"
)

var destinationTypes = []openwire.Type{
	jms.Queue: openwire.ActiveMQQueue, jms.Topic: openwire.ActiveMQTopic,
	jms.TempQueue: openwire.ActiveMQTempQueue, jms.TempTopic: openwire.ActiveMQTempTopic,
}

// Text returns d in STOMP notation. It does not validate names; destination.Append does.
func Text(d openwire.Destination) string {
	kind := max(slices.Index(destinationTypes, d.Kind), 0)
	return jms.Destination{Kind: jms.DestinationKind(kind), Name: d.PhysicalName}.Text()
}

// Destination converts a destination from STOMP notation. It returns the zero value if a
// prefix is unknown.
func Destination(text string) openwire.Destination {
	d := jms.ParseDestination(text)
	return openwire.Destination{Kind: destinationTypes[d.Kind], PhysicalName: d.Name}
}

// parseReplyTo converts a producer's reply-to header. It returns the zero value for an invalid
// header, which a client would reject or read as another destination. For example, a client would
// read /queue/a?b=c as the queue "a".
func parseReplyTo(text string) openwire.Destination {
	if _, err := destination.Append(nil, text); err != nil {
		return openwire.Destination{}
	}
	return Destination(text)
}
