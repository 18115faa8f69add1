package broker

import (
	"slices"

	"baton/node/broker/jms"
	"baton/store/record"
)

// Values of [jms.HeaderRedelivered]. The header preserves the redelivered flag when a message moves
// to another queue. It does not count toward the redelivery limit.
const (
	redeliveredYes      = "true"     // corresponds to [Delivery.Redelivered]
	redeliveredPossibly = "possibly" // corresponds to [Delivery.Inherited]
)

func redeliveryFlags(m *record.Message) (redelivered, inherited bool) {
	i := headerIndex(m.Headers, jms.HeaderRedelivered)
	if i < 0 {
		return false, false
	}
	return m.Headers[i].Value == redeliveredYes, m.Headers[i].Value == redeliveredPossibly
}

// addRedeliveryFlags stores the redelivery flags in the message's headers. It never clears an
// existing flag.
func addRedeliveryFlags(m *record.Message, redelivered, inherited bool) {
	value := redeliveredPossibly
	if stored, _ := redeliveryFlags(m); stored || redelivered {
		value = redeliveredYes
	} else if !inherited {
		return
	}
	m.Headers = append(withoutHeader(m.Headers, jms.HeaderRedelivered), record.HeaderField{Name: jms.HeaderRedelivered, Value: value})
}

func headerIndex(headers []record.HeaderField, name string) int {
	return slices.IndexFunc(headers, func(h record.HeaderField) bool { return h.Name == name })
}

func withoutHeader(headers []record.HeaderField, name string) []record.HeaderField {
	return slices.DeleteFunc(slices.Clone(headers), func(h record.HeaderField) bool { return h.Name == name })
}
