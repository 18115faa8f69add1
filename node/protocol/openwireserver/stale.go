package openwireserver

import (
	"hash/maphash"

	"baton/node/broker"
	"baton/node/protocol/openwire"
)

// A stale copy is a message that a failover client received on an earlier socket and still holds,
// in an open transaction or for a retry after a rollback. The client passes stale copies to the
// application before new deliveries, and acknowledges them with their old broker sequences.
//
// A range acknowledgement has only a first ID, a last ID and a count. The order of an earlier
// socket is unknown, so "from 1 to 3, three messages" may mean 1, 2, 3 or 1, 7, 3. The client may
// also hold a new delivery of the same message, which the application would receive after the
// commit. A transaction that acknowledges a stale copy is therefore rolled back.

// refusalsMax limits the number of unmatched acknowledgements that a consumer remembers.
const refusalsMax = 4096

// isStale reports whether a message was delivered on an earlier socket. Its broker sequence number
// can be above or below this socket's range, because the clocks of leaders differ.
func (co *consumer) isStale(id openwire.MessageID) bool {
	tag := co.conn.deliveryTag(id.BrokerSequenceID)
	return tag == 0 || tag > co.lastTag.Load()
}

// hasStaleBoundary reports whether the first or last message of an acknowledged range was delivered on
// an earlier socket.
func (co *consumer) hasStaleBoundary(ack *openwire.MessageAck) bool {
	if co.isStale(ack.LastMessageID) {
		return true
	}
	hasFirst := ack.FirstMessageID != openwire.MessageID{}
	return hasFirst && co.isStale(ack.FirstMessageID)
}

// coveredRange returns the deliveries that an acknowledgement covers. ok is false if they are
// unknown.
func (co *consumer) coveredRange(ack *openwire.MessageAck) (ref broker.Ref, ok bool) {
	first, last := ack.FirstMessageID, ack.LastMessageID
	// Without a first ID, a standard acknowledgement is cumulative. Other types cover one message.
	hasFirst := first != openwire.MessageID{}
	ref = broker.Ref{
		Tag:  co.conn.deliveryTag(last.BrokerSequenceID),
		ID:   last.String(),
		UpTo: hasFirst || ack.AckType == ackStandard,
	}
	if !co.hasStaleBoundary(ack) {
		ref.From = co.conn.deliveryTag(first.BrokerSequenceID)
		return ref, true
	}
	// Outside a transaction, apply the part of the range that was delivered on this socket.
	// Messages from an earlier socket are redelivered.
	transacted := !ack.TransactionID.IsNull()
	appliesInPart := !transacted && isConsumedAck(ack) && !co.isStale(last)
	return ref, appliesInPart
}

// recordUnmatchedAck records a transacted acknowledgement that matches no delivery. It reports whether an
// earlier transaction was rejected for acknowledging the same delivery.
// It forgets all earlier acknowledgements when it reaches refusalsMax or runs out of memory.
func (co *consumer) recordUnmatchedAck(ack *openwire.MessageAck) (retried bool) {
	id := ack.FirstMessageID
	if id == (openwire.MessageID{}) {
		id = ack.LastMessageID
	}
	const entryBytes = 48
	memoryErr := co.conn.Session.Memory.Resize(&co.refusalsMemory, len(co.refusals)*entryBytes)
	if co.refusals == nil || len(co.refusals) >= refusalsMax || memoryErr != nil {
		co.refusals = map[int64]uint64{}
	}
	txHash := maphash.String(co.conn.p.seed, transactionName(ack.TransactionID))
	earlierHash, seen := co.refusals[id.BrokerSequenceID]
	co.refusals[id.BrokerSequenceID] = txHash
	return seen && earlierHash != txHash
}
