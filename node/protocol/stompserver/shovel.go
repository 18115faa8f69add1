package stompserver

import (
	"math"
	"strconv"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/protocol/stomp"
	"baton/store/record"
)

// appendShovelHeaders appends the headers of the shovel extension to a MESSAGE frame. They are
// always present and precede the producer's headers, so a producer cannot forge them.
func appendShovelHeaders(b []byte, v stomp.Version, d *broker.Delivery) []byte {
	b = stomp.AppendHeader(b, v, stomp.HeaderCopyID, d.CopyID())
	b = stomp.AppendHeader(b, v, stomp.HeaderInherited, strconv.FormatBool(d.Inherited && !d.Redelivered))
	return stomp.AppendHeader(b, v, stomp.HeaderOpaque, strconv.FormatBool(jms.Opaque(d.Message)))
}

// restoreHistory keeps the delivery history of a shoveled message, such as its redelivered flag.
// These headers are ignored for other clients.
func (c *conn) restoreHistory(f *stomp.Frame, to []destination.Destination, m *record.Message) error {
	deliveries := int64(1)
	if value, ok := f.Lookup(deliveryCount); ok {
		if err := parseBounded(&stomp.Header{Name: deliveryCount, Value: value}, &deliveries, 1, math.MaxInt32); err != nil {
			return err
		}
	}
	m.ID = f.Get("message-id")
	inherited := f.Get(stomp.HeaderInherited) == "true"
	return c.Session.RestoreHistory(to, m, broker.History{
		OriginalDestination: f.Get(broker.HeaderOriginalDestination),
		Redelivered:         f.Get("redelivered") == "true" && !inherited,
		Inherited:           inherited,
		Redeliveries:        uint32(deliveries - 1),
	})
}
