package stompserver

import (
	"slices"
	"strings"

	"baton/node/broker"
	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/protocol/stomp"
	"baton/store/record"
)

// transformSent applies the transformation header of a SEND frame to its message. As in ActiveMQ,
// a content-length header disables the transformation.
func transformSent(f *stomp.Frame, m *record.Message) error {
	name := f.Get(jms.HeaderTransformation)
	if name == "" || f.Get(contentLength) != "" || slices.ContainsFunc(m.Headers, isContentLength) {
		return nil
	}
	if err := jms.ApplyTransformation(m, name); err != nil {
		return newRefusal("%s", err)
	}
	return nil
}

// requestedTransformation returns the transformation header of a SUBSCRIBE frame, or "".
func requestedTransformation(f *stomp.Frame, from []destination.Destination) (string, error) {
	name := f.Get(jms.HeaderTransformation)
	if err := jms.CheckTransformation(name); err != nil {
		return "", newRefusal("%s", err)
	}
	otherThanJSON := strings.HasPrefix(name, "jms-") && !strings.HasSuffix(name, "json")
	if otherThanJSON && slices.ContainsFunc(from, advisory.IsTopic) {
		return "", newRefusal("advisories are available only as JSON; use the transformation jms-advisory-json")
	}
	return name, nil
}

// plainMessage converts a delivered message for STOMP. An ObjectMessage or a BlobMessage gets the header
// transformation-error. With likeActiveMQ, it is an empty text instead, unless the consumer has asked for a transformation.
func (c *consumer) plainMessage(d *broker.Delivery) (*record.Message, jms.Form) {
	if d.Advisory {
		return d.Message, jms.Exact
	}
	if c.export {
		return c.exportMessage(d.Message)
	}
	m, form := jms.Plain(d.Message, c.plain)
	if form != jms.Opaque {
		return m, form
	}
	wantsContent := !c.likeActiveMQ || c.plain.Transformation != ""
	if !wantsContent || len(m.Body) == 0 {
		m.Body = nil
		m.Headers = slices.DeleteFunc(m.Headers, isContentLength)
	}
	var reason string
	switch {
	case len(m.Body) > 0:
		reason = "the body is a serialized Java object, which the broker does not convert"
	case wantsContent && jms.EnvelopeOf(d.Message.Headers).Kind == jms.BlobMessage:
		reason = "the content of a BlobMessage is outside the broker, and only a JMS consumer can fetch it"
	default:
		return m, form
	}
	m.Headers = append(m.Headers, headerField{Name: jms.HeaderTransformationError, Value: reason})
	return m, form
}

func isContentLength(h headerField) bool { return h.Name == contentLength }
