package stompserver

import (
	"baton/node/adminapi/problem"
	"baton/node/broker"
	"baton/node/protocol/connector"
)

// Answer implements [connector.Handler]. It sends receipts for committed operations, and ERROR
// frames for operations that were refused or are in doubt. If the leadership has ended, it closes
// the socket without a frame.
func (c *conn) Answer(ops []broker.Op, o broker.Outcome) {
	switch o.End {
	case broker.Committed:
	case broker.Deposed:
		c.CloseSocket()
		return
	default:
		c.refuseOps(ops, o)
		return
	}
	n, sends := 0, 0
	c.Write(func(b []byte) []byte {
		for i := range ops {
			if ops[i].Receipt == "" {
				continue
			}
			b = appendReceipt(b, c.stompVersion(), ops[i].Receipt)
			n++
			if (ops[i].Kind == broker.OpSend || ops[i].Kind == broker.OpCommit) && !ops[i].Local {
				sends++
			}
		}
		return b
	})
	c.RecordReceipts(n, sends > 0)
}

// refuseOps sends an ERROR for each operation that requested a receipt, and a single ERROR for all
// others. Operations that need no replication still get their receipts.
func (c *conn) refuseOps(ops []broker.Op, o broker.Outcome) {
	no := &refusal{text: o.Why.Error(), cause: o.Why, inDoubt: o.End == broker.InDoubt}
	var silent problem.Operation
	for _, op := range ops {
		switch {
		case op.Local:
			c.sendReceipt(op.Receipt)
		case op.Receipt != "":
			c.sendRefusal(connector.OperationOf(op.Kind), no, op.Receipt)
		default:
			silent = connector.OperationOf(op.Kind)
		}
	}
	if silent != "" {
		c.sendRefusal(silent, no, "")
	}
}
