package broker

import (
	"slices"

	"baton/node/broker/destination"
	"baton/store/record"
)

// A retry returns a message to its original queue without routing it, because a real dead letter has
// already passed the routes of that queue. This file marks the messages for which that is not known.

// headerUnrouted names an original queue whose routes the message may not have passed. [Admin.Move]
// moves such a message to that queue only if the caller names the queue as the target.
const headerUnrouted = "baton-unrouted"

func unroutedHeader(origin destination.Destination) record.HeaderField {
	return record.HeaderField{Name: headerUnrouted, Value: origin.String()}
}

// routedOrigin returns the queue to which a retry would move m, and whether that queue has a route.
func (b *Broker) routedOrigin(m *record.Message) (origin destination.Destination, routed bool) {
	origin = queueOf(b.originalQueue(m))
	return origin, origin.Name != "" && b.cfg.Routes.Matches(origin)
}

func markUnrouted(m *record.Message, origin destination.Destination) {
	if h := unroutedHeader(origin); !slices.Contains(m.Headers, h) {
		m.Headers = append(m.Headers, h)
	}
}

func unmarkUnrouted(m *record.Message, origin destination.Destination) {
	if i := slices.Index(m.Headers, unroutedHeader(origin)); i >= 0 {
		m.Headers = slices.Concat(m.Headers[:i], m.Headers[i+1:]) // other copies may share the headers
	}
}
