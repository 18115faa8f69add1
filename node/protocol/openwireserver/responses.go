package openwireserver

import (
	"encoding/binary"
	"fmt"

	"baton/node/broker"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// responseTo returns the encoded Response to cmd, which serves as the broker operation's receipt.
// It returns "" if cmd requires no response.
func responseTo(cmd *openwire.BaseCommand) string {
	if !cmd.ResponseRequired {
		return ""
	}
	return string(openwire.Append(nil, &openwire.Response{CorrelationID: cmd.CommandID}))
}

func (c *conn) writeReceipt(receipt string) {
	if receipt != "" {
		c.Write(func(b []byte) []byte { return append(b, receipt...) })
		c.trackAnswer(receipt)
	}
}

// Byte offsets of the type number and the correlation ID in an encoded response.
const (
	typeAt        = 4                  // after the frame length
	correlationAt = typeAt + 1 + 4 + 1 // after the type, the command ID and the ResponseRequired flag
)

// receiptType returns the frame type of an encoded receipt, or 0 if it is empty. An IntegerResponse
// is the receipt of an XA operation.
func receiptType(receipt string) openwire.Type {
	if receipt == "" {
		return 0
	}
	return openwire.Type(receipt[typeAt])
}

// operationError converts the broker's reason for rejecting an operation to the error that OpenWire
// clients expect.
func operationError(op *broker.Op, why error) error {
	isXA := receiptType(op.Receipt) == (&openwire.IntegerResponse{}).Type()
	switch {
	case op.Kind == broker.OpDecide:
		return &xaException{xaRetry, why}
	case isXA:
		return &xaException{xaRolledBack, why}
	case op.Kind == broker.OpCommit:
		return fmt.Errorf("%w: the transaction was rolled back: %w", broker.ErrTransaction, why)
	}
	return why
}

// commandOf recovers the command ID and the ResponseRequired flag from an encoded response.
// It returns the zero command for an empty receipt or a ProducerAck, which answer no command.
func commandOf(receipt string) *openwire.BaseCommand {
	if receiptType(receipt) == 0 || isProducerAck(receipt) {
		return &openwire.BaseCommand{}
	}
	id := binary.BigEndian.Uint32([]byte(receipt[correlationAt:]))
	return &openwire.BaseCommand{CommandID: int32(id), ResponseRequired: true}
}

// isProducerAck reports whether an encoded response is a ProducerAck.
func isProducerAck(receipt string) bool {
	return receiptType(receipt) == (&openwire.ProducerAck{}).Type()
}

// Answer implements [connector.Handler]. It sends the responses for committed and refused
// operations. If an operation is in doubt or may succeed on a retry, it closes the socket so that
// the client resends it.
func (c *conn) Answer(ops []broker.Op, o broker.Outcome) {
	switch {
	case o.End == broker.Committed:
		c.confirmOps(ops)
	case o.End == broker.Refused && !closesConnection(o.Why):
		c.refuseOps(ops, o.Why)
	default:
		c.CloseSocket()
	}
}

// confirmOps sends the responses for committed operations in one write.
func (c *conn) confirmOps(ops []broker.Op) {
	receipts := 0
	stored := false
	c.Write(func(b []byte) []byte {
		for i := range ops {
			op := &ops[i]
			if op.Receipt == "" {
				continue
			}
			b = append(b, op.Receipt...)
			receipts++
			storesMessages := op.Kind == broker.OpSend || op.Kind == broker.OpCommit || op.Kind == broker.OpDecide
			if storesMessages && !op.Local {
				stored = true
			}
		}
		return b
	})
	for i := range ops {
		c.trackAnswer(ops[i].Receipt)
	}
	c.RecordReceipts(receipts, stored)
}

// refuseOps sends an error for each operation that needed the log, and confirms the local ones. It
// also sends the ProducerAck of a refused message, which frees its space in the producer window.
func (c *conn) refuseOps(ops []broker.Op, why error) {
	for _, op := range ops {
		if op.Local {
			c.writeReceipt(op.Receipt)
			continue
		}
		c.sendError(connector.OperationOf(op.Kind), commandOf(op.Receipt), operationError(&op, why))
		if isProducerAck(op.Receipt) {
			c.writeReceipt(op.Receipt)
		}
	}
}

// sendResponse sends a Response if cmd requires one. It always returns nil.
func (c *conn) sendResponse(cmd *openwire.BaseCommand) error {
	if cmd.ResponseRequired {
		c.writeCommand(&openwire.Response{CorrelationID: cmd.CommandID})
	}
	return nil
}
