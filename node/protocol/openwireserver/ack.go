package openwireserver

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"baton/node/broker"
	"baton/node/protocol/openwire"
)

// handleAck handles MessageAck. An unknown consumer or message is not an error, because such
// acknowledgements are normal after a failover.
func (c *conn) handleAck(ack *openwire.MessageAck) error {
	co := c.consumers[ack.ConsumerID]
	tx := transactionName(ack.TransactionID)
	if co == nil {
		return c.ignoreAck(ack)
	}
	c.RecordSettlement() // not for the advisories about temporary destinations, which every JMS connection acknowledges
	if c.isPrepared(ack.TransactionID) {
		return c.sendResponse(&ack.BaseCommand)
	}
	if co.browser { // a queue browser's acknowledgement frees prefetch credit but removes no message
		ref := broker.Ref{Tag: c.deliveryTag(ack.LastMessageID.BrokerSequenceID)}
		return c.Session.Ack(co.sub, ref, "", responseTo(&ack.BaseCommand))
	}
	if co.mayHaveWithheld(ack) {
		c.p.transacted.Put(c.hashID(), true)
		return c.resyncClient()
	}

	co.recordJobReport(ack)
	co.recordAckWithoutPull()
	co.updateMode(ack)
	return c.applyAck(co, ack, tx)
}

// applyAck executes an acknowledgement according to its type. An unknown type fails the transaction tx.
// For a pull consumer that has suppressed a duplicate, it repeats the last pull, because the application
// is still waiting.
func (c *conn) applyAck(co *consumer, ack *openwire.MessageAck, tx string) error {
	var err error
	switch ack.AckType {
	case ackDelivered:
		co.growBatch(int(max(ack.MessageCount, 0)), tx)
		err = c.sendResponse(&ack.BaseCommand)
	case ackRedelivered:
		err = c.sendResponse(&ack.BaseCommand)
	case ackStandard, ackIndividual, ackPoison, ackExpired:
		co.shrinkBatch(ack)
		if tx != "" && ack.AckType == ackIndividual { // the application continues to receive, and must learn of a pause
			co.openBatch()
			defer co.endBatch()
		}
		err = c.settleAckRange(co, ack)
		if errors.Is(err, broker.ErrUnknownMessage) {
			err = c.settleUnmatched(co, ack)
		}
	default:
		return c.Session.FailTransaction(tx, fmt.Errorf("unknown acknowledgement type %d", ack.AckType))
	}
	if broker.AlreadyReported(err) && !ack.ResponseRequired {
		return nil
	}

	suppressed := err == nil && isSuppressed(ack)
	isPullConsumer := co.prefetch == 0
	if suppressed && isPullConsumer && co.lastPull != nil {
		return c.handlePull(co.lastPull)
	}
	return err
}

// settleAckRange applies an acknowledgement to the deliveries in its range. It returns
// broker.ErrUnknownMessage if it cannot identify them, or any error from the broker session.
func (c *conn) settleAckRange(co *consumer, ack *openwire.MessageAck) error {
	ref, ok := co.coveredRange(ack)
	if !ok {
		return broker.ErrUnknownMessage
	}
	tx := transactionName(ack.TransactionID)
	if tx != "" && isConsumedAck(ack) {
		covered, err := c.Session.JMS.AckCounted(co.sub, ref, tx)
		if err != nil {
			return err
		}
		if c.isMiscounted(ack, covered) {
			return broker.ErrUnknownMessage
		}
		return c.sendResponse(&ack.BaseCommand)
	}

	receipt := responseTo(&ack.BaseCommand)
	switch {
	case isSuppressed(ack):
		return c.Session.JMS.Release(co.sub, ref, 0, receipt) // the application has not received the message
	case ack.AckType == ackPoison:
		failures, early := co.redelivery.recordRejection(ack, ref.Tag)
		if early { // the message has one attempt left
			return c.Session.JMS.Release(co.sub, ref, failures, receipt)
		}
		return c.Session.JMS.Reject(co.sub, ref, causeOf(ack.PoisonCause), receipt)
	case ack.AckType == ackExpired:
		return c.Session.JMS.Reject(co.sub, ref, broker.Expired, receipt)
	}
	return c.Session.Ack(co.sub, ref, "", receipt)
}

