package openwireserver

import (
	"errors"
	"slices"

	"baton/node/broker"
	"baton/node/protocol/openwire"
)

// xaBranches tracks a connection's participation in XA transactions, by transaction name. Other
// connections can join the same transactions.
type xaBranches struct {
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
const branchesMax = 2 * replayMax

func (c *conn) startBranch(x *openwire.TransactionInfo, name string) error {
	err := c.joinTransaction(name, responseTo(&x.BaseCommand))
	if err != nil && !x.ResponseRequired {
		if len(c.branches.refused) >= branchesMax {
			return errUnexpected
		}
		c.branches.refused = append(c.branches.refused, name)
	}
	return err
}

// joinTransaction joins an XA transaction. At the transaction limit, it first rolls back the oldest
// replayed branches.
func (c *conn) joinTransaction(name, receipt string) error {
	for w := &c.branches; ; w.done = w.done[1:] {
		if err := c.Session.Join(name, receipt); !errors.Is(err, broker.ErrTransaction) || len(w.done) == 0 {
			return err
		}
		_ = c.Session.Rollback(w.done[0], "") // the transaction may already have ended
	}
}

func (c *conn) endBranch(x *openwire.TransactionInfo, name string) error {
	w := &c.branches
	if slices.Contains(w.refused, name) || !c.Session.IsOpen(name) {
		w.refused = slices.DeleteFunc(w.refused, func(n string) bool { return n == name })
		// Open the transaction so that the client's rollback succeeds. After a failed rollback, the
		// client would acknowledge the consumed messages in its next transaction.
		_ = c.joinTransaction(name, "")
		return c.Session.FailTransaction(name, &xaException{xaRolledBack, "the transaction does not contain the sends and acknowledgements of this connection"})
	}
	if len(w.done) >= branchesMax {
		w.done = slices.DeleteFunc(w.done, func(n string) bool { return !c.Session.IsOpen(n) })
	}
	if c.client.FailoverReconnect && len(w.done) < branchesMax {
		w.done = append(w.done, name)
	}
	return c.sendResponse(&x.BaseCommand)
}
