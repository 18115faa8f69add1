package openwireserver

import (
	"errors"

	"baton/node/openwire"
)

// replay is what a connection knows of the transactions that its client may have begun on an
// earlier socket. Java's clients play their messages back, but not their acknowledgements. To
// commit what is left would store what was made of a message, and deliver that again.
//
// A client acknowledges right before it ends a transaction, and it numbers all its commands.
// So if a number is missing between the last command of a transaction and its end, and there is
// a consumer that may have used it, the transaction is rolled back.
type replay struct {
	room int // for how many more; 0 once the client has said something that it never plays back
	open map[openwire.TransactionID]*replayed
}

// replayMax is as many as a connection can have open.
const replayMax = 1000

type replayed struct {
	last     int32 // number of its last command
	heard    int32 // commands since with higher numbers
	consumes bool  // a consumer may have worked in it
	voted    bool  // its coordinator has had it prepared
}

var errAckLost = errors.New("what it has acknowledged may have been lost in a failover")

// follow looks at a command of a client that has come again, before that is handled.
func (c *conn) follow(cmd openwire.Command) {
	r, number := &c.replay, cmd.Base().CommandID
	if r.room == 0 && len(r.open) == 0 {
		return
	}
	for _, t := range r.open {
		if number > t.last {
			t.heard++
		}
	}
	var t *replayed
	switch x := cmd.(type) {
	case *openwire.Message:
		if t = r.open[x.TransactionID]; t != nil && !t.consumes {
			t.consumes = c.consumesIn(x.ProducerID.SessionID)
		}
	case *openwire.MessageAck:
		t, r.room = r.open[x.TransactionID], 0
	case *openwire.TransactionInfo:
		t = c.followTransaction(x)
	}
	if t != nil {
		t.last, t.heard = number, 0
	}
}

func (c *conn) followTransaction(x *openwire.TransactionInfo) *replayed {
	r, id := &c.replay, x.TransactionID
	t, name, xa := r.open[id], transactionName(id), id.Kind == openwire.XATransactionID
	switch {
	case t == nil && x.Operation == txBegin && r.room > 0 && len(name) <= idMax:
		t = &replayed{consumes: xa && len(c.consumers) > 0} // any session can work for a coordinator
		r.open[id], r.room = t, r.room-1
	case t == nil:
	case x.Operation == txPrepare:
		t.voted = true
	case x.Operation == txEnd, x.Operation == txCommitOnePhase && !xa:
		if t.consumes && t.heard < x.CommandID-t.last {
			_ = c.Session.Refuse(name, errAckLost)
		}
	}
	if x.Operation == txCommitOnePhase {
		r.room = 0
	}
	return t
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
