package stompserver

import "baton/node/broker"

// Answer implements broker.Client. It sends the receipts of what is committed. What was refused, or is in
// doubt, gets an ERROR for each operation; when the leadership is over the socket
// is closed without a word.
func (c *conn) Answer(ops []broker.Op, o broker.Outcome) {
	switch o.End {
	case broker.Committed:
	case broker.Deposed:
		c.Cut()
		return
	default:
		c.refuse(ops, o)
		return
	}
	n, sends := 0, 0
	c.Write(func(b []byte) []byte {
		for i := range ops {
			if ops[i].Receipt == "" {
				continue
			}
			b = appendReceipt(b, c.v(), ops[i].Receipt)
			n++
			if (ops[i].Kind == broker.OpSend || ops[i].Kind == broker.OpCommit) && !ops[i].Local {
				sends++
			}
		}
		return b
	})
	c.Confirmed(n, sends > 0)
}

// refuse sends one ERROR for each operation that wanted a receipt, and one for
// all the others together. What needed no commit is done.
func (c *conn) refuse(ops []broker.Op, o broker.Outcome) {
	no, silent := &refusal{text: o.Why.Error(), inDoubt: o.End == broker.InDoubt}, false
	for _, op := range ops {
		switch {
		case op.Local:
			c.sendReceipt(op.Receipt)
		case op.Receipt != "":
			c.sendRefusal(no, op.Receipt)
		default:
			silent = true
		}
	}
	if silent {
		c.sendRefusal(no, "")
	}
}
