// Package primitive encodes the typed values of JMS messages: properties, and the bodies of
// MapMessage and StreamMessage. The format is ActiveMQ's (see its class MarshallingSupport).
// Baton uses it in stored messages and in OpenWire frames.
//
// A map is a four-byte count followed by the name and value of each entry. A value is a type
// code followed by its data. Numbers are big-endian. Strings use Java's modified UTF-8.
// Decoders check every length against the input before they allocate memory.
package primitive
