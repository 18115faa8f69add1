// Package openwireserver speaks OpenWire with the clients of a leader: it answers their
// commands and turns them into operations of the broker. What it has in common with STOMP
// does package connector; how a message is stored says package jms. It decides nothing
// about messages.
//
// A command that wants an answer gets exactly one. That to a message or to a commit is what
// the client waits for, so it is written when the operation has its outcome: the
// operation's receipt is the frame of the answer. Of any other command a failure is told by
// a ConnectionError. When a request may still come true, as without a quorum, nothing is
// said and the socket closes: a failover client asks again.
//
// Sessions and producers are names here and nothing is kept of them, but for producers that
// count what they send. A consumer is a subscription; the number that a message gets on its
// way out, its broker's sequence, is the tag of the delivery, by which the client's
// acknowledgement finds it.
//
// Two files handle the consumers of reconnected clients. stale.go decides which deliveries an
// acknowledgement of older copies covers. redelivery.go delivers messages again that the client
// suppresses as duplicates.
package openwireserver
