package convert

import (
	"slices"

	"baton/node/broker/jms"
	"baton/node/protocol/openwire"
)

var destinationTypes = []openwire.Type{
	jms.Queue:     openwire.ActiveMQQueue,
	jms.Topic:     openwire.ActiveMQTopic,
	jms.TempQueue: openwire.ActiveMQTempQueue,
	jms.TempTopic: openwire.ActiveMQTempTopic,
}

// Text returns d in STOMP notation. It does not validate names; destination.Append does.
func Text(d openwire.Destination) string {
	kind := max(slices.Index(destinationTypes, d.Kind), 0) // an unknown type means no destination
	return jms.Destination{Kind: jms.DestinationKind(kind), Name: d.PhysicalName}.Text()
}

// Destination converts a destination from STOMP notation. It returns the zero value if a
// prefix is unknown.
func Destination(text string) openwire.Destination {
	return wireDestination(jms.ParseDestination(text))
}

func wireDestination(d jms.Destination) openwire.Destination {
	return openwire.Destination{Kind: destinationTypes[d.Kind], PhysicalName: d.Name}
}
