package record

import "fmt"

// Subscribe creates a durable subscription, or replaces the one with the same client ID and name.
// Matching messages are queued for the subscription even while the client is disconnected.
type Subscribe struct {
	ClientID    string
	Name        string
	Destination string // topic name or wildcard pattern
	Selector    string // message selector; "" matches all messages
	NoLocal     bool   // exclude messages published by the subscriber's own connection
	Owner       string // user that created the subscription; "" without authentication
}

// ClaimClientID marks a [Subscribe] record that is not a subscription. Such a record reserves the
// temporary destinations of the connection ID in Name for the user in Owner. Clients cannot use this
// client ID, and cannot send to a topic of this name. Earlier Baton versions therefore replicate the
// record as a durable subscription that never receives a message.
const ClaimClientID = "\x03temporary"

// SelectorClientID marks a [Subscribe] record that holds the selector of one consumer of a
// selector-aware consumer group. Its Name is a unique ID, a space and the consumer's queue name.
// Earlier Baton versions replicate it as a durable subscription that never receives a message.
//
// The same value is the Owner of a consumer group whose consumers have such records.
const SelectorClientID = "\x03selector"

// Internal reports whether the record stores the broker's own state instead of a subscription.
func (s Subscribe) Internal() bool {
	return s.ClientID == ClaimClientID || s.ClientID == SelectorClientID
}

// Subscription flags. The owner is encoded last and only if flagOwner is set, so older records
// remain valid.
const (
	flagNoLocal = 1
	flagOwner   = 2
)

func (s Subscribe) AppendTo(b []byte) []byte {
	b = appendString(b, s.ClientID)
	b = appendString(b, s.Name)
	var flags byte
	if s.NoLocal {
		flags |= flagNoLocal
	}
	if s.Owner != "" {
		flags |= flagOwner
	}
	b = append(b, flags)
	b = appendString(appendString(b, s.Destination), s.Selector)
	if s.Owner != "" {
		b = appendString(b, s.Owner)
	}
	return b
}

// ParseSubscribe decodes a body of TypeSubscribe.
func ParseSubscribe(b []byte) (Subscribe, error) { return (&decoder{b: b}).readSubscribe() }

func (d *decoder) readSubscribe() (Subscribe, error) {
	s := Subscribe{ClientID: d.readString(), Name: d.readString()}
	flags := d.readByte()
	if flags&^(flagNoLocal|flagOwner) != 0 && d.err == nil {
		d.fail(fmt.Errorf("%w: unknown subscription flags %#x", ErrVersion, flags))
	}
	s.NoLocal = flags&flagNoLocal != 0
	s.Destination, s.Selector = d.readString(), d.readString()
	if flags&flagOwner != 0 {
		if s.Owner = d.readString(); s.Owner == "" && d.err == nil {
			d.fail(fmt.Errorf("%w: subscription with an empty owner", ErrCorrupt))
		}
	}
	return s, d.finishRecord("subscribe")
}

// Unsubscribe removes a durable subscription. The messages in its queue are
// acknowledged by other records.
type Unsubscribe struct {
	ClientID string
	Name     string
}

func (u Unsubscribe) AppendTo(b []byte) []byte {
	return appendString(appendString(b, u.ClientID), u.Name)
}

// ParseUnsubscribe decodes a body of TypeUnsubscribe.
func ParseUnsubscribe(b []byte) (Unsubscribe, error) { return (&decoder{b: b}).readUnsubscribe() }

func (d *decoder) readUnsubscribe() (Unsubscribe, error) {
	u := Unsubscribe{ClientID: d.readString(), Name: d.readString()}
	return u, d.finishRecord("unsubscribe")
}
