package convert

import (
	"strconv"

	"baton/node/broker/jms"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
	"baton/store/record"
)

// Names of rare fields.
const (
	rareConnection = "connection" // of the producer, if the message's id does not name it
	rareSession    = "session"
	rareProducer   = "producer"
	rareSequence   = "sequence"
	rareURL        = "url" // of a blob
	rareMIME       = "mime"
	rareDeleted    = "deleted"
)

// Store returns what is stored of a message that came by OpenWire. Its headers are appended
// to dst, its body is that of m, its id the client's. Error: openwire.ErrMalformed, for
// properties that those who get the message could not read, and for more than 1000 or 1 MiB.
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
	if m.ReplyTo.Kind != 0 {
		add(jms.HeaderReplyTo, Text(m.ReplyTo))
	}
	if m.GroupID != nil {
		add(jms.HeaderGroup, *m.GroupID)
	}
	if m.GroupSequence != 0 {
		add(jms.HeaderGroupSequence, strconv.Itoa(int(m.GroupSequence)))
	}
	return record.Message{
		ID: m.MessageID.String(), Timestamp: max(m.Timestamp, 0), Priority: uint8(min(max(m.Priority, 0), priorityMax)),
		Transient: !m.Persistent, Deadline: max(m.Expiration, 0), Headers: envelopeOf(m).AppendHeaders(dst), Body: m.Content,
	}, nil
}

const priorityMax = 9

func envelopeOf(m *openwire.Message) jms.Envelope {
	var rare primitive.Map
	if id := m.MessageID; id.TextView != "" {
		p := id.ProducerID
		rare = primitive.Map{{Name: rareConnection, Value: p.ConnectionID}, {Name: rareSession, Value: p.SessionID},
			{Name: rareProducer, Value: p.Value}, {Name: rareSequence, Value: id.ProducerSequenceID}}
	}
	if m.Kind == openwire.ActiveMQBlobMessage {
		rare = append(rare, primitive.Map{{Name: rareURL, Value: m.RemoteBlobURL}, {Name: rareMIME, Value: m.MimeType}, {Name: rareDeleted, Value: m.DeletedByBroker}}...)
	}
	return jms.Envelope{Kind: jms.Kind(m.Kind), Compressed: m.Compressed, Extra: rare, Properties: m.Properties}
}
