package access

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
)

// ParseReplyTo returns the destinations that a responder reaches if it sends to the value of a reply-to
// header. The result is empty for an empty value.
//
// The responder, and not the requester, determines how the value is parsed. It may use STOMP with or
// without ActiveMQ's rules, or receive the value as a JMS destination. ParseReplyTo therefore accepts
// only a value for which each of these either fails or gives the same destinations. Error:
// destination.ErrInvalid.
func ParseReplyTo(value string) ([]destination.Destination, error) {
	if value == "" {
		return nil, nil
	}
	if strings.ContainsFunc(value, unicode.IsControl) { // STOMP 1.0 delivers a line break as a space
		return nil, invalidReplyTo("contains a control character")
	}
	to, err := destination.Parse(destination.Normalize(value))
	if err != nil {
		return nil, fmt.Errorf("cannot authorize reply-to: %w", err)
	}
	literal, err := destination.Parse(value)
	if err == nil && !slices.Equal(literal, to) {
		return nil, invalidReplyTo("has white space around a name")
	}
	for _, d := range to {
		if jms.HasScheme(d.Name) {
			return nil, invalidReplyTo("has a name that starts with a prefix such as queue://")
		}
	}
	return to, nil
}

func invalidReplyTo(reason string) error {
	return fmt.Errorf("%w (reply-to %s; use the form /queue/NAME or /topic/NAME)", destination.ErrInvalid, reason)
}
