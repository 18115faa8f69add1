// Package openwire implements the wire format of ActiveMQ's OpenWire protocol, versions 10 to 12,
// for the commands that clients exchange with a broker. It provides a [Decoder], the encoder
// [Append] and the wire format negotiation. It uses no goroutines, clock or sockets. Each length is
// checked against the available input before memory is allocated.
//
// A frame consists of a 4-byte size, a type number and the fields of that type. The types are
// listed in commands.txt, from which the Go types are generated. Only loose encoding without a
// marshalling cache is supported, and [ServerWireFormat] makes every client use it. Numbers are
// big-endian.
//
//	string      00 for null, or 01, length in two bytes, modified UTF-8
//	block       00 for null, or 01, length in four bytes, bytes
//	structure   00 for null, or 01, its type number, its fields
//	array       00 for null, or 01, count in two bytes, structures
//	exception   00 for null, or 01, class and message as strings
//	map         count in four bytes, then name and value of each; see primitive.Map
//
// Exception class names are plain text, and serialized Java objects are opaque bytes. Client input
// never selects code to load or run.
package openwire
