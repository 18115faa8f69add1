package advisory

import (
	"encoding/json"
	"slices"
	"strings"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/store/record"
)

const (
	// Prefix starts the name of every advisory topic.
	Prefix = "ActiveMQ.Advisory."
	// Type is the JMSType of an advisory message.
	Type = "Advisory"
)

// kindNames holds ActiveMQ's name for each kind of destination that has advisories.
var kindNames = map[destination.Kind]string{
	destination.Queue:           "Queue",
	destination.Topic:           "Topic",
	destination.RemoteTempQueue: "TempQueue",
	destination.RemoteTempTopic: "TempTopic",
}

// IsTopic reports whether d is an advisory topic, or a pattern that starts with [Prefix]. A broader
// pattern, such as ">", receives no advisories.
func IsTopic(d destination.Destination) bool {
	return d.Kind == destination.Topic && strings.HasPrefix(d.Name, Prefix)
}

// Kinds returns the sorted kinds of destinations that a subscriber of the given topics learns
// about. The result is empty if Baton publishes to none of the topics.
func Kinds(topics ...destination.Destination) (kinds []destination.Kind) {
	for kind, name := range kindNames {
		selectsKind := func(d destination.Destination) bool {
			return IsTopic(d) && destination.Matches(d.Name, Prefix+name)
		}
		if slices.ContainsFunc(topics, selectsKind) {
			kinds = append(kinds, kind)
		}
	}
	slices.Sort(kinds)
	return kinds
}

// An Event is the creation or removal of a destination. A temporary destination has its
// broker-wide name.
type Event struct {
	Destination destination.Destination
	Removed     bool
}

// Topic returns the name of the advisory topic that announces e.
func (e Event) Topic() string { return Prefix + kindNames[e.Destination.Kind] }

// Origin identifies the broker that publishes an advisory.
type Origin struct{ Name, ID, URL string }

// Headers returns the message properties that describe o.
func (o Origin) Headers() []record.HeaderField {
	return []record.HeaderField{
		{Name: "originBrokerName", Value: o.Name},
		{Name: "originBrokerId", Value: o.ID},
		{Name: "originBrokerURL", Value: o.URL},
	}
}

// body is the JSON form of OpenWire's DestinationInfo command.
type body struct {
	Info struct {
		CommandID        int  `json:"commandId"`
		ResponseRequired bool `json:"responseRequired"`
		Destination      struct {
			Class   string `json:"@class"`
			Name    string `json:"string"`
			Options string `json:"null"`
		} `json:"destination"`
		OperationType int `json:"operationType"` // 0 adds the destination, and 1 removes it
		Timeout       int `json:"timeout"`
	} `json:"DestinationInfo"`
}

// operationRemove is the operationType of a removal.
const operationRemove = 1

// classPrefix precedes the name of a destination kind in its Java class name.
const classPrefix = "ActiveMQ"

// Message returns the advisory message for e, with the given message ID.
func (e Event) Message(id string, from Origin) *record.Message {
	var b body
	b.Info.Destination.Class = classPrefix + kindNames[e.Destination.Kind]
	b.Info.Destination.Name = e.Destination.Name
	if e.Removed {
		b.Info.OperationType = operationRemove
	}
	text, _ := json.Marshal(b) // strings and numbers always marshal
	return &record.Message{
		ID:            id,
		NonPersistent: true,
		Body:          text,
		Headers: append([]record.HeaderField{
			{
				Name:  jms.HeaderDestination,
				Value: destination.Destination{Kind: destination.Topic, Name: e.Topic()}.String(),
			},
			{Name: jms.HeaderType, Value: Type},
			{Name: jms.HeaderTransformation, Value: "jms-advisory-json"},
		}, from.Headers()...),
	}
}

// EventOf reverses [Event.Message]. The result is undefined for any other message.
func EventOf(m *record.Message) Event {
	var b body
	_ = json.Unmarshal(m.Body, &b)
	e := Event{
		Destination: destination.Destination{Name: b.Info.Destination.Name},
		Removed:     b.Info.OperationType == operationRemove,
	}
	for kind, name := range kindNames {
		if classPrefix+name == b.Info.Destination.Class {
			e.Destination.Kind = kind
		}
	}
	return e
}
