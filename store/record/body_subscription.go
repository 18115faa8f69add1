package record

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Subscribe creates a durable subscription, or replaces the one with the same client ID and name.
// Matching messages are queued for the subscription even while the client is disconnected.
type Subscribe struct {
	ClientID    string
	Name        string
	Destination string // comma-separated topic names or wildcard patterns
	Selector    string // message selector; "" matches all messages
	NoLocal     bool   // exclude messages published by the subscriber's own connection
	Owner       string // user that may use the subscription; "" without authentication
	// SelectorAware is true for a consumer group whose consumers have [GroupSelector] records.
	SelectorAware bool
	// Created is the position of the earlier record whose subscription this record continues, with its
	// messages. It is 0 if the subscription starts empty.
	Created Position
}

// Subscription flags. Owner and Created are encoded last, and only if their flags are set.
const (
	flagNoLocal       = 1
	flagOwner         = 2
	flagSelectorAware = 4
	flagCreated       = 8
)

// AppendTo appends the encoded body: client ID, name, flags, destination, selector, and Owner and
// Created if they are set.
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
	if s.SelectorAware {
		flags |= flagSelectorAware
	}
	if s.Created != 0 {
		flags |= flagCreated
	}
	b = append(b, flags)
	b = appendString(appendString(b, s.Destination), s.Selector)
	if s.Owner != "" {
		b = appendString(b, s.Owner)
	}
	if s.Created != 0 {
		b = binary.AppendUvarint(b, uint64(s.Created))
	}
	return b
}

// ParseSubscribe decodes a body of TypeSubscribe.
func ParseSubscribe(b []byte) (Subscribe, error) { return (&decoder{b: b}).readSubscribe() }

func (d *decoder) readSubscribe() (Subscribe, error) {
	s := Subscribe{ClientID: d.readString(), Name: d.readString()}
	flags := d.readByte()
	const knownFlags = flagNoLocal | flagOwner | flagSelectorAware | flagCreated
	if flags&^knownFlags != 0 && d.err == nil {
		d.fail(fmt.Errorf("%w: unknown subscription flags %#x", ErrVersion, flags))
	}
	s.NoLocal = flags&flagNoLocal != 0
	s.SelectorAware = flags&flagSelectorAware != 0
	s.Destination = d.readString()
	s.Selector = d.readString()
	if flags&flagOwner != 0 {
		s.Owner = d.readString()
		if s.Owner == "" && d.err == nil {
			d.fail(fmt.Errorf("%w: subscription with an empty owner", ErrCorrupt))
		}
	}
	if flags&flagCreated != 0 {
		s.Created = Position(d.readUvarint(math.MaxUint64))
		if s.Created == 0 && d.err == nil {
			d.fail(fmt.Errorf("%w: subscription that continues position 0", ErrCorrupt))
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
