package openwireserver

import (
	"encoding/binary"
	"fmt"

	"baton/node/broker"
	"baton/node/protocol/openwire"
)

// responseTo is the receipt of an operation: the frame that answers its command, "" if that
// wants no answer.
func responseTo(cmd *openwire.BaseCommand) string {
	if !cmd.ResponseRequired {
		return ""
	}
	return string(openwire.Append(nil, &openwire.Response{CorrelationID: cmd.CommandID}))
}

func (c *conn) writeReceipt(receipt string) {
	if receipt != "" {
		c.Write(func(b []byte) []byte { return append(b, receipt...) })
	}
}

// Where a frame has its type and, if it is an answer, the number of the command.
const (
	typeAt        = 4
	correlationAt = typeAt + 1 + 5
)

// typeOf is that of the frame which is a receipt, 0 for none. An IntegerResponse answers a
// transaction manager.
func typeOf(receipt string) openwire.Type {
	if receipt == "" {
		return 0
	}
	return openwire.Type(receipt[typeAt])
}

// refusalOf is why an operation was not done, as its client has to hear it.
func refusalOf(op *broker.Op, why error) error {
	switch {
	case op.Kind == broker.OpDecide:
		return &xaException{xaLater, why.Error()}
	case typeOf(op.Receipt) == (&openwire.IntegerResponse{}).Type():
		return &xaException{xaRolledBack, why.Error()}
	case op.Kind == broker.OpCommit:
		return fmt.Errorf("%w: it was rolled back: %w", broker.ErrTransaction, why)
	}
	return why
}

// commandOf returns the command that a receipt answers, as far as a refusal needs it.
func commandOf(receipt string) *openwire.BaseCommand {
	if t := typeOf(receipt); t == 0 || t == (&openwire.ProducerAck{}).Type() {
		return &openwire.BaseCommand{}
	}
	return &openwire.BaseCommand{CommandID: int32(binary.BigEndian.Uint32([]byte(receipt[correlationAt:]))), ResponseRequired: true}
}

// Answer implements connector.Handler. Answers to what is committed are sent. If an operation
// may still come true, or would if it were asked again, the socket is closed.
func (c *conn) Answer(ops []broker.Op, o broker.Outcome) {
	switch {
	case o.End == broker.Committed:
	case o.End == broker.Refused && !unanswerable(o.Why):
		for _, op := range ops {
			if !op.Local {
				c.refuse(commandOf(op.Receipt), refusalOf(&op, o.Why))
			}
			if op.Local || typeOf(op.Receipt) == (&openwire.ProducerAck{}).Type() {
				c.writeReceipt(op.Receipt)
			}
		}
		return
	default:
		c.Cut()
		return
	}
	n, stored := 0, false
	c.Write(func(b []byte) []byte {
		for i := range ops {
			if ops[i].Receipt != "" {
				b = append(b, ops[i].Receipt...)
				n++
				stored = stored || !ops[i].Local && (ops[i].Kind == broker.OpSend || ops[i].Kind == broker.OpCommit || ops[i].Kind == broker.OpDecide)
			}
		}
		return b
	})
	c.Confirmed(n, stored)
}
