// Package openwireserver implements the server side of OpenWire. It validates client commands and
// converts them to broker operations. Package connector handles connections, authentication and
// resource limits. Package convert translates messages.
// The manual lists the supported features in cmd/baton/docs/reference/openwire.md.
//
// A command that requires a response gets exactly one. The response to a send or commit is written
// when the operation's outcome is known; the encoded response is the operation's receipt. If a
// command requires no response, needsError decides whether its failure is reported. If the outcome is in
// doubt, for example without a quorum, the socket is closed and a failover client resends the
// command.
//
// The server only counts the sessions, and keeps no state for producers without a flow control window.
// Each consumer is a broker subscription. A delivery's broker sequence number encodes its delivery
// tag, which later identifies the message in an acknowledgement.
//
// transaction_batch.go limits how many messages the consumers of one transaction receive. full_transaction.go delays
// the error about that limit.
//
// Four files handle reconnected clients. stale.go decides which deliveries an acknowledgement of
// older copies covers. redelivery.go redelivers messages that the client suppresses as duplicates,
// in the modes of package deliverymode. replay.go rolls back replayed transactions that may have
// lost an acknowledgement. window_recovery.go runs package windowprobe, which frees the part of a producer's
// window that lost sends occupy.
//
// long_job.go decides which broken sockets of a failover client count as failed deliveries. lost_prefetch.go
// sets the prefetches that such a client fails to restore.
//
// The Java client answers a keep-alive request outside the lock of its socket, so the answer can overwrite a command of the
// application. Only restore.go therefore requests a keep-alive, once, from a client that has paused.
//
// A client redelivers from its own memory after a rollback, and treats a second delivery from the broker as
// an error. Rolled-back messages therefore stay with their consumer; see rollback.go of package broker.
//
// Advisories reach a subscriber through an in-memory queue. Only the consumer with which a client tracks
// temporary destinations bypasses that queue, because a request must not overtake the advisory for its
// reply address.
package openwireserver
