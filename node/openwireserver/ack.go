package openwireserver

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"baton/node/broker"
	"baton/node/openwire"
)

// Kinds of acknowledgements.
const (
	ackDelivered   = 0 // the application has them, and is at work
	ackPoison      = 1
	ackStandard    = 2
	ackRedelivered = 3 // the client gives them to the application again
	ackIndividual  = 4
	ackExpired     = 6
)

// duplicate begins the cause of a client that was given a message which it has had before on
// the same connection object, failovers included.
const duplicate = "Suppressing duplicate delivery"

// suppressed says that a client keeps a message from its application for good. As a rule that has
// consumed it, and the acknowledgement was lost. But Java's clients say the same of what a listener
// had yet to get, after setMessageListener or a rollback: so it is not taken for consumed.
func suppressed(x *openwire.MessageAck) bool {
	return x.AckType == ackPoison && strings.HasPrefix(x.PoisonCause.Message, duplicate)
}

// hadBefore says that a client keeps a message from its application, for it has had it before a
// failover: it is suppressed, or in a transaction that is still open.
func hadBefore(x *openwire.MessageAck) bool {
	return suppressed(x) || x.AckType == ackDelivered && x.FirstMessageID == openwire.MessageID{}
}

// settle handles MessageAck. One for a consumer or a message that is not known is what a
// failover leaves behind, and no error.
func (c *conn) settle(x *openwire.MessageAck) error {
	co := c.consumers[x.ConsumerID]
	tx := transactionName(x.TransactionID)
	if co == nil && tx != "" {
		return c.settleNothing(x)
	}
	if co == nil || c.isPrepared(x.TransactionID) {
		return c.answer(&x.BaseCommand)
	}
	if co.browser { // whatever it says, it has seen them and has room for more
		return c.Session.Ack(co.sub, broker.Ref{Tag: c.tag(x.LastMessageID.BrokerSequenceID)}, "", responseTo(&x.BaseCommand))
	}
	kind := x.AckType
	if c.client.FailoverReconnect && hadBefore(x) {
		if kind == ackDelivered {
			co.keep(x.LastMessageID)
		}
		if co.prefetch == 0 && co.pulled != nil { // the application still waits for the answer
			if err := c.pull(co.pulled); err != nil {
				return err
			}
		}
	}
	if kind != ackDelivered && kind != ackRedelivered { // first: else what is settled makes room twice
		co.extend(-int(max(x.MessageCount, 1)))
	}
	var err error
	switch kind {
	case ackDelivered:
		co.extend(int(max(x.MessageCount, 0)))
		return c.answer(&x.BaseCommand)
	case ackRedelivered:
		return c.answer(&x.BaseCommand)
	case ackStandard, ackIndividual, ackPoison, ackExpired:
		err = c.settleCovered(co, x)
	default:
		return c.Session.Refuse(tx, fmt.Errorf("acknowledgements of type %d are unknown", x.AckType))
	}
	if errors.Is(err, broker.ErrUnknownMessage) {
		return c.settleLate(co, x)
	}
	if broker.ToldBefore(err) && !x.ResponseRequired {
		return nil
	}
	return err
}

// settleCovered settles what an acknowledgement covers. Errors: those of Session.Ack.
func (c *conn) settleCovered(co *consumer, x *openwire.MessageAck) error {
	settle := func(ref broker.Ref, receipt string) error {
		switch {
		case suppressed(x) && c.client.FailoverReconnect:
			return c.Session.Reject(co.sub, ref, broker.Suppressed, receipt)
		case x.AckType == ackPoison:
			return c.Session.Reject(co.sub, ref, causeOf(x.PoisonCause), receipt)
		case x.AckType == ackExpired:
			return c.Session.Reject(co.sub, ref, broker.Expired, receipt)
		}
		return c.Session.Ack(co.sub, ref, transactionName(x.TransactionID), receipt)
	}
	before, ref := co.covered(x)
	for _, k := range before {
		if err := settle(broker.Ref{Tag: k.tag}, ""); err != nil && !errors.Is(err, broker.ErrUnknownMessage) {
			return err
		}
	}
	return settle(ref, responseTo(&x.BaseCommand))
}

// causeMax bounds a cause in bytes: with one that is too long for a header the message could
// not become a dead letter.
const causeMax = 8 << 10

// causeOf is what a dead letter says: the exception as Java writes it, as from ActiveMQ.
func causeOf(x openwire.Throwable) string {
	cause := cmp.Or(x.Class+x.Message, "a consumer refused the message")
	if x.Class != "" && x.Message != "" {
		cause = x.Class + ": " + x.Message
	}
	return strings.ToValidUTF8(cause[:min(len(cause), causeMax)], "?")
}

// settleLate is for an acknowledgement of what this connection has not delivered: of a
// listener that was at work during a failover. It comes before the consumer gets anything.
func (c *conn) settleLate(co *consumer, x *openwire.MessageAck) error {
	if x.TransactionID.Kind != 0 {
		return c.settleNothing(x)
	}
	if c.client.FailoverReconnect && x.MessageCount <= 1 && (x.AckType == ackStandard || x.AckType == ackIndividual) { // what was refused comes again
		if err := c.Session.AckLate(co.sub, x.LastMessageID.String()); err != nil {
			return err
		}
	}
	return c.answer(&x.BaseCommand)
}

// settleNothing is for an acknowledgement in a transaction of what its consumer has not got
// from this leader. Others may get the message, so what was made of it must not be committed.
func (c *conn) settleNothing(x *openwire.MessageAck) error {
	if !c.isPrepared(x.TransactionID) {
		_ = c.Session.Refuse(transactionName(x.TransactionID), errors.New("a message that it has consumed was given back in a failover"))
	}
	return c.answer(&x.BaseCommand)
}

// rangeOf is what an acknowledgement covers. Messages that the client has from an earlier
// connection, and from this one again, it still calls by their old numbers. Without a first
// message what is acknowledged is all up to the last one; what is refused is that one alone.
func (c *conn) rangeOf(x *openwire.MessageAck) broker.Ref {
	ref := broker.Ref{Tag: c.tag(x.LastMessageID.BrokerSequenceID), ID: x.LastMessageID.String()}
	first := x.FirstMessageID
	if named := first != (openwire.MessageID{}); named || x.AckType == ackStandard {
		if ref.UpTo = true; named {
			if ref.From = c.tag(first.BrokerSequenceID); ref.From == 0 {
				ref.FromID = first.String()
			}
		}
	}
	return ref
}
