package jms

import (
	"strings"

	"baton/node/broker/destination"
	"baton/node/protocol/openwire"
)

// forms are the ways to write a destination: STOMP's, and OpenWire's in a list.
var forms = []struct {
	kind           openwire.Type
	prefix, inList string
}{
	{openwire.ActiveMQQueue, "/queue/", "queue://"},
	{openwire.ActiveMQTopic, "/topic/", "topic://"},
	{openwire.ActiveMQTempQueue, "/remote-temp-queue/", "temp-queue://"},
	{openwire.ActiveMQTempTopic, "/remote-temp-topic/", "temp-topic://"},
}

// Text returns a destination of OpenWire as STOMP writes it. Each part of a list has its own
// kind. destination.Append reads it, and refuses what is no name.
func Text(d openwire.Destination) string {
	var b strings.Builder
	for i, part := range strings.Split(d.PhysicalName, ",") {
		if i > 0 {
			b.WriteByte(',')
		}
		kind, name := d.Kind, part
		for _, f := range forms {
			if rest, ok := strings.CutPrefix(strings.TrimLeft(part, " "), f.inList); ok {
				kind, name = f.kind, rest
			}
		}
		for _, f := range forms {
			if f.kind == kind {
				b.WriteString(f.prefix)
			}
		}
		b.WriteString(name)
	}
	return b.String()
}

// Destination returns what STOMP's text of a destination, or of several, is in OpenWire; the
// zero value if it is none.
func Destination(text string) (d openwire.Destination) {
	var b strings.Builder
	for i, part := range strings.Split(text, ",") {
		at := 0
		for at < len(forms) && !strings.HasPrefix(part, forms[at].prefix) {
			at++
		}
		if at == len(forms) {
			return openwire.Destination{}
		}
		f := forms[at]
		switch {
		case i == 0:
			d.Kind = f.kind
		case f.kind != d.Kind:
			b.WriteString("," + f.inList)
		default:
			b.WriteByte(',')
		}
		b.WriteString(part[len(f.prefix):])
	}
	d.PhysicalName = b.String()
	return d
}

// replyTo is Destination for what a producer has written. Its rights were looked at only if the
// broker can read that, and clients read more: /queue/secret?a=b is the queue secret for them.
func replyTo(text string) openwire.Destination {
	if _, err := destination.Append(nil, text); err != nil {
		return openwire.Destination{}
	}
	return Destination(text)
}
