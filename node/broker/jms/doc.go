// Package jms defines how JMS messages are stored, independently of any wire protocol. It presents
// a stored message as plain headers and a body, or as properties for a selector. It has no
// goroutines and does no I/O.
//
// Fields that have a STOMP header are stored as that header, so that the broker handles groups,
// reply addresses and dead letters in one way:
//
//	correlation-id, type, reply-to, JMSXGroupID, JMSXGroupSeq, JMSXUserID
//
// ID, timestamp, priority, persistence and expiry are fields of the record. The body is stored
// unchanged. The rest is an [Envelope], stored in [Header]:
//
//	kind        1 byte    see Kind
//	flags       1 byte    1: the body is compressed; 2: extra is present
//	extra       map       rarely used fields, by name
//	properties  the rest  the typed properties, as the producer encoded them
//
// Package primitive defines the maps. An envelope that exceeds the log's string limit continues in
// further headers of the same name. Clients cannot set this header.
//
// A selector sees the values that a consumer receives. [Properties] and the OpenWire conversion share the
// functions that derive a JMS field from a header. A message ID is stored with the prefix "ID:", which
// ActiveMQ's clients would otherwise add.
package jms
