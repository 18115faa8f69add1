package jms

import "strings"

// IDPrefix starts every JMSMessageID, as JMS requires.
const IDPrefix = "ID:"

// ForeignID returns the ID under which a message from another system is stored. ActiveMQ's clients add
// [IDPrefix] to such an ID if it is missing. The stored ID has the prefix too, so that selectors and all
// protocols see the same value. ForeignID returns "" for "".
func ForeignID(id string) string {
	if id == "" || strings.HasPrefix(id, IDPrefix) {
		return id
	}
	return IDPrefix + id
}
