package openwireserver

import (
	"fmt"
	"strconv"
	"strings"

	"baton/node/protocol/openwire"
)

// Values of MessageAck.AckType.
const (
	ackDelivered   = 0 // the application has received the messages but not finished them
	ackPoison      = 1
	ackStandard    = 2
	ackRedelivered = 3 // the client redelivers the messages locally
	ackIndividual  = 4
	ackExpired     = 6
)

// isSuppressed reports whether the client withheld a delivery from the application as a duplicate.
// Ordinary consumers and application server sessions report this with different texts.
func isSuppressed(ack *openwire.MessageAck) bool {
	if ack.AckType != ackPoison {
		return false
	}
	cause := ack.PoisonCause.Message
	return strings.HasPrefix(cause, "Suppressing duplicate delivery") || strings.HasPrefix(cause, "Duplicate delivery to ")
}

// isTransactionDuplicate reports whether the client withheld a delivery from the application
// because a transaction had already received the same message.
func isTransactionDuplicate(ack *openwire.MessageAck) bool {
	hasFirst := ack.FirstMessageID != openwire.MessageID{}
	return ack.AckType == ackDelivered && !hasFirst
}

// isConsumedAck reports whether an acknowledgement means that the application consumed the messages.
func isConsumedAck(ack *openwire.MessageAck) bool {
	return ack.AckType == ackStandard || ack.AckType == ackIndividual
}

// usedExtension returns the number by which an acknowledgement shrinks the prefetch extension. As in
// ActiveMQ, a rejection counts once. After the Java client has rejected n messages, it reports no
// deliveries until it has received n more, so a consumer that collects a batch would wait for ever.
func usedExtension(ack *openwire.MessageAck) int {
	if ack.AckType == ackPoison {
		return 1
	}
	return int(max(ack.MessageCount, 1))
}

// Values of TransactionInfo.Operation.
const (
	txBegin = iota
	txPrepare
	txCommitOnePhase
	txCommit
	txRollback
	txRecover
	txForget
	txEnd
)

// transactionName returns the broker's name for a transaction ID, or "" for the null ID.
func transactionName(id openwire.TransactionID) string {
	switch {
	case id.IsNull():
		return ""
	case id.Kind == openwire.LocalTransactionID:
		return id.ConnectionID.Value + ":" + strconv.FormatInt(id.Value, 10)
	}
	return fmt.Sprintf("%d:%x:%x", id.FormatID, id.GlobalTransactionID, id.BranchQualifier)
}

// messageOverhead is the number of bytes charged to a producer window for each message, in addition
// to its content and properties.
const messageOverhead = 1024

// windowBytes returns the bytes that a message takes of its producer's window.
func windowBytes(msg *openwire.Message) int {
	return messageOverhead + len(msg.Properties) + len(msg.Content)
}

// connectionSession is the session number of the consumers that belong to a connection and not to one of its JMS sessions.
const connectionSession = -1
