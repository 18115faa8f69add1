// Package xstream converts the body of a MapMessage to and from the XML and JSON of ActiveMQ's STOMP
// transformations jms-map-xml and jms-map-json. The formats are those of the Java libraries XStream
// and Jettison. The package has no goroutines and does no I/O.
//
// In XML, each value is an element that is named after its type:
//
//	<map><entry><string>n</string><int>1</int></entry></map>
//
// The JSON is the same tree. An element is a member of an object, and sibling elements with the same
// name form an array. An empty element is an empty string:
//
//	{"map":{"entry":[{"string":"n","int":1},{"string":["s","text"]}]}}
package xstream
