package jms

import (
	"slices"
	"strings"

	"baton/node/broker/destination"
)

// DestinationKind distinguishes queues, topics and their temporary variants.
type DestinationKind uint8

// Kinds of JMS destinations. The zero value means no destination.
const (
	Queue DestinationKind = 1 + iota
	Topic
	TempQueue
	TempTopic
)

// A Destination is a queue or topic as JMS applications see it. The Name of a composite destination
// is a comma-separated list. An element whose kind differs from the Kind field has a scheme prefix,
// as in "a,topic://b".
type Destination struct {
	Kind DestinationKind
	Name string
}

// notations holds the STOMP prefix and the JMS scheme of each DestinationKind.
var notations = [...]struct{ prefix, scheme string }{
	Queue:     {"/queue/", "queue://"},
	Topic:     {"/topic/", "topic://"},
	TempQueue: {"/remote-temp-queue/", "temp-queue://"},
	TempTopic: {"/remote-temp-topic/", "temp-topic://"},
}

// String returns d in JMS notation, as in "queue://a". As in ActiveMQ's client, a composite destination
// has no leading scheme.
func (d Destination) String() string {
	if strings.Contains(d.Name, ",") {
		return d.Name
	}
	return notations[d.Kind].scheme + d.Name
}

// isZero reports whether d stands for no destination.
func (d Destination) isZero() bool { return d.Kind == 0 }

// HasScheme reports whether a name starts with a scheme such as "topic://". [Destination.Text] reads
// such a name as another destination.
func HasScheme(name string) bool {
	for _, n := range notations[Queue:] {
		if strings.HasPrefix(name, n.scheme) {
			return true
		}
	}
	return false
}

// Text returns d in STOMP notation, as in "/queue/a,/topic/b". Like ActiveMQ, it omits the empty
// parts of a composite destination and the spaces around names. It does not validate names.
func (d Destination) Text() string {
	var b strings.Builder
	parts := strings.Split(d.Name, ",")
	hasName := strings.Trim(d.Name, ", ") != ""
	if hasName {
		parts = slices.DeleteFunc(parts, func(part string) bool { return strings.Trim(part, " ") == "" })
	}
	for i, part := range parts {
		if i > 0 {
			b.WriteByte(',')
		}
		// A part with a scheme, such as topic://, overrides the kind of d.
		prefix := notations[d.Kind].prefix
		name := part
		for _, notation := range notations[Queue:] {
			rest, hasScheme := strings.CutPrefix(strings.TrimLeft(part, " "), notation.scheme)
			if hasScheme {
				prefix = notation.prefix
				name = rest
			}
		}
		b.WriteString(prefix)
		b.WriteString(strings.Trim(name, " "))
	}
	return b.String()
}

// ParseDestination parses a single or composite destination in STOMP notation. It returns the
// zero Destination if a part has an unknown prefix.
func ParseDestination(text string) (d Destination) {
	var b strings.Builder
	for i, part := range strings.Split(text, ",") {
		kind, known := kindOf(part)
		if !known {
			return Destination{}
		}
		if i == 0 {
			d.Kind = kind
		} else {
			b.WriteByte(',')
		}
		if kind != d.Kind { // a part needs a scheme only if its kind differs from that of the first part
			b.WriteString(notations[kind].scheme)
		}
		b.WriteString(part[len(notations[kind].prefix):])
	}
	d.Name = b.String()
	return d
}

// kindOf returns the kind of a single destination in STOMP notation. It returns false for an unknown prefix.
func kindOf(text string) (DestinationKind, bool) {
	for kind := Queue; kind <= TempTopic; kind++ {
		if strings.HasPrefix(text, notations[kind].prefix) {
			return kind, true
		}
	}
	return 0, false
}

// ParseReplyTo returns the JMSReplyTo field for a producer's reply-to header. It returns the zero value
// for an invalid header, which has bypassed authorization and must not reach clients. For example, a
// client would read /queue/secret?a=b as the queue "secret".
func ParseReplyTo(text string) Destination {
	_, err := destination.Parse(text)
	if err != nil {
		return Destination{}
	}
	return ParseDestination(text)
}
