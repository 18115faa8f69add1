package jms

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"baton/node/protocol/openwire"
	"baton/store/record"
)

// Header is the one that holds what STOMP has no header for.
const Header = "baton-openwire"

// HeaderRedelivered stores the redelivered flag of a message that came from another queue. Only
// the broker writes it. Consumers see the flag of their protocol instead of this header.
const HeaderRedelivered = "redelivered"

// Headers of STOMP that stand for fields of OpenWire's messages.
const (
	headerDestination   = "destination" // the topic that a copy was published to
	headerOriginal      = "original-destination"
	headerCorrelation   = "correlation-id"
	headerType          = "type"
	headerReplyTo       = "reply-to"
	headerGroup         = "JMSXGroupID"
	headerGroupSequence = "JMSXGroupSeq"
	headerLength        = "content-length" // a mark that the body is no text
	headerPersistent    = "persistent"
	headerKind          = "amq-msg-type"
)

const (
	flagCompressed = 1
	flagRare       = 2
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

const priorityMax = 9

// Store returns what is stored of a message that came by OpenWire. Its headers are appended
// to dst, its body is that of m, its id the client's. Error: openwire.ErrMalformed, for
// properties that those who get the message could not read, and for more than 1000 or 1 MiB.
func Store(m *openwire.Message, dst []record.HeaderField) (record.Message, error) {
	if err := checkProperties(m.Properties); err != nil {
		return record.Message{}, err
	}
	add := func(name, value string) { dst = append(dst, record.HeaderField{Name: name, Value: value}) }
	if m.CorrelationID != nil {
		add(headerCorrelation, *m.CorrelationID)
	}
	if m.JmsType != nil {
		add(headerType, *m.JmsType)
	}
	if m.ReplyTo.Kind != 0 {
		add(headerReplyTo, Text(m.ReplyTo))
	}
	if m.GroupID != nil {
		add(headerGroup, *m.GroupID)
	}
	if m.GroupSequence != 0 {
		add(headerGroupSequence, strconv.Itoa(int(m.GroupSequence)))
	}
	block := appendBlock(make([]byte, 0, 2+len(m.Properties)), m)
	for ; len(block) > record.MaxStringSize; block = block[record.MaxStringSize:] {
		add(Header, string(block[:record.MaxStringSize]))
	}
	add(Header, string(block))
	return record.Message{
		ID: m.MessageID.String(), Timestamp: max(m.Timestamp, 0), Priority: uint8(min(max(m.Priority, 0), priorityMax)),
		Transient: !m.Persistent, Deadline: max(m.Expiration, 0), Headers: dst, Body: m.Content,
	}, nil
}

// Limits of properties. Selectors look through all of them again and again.
const (
	propertiesMax     = 1000
	propertiesSizeMax = 1 << 20 // bytes
)

func checkProperties(b []byte) error {
	if len(b) > propertiesSizeMax {
		return fmt.Errorf("%w: properties of %d bytes, at most %d are allowed", openwire.ErrMalformed, len(b), propertiesSizeMax)
	}
	if err := openwire.CheckMap(b); err != nil {
		return fmt.Errorf("properties: %w", err)
	}
	if len(b) == 0 {
		return nil
	}
	if n := int32(binary.BigEndian.Uint32(b)); n > propertiesMax {
		return fmt.Errorf("%w: %d properties, at most %d are allowed", openwire.ErrMalformed, n, propertiesMax)
	}
	return nil
}

func appendBlock(b []byte, m *openwire.Message) []byte {
	var flags byte
	var rare openwire.Map
	if m.Compressed {
		flags |= flagCompressed
	}
	if id := m.MessageID; id.TextView != "" {
		p := id.ProducerID
		rare = openwire.Map{{Name: rareConnection, Value: p.ConnectionID}, {Name: rareSession, Value: p.SessionID},
			{Name: rareProducer, Value: p.Value}, {Name: rareSequence, Value: id.ProducerSequenceID}}
	}
	if m.Kind == openwire.ActiveMQBlobMessage {
		rare = append(rare, openwire.Map{{Name: rareURL, Value: m.RemoteBlobURL}, {Name: rareMIME, Value: m.MimeType}, {Name: rareDeleted, Value: m.DeletedByBroker}}...)
	}
	if len(rare) > 0 {
		flags |= flagRare
	}
	b = append(b, byte(m.Kind), flags)
	if len(rare) > 0 {
		b = openwire.AppendMap(b, rare, false)
	}
	return append(b, m.Properties...)
}

// headerText joins the parts of Header.
func headerText(headers []record.HeaderField) string {
	first := slices.IndexFunc(headers, func(h record.HeaderField) bool { return h.Name == Header })
	if first < 0 {
		return ""
	}
	if len(headers[first].Value) < record.MaxStringSize {
		return headers[first].Value
	}
	var all strings.Builder
	for _, h := range headers[first:] {
		if h.Name == Header {
			all.WriteString(h.Value)
		}
	}
	return all.String()
}

// block is what Header holds. The zero value is that of a message which came by STOMP.
type block struct {
	kind       openwire.Type
	compressed bool
	rare       openwire.Map
	properties []byte
}

// blockOf returns the block of a stored message. One that cannot be read, which nobody has
// written, is as none.
func blockOf(headers []record.HeaderField) block {
	text := headerText(headers)
	if len(text) < 2 {
		return block{}
	}
	b := block{kind: openwire.Type(text[0]), compressed: text[1]&flagCompressed != 0, properties: []byte(text[2:])}
	if b.kind < openwire.ActiveMQMessage || b.kind > openwire.ActiveMQBlobMessage {
		return block{}
	}
	if text[1]&flagRare != 0 {
		var err error
		if b.rare, b.properties, err = openwire.CutMap(b.properties); err != nil {
			return block{}
		}
	}
	return b
}
