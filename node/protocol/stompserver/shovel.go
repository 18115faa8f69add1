package stompserver

import (
	"bytes"
	"math"
	"slices"
	"strconv"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/protocol/stomp"
	"baton/store/record"
)

// appendShovelHeaders appends the headers of the shovel extension to a MESSAGE frame. Its own
// headers are always present and precede the producer's, so a producer cannot forge them. m and
// form are the result of plainMessage.
func (c *consumer) appendShovelHeaders(b []byte, d *broker.Delivery, m *record.Message, form jms.Form) []byte {
	v := c.version
	b = stomp.AppendHeader(b, v, stomp.HeaderCopyID, d.CopyID())
	onlyInherited := d.Inherited && !d.Redelivered
	b = stomp.AppendHeader(b, v, stomp.HeaderInherited, strconv.FormatBool(onlyInherited))
	isTextWithNUL := bytes.IndexByte(m.Body, 0) >= 0 && !slices.ContainsFunc(m.Headers, isContentLength)
	if isTextWithNUL {
		b = stomp.AppendHeader(b, v, jms.HeaderKind, "text") // the frame needs a content-length, which implies a BytesMessage
	}
	usable := form == jms.Exact || (form == jms.Converted && !c.relay)
	return stomp.AppendHeader(b, v, stomp.HeaderOpaque, strconv.FormatBool(!usable))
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
	m.ID = jms.ForeignID(f.Get("message-id"))
	inherited := f.Get(stomp.HeaderInherited) == "true"
	return c.Session.Shovel.RestoreHistory(to, m, broker.History{
		OriginalDestination: f.Get(broker.HeaderOriginalDestination),
		Redelivered:         f.Get("redelivered") == "true" && !inherited,
		Inherited:           inherited,
		Redeliveries:        uint32(deliveries - 1),
	})
}
