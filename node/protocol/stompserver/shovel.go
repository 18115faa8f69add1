package stompserver

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/internal/panics"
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
	usable := form == jms.Exact || (form == jms.Converted && !c.relay && !c.export)
	return stomp.AppendHeader(b, v, stomp.HeaderOpaque, strconv.FormatBool(!usable))
}

// exportMessage converts a message for an export. If a MESSAGE frame would change or omit one of its headers,
// the result is unreadable and has the reason as its only header.
func (c *consumer) exportMessage(stored *record.Message) (*record.Message, jms.Form) {
	m, form := jms.Export(stored, c.plain)
	i := slices.IndexFunc(m.Headers, isLostInFrame)
	if form != jms.Exact || i < 0 {
		return m, form
	}
	unreadable := *m
	unreadable.Headers = []headerField{{
		Name:  jms.HeaderTransformationError,
		Value: fmt.Sprintf("STOMP cannot carry its header %.100q", m.Headers[i].Name),
	}}
	return &unreadable, jms.Unreadable
}

// isLostInFrame reports whether a shovel would not receive a stored header unchanged.
func isLostInFrame(h headerField) bool {
	switch h.Name {
	case "", "expires", "priority", "timestamp": // the fields of the message precede these headers
		return true
	}
	hasNUL := strings.ContainsRune(h.Name, 0) || strings.ContainsRune(h.Value, 0)
	return hasNUL || isUnknownScheduleHeader(h.Name) || imitatesCheckedHeader(h.Name)
}

// restoreJMS converts a loaded message to a JMS message if its frame has the headers of a [jms.Portable].
func (c *conn) restoreJMS(f *stomp.Frame, m *record.Message) error {
	portable, err := jms.ParsePortable(f.Get)
	if err != nil {
		return newRefusal("%s", err)
	}
	if portable.Kind == 0 {
		return nil
	}
	if err := c.CheckProperties(portable.Properties); err != nil {
		return refusalFor(err)
	}
	if err := jms.Import(m, portable, !c.Session.Identity.Isolated()); err != nil {
		return newRefusal("%s", err)
	}
	return nil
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

// announceRestores adds [stomp.HeaderRestore] to a CONNECTED frame, and the answer to [stomp.HeaderCheckQueue].
func (c *conn) announceRestores(connect, reply *stomp.Frame) {
	reply.Set(stomp.HeaderRestore, "true")
	to, err := panics.Parse(destination.Parse, connect.Get(stomp.HeaderCheckQueue))
	if err != nil || !isOneQueue(to) {
		return
	}
	switch send, restore := c.Session.Shovel.CheckQueue(to[0]); {
	case send != nil:
		reply.Set(stomp.HeaderSendDenial, send.Error())
	case restore != nil:
		reply.Set(stomp.HeaderRestoreDenial, restore.Error())
	}
}

// restoreMessage handles a SEND frame with [stomp.HeaderRestore].
func (c *conn) restoreMessage(f *stomp.Frame, to []destination.Destination, m record.Message, tx string) error {
	if f.Get(stomp.HeaderRestore) != c.cfg.BrokerID {
		return newRefusal("the %s header names another cluster", stomp.HeaderRestore)
	}
	if !isOneQueue(to) || c.plan.IsScheduled() {
		return newRefusal("the %s header needs one queue as the destination, and no schedule", stomp.HeaderRestore)
	}
	return c.Session.Shovel.Restore(to[0], m, tx, f.Get("receipt"))
}

func isOneQueue(to []destination.Destination) bool {
	return len(to) == 1 && to[0].Kind == destination.Queue
}
