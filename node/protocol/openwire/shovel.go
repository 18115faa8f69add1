package openwire

// ShovelProperty is the boolean property of WireFormatInfo that requests and confirms Baton's
// shovel extension, which package shovel documents.
const ShovelProperty = "BatonShovel"

// ShovelKeyPrefix begins the deduplication ID of every copy that a shovel sends.
const ShovelKeyPrefix = "forward-"

// ShovelMessageID returns the message ID for a shoveled copy. Applications see originalID as the
// JMSMessageID. The producer ID and sequence number are derived from the deduplication key, so
// brokers and Java clients do not mistake copies with the same originalID for duplicates.
func ShovelMessageID(key, originalID string) MessageID {
	return MessageID{
		TextView:           originalID,
		ProducerID:         ProducerID{ConnectionID: "ID:" + key, SessionID: 1, Value: 1},
		ProducerSequenceID: 1,
	}
}

// ShovelInfo is the data that the shovel extension adds to a message. It is carried in OpenWire's
// network-of-brokers fields, which Baton does not otherwise use.
type ShovelInfo struct {
	CopyID        string // identifies the stored copy; "" if the message is not stored
	Inherited     bool   // an earlier leader may have delivered the message
	CounterRaised bool   // the redelivery counter was raised from 0 to 1 to express the redelivered flag
}

// SetShovelInfo adds info to m. The zero value removes it. OpenWire has no fields for this information,
// so it overwrites BrokerPath, ReceivedByBridge and Droppable.
func (m *Message) SetShovelInfo(info ShovelInfo) {
	m.BrokerPath = nil
	m.ReceivedByBridge = info.Inherited
	m.Droppable = info.CounterRaised
	if info.CopyID != "" {
		m.BrokerPath = []Structure{&BrokerID{Value: info.CopyID}}
	}
}

// ShovelInfo returns the values set by [Message.SetShovelInfo]. The result is meaningful only on a
// connection that uses the extension.
func (m *Message) ShovelInfo() ShovelInfo {
	info := ShovelInfo{Inherited: m.ReceivedByBridge, CounterRaised: m.Droppable}
	if len(m.BrokerPath) == 1 {
		if id, ok := m.BrokerPath[0].(*BrokerID); ok {
			info.CopyID = id.Value
		}
	}
	return info
}
