package openwireserver

import (
	"errors"
	"slices"

	"baton/node/broker"
	"baton/node/protocol/openwire"
)

// work is what a connection remembers of its parts in transactions of coordinators, by their
// names. Other connections may have parts in the same ones.
type work struct {
	// refused could not begin. Nobody waits to hear that, and another connection may yet
	// open the transaction: so the end of the work says it.
	refused []string
	// done, the oldest first, is for a client that has come again. It plays back all that it
	// has ever joined, as it has not seen the others commit. These make room for new ones.
	done []string
}

// workMax bounds each list.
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

// join is Session.Join, at the cost of what is done if there is no room.
func (c *conn) join(name, receipt string) error {
	for w := &c.work; ; w.done = w.done[1:] {
		if err := c.Session.Join(name, receipt); !errors.Is(err, broker.ErrTransaction) || len(w.done) == 0 {
			return err
		}
		_ = c.Session.Rollback(w.done[0], "") // it may be over
	}
}

func (c *conn) endWork(x *openwire.TransactionInfo, name string) error {
	w := &c.work
	if slices.Contains(w.refused, name) || !c.Session.IsOpen(name) {
		w.refused = slices.DeleteFunc(w.refused, func(n string) bool { return n == name })
		// So that there is something to roll back: a client whose rollback fails acknowledges
		// what it has consumed with its next transaction.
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
