// Package export defines the format that "baton receive -o json" writes and "baton send --load" reads.
// It does no I/O.
//
// Each message is one line of JSON:
//
//	id, destination, redelivered  describe the delivery; a load does not send them
//	headers                       the STOMP headers and the JMS properties, as strings
//	property_types                the JMS type of each entry of headers that is not an ordinary string
//	body_type                     text, bytes, null-text or none
//	body or body_base64           the body, as a string if it is valid UTF-8
//
// The entry baton-cluster of headers records the cluster of a message from a queue; see [Message.ReturnsTo].
// If a JMS property has the name of a header of its message, its key has the prefix "baton-property-".
// [Format] fails for a message that a load could not restore.
package export
