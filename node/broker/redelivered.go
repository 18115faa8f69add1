package broker

import (
	"slices"

	"baton/node/broker/jms"
	"baton/store/record"
)

// Values of [jms.HeaderRedelivered]. The header keeps the redelivered flag of a message that
// came from another queue. Unlike the redelivery count, it does not lead to dead-lettering.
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

// addRedeliveryFlags stores the flags with m. It never clears a flag that m already has.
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
