package openwire

import (
	"strconv"
	"strings"
)

// The String methods return the text that ActiveMQ's clients show to applications.

func (c ConnectionID) String() string { return c.Value }

func (b BrokerID) String() string { return b.Value }

func (s SessionID) String() string { return formatID(s.ConnectionID, s.Value) }

func (c ConsumerID) String() string { return formatID(c.ConnectionID, c.SessionID, c.Value) }

func (p ProducerID) String() string { return formatID(p.ConnectionID, p.SessionID, p.Value) }

func (m MessageID) String() string {
	if m.TextView != "" {
		return m.TextView
	}
	p := m.ProducerID
	return formatID(p.ConnectionID, p.SessionID, p.Value, m.ProducerSequenceID)
}

// IsNull reports whether d is absent. OpenWire encodes such a destination as null.
func (d Destination) IsNull() bool { return d.Kind == 0 }

// IsNull reports whether t is absent, which means that a command is not part of a transaction.
func (t TransactionID) IsNull() bool { return t.Kind == 0 }

// String returns the destination as a URI, such as queue://a.
func (d Destination) String() string {
	switch d.Kind {
	case ActiveMQQueue:
		return "queue://" + d.PhysicalName
	case ActiveMQTopic:
		return "topic://" + d.PhysicalName
	case ActiveMQTempQueue:
		return "temp-queue://" + d.PhysicalName
	case ActiveMQTempTopic:
		return "temp-topic://" + d.PhysicalName
	}
	return ""
}

// formatID joins a connection ID and numbers with colons.
func formatID(connection string, numbers ...int64) string {
	const bytesPerNumber = 12 // an estimate that includes the colon
	b := make([]byte, 0, len(connection)+bytesPerNumber*len(numbers))
	b = append(b, connection...)
	for _, n := range numbers {
		b = strconv.AppendInt(append(b, ':'), n, 10)
	}
	return string(b)
}

// ParseMessageID is the inverse of [MessageID.String]. If text is not in the standard format, it
// returns an ID with only TextView set, and false.
func ParseMessageID(text string) (MessageID, bool) {
	var numbers [3]int64 // session ID, producer ID and sequence number
	rest := text
	for i := len(numbers) - 1; i >= 0; i-- {
		colon := strings.LastIndexByte(rest, ':')
		if colon < 0 {
			return MessageID{TextView: text}, false
		}
		n, err := strconv.ParseInt(rest[colon+1:], 10, 64)
		roundTrips := err == nil && formatID("", n) == rest[colon:] // false for a number such as 01 or +1
		if !roundTrips {
			return MessageID{TextView: text}, false
		}
		numbers[i] = n
		rest = rest[:colon]
	}
	if rest == "" {
		return MessageID{TextView: text}, false
	}
	return MessageID{
		ProducerID:         ProducerID{ConnectionID: rest, SessionID: numbers[0], Value: numbers[1]},
		ProducerSequenceID: numbers[2],
	}, true
}
