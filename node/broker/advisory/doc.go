// Package advisory defines the advisory messages that announce the creation and removal of
// destinations. It has no locks, clock or I/O.
//
// The topic names, the headers and the JSON body are those that ActiveMQ 5.17 sends to a STOMP
// subscriber; see https://activemq.apache.org/components/classic/documentation/advisory-message.
// The body omits ActiveMQ's connectionId, which identifies the client that created the destination.
package advisory
