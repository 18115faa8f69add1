package openwireserver

import (
	"errors"

	"baton/node/protocol/openwire"
)

// replay is what a connection knows of the transactions that its client may have begun on an
// earlier socket. Java's clients play their messages back, but not their acknowledgements. To
// commit what is left would store what was made of a message, and deliver that again.
//
// A client numbers all its commands. If a number is missing between the beginning and the end of
// a transaction, and a consumer may have used it for an acknowledgement, the transaction is
// rolled back.
type replay struct {
	room int // for how many more; 0 once the client has said something that it never plays back
	open map[openwire.TransactionID]*replayed

	// A client can send a command twice, which must not hide a missing one.
	numbers map[int32]bool // of the first numbersMax commands
	highest int32
}

// replayMax is as many as a connection can have open.
const replayMax = 1000

const numbersMax = 1 << 14

// isNew records a command number and reports whether it is certain to be new on this socket.
func (r *replay) isNew(number int32) bool {
	isNew := number > r.highest
	r.highest = max(r.highest, number)
	if len(r.numbers) < numbersMax {
		isNew = !r.numbers[number]
		r.numbers[number] = true
	}
	return isNew
}

type replayed struct {
	begin    int32 // number of its first command
	heard    int32 // commands since with higher numbers
	consumes bool  // a consumer may have worked in it
	sends    bool  // it contains a message
	voted    bool  // its coordinator has had it prepared
}

var errAckLost = errors.New("what it has acknowledged may have been lost in a failover")

// follow looks at a command of a client that has come again, before that is handled.
func (c *conn) follow(cmd openwire.Command) {
	r, number := &c.replay, cmd.Base().CommandID
	if r.room == 0 && len(r.open) == 0 {
		r.numbers = nil
		return
	}
	isNew := r.isNew(number)
	for _, t := range r.open {
		if isNew && number > t.begin {
			t.heard++
		}
	}
	switch x := cmd.(type) {
	case *openwire.Message:
		if t := r.open[x.TransactionID]; t != nil {
			t.sends, t.consumes = true, t.consumes || c.consumesIn(x.ProducerID.SessionID)
		}
	case *openwire.MessageAck:
		r.room = 0
	case *openwire.TransactionInfo:
		c.followTransaction(x)
	}
}

func (c *conn) followTransaction(x *openwire.TransactionInfo) {
	r, id := &c.replay, x.TransactionID
	t, name, xa := r.open[id], transactionName(id), id.Kind == openwire.XATransactionID
	switch {
	case t == nil && x.Operation == txBegin && r.room > 0 && len(name) <= idMax:
		t = &replayed{begin: x.CommandID, consumes: xa && len(c.consumers) > 0} // any session can work for a coordinator
		r.open[id], r.room = t, r.room-1
	case t == nil:
	case x.Operation == txPrepare:
		t.voted = true
	case x.Operation == txEnd, x.Operation == txCommitOnePhase && !xa:
		// A client begins a local transaction with its first send or receive.
		if (t.consumes || !xa && !t.sends) && t.heard < x.CommandID-t.begin {
			_ = c.Session.Refuse(name, errAckLost)
		}
	}
	if x.Operation == txCommitOnePhase {
		r.room = 0
	}
}

// consumesIn says whether a session has a consumer.
func (c *conn) consumesIn(session int64) bool {
	for id, co := range c.consumers {
		if id.SessionID == session && !co.browser {
			return true
		}
	}
	return false
}

// end forgets a transaction that is committed or rolled back, and says whether its prepare was
// played back.
func (r *replay) end(id openwire.TransactionID) (voted bool) {
	t := r.open[id]
	delete(r.open, id)
	return t != nil && t.voted
}