// isMiscounted reports whether an acknowledgement's message count differs from the broker's count
// for that range. They differ if the client discarded or reordered deliveries. No range may cover more
// messages than the client has consumed. The other checks apply only to failover clients.
func (c *conn) isMiscounted(ack *openwire.MessageAck, brokerCount int) bool {
	clientCount := int(ack.MessageCount)
	hasFirst := ack.FirstMessageID != openwire.MessageID{}
	reordered := ack.FirstMessageID.BrokerSequenceID > ack.LastMessageID.BrokerSequenceID
	switch {
	case !hasFirst:
		return false
	case brokerCount > clientCount:
		return true
	case !c.client.FaultTolerant:
		return false
	case reordered:
		return true
	case ack.TransactionID.Kind == openwire.XATransactionID: // a resumed XA branch acknowledges its earlier deliveries again
		return false
	}
	return brokerCount != clientCount
}

// causeMax is the maximum length of a dead-letter cause, in bytes. A cause that does not fit in a
// header would prevent dead-lettering.
const causeMax = 8 << 10

// causeOf formats an exception as a dead-letter cause. Like ActiveMQ, it uses Java's "class:
// message" form.
func causeOf(exception openwire.Throwable) string {
	cause := cmp.Or(exception.Class, exception.Message, "rejected by the consumer")
	if exception.Class != "" && exception.Message != "" {
		cause = exception.Class + ": " + exception.Message
	}
	return strings.ToValidUTF8(cause[:min(len(cause), causeMax)], "?")
}

// resyncClient requeues the connection's messages and returns the error that closes its socket. A
// failover client then rolls back, discards its copies and reconnects. The Java client never reconnects if the
// application closes the connection at that moment, so an ordinary failover must not lead to this call.
func (c *conn) resyncClient() error {
	c.CloseConsumers() // the disconnect must not count as a failed delivery
	return errResync
}

// settleUnmatched handles an acknowledgement that matches no set of pending deliveries.
// Depending on the client, it fails the transaction, forces a reconnect, or ignores the
// acknowledgement. It removes no message, because the client's earlier sends may have been lost with
// the socket that delivered the message.
func (c *conn) settleUnmatched(co *consumer, ack *openwire.MessageAck) error {
	if !c.client.FaultTolerant {
		return c.ignoreAck(ack)
	}
	transacted := !ack.TransactionID.IsNull()
	reconnected := c.client.FailoverReconnect

	// A client retries a transaction with the same stale copies until its redelivery limit is
	// reached. It then discards the whole range, including messages delivered on the current
	// socket.
	retried := transacted && co.recordUnmatchedAck(ack)
	rejected := ack.AckType == ackPoison && !isSuppressed(ack)
	discarded := reconnected && rejected && co.hasStaleBoundary(ack)
	if retried || discarded {
		return c.resyncClient()
	}
	return c.ignoreAck(ack)
}

var errUnmatchedAck = errors.New("the transaction acknowledges messages that were requeued, " +
	"usually because of a failover, or that belong to an earlier transaction that was rolled back")

// ignoreAck responds to an acknowledgement that matches no delivery, and marks its
// transaction, if any, for rollback. A commit would be unsafe, because other consumers may receive
// the same messages.
func (c *conn) ignoreAck(ack *openwire.MessageAck) error {
	if !c.isPrepared(ack.TransactionID) {
		_ = c.Session.FailTransaction(transactionName(ack.TransactionID), errUnmatchedAck)
	}
	if isConsumedAck(ack) && c.trackers[ack.ConsumerID] == nil {
		c.Session.LogIgnoredAck()
	}
	return c.sendResponse(&ack.BaseCommand)
}
