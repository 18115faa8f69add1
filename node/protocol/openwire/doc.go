// Package openwire is the wire format of OpenWire, versions 10 to 12, as far as clients of
// ActiveMQ exchange it with a broker: a decoder that turns bytes into commands, Append for
// the way back, the negotiation, and the maps in which applications' properties travel. It
// has no goroutines, clock or sockets. Every length is held against the bytes that are
// there before memory is spent on it.
//
// A frame is its size in four bytes, the number of a type, and that type's fields; all of
// these stand in commands.txt, of which generate makes the Go types. Encoding is loose and
// without a cache: Answer makes every client agree to that. Numbers are big-endian.
//
//	string      00 for null, or 01, length in two bytes, modified UTF-8
//	block       00 for null, or 01, length in four bytes, bytes
//	structure   00 for null, or 01, its type number, its fields
//	array       00 for null, or 01, count in two bytes, structures
//	exception   00 for null, or 01, class and message as strings
//	map         count in four bytes, then name and value of each; see primitive.Map
//
// Names of exceptions are text here, and serialised objects are bytes: nothing is ever
// looked up or made by what a client says.
package openwire
