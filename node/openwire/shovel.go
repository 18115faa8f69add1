package openwire

// ShovelProperty is the boolean property of WireFormatInfo that requests and confirms Baton's
// shovel extension, which package shovel documents.
const ShovelProperty = "BatonShovel"

// ShovelKeyPrefix begins the deduplication ID of every copy that a shovel sends.
const ShovelKeyPrefix = "forward-"

// ShovelMessageID returns the ID of the copy that a shovel sends under key. Applications see
// text. Brokers and Java clients detect duplicates by producer and sequence, which derive from
// key alone, so they tell apart copies that have the same text.
func ShovelMessageID(key, text string) MessageID {
	return MessageID{TextView: text, ProducerID: ProducerID{ConnectionID: "ID:" + key, SessionID: 1, Value: 1}, ProducerSequenceID: 1}
}

// ShovelInfo is the data that the extension adds to a message. It is sent in the fields for
// networks of brokers, which Baton does not otherwise use.
type ShovelInfo struct {
	CopyID    string // identifies the stored copy; "" if the message is not stored
	Inherited bool   // an earlier leader may have delivered the message
	Padded    bool   // the redelivery counter of 1 only stands for the redelivered flag
}

// SetShovelInfo adds info to m. The zero value removes it.
func (m *Message) SetShovelInfo(info ShovelInfo) {
	m.BrokerPath, m.ReceivedByBridge, m.Droppable = nil, info.Inherited, info.Padded
	if info.CopyID != "" {
		m.BrokerPath = []Structure{&BrokerID{Value: info.CopyID}}
	}
}

// ShovelInfo returns what [Message.SetShovelInfo] added. The result is meaningful only on a
// connection that uses the extension.
func (m *Message) ShovelInfo() ShovelInfo {
	info := ShovelInfo{Inherited: m.ReceivedByBridge, Padded: m.Droppable}
	if len(m.BrokerPath) == 1 {
		if id, ok := m.BrokerPath[0].(*BrokerID); ok {
			info.CopyID = id.Value
		}
	}
	return info
}
