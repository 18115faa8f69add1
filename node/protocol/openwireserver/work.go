package openwireserver

import (
	"errors"
	"slices"

	"baton/node/broker"
	"baton/node/protocol/openwire"
)

// xaBranches tracks a connection's participation in XA transactions, by transaction name. Other
// connections can join the same transactions.
type work struct {
	// refused lists the transactions that could not be joined. The client does not wait for a
	// response to the begin, and another connection may still open the transaction. The failure is
	// therefore reported when the client ends the branch.
	refused []string
	// done lists the ended branches of a reconnected client, oldest first. Such a client replays
	// every transaction that it has joined, including those that other connections have committed.
	// These are rolled back when the connection reaches its transaction limit.
	done []string
}

// branchesMax is the maximum length of each list in xaBranches.
const workMax = 2 * replayMax

func (c *conn) beginWork(x *openwire.TransactionInfo, name string) error {
	err := c.join(name, responseTo(&x.BaseCommand))
	if err != nil && !x.ResponseRequired {
		if len(c.work.refused) >= workMax {
			return errUnexpected
		}
		c.work.refused = append(c.work.refused, name)
	}
	return err
}

// joinTransaction joins an XA transaction. At the transaction limit, it first rolls back the oldest
// replayed branches.
func (c *conn) join(name, receipt string) error {
	for w := &c.work; ; w.done = w.done[1:] {
		if err := c.Session.Join(name, receipt); !errors.Is(err, broker.ErrTransaction) || len(w.done) == 0 {
			return err
		}
		_ = c.Session.Rollback(w.done[0], "") // the transaction may already have ended
	}
}

func (c *conn) endWork(x *openwire.TransactionInfo, name string) error {
	w := &c.work
	if slices.Contains(w.refused, name) || !c.Session.IsOpen(name) {
		w.refused = slices.DeleteFunc(w.refused, func(n string) bool { return n == name })
		// Open the transaction so that the client's rollback succeeds. After a failed rollback, the
		// client would acknowledge the consumed messages in its next transaction.
		_ = c.join(name, "")
		return c.Session.Refuse(name, &xaException{xaRolledBack, "the work of this connection is not in the transaction"})
	}
	if len(w.done) >= workMax {
		w.done = slices.DeleteFunc(w.done, func(n string) bool { return !c.Session.IsOpen(n) })
	}
	if c.client.FailoverReconnect && len(w.done) < workMax {
		w.done = append(w.done, name)
	}
	return c.answer(&x.BaseCommand)
}
