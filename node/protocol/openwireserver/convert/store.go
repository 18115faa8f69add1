package convert

import (
	"strconv"

	"baton/node/broker/jms"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
	"baton/store/record"
)

// Keys in jms.Envelope.Extra, for fields that few messages have. They are part of the stored
// format.
const (
	extraConnection = "connection" // producer's connection ID, if the message ID does not contain it
	extraSession    = "session"
	extraProducer   = "producer"
	extraSequence   = "sequence"
	extraURL        = "url" // location of a BlobMessage's content
	extraMIME       = "mime"
	extraDeleted    = "deleted"
)

// Store converts an OpenWire message to its stored form and keeps the client's message ID. The
// headers are appended to dst, and the body aliases m.Content. Store returns
// [openwire.ErrMalformed] if the properties are invalid.
func Store(m *openwire.Message, dst []record.HeaderField) (record.Message, error) {
	if err := checkProperties(m.Properties); err != nil {
		return record.Message{}, err
	}
	add := func(name, value string) { dst = append(dst, record.HeaderField{Name: name, Value: value}) }
	if m.CorrelationID != nil {
		add(jms.HeaderCorrelation, *m.CorrelationID)
	}
	if m.JmsType != nil {
		add(jms.HeaderType, *m.JmsType)
	}
	if !m.ReplyTo.IsNull() {
		add(jms.HeaderReplyTo, Text(m.ReplyTo))
	}
	if m.UserID != "" {
		add(jms.PropertyUser, m.UserID)
	}
	if m.GroupID != nil {
		add(jms.HeaderGroup, *m.GroupID)
	}
	if m.GroupSequence != 0 {
		add(jms.HeaderGroupSequence, strconv.Itoa(int(m.GroupSequence)))
	}
	return record.Message{
		ID:            storedID(m.MessageID),
		Timestamp:     max(m.Timestamp, 0),
		Priority:      uint8(min(max(m.Priority, 0), priorityMax)),
		NonPersistent: !m.Persistent,
		Deadline:      max(m.Expiration, 0),
		Headers:       envelopeOf(m).AppendHeaders(dst),
		Body:          m.Content,
	}, nil
}

// storedID returns the JMSMessageID that applications see for an ID.
func storedID(id openwire.MessageID) string {
	if id.TextView != "" {
		return jms.ForeignID(id.TextView)
	}
	return id.String()
}

const priorityMax = 9

// envelopeOf returns the parts of m that have no header. If the message ID has a text form, the envelope
// also keeps its producer ID and sequence number.
func envelopeOf(m *openwire.Message) jms.Envelope {
	var extra primitive.Map
	if id := m.MessageID; id.TextView != "" {
		p := id.ProducerID
		extra = primitive.Map{
			{Name: extraConnection, Value: p.ConnectionID},
			{Name: extraSession, Value: p.SessionID},
			{Name: extraProducer, Value: p.Value},
			{Name: extraSequence, Value: id.ProducerSequenceID},
		}
	}
	if m.Kind == openwire.ActiveMQBlobMessage {
		extra = append(extra, primitive.Map{
			{Name: extraURL, Value: m.RemoteBlobURL},
			{Name: extraMIME, Value: m.MimeType},
			{Name: extraDeleted, Value: m.DeletedByBroker},
		}...)
	}
	return jms.Envelope{Kind: jms.Kind(m.Kind), Compressed: m.Compressed, Extra: extra, Properties: m.Properties}
}
